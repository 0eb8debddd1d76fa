"""Turns records into what ``pegel consume`` prints, and selects them by key or header."""

from __future__ import annotations

import json
import os
from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Literal, NamedTuple

from pegel_tools.cli.records.csv_output import csv_rows
from pegel_tools.cli.records.record_format import RecordFormat, escaped

if TYPE_CHECKING:
    from pegel.types import ConsumerBatch

Style = Literal["json", "csv", "keys", "values"] | RecordFormat


class DecodedColumns(NamedTuple):
    """Keys and values of a batch decoded to JSON; None where they stay as they are."""

    keys: Sequence[str | None]
    values: Sequence[str | None]


def format_batch(
    batch: ConsumerBatch,
    count: int,
    style: Style,
    said: DecodedColumns | None = None,
    *,
    is_terminal: bool = False,
) -> bytes:
    """The first ``count`` records as lines, with decoded data (``said``) instead of bytes."""
    if count < len(batch):
        batch = batch.part(0, count)
    said = said and DecodedColumns(said.keys[:count], said.values[:count])
    if style == "json":
        from pegel_tools.cli.records.json_output import json_lines

        return json_lines(batch, said)
    keys, values = batch.keys, batch.values
    if said is not None:
        keys, values = _instead(keys, said.keys), _instead(values, said.values)
    if style == "csv":
        return csv_rows(batch, keys, values)
    if isinstance(style, RecordFormat):
        return style.apply(batch, keys, values, is_terminal=is_terminal)
    plain = _shown(values, is_terminal)
    if style == "keys":
        plain = list(map(b"\t".join, zip(_shown(keys, is_terminal), plain, strict=True)))
    plain.append(b"")
    return b"\n".join(plain)


def _shown(column: Sequence[bytes | None], is_terminal: bool) -> list[bytes]:
    plain = [b"" if data is None else data for data in column]
    return list(map(escaped, plain)) if is_terminal else plain


def _instead(column: Sequence[bytes | None], said: Sequence[str | None]) -> list[bytes | None]:
    return [
        data if text is None else text.encode() for data, text in zip(column, said, strict=True)
    ]


class Wanted(NamedTuple):
    """A record needs one of the ``keys``, if there are any, and one value of each header's name."""

    keys: Sequence[str] = ()
    headers: Sequence[tuple[str, str]] = ()

    @property
    def is_all(self) -> bool:
        return not self.keys and not self.headers

    def find(self, batch: ConsumerBatch, said: DecodedColumns | None) -> Sequence[int]:
        """Return the indexes of the wanted records."""
        found: Sequence[int] = (
            _find_keys(batch, self.keys, said) if self.keys else range(len(batch))
        )
        column = batch.headers
        for name in dict(self.headers):
            pairs = {(name, os.fsencode(value)) for each, value in self.headers if each == name}
            found = [index for index in found if not pairs.isdisjoint(column[index])]
        return found

    def __str__(self) -> str:
        headers = [f"{name}={value}" for name, value in self.headers]
        parts = [f"the key {' or '.join(map(repr, self.keys))}"] * bool(self.keys)
        parts += [f"the header {', '.join(map(repr, headers))}"] * bool(headers)
        return " and ".join(parts)


def _find_keys(batch: ConsumerBatch, keys: Sequence[str], said: DecodedColumns | None) -> list[int]:
    """Return the indexes of the records with these keys, as bytes or decoded with a schema."""
    wanted = set(map(os.fsencode, keys))
    if said is None:
        return [index for index, data in enumerate(batch.keys) if data in wanted]
    meanings = list(keys)
    for key in keys:
        with suppress(ValueError, RecursionError):
            meanings.append(json.loads(key))
    return [
        index
        for index, (data, text) in enumerate(zip(batch.keys, said.keys, strict=True))
        if data in wanted or (text is not None and json.loads(text) in meanings)
    ]


def select(
    batch: ConsumerBatch, said: DecodedColumns | None, indexes: Sequence[int]
) -> tuple[ConsumerBatch, DecodedColumns | None]:
    """Return only the records at these indexes."""
    from pegel.protocol.record_batch.columns import RecordColumns
    from pegel.types import ConsumerBatch

    old = batch.columns
    columns = RecordColumns(
        old.header,
        [old.offsets[i] for i in indexes],
        [old.timestamps[i] for i in indexes],
        [old.keys[i] for i in indexes],
        [old.values[i] for i in indexes],
        [old.headers[i] for i in indexes],
    )
    said = said and DecodedColumns(*([column[i] for i in indexes] for column in said))
    return ConsumerBatch(batch.topic, batch.partition, columns), said
