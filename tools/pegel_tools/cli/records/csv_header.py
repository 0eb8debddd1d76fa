"""Finds the separator and the header of a table in the first lines of its file. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import takewhile
from typing import NamedTuple

from pegel.producer.lines import WrongLineError
from pegel_tools.cli.records.csv_rows import CONTINUED, SEPARATORS, TAB, first_rows

# So many lines with text are enough to find the header.
SAMPLE_LINES = 40
_TITLE_LINES_MAX = 10
_TOTALS = {"total", "totals", "grand total", "sum", "summe", "gesamt", "totale", "totaal"}


class Row(NamedTuple):
    """A row from line ``first`` to line ``last``."""

    first: int
    last: int
    cells: list[str]


class Layout(NamedTuple):
    """One way to read the first lines. Empty rows are left out.

    Attributes:
        header: None if there is no row, or if the first one has wrong quotes.
    """

    separator: str
    skips_spaces: bool
    titles: Sequence[Row]
    header: Row | None
    rows: Sequence[Row]

    @property
    def width(self) -> int:
        return 0 if self.header is None else len(self.header.cells)

    @property
    def is_confirmed(self) -> bool:
        """Whether the header has several cells, and the row after it has as many."""
        return self.width > 1 and bool(self.rows) and len(self.rows[0].cells) == self.width

    @property
    def is_settled(self) -> bool:
        """Whether later lines could not show that the header is a title."""
        if self.header is None or not self.is_confirmed or _may_be_title(self.header):
            return False
        return len(self.rows) > 1 or self.rows[0].first == self.header.last + 1

    @property
    def is_header_set_off(self) -> bool:
        """Whether an empty row follows the header, as it follows a title, but not the next row."""
        if self.header is None or len(self.rows) < 2:
            return False
        first, second = self.rows[:2]
        return first.first > self.header.last + 1 and second.first == first.last + 1

    @property
    def has_second_header(self) -> bool:
        """Whether the first row has no number, but text above a column of numbers."""
        if self.header is None or not self.rows:
            return False
        first = self.rows[0].cells
        if len(first) != self.width or first == self.header.cells or any(map(is_number, first)):
            return False
        columns = zip(*(row.cells for row in self.rows), strict=False)
        return any(
            top.strip() and any(below) and all(map(is_number, filter(None, below)))
            for top, *below in columns
        )

    def looks_like_footer(self, last: Row) -> bool:
        """Whether the table's last row is labelled as a total, or is much emptier than the rest."""
        filled = _filled(last)
        if self.width > 1 and filled[0].strip(" :").casefold() in _TOTALS:
            return True
        others = [len(_filled(row)) for row in self.rows if row.first < last.first]
        is_sparse = not last.cells[0].strip() or 2 * len(filled) < self.width
        return is_sparse and len(others) > 1 and len(filled) < min(others)

    def rank(self) -> tuple[float, ...]:
        if self.header is None or self.width == 1:
            return (self.width,)
        fitting = sum(len(row.cells) == self.width for row in self.rows) / max(1, len(self.rows))
        # If all rows fit both ways, the wider one may only cut at the commas within a column.
        return 2, self.is_confirmed, -self.header.first, fitting, 0 if fitting == 1 else self.width


def named_separator(line: str) -> str | None:
    """Return the separator that a line such as ``sep=;`` names. Spreadsheets may pad that line."""
    text = line.rstrip("\r\n").replace('"', "")
    is_named = text[:4].lower() == "sep=" and len(text) > 4 and not text[5:].strip(",;\t ")
    return text[4] if is_named else None


