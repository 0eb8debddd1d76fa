"""``pegel produce --csv``: turns each row of a table into a line of JSON. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from itertools import chain, starmap

from msgspec import defstruct
from msgspec.json import Encoder

from pegel.producer.lines import WrongLineError
from pegel.text.plurals import counted
from pegel_tools.cli.records.csv_header import SAMPLE_LINES, Layout, Row, chosen, is_number, layouts
from pegel_tools.cli.records.csv_rows import SEPARATORS, RowReader, Rows
from pegel_tools.cli.records.key_field import some_names

_encoder = Encoder()


def table_lines(
    chunks: Iterable[list[bytes]],
    *,
    is_tsv: bool,
    key_field: str | None,
    first_line: int,
    tell: Callable[[str], None],
) -> Iterator[list[bytes]]:
    """Yield a line for each one of the file, so that lines keep their numbers.

    That line is empty unless a row of data begins there.

    Args:
        chunks: lines with their ends.
        first_line: rows before this line are left out, even if they are wrong.
        tell: gets notes about lines that are not written, and about rows that may be no data.

    Raises:
        WrongLineError: all lines before the wrong one have been yielded.
    """
    texts = _decoded(chunks)
    lines, layout = _find_layout(texts, is_tsv, key_field)
    before = 0 if layout.header is None else layout.header.last
    reader = RowReader(
        layout.separator, layout.width, first_line=first_line, skips_spaces=layout.skips_spaces
    )
    if layout.header is None:
        list(reader.feed(lines, 0, is_last=True))  # It raises an error for wrong quotes.
        raise WrongLineError(1, "should be the header of a table, but the input is empty")
    table = _Table(layout, key_field, first_line, tell)
    yield [b""] * before
    for more in chain([lines[before:]], texts, [None]):
        for rows in reader.feed(more or [], before, is_last=more is None):
            yield from table.as_json(rows)
        before += len(more or ())
    table.check_last_row()


def _decoded(chunks: Iterable[list[bytes]]) -> Iterator[list[str]]:
    before = 0
    for lines in chunks:
        try:
            texts = list(map(bytes.decode, lines))
        except UnicodeDecodeError as error:
            valid = lines.index(error.object)
            yield list(map(bytes.decode, lines[:valid]))
            raise WrongLineError(
                before + valid + 1,
                "is not UTF-8: give the encoding with --encoding, such as cp1252 for Excel's "
                "plain CSV",
            ) from None
        yield texts
        before += len(lines)


def _find_layout(
    texts: Iterator[list[str]], is_tsv: bool, key_field: str | None
) -> tuple[list[str], Layout]:
    """Read no more than it takes to be sure, as the input may be slow. Return the lines read."""
    lines: list[str] = []
    fitting = layouts(lines, is_tsv=is_tsv)
    end = filled = 0
    for more in texts:
        lines += more
        while end < len(lines) and filled < SAMPLE_LINES:
            filled += bool(lines[end].strip(",;\t\r\n "))
            end += 1
        if filled:
            fitting = layouts(lines[:end], is_tsv=is_tsv, key_field=key_field)
        if filled == SAMPLE_LINES or (len(fitting) == 1 and fitting[0].is_settled):
            break
    return lines, chosen(fitting)


def _object_maker(names: list[str]) -> Callable[..., object]:
    """Return a function from cells to an object. A struct is made in a fifth of a dict's time."""
    fields = {f"cell{column}": name for column, name in enumerate(names)}
    with suppress(ValueError):  # A struct's names cannot have quotes or control characters.
        return defstruct("Row", list(fields), rename=fields, gc=False)
    return lambda *cells: dict(zip(names, cells, strict=True))


