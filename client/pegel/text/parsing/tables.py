"""Reads CSV tables as saved by spreadsheets: separated by commas, semicolons or tabs."""

from __future__ import annotations

import csv
import io
import re
from collections import Counter
from typing import NamedTuple

# The longest text in a cell: records cannot be larger.
CELL_MAX = 95 * 1024 * 1024
# The first line may specify the separator, for Excel.
_NAMED = re.compile(r"sep=(.)\r?\n", re.IGNORECASE)
# The outer repetition must not be possessive: a bug in Python 3.11.2 would then let the match
# include a quote that is never closed.
_HEADER = re.compile(r'[\r\n]*((?:"(?:[^"]|"")*+"|[^"\r\n]++)*)')
_QUOTED = re.compile(r'"(?:[^"]|"")*+"')


class Table(NamedTuple):
    """The column names and rows of a CSV file."""

    columns: list[str]
    rows: list[dict[str, str | None]]


def read_table(text: str) -> Table:
    """The rows by column; a cell is None if its row is too short. Empty rows are omitted.

    Raises:
        ValueError: a line is malformed, or the header does not name each column exactly once.
    """
    rows = read_rows(text)
    if not rows:
        return Table([], [])
    names = [name.strip() for name in rows[0][1]]
    while names and not names[-1]:
        names.pop()
    if "" in names:
        raise ValueError(f"column {names.index('') + 1} has no name: name it in the first row")
    twice = [name for name, count in Counter(names).items() if count > 1]
    if twice:
        raise ValueError(f"{twice[0]!r} names {names.count(twice[0])} columns: rename one")
    table = Table(names, [])
    for line, cells in rows[1:]:
        if any(cells[len(names) :]):
            raise ValueError(
                f"line {line} has {len(cells)} cells, but the header in line {rows[0][0]} has "
                f"{len(names)}"
            )
        table.rows.append(dict(zip(names, [*cells, *[None] * len(names)], strict=False)))
    return table


def read_rows(text: str) -> list[tuple[int, list[str]]]:
    """The rows that are not empty, each with the number of its line. Raises ValueError."""
    separator, begin = _separator(text)
    return _rows(text[begin:], separator, 1 if begin else 0)


def _rows(text: str, separator: str, before: int) -> list[tuple[int, list[str]]]:
    """Rows with the line on which each starts; ``before`` lines precede the text."""
    found, line = [], before + 1
    limit = csv.field_size_limit(CELL_MAX)
    try:
        reader = csv.reader(io.StringIO(text, newline=""), delimiter=separator, strict=True)
        for cells in reader:
            if any(map(str.strip, cells)):
                found.append((line, cells))
            line = before + reader.line_num + 1
    except csv.Error as error:
        raise ValueError(f"line {line} is not a row of a CSV file: {error}") from None
    finally:
        csv.field_size_limit(limit)
    return found


def _separator(text: str) -> tuple[str, int]:
    """The separator, and where the table starts. Raises ValueError if it is ambiguous."""
    named = _NAMED.match(text)
    if named is not None:
        return named[1], named.end()
    header = _HEADER.match(text)
    plain = _QUOTED.sub("", header[1]) if header else ""
    found = [each for each in ",;\t" if each in plain]
    if len(found) > 1:
        raise ValueError(
            f"the header has both {found[0]!r} and {found[1]!r}: add a line before it that names "
            f"the separator, such as sep={found[0]}"
        )
    return found[0] if found else ",", 0
