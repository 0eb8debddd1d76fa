"""The conditions of a search, and which record batches may meet them. Pure.

Most batches do not, and their bytes say so: such a batch is decompressed, but not divided into
records.
"""

from __future__ import annotations

import json
import re
from bisect import bisect_left
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from decimal import Decimal
from functools import lru_cache
from typing import NamedTuple, TypeVar

from pegel.consumer.fetching.aborted import AbortedTransactions
from pegel.errors import CorruptResponseError
from pegel.protocol.messages.fetch import AbortedTransaction
from pegel.protocol.record_batch import BatchHeader, RecordColumns, check_batch
from pegel.protocol.record_batch.batch import MAGIC, explain_unreadable
from pegel.protocol.record_batch.compression import Buffer, CorruptBatchError
from pegel.protocol.record_batch.decode import records_section
from pegel.protocol.record_batch.legacy import decode_stored, iter_stored
from pegel.protocol.record_batch.varint import encode as varint
from pegel.types import ConsumerRecord
from pegel_addons.page.site.arguments import ArgumentError

# Text that programs write into JSON as it is. Other characters may be escaped, in .NET also "+".
_PLAIN = re.compile(r"[\w .,:;@-]*", re.ASCII)
_NUMBER = re.compile(r"-?\d+(\.\d+)?([eE][-+]?\d{1,3})?", re.ASCII)
# Decompressed bytes to look through at once: this blocks the event loop of a broker, and a few
# kilobytes may hold gigabytes.
_AT_ONCE = 16 << 20

_T = TypeVar("_T")


class ScanResult(NamedTuple):
    """The batches of one response that a search has to decode.

    ``scanned`` records were read, up to ``next_offset``; those in ``batches`` may match.
    """

    next_offset: int
    scanned: int
    batches: list[RecordColumns]


@dataclass(frozen=True, slots=True)
class SearchFilter:
    """Records with this whole key, this text in key, value or headers, and this field.

    ``text`` is in lower case. ``field`` is a path with dots and a value: ``customer.id=42``.
    Numbers are compared by their value, and the quotes of a string are optional. With ``decodes``,
    text and field may also be in what a schema registry makes of the bytes.
    """

    key: bytes = b""
    text: bytes = b""
    field: str = ""
    decodes: bool = False

    def __post_init__(self) -> None:
        if self.field and not self.field.partition("=")[1]:
            text = f"{self.field!r:.80}"
            raise ArgumentError(f"field must be PATH=VALUE, such as customer.id=42, not {text}")

    def __bool__(self) -> bool:
        return bool(self.key or self.text or self.field)

    def sift(
        self,
        records: Buffer,
        aborted: Sequence[AbortedTransaction] | None,
        position: int,
        end: int,
    ) -> ScanResult:
        """Look through the committed batches of a response, from one offset up to another.

        Stops early after ``_AT_ONCE`` bytes.

        Raises:
            CorruptBatchError: a batch is damaged.
            CorruptResponseError: the records of a batch cannot be read.
        """
        scanned, found, room = 0, [], _AT_ONCE
        transactions = AbortedTransactions(aborted)
        for at, header in iter_stored(records):
            if header.next_offset <= position:
                continue
            if room <= 0:
                break
            if header.magic == MAGIC:
                if header.base_offset >= end:
                    position = end
                    break
                check_batch(records, at, header)
                last = min(header.next_offset, end)
                if header.is_control:
                    transactions.on_control(records, at, header)
                if header.is_control or transactions.cover(header):
                    position = last
                    continue
                section = _read(records_section, records, at, header)
                room -= len(section)
                if not self._may_be_in(section):
                    scanned += _within(header, position, last)
                    position = last
                    continue
            columns = _read(decode_stored, records, at, header)
            offsets = columns.offsets
            part = columns.part(bisect_left(offsets, position), bisect_left(offsets, end))
            scanned += len(part)
            found.append(part)
            position = min(header.next_offset, end)
        return ScanResult(position, scanned, found)

    def _may_be_in(self, section: bytes) -> bool:
        """Whether the records of a batch, as they are stored, can contain a match."""
        if self.key and varint(len(self.key)) + self.key not in section:
            return False
        if self.decodes:
            return True
        if self.text and self.text not in section.lower():
            return False
        return not self.field or _pattern(self.field).search(section) is not None

    def matches(self, record: ConsumerRecord, decoded: Sequence[str]) -> bool:
        """``decoded``: its key and value, if they were written with a schema registry."""
        told = [text.encode() for text in decoded]
        parts = [record.key, record.value, *(value for _, value in record.headers), *told]
        if self.key and record.key != self.key:
            return False
        if self.text and not any(self.text in part.lower() for part in parts if part):
            return False
        return not self.field or any(map(self._has_field, (record.value, *told)))

    def _has_field(self, value: bytes | None) -> bool:
        if not value or not _pattern(self.field).search(value):
            return False
        try:
            found = json.loads(value, parse_int=_Number, parse_float=_Number)
        except (ValueError, RecursionError):
            return False
        path, _, wanted = self.field.partition("=")
        for name in path.strip().split("."):
            if isinstance(found, list) and name.isdecimal() and int(name) < len(found):
                found = found[int(name)]
            elif isinstance(found, dict) and name in found:
                found = found[name]
            else:
                return False
        return _equals(found, wanted.strip())


class _Number(str):
    """A number as it is written in JSON, which may have more digits than a float holds."""

    __slots__ = ()


def _equals(found: object, wanted: str) -> bool:
    """Whether a JSON value of a record equals the text of the user's search."""
    if isinstance(found, _Number):
        is_comparable = _NUMBER.fullmatch(found) and _NUMBER.fullmatch(wanted)
        return Decimal(found) == Decimal(wanted) if is_comparable else found == wanted
    if isinstance(found, str):
        return wanted in {found, f'"{found}"', json.dumps(found, ensure_ascii=False)}
    return json.dumps(found, ensure_ascii=False) == wanted


def _read(
    read: Callable[[Buffer, int, BatchHeader], _T], records: Buffer, at: int, header: BatchHeader
) -> _T:
    """Call ``read``; its error then names the offsets of the batch."""
    try:
        return read(records, at, header)
    except CorruptBatchError as error:
        raise CorruptResponseError(explain_unreadable(header, error)) from None


def _within(header: BatchHeader, start: int, end: int) -> int:
    """How many records of the batch are there; exact unless compaction has removed some of it."""
    return min(header.record_count, end - max(start, header.base_offset))


@lru_cache(maxsize=16)
def _pattern(field: str) -> re.Pattern[bytes]:
    """Matches every JSON text that has the field, and few others."""
    path, _, wanted = field.partition("=")
    name, wanted = path.strip().split(".")[-1], wanted.strip()
    if name.isdecimal() or not _PLAIN.fullmatch(name):  # in a list, or maybe escaped
        return re.compile(rb"[\[{]")
    text = wanted.removeprefix('"').removesuffix('"')
    value = re.escape(text.encode()) if _PLAIN.fullmatch(text) else b""
    if _NUMBER.fullmatch(wanted):  # also with other zeros at the end, or with an exponent
        digits = f"{Decimal(wanted).copy_abs():f}"
        shortest = digits.rstrip("0").rstrip(".") if "." in digits else digits
        value = rb"(?:%b|-?%b|-?[\d.]+[eE])" % (value, re.escape(shortest.encode()))
    return re.compile(b'"%b"\\s*:\\s*"?%b' % (re.escape(name.encode()), value))
