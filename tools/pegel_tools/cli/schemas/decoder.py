"""``pegel consume --schema-registry``: decodes records to JSON."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

from pegel.schemas.framing import KEY_HEADER, VALUE_HEADER, Framed, framed
from pegel_tools.cli.shared.output import echo

if TYPE_CHECKING:
    from pegel.schemas.reader import Schemas
    from pegel.types import ConsumerBatch


class Decoder:
    """Decodes records written with a schema registry; reports only once what cannot be decoded."""

    def __init__(self, schemas: Schemas) -> None:
        self._schemas = schemas
        self._told: set[tuple[int | str, str]] = set()

    async def __call__(self, batch: ConsumerBatch, count: int) -> list[list[str | None]]:
        """Return the ``DecodedColumns`` of the first ``count`` records."""
        headers = batch.headers[:count]
        keys = [framed(k, h, KEY_HEADER) for k, h in zip(batch.keys, headers, strict=False)]
        values = [framed(v, h, VALUE_HEADER) for v, h in zip(batch.values, headers, strict=False)]
        found = await self._schemas.read([*keys, *values], seconds=math.inf)
        for reading in found.values():
            told = reading.schema, reading.remark
            if reading.remark and told not in self._told:
                self._told.add(told)
                echo(f"pegel: schema {reading.schema}: {reading.remark}", err=True)

        def text_of(written: Framed | None) -> str | None:
            return None if written is None else found[written].text or None

        return [[text_of(each) for each in column] for column in (keys, values)]
