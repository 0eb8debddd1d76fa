"""Keeps the syntax of CSV files from cutting records in two, or from becoming a part of them."""

from __future__ import annotations

import re
from itertools import pairwise

from pegel.config import MAX_BATCH_BYTES
from pegel.producer.lines import Columns, Split, WrongLineError

SEPARATORS = (b",", b";", b"\t")
_AS_THEY_ARE = "--encoding bytes"
_QUOTED = rb'"(?:[^"]++|"")*+'
# A line that ends within the quotes of a cell.
_OPEN_ROW = re.compile(rb'(?:(?:%b"[^,;\t]*+|[^",;\t][^,;\t]*+|)[,;\t])*+%b' % (_QUOTED, _QUOTED))
_CELL = rb'(?:%b"|[^",;\t\n]*+)' % _QUOTED
_WHOLE_ROW = re.compile(rb"%b(?:[,;\t]%b)++" % (_CELL, _CELL))
_JSON = re.compile(rb'[\[{] *+"')
# A field in quotes that contains quotes, as spreadsheets write it. No JSON string looks like this.
_DOUBLED_QUOTES = re.compile(rb'"[^"]*+(?:""[^"]*+)++"')
# The end of an open row is looked for in so many further lines of an input that may not be CSV.
_ROW_LINES_MAX = 1000


def is_csv_name(path: str) -> bool:
    return path.lower().removesuffix(".gz").endswith((".csv", ".tsv"))


def _begins_long_row(line: bytes) -> bool:
    """In JSON such as ``{"sql":"stop;"}``, a quote after a separator opens no cell."""
    if not _OPEN_ROW.fullmatch(line):
        return False
    return line.count(b'"') % 2 == 1 or not _JSON.search(line)


class CsvRows:
    """Joins the lines of a row whose cells have line breaks.

    Empty lines follow such a row, so that all other lines keep their numbers.
    """

    def __init__(self) -> None:
        self._open: list[bytes] = []
        self._open_size = self._returned = 0

    def feed(self, lines: list[bytes]) -> list[bytes]:
        """Return the rows that are complete. Raises WrongLineError."""
        if self._open_size > MAX_BATCH_BYTES:
            self.end()
        rows = []
        for line in lines:
            if not self._open and (b'"' not in line or not _begins_long_row(line)):
                rows.append(line)
            elif not self._open or _OPEN_ROW.fullmatch(b'"' + line):
                self._open.append(line)
                self._open_size += len(line) + 1
            else:
                rows += [b"\n".join([*self._open, line]), *[b""] * len(self._open)]
                self._open, self._open_size = [], 0
        self._returned += len(rows)
        return rows

    def end(self) -> None:
        """Raise WrongLineError if a row is incomplete."""
        if self._open:
            why = f"has a quote that is never closed; {_AS_THEY_ARE} writes each line as it is"
            raise WrongLineError(self._returned + 1, why)


def without_empty_rows(split: Split) -> Split:
    """For the lines of ``CsvRows``, if ``split`` would take an empty line for a record."""

    def filled(lines: list[bytes], before: int) -> Columns:
        numbers = [n for n, line in enumerate(lines, before + 1) if line.strip(b",;\t ")]
        try:
            return split([lines[number - before - 1] for number in numbers], before)
        except WrongLineError as error:
            raise WrongLineError(numbers[error.line - before - 1], error.why) from None

    return filled


class WholeRows:
    """Refuses a row with a line break, in an input whose name does not say that it is CSV.

    An open quote alone proves nothing, as logs have them too; the lines have to form a valid row.
    """

    def __init__(self, split: Split) -> None:
        self._split = split
        self._open: list[bytes] = []  # the last lines, from one with an odd number of quotes on

    def __call__(self, lines: list[bytes], before: int) -> Columns:
        earlier, self._open = len(self._open), self._open + lines
        seen, self._open = self._open, []
        if b'"' not in b"".join(seen):
            return self._split(lines, before)
        odd = [index for index, line in enumerate(seen) if line.count(b'"') & 1]
        for first, last in pairwise(odd):
            if _WHOLE_ROW.fullmatch(b"\n".join(seen[first : last + 1])):
                valid = max(0, first - earlier)
                self._split(
                    lines[: valid + 1], before
                )  # this or an earlier line may be invalid too
                raise WrongLineError(
                    before + valid + 1,
                    "is a part of a CSV row that has a line break in a cell; to write each row as "
                    "a record, give the file as an argument, with a name that ends in .csv; "
                    f"{_AS_THEY_ARE} writes each line as it is",
                )
        if odd and len(seen) - odd[-1] < _ROW_LINES_MAX and _OPEN_ROW.fullmatch(seen[odd[-1]]):
            self._open = seen[odd[-1] :]
        return self._split(lines, before)


def without_csv_syntax(split: Split, separator: bytes) -> Split:
    """Skip a spreadsheet's empty rows; refuse its quotes, and a file with another separator."""
    is_tab = separator == b"\t"

    def is_csv(line: bytes) -> bool:
        key, _, value = line.partition(separator)
        if is_tab:  # `pegel consume --with-keys` prints such lines, also with JSON strings
            return any(_DOUBLED_QUOTES.fullmatch(field) for field in (key, value))
        return key.startswith(b'"') or value.startswith(b'"') or line == b"sep=" + separator

    def checked(lines: list[bytes], before: int) -> Columns:
        if not is_tab:
            lines = [line if line.strip(separator) else b"" for line in lines]
        if not before:
            _check_separator(lines, separator)
        wrong = next((n for n, line in enumerate(lines) if is_csv(line)), None)
        if wrong is None:
            return split(lines, before)
        split(lines[:wrong], before)  # an earlier line may be invalid too
        raise WrongLineError(
            before + wrong + 1,
            "has the quotes or the `sep=` of a CSV file, which would become a part of the record; "
            f"convert the file for --json-lines, or keep them with {_AS_THEY_ARE}",
        )

    return checked


def _check_separator(lines: list[bytes], separator: bytes) -> None:
    """Raise WrongLineError if the first lines of an input have another separator."""
    rows = [line for line in lines if line.strip()]
    for other, name in ((b";", "semicolons"), (b"\t", "tabs"), (b",", "commas")):
        if not rows or other == separator or other not in rows[0]:
            continue
        # Files with semicolons have decimal commas, so `alice;10,5` would get the key `alice;10`.
        is_in_keys = separator == b"," and all(other in row.partition(b",")[0] for row in rows)
        if separator not in rows[0] or is_in_keys:
            keep = f", or keep them in the keys with {_AS_THEY_ARE}" * (separator in rows[0])
            raise WrongLineError(
                lines.index(rows[0]) + 1,
                f"is separated by {name}, not by {separator.decode()!r}: use "
                f"-K {other.decode()!r}{keep}",
            )
