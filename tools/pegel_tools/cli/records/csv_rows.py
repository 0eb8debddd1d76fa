"""Finds the rows of a CSV or TSV file with Python's ``csv`` module, and judges their quotes."""

from __future__ import annotations

import csv
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Final, NamedTuple

from pegel.config import MAX_BATCH_BYTES
from pegel.producer.lines import WrongLineError

TAB: Final = "\t"
SEPARATORS: Final = {TAB: "tabs", ";": "semicolons", ",": "commas"}
# Stands for the cells of a line that continues the row before it.
CONTINUED: Final[list[str]] = []
# The end of a quoted cell is looked for in so many characters.
OPEN_ROW_MAX: Final = 8 << 20
# So many lines that each look like a row are no cell, even if quotes happen to enclose them.
_MANY_ROWS = 10


class Rows(NamedTuple):
    """Lines, how many came before them, and the cells of the row that begins in each line."""

    before: int
    lines: list[str]
    cells: list[list[str]]


def cells_of(row: str, separator: str) -> list[str] | None:
    """Return the cells of exactly one row, or None if its quotes are wrong."""
    csv.field_size_limit(MAX_BATCH_BYTES)
    try:
        return next(csv.reader([row], delimiter=separator, strict=True))
    except csv.Error:
        return None


def unquoted(cell: str) -> str:
    """Remove quotes that enclose the whole cell."""
    cells = cells_of(cell, TAB) if cell.startswith('"') else None
    return cells[0] if cells is not None and len(cells) == 1 else cell


class RowReader:
    """Reads lines, with their ends, as they arrive.

    With tabs, a quote counts only if it encloses a whole cell, as most programs write quotes into
    such files as they are.

    Args:
        width: the number of cells that a row should have; 0 if that is not known.
        first_line: wrong quotes before this line are no error.
        skips_spaces: a space follows each separator.
        allows_json: a line may have JSON without quotes around it.
    """

    def __init__(
        self,
        separator: str,
        width: int = 0,
        *,
        first_line: int = 1,
        skips_spaces: bool = False,
        allows_json: bool = False,
    ) -> None:
        csv.field_size_limit(MAX_BATCH_BYTES)
        self._separator, self._width, self._first_line = separator, width, first_line
        self._skips_spaces, self._allows_json = skips_spaces, allows_json
        self._open: list[str] = []  # the lines of a row whose end has not come yet
        self._open_size = 0

    @property
    def is_within_row(self) -> bool:
        return bool(self._open)

    def feed(self, lines: list[str], before: int, *, is_last: bool = False) -> Iterator[Rows]:
        """Yield the rows that are complete now; then raise WrongLineError if the next is wrong."""
        before -= len(self._open)
        if self._open and not is_last and not any('"' in line for line in lines):
            self._open += lines
            self._open_size += sum(map(len, lines))
            if self._open_size <= OPEN_ROW_MAX:
                return
            lines = []
        lines, found = self._open + lines, Rows(before, [], [])
        wrong = None
        try:
            while len(found.cells) < len(lines) and self._read(lines, found, is_last):
                pass
        except WrongLineError as error:
            wrong = error
        found.lines.extend(lines[: len(found.cells)])
        self._open = lines[len(found.cells) :]
        self._open_size = sum(map(len, self._open))
        if found.cells:
            yield found
        if wrong is not None:
            raise wrong

    def _read(self, lines: list[str], found: Rows, is_last: bool) -> bool:
        """Add rows up to a quote that does not count. Return False if more lines are needed."""
        rows, width = found.cells, self._width
        start = len(rows)
        reader = csv.reader(
            map(lines.__getitem__, range(start, len(lines))),
            delimiter=self._separator,
            skipinitialspace=self._skips_spaces,
            strict=True,
        )
        try:
            for cells in reader:
                at, end = len(rows), start + reader.line_num
                if end == at + 1 and (len(cells) == width or self._separator != TAB):
                    rows.append(cells)
                elif self._are_stray_quotes(lines[at:end], found.before + at + 1):
                    rows.append(self._without_quoting(lines[at]))
                    break
                else:
                    rows += [cells, *[CONTINUED] * (end - at - 1)]
        except csv.Error as error:
            at, end = len(rows), start + reader.line_num
            is_open = str(error) == "unexpected end of data"
            number = found.before + at + 1
            if not self._is_json(lines[at]):
                if is_open and not is_last and sum(map(len, lines[at:])) <= OPEN_ROW_MAX:
                    return False
                if self._separator != TAB and number >= self._first_line:
                    raise _wrong_quotes(number, found.before + end, is_open) from None
            rows.append(self._without_quoting(lines[at]))
        return True

    def _are_stray_quotes(self, lines: list[str], number: int) -> bool:
        """Whether two unrelated quotes seem to enclose a cell. Raises WrongLineError in doubt."""
        if self._is_json(lines[0]):
            return True
        if self._width < 2:
            return False
        like_rows = sum(line.count(self._separator) + 1 == self._width for line in lines)
        if self._separator != TAB:
            if len(lines) < _MANY_ROWS:
                return False
        elif (
            like_rows == len(lines) == 1
            or (like_rows >= _MANY_ROWS and 2 * like_rows > len(lines))
            or (like_rows == len(lines) > 2 and "".join(lines).count('"') == 2)
        ):
            return True
        if like_rows < len(lines) or number < self._first_line:
            return False
        raise WrongLineError(
            number,
            f"has a quote that is closed in line {number + len(lines) - 1}, although each of "
            "these lines looks like a row; if they are rows, put both cells in quotes, and double "
            "the quotes within them",
        )

    def _is_json(self, line: str) -> bool:
        """In JSON such as ``{"sql":"stop;"}``, a quote after a separator opens no cell."""
        return self._allows_json and ('{"' in line or '["' in line) and line.count('"') % 2 == 0

    def _without_quoting(self, line: str) -> list[str]:
        return list(map(unquoted, line.rstrip("\r\n").split(self._separator)))


def _wrong_quotes(number: int, last: int, is_open: bool) -> WrongLineError:
    if is_open:
        why = "has a quote that is never closed"
    elif last == number:
        why = "has text after the closing quote of a cell"
    else:
        why = f"has a quote that is closed within a cell of line {last}"
    return WrongLineError(
        number, f'{why}; in CSV, a cell in quotes has its own quotes doubled, as in "12"" disk"'
    )


def first_rows(lines: Iterable[str], separator: str, *, skips_spaces: bool = False) -> Rows:
    """Return the rows of a file's first lines, up to one whose quotes are wrong."""
    reader = RowReader(separator, skips_spaces=skips_spaces)
    with suppress(WrongLineError):
        for rows in reader.feed(list(lines), 0, is_last=True):
            return rows
    return Rows(0, [], [])