def layouts(lines: Sequence[str], *, is_tsv: bool, key_field: str | None = None) -> list[Layout]:
    """Return the ways to read these lines that fit best, the most likely one first."""
    start = next((index for index, line in enumerate(lines) if line.strip()), 0)
    if lines and (named := named_separator(lines[start])):
        return [_layout(["\n"] * (start + 1) + list(lines[start + 1 :]), named, key_field)]
    found = {separator: _layout(lines, separator, key_field) for separator in SEPARATORS}
    if is_tsv and (any(TAB in line for line in lines) or found[","].titles or found[";"].titles):
        return [found[TAB]]
    best = max(layout.rank() for layout in found.values())
    fitting = [layout for layout in found.values() if layout.rank() == best]
    if fitting[0].width > 1:
        return fitting
    # This is a single column, or a table whose first row is no header.
    for layout in fitting:
        if layout.rows and all(len(row.cells) > 1 for row in layout.rows):
            return [found[TAB] if is_tsv else layout]
    return [found[TAB if is_tsv else ","]]


def chosen(fitting: Sequence[Layout]) -> Layout:
    """Return the one layout that is right. Raises WrongLineError if nobody can know which."""
    layout = fitting[0]
    if len(fitting) == 1 or layout.separator == TAB or not layout.rows:
        return layout
    assert layout.header is not None
    commas = fitting[-1]
    assert commas.header is not None
    # A separator with a space behind it is punctuation, unless the other one has a space too.
    has_commas = any(", " in name for name in layout.header.cells)
    has_semicolons = any("; " in name for name in commas.header.cells)
    if has_commas != has_semicolons:
        return layout if has_commas else commas
    raise WrongLineError(
        layout.header.first,
        "may be separated by semicolons or by commas: put the line `sep=;` or `sep=,` above it",
    )


def _layout(lines: Sequence[str], separator: str, key_field: str | None) -> Layout:
    layout = _read(lines, separator, key_field, skips_spaces=False)
    later = [] if layout.header is None else layout.header.cells[1:]
    if later and all(name.startswith(" ") for name in later):  # as people type it
        return _read(lines, separator, key_field, skips_spaces=True)
    return layout


def _read(
    lines: Sequence[str], separator: str, key_field: str | None, *, skips_spaces: bool
) -> Layout:
    rows: list[Row] = []
    for number, cells in enumerate(
        first_rows(lines, separator, skips_spaces=skips_spaces).cells, 1
    ):
        if cells is CONTINUED and rows and rows[-1].last == number - 1:
            rows[-1] = rows[-1]._replace(last=number)
        elif "".join(cells).strip():
            rows.append(Row(number, number, cells))
    if not rows:
        return Layout(separator, skips_spaces, (), None, ())
    titles = list(takewhile(_may_be_title, rows))
    if not (titles and _begins_table(rows[len(titles) :], titles, key_field)):
        titles = []
    return Layout(separator, skips_spaces, titles, rows[len(titles)], rows[len(titles) + 1 :])


def _filled(row: Row) -> list[str]:
    return [cell for cell in row.cells if cell.strip()]


def _may_be_title(row: Row) -> bool:
    """A title fills one cell. So does the header ``,price``, whose first column is an index."""
    filled = _filled(row)
    return len(filled) == 1 and (len(row.cells) != 2 or row.cells[0] == filled[0])


def _begins_table(rows: Sequence[Row], titles: Sequence[Row], key_field: str | None) -> bool:
    """Whether the first of the rows is surely a header, and no value of a single column."""
    if not rows or len(titles) > _TITLE_LINES_MAX:
        return False
    names, below = rows[0].cells, rows[1:]
    if key_field is not None and key_field in map(str.strip, names):
        return True
    if 2 * sum(len(row.cells) == len(names) for row in below) <= len(below):
        return False
    if rows[0].first > titles[-1].last + 1:  # an empty row sets the title off
        return not is_number(names[0])
    if any(is_number(name) or name.startswith(" ") for name in names):
        return False
    return len(names) > 2 or any(map(is_number, below[0].cells))


def is_number(cell: str) -> bool:
    return cell.strip().lstrip("-").replace(".", "").replace(",", "").isdecimal()
