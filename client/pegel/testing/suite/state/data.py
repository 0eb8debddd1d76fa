"""Parses files of records, the fixture data of a test. Pure: the caller reads the file."""

from __future__ import annotations

import json

from pegel.producer.lines import Columns, JsonLines, PlainLines
from pegel.text.parsing.tables import read_table
from pegel.text.untrusted_text import Utf8Stream

TABLES = (".csv", ".tsv")
# The whole file is held in memory, several times over.
FILE_MAX = 256 * 1024 * 1024


def records(name: str, data: bytes, key: str = "", encoding: str | None = None) -> Columns:
    """Parse the records of a file, according to its extension.

    ``.jsonl`` and ``.ndjson`` are as printed by ``pegel consume --json``. In ``.csv`` and ``.tsv``,
    each row becomes a JSON object, and its ``key`` column also becomes the record's key. In any
    other file, each line is a value.

    Args:
        encoding: of the file; None: UTF-8, or according to its byte order mark.

    Raises:
        PegelError, ValueError: a line is not a valid record; the message says which, and why.
    """
    if len(data) > FILE_MAX:
        most = FILE_MAX >> 20
        raise ValueError(f"{name} has more than {most} MiB: write it with `pegel produce`")
    ending = name[name.rfind(".") :].lower()
    if key and ending not in TABLES:
        raise ValueError(f"the key {key!r} names a column, but only a .csv file has columns")
    try:
        stream = Utf8Stream(encoding)
        data = stream.feed(data) + stream.feed(b"")
        text = data.decode()
    except UnicodeDecodeError as error:
        line = len((error.object[: error.start] + b".").splitlines())
        raise ValueError(
            f"{name}: line {line} is not {encoding or 'UTF-8'}; name the file's encoding, such as "
            'encoding="cp1252"'
        ) from None
    except UnicodeError as error:
        raise ValueError(f'{name}: {error}; name it, such as encoding="utf-16-le"') from None
    if ending in TABLES:
        return _of_rows(name, text, key)
    # Classic Mac OS ended lines with a carriage return alone.
    lines = data.split(b"\n") if b"\n" in data else data.split(b"\r")
    if not lines[-1]:
        lines.pop()
    lines = [line.removesuffix(b"\r") for line in lines]
    return (JsonLines(()) if ending in {".jsonl", ".ndjson"} else PlainLines(None, ()))(lines, 0)


def _of_rows(name: str, text: str, key: str) -> Columns:
    try:
        columns, rows = read_table(text)
    except ValueError as error:
        raise ValueError(f"{name}: {error}") from None
    if key and key not in columns:
        there = (
            f"no column {key!r}, only {', '.join(columns)}" if columns else "no header: it is empty"
        )
        raise ValueError(f"{name} has {there}")
    keys: list[bytes | None] = []
    for row in rows if key else ():
        cell = row[key]
        if cell is None:
            raise ValueError(f"{name} has a row that ends before its key {key!r}: {row}")
        keys.append(cell.encode())
    values: list[bytes | None] = [json.dumps(row, ensure_ascii=False).encode() for row in rows]
    return Columns(values, keys or None, None)


def by_partition(columns: Columns) -> dict[int | None, Columns]:
    """The records for each partition; None: partitioned by key, or evenly if there is none."""
    if columns.partitions is None:
        return {None: columns}
    chosen: dict[int | None, list[int]] = {}
    for index, partition in enumerate(columns.partitions):
        chosen.setdefault(partition, []).append(index)
    return {partition: columns.of(indexes) for partition, indexes in chosen.items()}
