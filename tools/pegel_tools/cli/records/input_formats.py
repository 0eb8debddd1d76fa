"""Decides, from the options of ``pegel produce`` and an input's name, how that input is read."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from pegel.producer.lines import Columns, Headers, PlainLines, Split
from pegel_tools.cli.records import csv_input
from pegel_tools.cli.records.csv_rows import SEPARATORS
from pegel_tools.cli.records.input_lines import BYTES, STANDARD_INPUT, Reading


@dataclass(frozen=True, kw_only=True)
class InputFormats:
    """The options of the command; ``adapt`` encodes with a schema, and may register it."""

    separator: bytes | None = None
    headers: Headers = ()
    key: bytes | None = None
    key_field: str | None = None
    encoding: str | None = None
    as_csv: bool = False
    json_lines: bool = False
    one_record: bool = False
    tombstones: bool = False
    adapt: Callable[[Split], Split] | None = None
    _splits: dict[tuple[bool, bool], Split] = field(default_factory=dict)

    def prepare(self, name: str) -> None:
        """Let the add-on do its work for this input now."""
        self._split(name, is_plain=False)

    def of(
        self, name: str, first_line: int, tell: Callable[[str], None], *, is_plain: bool = False
    ) -> tuple[Reading, Split]:
        """Return how the input's bytes become lines, and how the lines become records.

        Args:
            tell: gets notes about lines that are not written.
            is_plain: a check has found that ``Reading.is_plain`` holds for the whole input.
        """
        encoding = self.encoding or (BYTES if self.one_record else None)
        reading = Reading(encoding, self.one_record, keeps_ends=self.as_csv, first_line=first_line)
        is_tsv, separator = csv_input.is_tsv_name(name), self._csv_separator
        if self.as_csv:
            from pegel_tools.cli.records.csv_table import table_lines

            convert = partial(
                table_lines,
                is_tsv=is_tsv,
                key_field=self.key_field,
                first_line=first_line,
                tell=tell if name == STANDARD_INPUT else lambda note: tell(f"{name}: {note}"),
            )
            reading = reading._replace(convert=convert)
        elif self._has_rows(name):
            convert = partial(
                csv_input.whole_rows,
                separator=separator,
                is_tsv=is_tsv,
                first_line=first_line,
                has_quotes=not is_plain,
            )
            reading = reading._replace(convert=convert)
        elif self._may_be_csv and not is_plain:
            convert = partial(csv_input.refusing_long_rows, first_line=first_line)
            reading = reading._replace(convert=convert)
        # Without its separator, the quotes of a .csv file cannot be judged at a glance.
        is_simple = self._may_be_csv and (separator or not self._has_rows(name))
        if is_simple and not self.tombstones and self.adapt is None:
            glance = partial(csv_input.is_plain, separator=self.separator)
            reading = reading._replace(is_plain=glance)
        return reading, self._split(name, is_plain=is_plain)

    @property
    def _may_be_csv(self) -> bool:
        """Whether no option says what the input is."""
        is_named = self.as_csv or self.json_lines or self.one_record or self.key_field is not None
        return not is_named and self.encoding != BYTES

    @property
    def _csv_separator(self) -> str | None:
        text = (self.separator or b"").decode()
        return text if text in SEPARATORS else None

    def _has_rows(self, name: str) -> bool:
        return self.as_csv or (self._may_be_csv and csv_input.is_csv_name(name))

    def _split(self, name: str, *, is_plain: bool) -> Split:
        kind = self._has_rows(name), is_plain
        if kind not in self._splits:
            self._splits[kind] = self._new_split(has_rows=kind[0], is_plain=is_plain)
        return self._splits[kind]

    def _new_split(self, *, has_rows: bool, is_plain: bool) -> Split:
        split: Split = PlainLines(self.separator, self.headers)
        if self.json_lines:
            from pegel_tools.cli.records.json_input import BulkJsonLines

            split = BulkJsonLines(self.headers)
        elif self.key_field is not None:
            from pegel_tools.cli.records.key_field import KeyedJson

            split = KeyedJson(self.key_field, self.headers)
        elif self._may_be_csv and (separator := self._csv_separator):
            split = csv_input.with_csv_keys(
                split, separator, is_csv=has_rows, has_quotes=not is_plain
            )
        if self.key is not None:
            split = _with_key(split, self.key)
        if self.tombstones:
            split = _with_tombstones(split)
        if self.adapt is not None:
            split = self.adapt(split)
        return csv_input.without_empty_rows(split) if has_rows else split


def _with_key(split: Split, key: bytes) -> Split:
    def keyed(lines: list[bytes], before: int) -> Columns:
        columns = split(lines, before)
        return columns._replace(keys=[key] * len(columns.values))

    return keyed


def _with_tombstones(split: Split) -> Split:
    def nulled(lines: list[bytes], before: int) -> Columns:
        columns = split(lines, before)
        return columns._replace(values=[value or None for value in columns.values])

    return nulled