class _Table:
    """Checks the header, and then each row against it. Raises WrongLineError."""

    def __init__(
        self, layout: Layout, key_field: str | None, first_line: int, tell: Callable[[str], None]
    ) -> None:
        assert layout.header is not None
        self._layout, self._first_line, self._tell = layout, first_line, tell
        self._header_line, self._header = layout.header.first, layout.header.cells
        # Spaces around a name are invisible in a spreadsheet, and nobody would type them.
        self._names = [name.strip() for name in self._header]
        self._unnamed = [column for column, name in enumerate(self._names) if not name]
        self._last: Row | None = None  # the last row that has become a record
        self._check_header(key_field)
        self._object = _object_maker(self._names)
        if layout.titles:
            tell(f"the title is skipped; the header is line {self._header_line}")
        self._tell_doubts(is_header_known=key_field is not None)

    def _tell_doubts(self, *, is_header_known: bool) -> None:
        """Ordinary tables may look like this too, so these rows are neither skipped nor refused."""
        layout, taken = self._layout, f"line {self._header_line} is taken as the header"
        # Years are common names of columns, except of the first one.
        numbers = [name for name in self._names if is_number(name) and len(name) != 4]
        if not layout.titles and (is_number(self._names[0]) or (numbers and not is_header_known)):
            self._tell(f"{taken}, although it looks like data")
        elif layout.is_header_set_off and not is_header_known:
            self._tell(f"{taken}, although an empty row sets it off like a title")
        if layout.has_second_header and layout.rows[0].first >= self._first_line:
            self._tell(
                f"line {layout.rows[0].first} is taken as data, although it looks like a header or "
                "a row of units"
            )

    def check_last_row(self) -> None:
        if self._last is not None and self._layout.looks_like_footer(self._last):
            self._tell(
                f"line {self._last.first} is taken as data, although it looks like a total or a "
                "footnote"
            )

    def _check_header(self, key_field: str | None) -> None:
        names, first = self._names, self._names[0]
        twice = [name for name, count in Counter(names).items() if name and count > 1]
        if first.startswith(('{"', '[{"')):
            why = "is JSON, not the header of a table: leave out --csv"
        elif len(names) == 1 and "|" in first and self._layout.separator != "|":
            why = "seems to be separated by `|`: put the line `sep=|` above it"
        elif twice:
            why = f"is the header, and has the name {twice[0]!r:.100} twice: rename one column"
        elif key_field is not None and key_field not in names:
            why = f"is the header, and has no column {key_field!r}, only {some_names(names)}"
        elif (
            key_field is None and self._layout.is_header_set_off and self._layout.has_second_header
        ):
            why = (
                f"seems to be a title above the header in line {self._layout.rows[0].first}: "
                "remove the title, or if it is the header, the empty row below it"
            )
        else:
            return
        raise WrongLineError(self._header_line, why)

    def as_json(self, found: Rows) -> Iterator[list[bytes]]:
        """Yield the lines for these rows, up to a wrong one; then raise WrongLineError for that."""
        rows, names = found.cells, self._names
        if (
            not self._unnamed
            and set(map(len, rows)) == {len(names)}
            and all(map(str.strip, map("".join, rows)))
            and self._header not in rows
        ):
            number = found.before + len(rows)
            self._last = Row(number, number, rows[-1])
            yield _encoder.encode_lines(starmap(self._object, rows)).splitlines()
            return
        lines: list[bytes] = []
        try:
            for number, cells in enumerate(rows, found.before + 1):
                lines.append(self._row_as_json(cells, number))
        except WrongLineError:
            yield lines
            raise
        yield lines

    def _row_as_json(self, cells: list[str], number: int) -> bytes:
        if number < self._first_line or not "".join(cells).strip():
            return b""
        if len(cells) != len(self._names):
            raise WrongLineError(number, self._other_width(len(cells)))
        if cells == self._header and len(cells) > 1:
            self._tell("rows that repeat the header are skipped")
            return b""
        self._last = Row(number, number, cells)
        if not self._unnamed:
            return _encoder.encode(self._object(*cells))
        row = dict(zip(self._names, cells, strict=True))
        del row[""]
        for column in self._unnamed:
            if column and cells[column].strip():
                raise WrongLineError(
                    number,
                    f"has text in column {column + 1}, which has no name in the header (line "
                    f"{self._header_line}): name the column, or remove a title above it",
                )
        if not self._names[0] and cells[0]:  # pandas and R give their index no name
            row = {"": cells[0], **row}
        return _encoder.encode(row)

    def _other_width(self, width: int) -> str:
        separator, expected = self._layout.separator, len(self._names)
        why = (
            f"has {counted(width, 'cell')}, but the header (line {self._header_line}) has "
            f"{expected}, separated by {SEPARATORS.get(separator, repr(separator))}"
        )
        if self._last is None:
            why += f"; if line {self._header_line} is a title, remove it"
        if width > expected:
            why += f"; a cell with {separator!r} in it needs quotes"
        return why
