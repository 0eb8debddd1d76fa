"""Keeps the syntax of CSV from cutting or spoiling records that are written without ``--csv``."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain, pairwise, repeat
from operator import attrgetter

from pegel.producer.lines import Columns, Split, WrongLineError
from pegel_tools.cli.records.csv_header import SAMPLE_LINES, layouts, named_separator
from pegel_tools.cli.records.csv_rows import (
    CONTINUED,
    SEPARATORS,
    TAB,
    RowReader,
    Rows,
    cells_of,
    first_rows,
    unquoted,
)

# Each byte is a character in this encoding, so that the ``csv`` module can read any bytes.
_ANY_BYTES = "latin-1"
_AS_THEY_ARE = "--encoding bytes"
_EMPTY_ROW = b",;\t "
_ALL_BUT_QUOTES = bytes(set(range(256)) - set(b'"\n'))
# The end of an open row is looked for in so many further lines of an input that may not be CSV.
_ROW_LINES_MAX = 1000


def is_csv_name(path: str) -> bool:
    return path.lower().removesuffix(".gz").endswith((".csv", ".tsv"))


def is_tsv_name(path: str) -> bool:
    return path.lower().removesuffix(".gz").endswith(".tsv")


def _texts(lines: Iterable[bytes]) -> list[str]:
    return [f"{line.decode(_ANY_BYTES)}\n" for line in lines]


def _has_quoted_cell(lines: list[bytes], separator: str) -> bool:
    """Whether a quote follows a separator or begins a line."""
    between = separator.encode(_ANY_BYTES)
    text = between.join(lines)
    return b'"' in text and _begins_cell(text, between)


def _begins_cell(text: bytes, separator: bytes) -> bool:
    return text.startswith(b'"') or separator + b'"' in text


def is_plain(text: bytes, separator: bytes | None) -> bool:
    """Whether each line has the key separator, and no quote that could be the syntax of CSV."""
    if separator is not None and (len(separator) > 1 or separator == b'"'):
        return False
    marks = text.translate(None, _ALL_BUT_QUOTES.replace(separator or b"\n", b""))
    if b'"' in marks and separator and _begins_cell(text.replace(b"\n", separator), separator):
        return False
    # Quotes within a key or a value come in pairs. What remains are separators and line ends.
    marks = marks.replace(b'""', b"")
    is_cut = separator is None or not (marks.startswith(b"\n") or b"\n\n" in marks)
    return is_cut and b'"' not in marks


def whole_rows(
    chunks: Iterable[list[bytes]],
    *,
    separator: str | None,
    is_tsv: bool,
    first_line: int,
    has_quotes: bool = True,
) -> Iterator[list[bytes]]:
    """Join the lines of each row of a .csv or .tsv file, and make its empty rows empty lines.

    Empty lines follow a joined row, so that all other lines keep their numbers.

    Args:
        separator: None if it has to be found out.
        has_quotes: False if it is known that no cell begins with a quote.

    Raises:
        WrongLineError: all lines before the wrong one have been yielded.
    """
    chunks = iter(chunks)
    first = next(chunks, [])
    sample = _texts(first[:SAMPLE_LINES])
    named = named_separator(sample[0]) if sample else None
    if named is not None:
        first = [b"", *first[1:]]
    separator = named or separator
    if separator is None:  # It only tells where quotes count, so a guess cuts no row.
        separator = max(layouts(sample, is_tsv=is_tsv), key=attrgetter("width")).separator
    rows = first_rows(_texts(first[:SAMPLE_LINES]), separator).cells
    width = next((len(cells) for cells in rows if len(cells) > 1), 0)
    reader = RowReader(separator, width, first_line=first_line, allows_json=True)
    before = 0
    for lines in chain([first], chunks):
        if reader.is_within_row or (has_quotes and _has_quoted_cell(lines, separator)):
            yield from map(_joined, reader.feed(_texts(lines), before))
        else:
            yield _with_empty_rows_emptied(lines)
        before += len(lines)
    yield from map(_joined, reader.feed([], before, is_last=True))


def _joined(found: Rows) -> list[bytes]:
    lines = "".join(found.lines).encode(_ANY_BYTES).split(b"\n")[:-1]
    end = len(lines)
    for index in reversed(range(end)):
        if found.cells[index] is not CONTINUED:
            if end > index + 1:
                lines[index:end] = [b"\n".join(lines[index:end]), *[b""] * (end - index - 1)]
            end = index
    return _with_empty_rows_emptied(lines)


def _with_empty_rows_emptied(lines: list[bytes]) -> list[bytes]:
    if all(map(bytes.lstrip, lines, repeat(_EMPTY_ROW))):
        return lines
    return [line if line.lstrip(_EMPTY_ROW) else b"" for line in lines]


def without_empty_rows(split: Split) -> Split:
    """For an input whose empty lines stand for no row, if ``split`` would take them for records."""

    def filled(lines: list[bytes], before: int) -> Columns:
        try:
            return split(list(filter(None, lines)), before)
        except WrongLineError as error:
            numbers = [number for number, line in enumerate(lines, before + 1) if line]
            raise WrongLineError(numbers[error.line - before - 1], error.why) from None

    return filled


def refusing_long_rows(chunks: Iterable[list[bytes]], *, first_line: int) -> Iterator[list[bytes]]:
    """Refuse a row with a line break, in an input whose name does not say that it is CSV.

    An open quote alone proves nothing, as logs have them too; the lines have to form a valid row.
    """
    before = 0
    earlier: list[bytes] = []  # the last lines, from one with an odd number of quotes on
    for lines in chunks:
        seen, odd = earlier + lines, []
        if _has_odd_line(seen):
            odd = [index for index, line in enumerate(seen) if line.count(b'"') & 1]
        for first, last in pairwise(odd):
            valid = max(0, first - len(earlier))
            if before + valid + 1 >= first_line and _is_one_row(seen[first : last + 1]):
                yield lines[:valid]
                raise WrongLineError(
                    before + valid + 1,
                    "is a part of a CSV row that has a line break in a cell; to write each row as "
                    "a record, add --csv, or give the file as an argument, with a name that ends "
                    f"in .csv; {_AS_THEY_ARE} writes each line as it is",
                )
        earlier = seen[odd[-1] :] if odd and len(seen) - odd[-1] < _ROW_LINES_MAX else []
        before += len(lines)
        yield lines


def _has_odd_line(lines: list[bytes]) -> bool:
    """Whether a line has an odd number of quotes."""
    text = b"\n".join(lines)
    if b'"' not in text:
        return False
    quotes = text.translate(None, _ALL_BUT_QUOTES)
    return 2 * quotes.count(b'""') != len(quotes) - (len(lines) - 1)


def _is_one_row(lines: list[bytes]) -> bool:
    row = b"\n".join(lines).decode(_ANY_BYTES)
    return any(len(cells_of(row, separator) or ()) > 1 for separator in SEPARATORS)


def with_csv_keys(split: Split, separator: str, *, is_csv: bool, has_quotes: bool = True) -> Split:
    """For a key separator that CSV has too: skip empty rows, and mind quotes and other separators.

    In a file that is known to be CSV, a key or a value that is one cell loses its quotes. A value
    of several cells keeps them, and so stays valid CSV. Other input with such quotes is refused.
    """
    between = separator.encode()

    def checked(lines: list[bytes], before: int) -> Columns:
        if separator != TAB and not all(map(bytes.lstrip, lines, repeat(between))):
            lines = [line if line.lstrip(between) else b"" for line in lines]
        if not before:
            _check_separator(lines, separator)
        if not (has_quotes and _has_quoted_cell(lines, separator)):
            return split(lines, before)
        if not is_csv:
            _refuse_quotes(split, lines, before, separator)
            return split(lines, before)
        columns = split(lines, before)
        assert columns.keys is not None
        rows = [line for line in lines if between in line]
        for index, (row, value) in enumerate(zip(rows, columns.values, strict=True)):
            if row.startswith(b'"') or (value or b"").startswith(b'"'):
                if (cut := _key_and_value(row, separator)) is None:
                    number = before + lines.index(row) + 1
                    raise WrongLineError(number, f"has no {separator!r} between key and value")
                columns.keys[index], columns.values[index] = cut
        return columns

    return checked


def _key_and_value(row: bytes, separator: str) -> tuple[bytes, bytes] | None:
    """Cut a row behind its first cell; None if it has no other."""
    text = row.decode(_ANY_BYTES)
    key, _, value = text.partition(separator)
    cells = cells_of(text, separator)
    if cells is not None and len(cells) == 1 and separator != TAB:
        return None
    if cells is None or len(cells) == 1:
        key, value = unquoted(key), unquoted(value)
    elif len(cells) == 2:
        key, value = cells
    elif text.startswith('"'):
        key = cells[0]
        value = text[len(key) + key.count('"') + len('"",') :]
    return key.encode(_ANY_BYTES), value.encode(_ANY_BYTES)


def _refuse_quotes(split: Split, lines: list[bytes], before: int, separator: str) -> None:
    def is_quoted(line: bytes) -> bool:
        key, _, value = line.decode(_ANY_BYTES).partition(separator)
        if separator == TAB:  # `pegel consume --with-keys` prints such lines, with JSON strings
            return any('""' in field[1:-1] and unquoted(field) != field for field in (key, value))
        return key.startswith('"') or unquoted(value) != value

    wrong = next((index for index, line in enumerate(lines) if is_quoted(line)), None)
    if wrong is not None:
        split(lines[:wrong], before)  # an earlier line may be invalid too
        raise _csv_syntax(before + wrong + 1)


def _csv_syntax(number: int) -> WrongLineError:
    return WrongLineError(
        number,
        "has the quotes or the `sep=` of a CSV file, which would become a part of the record; "
        "use --csv with --key-field, or give the file as an argument, with a name that ends in "
        f".csv, or keep them with {_AS_THEY_ARE}",
    )


def _check_separator(lines: list[bytes], separator: str) -> None:
    """Raise WrongLineError if the first lines of an input have another separator."""
    rows = [line.decode(_ANY_BYTES) for line in lines if line.strip()]
    if not rows:
        return
    number = lines.index(rows[0].encode(_ANY_BYTES)) + 1
    if separator != TAB and named_separator(rows[0]) == separator:
        raise _csv_syntax(number)
    for other, name in SEPARATORS.items():
        if other == separator or other not in rows[0]:
            continue
        # Files with semicolons have decimal commas, so `alice;10,5` would get the key `alice;10`.
        is_in_keys = separator == "," and all(other in row.partition(",")[0] for row in rows)
        if separator not in rows[0] or is_in_keys:
            keep = f", or keep them in the keys with {_AS_THEY_ARE}" * (separator in rows[0])
            raise WrongLineError(
                number, f"is separated by {name}, not by {separator!r}: use -K {other!r}{keep}"
            )
