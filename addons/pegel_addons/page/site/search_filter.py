"""The conditions of a search, and which record batches may meet them. Pure.

Most batches do not, and their bytes say so: such a batch is decompressed, but not divided into
records.
"""

from __future__ import annotations

import json
import re
import unicodedata
from bisect import bisect_left
from collections.abc import Callable, Iterator, Sequence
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
_ESCAPES = re.compile(r'(?:\\u[0-9a-fA-F]{4})+|\\["\\/]')
_BRACKETS = re.compile(r"""\[(?:(\d+)|(['"])(.+?)\2)\]""")
_WILDCARD = re.compile(r"\[[*?]|^\s*\$\.[.*]")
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

    ``text`` is found in any letter case, and also where JSON has escaped it. ``field`` is a path
    and a value: ``customer.id=42``, or ``$.items[0].id=42``. A name in the path may contain dots.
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
        if _WILDCARD.search(self.field.partition("=")[0]):
            raise ArgumentError(
                "the path of a field has only names and numbers, as in items.0.id=42"
            )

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
        if self.text and _plain_part(self.text) not in section.lower():
            return False
        return not self.field or _pattern(self.field).search(section) is not None

    def matches(self, record: ConsumerRecord, decoded: Sequence[str]) -> bool:
        """``decoded``: its key and value, if they were written with a schema registry."""
        told = [text.encode() for text in decoded]
        parts = [record.key, record.value, *(value for _, value in record.headers), *told]
        if self.key and record.key != self.key:
            return False
        if self.text and not any(_contains(part, self.text) for part in parts if part):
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
        return any(_equals(one, wanted.strip()) for one in _at(found, _names(path)))


def _names(path: str) -> list[str]:
    """Split a path at its dots, after translating JSONPath's ``$`` and brackets."""
    dotted = _BRACKETS.sub(lambda found: f".{found[1] or found[3]}", path.strip())
    return dotted.removeprefix("$.").removeprefix("." * path.lstrip().startswith("[")).split(".")


def _at(value: object, names: Sequence[str]) -> Iterator[object]:
    """Yield what is at this path. Several of its parts together may be one name."""
    if not names:
        yield value
    elif isinstance(value, list) and names[0].isdecimal() and int(names[0]) < len(value):
        yield from _at(value[int(names[0])], names[1:])
    elif isinstance(value, dict):
        for count in range(1, len(names) + 1):
            if (name := ".".join(names[:count])) in value:
                yield from _at(value[name], names[count:])


def _folded(text: str) -> str:
    """Remove the differences of letter case, and of the ways to write an accent."""
    return (
        unicodedata.normalize("NFC", text)
        .lower()
        .replace("\N{GREEK SMALL LETTER FINAL SIGMA}", "\N{GREEK SMALL LETTER SIGMA}")
    )


@lru_cache(maxsize=16)
def _plain_part(text: bytes) -> bytes:
    """Return the longest part of the text that is stored as it is, in lower case."""
    parts: list[str] = _PLAIN.findall(_folded(text.decode()))
    return max(parts, key=len).encode()


def _contains(part: bytes, text: bytes) -> bool:
    plain = _plain_part(text)
    if len(plain) == len(text) or plain not in part.lower():
        return plain in part.lower()
    stored, wanted = part.decode(errors="replace"), _folded(text.decode())
    unescaped = _ESCAPES.sub(lambda found: json.loads(f'"{found[0]}"'), stored)
    return wanted in _folded(stored) or wanted in _folded(unescaped)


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
    name, wanted = _names(path)[-1], wanted.strip()
    if name.isdecimal() or not _PLAIN.fullmatch(name):  # in a list, or maybe escaped
        return re.compile(rb"[\[{]")
    text = wanted.removeprefix('"').removesuffix('"')
    value = re.escape(text.encode()) if _PLAIN.fullmatch(text) else b""
    if _NUMBER.fullmatch(wanted):  # also with other zeros at the end, or with an exponent
        digits = f"{Decimal(wanted).copy_abs():f}"
        shortest = digits.rstrip("0").rstrip(".") if "." in digits else digits
        value = rb"(?:%b|-?%b|-?[\d.]+[eE])" % (value, re.escape(shortest.encode()))
    return re.compile(b'%b"\\s*:\\s*"?%b' % (re.escape(name.encode()), value))
