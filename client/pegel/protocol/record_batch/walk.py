"""Creates the records of a response straight from its bytes, each when a reader asks for it.

That saves filling and freeing columns, and the objects are created by the thread that uses them:
fetching them from the cache of another core takes as long as creating them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from pegel.protocol.record_batch.batch import HEADER_SIZE, read_header
from pegel.protocol.record_batch.decode import records_section
from pegel.protocol.record_batch.fields import Maker
from pegel.protocol.record_batch.plain import read_headers
from pegel.protocol.record_batch.series import CODECS, JOINED_BYTES, OPENING, check_ordinary
from pegel.protocol.record_batch.varint import decode as read_varint

if TYPE_CHECKING:  # an ``int`` for Python; compiled, it is a machine word
    from mypy_extensions import i64


def _number(data: bytes, at: i64) -> tuple[i64, i64]:
    """As ``read_varint``, in machine words. Raises OverflowError as well."""
    folded: i64 = data[at]
    if folded > 0x7F:
        at += 1
        folded += (data[at] - 1) * 128
        if folded > 0x3FFF:
            at += 1
            folded += (data[at] - 1) * 16384
            if folded > 0x1FFFFF:
                number, end = read_varint(data, at - 2)
                return number, end
    return (folded >> 1) ^ -(folded & 1), at + 1


class Walk:
    """The records of ordinary batches with one leader epoch; see ``check_ordinary``.

    Ends before anything else, and before a malformed record: ``BatchReader`` says what is wrong.
    Also before batches of transactions, whose markers are committed together with their records.

    Attributes:
        position: in ``buffer``, of the batch that has the next record.
        offset: after the last record that was read. No batch may begin before it.
        count: how many records were read.
        timestamp: of the last one.
    """

    __slots__ = (
        "_at", "_base", "_base_time", "_buffer", "_data", "_delta", "_end", "_first",
        "_left", "_next_position", "_room", "_time", "count", "epoch", "maker", "offset",
        "position", "timestamp",
    )  # fmt: skip

    def __init__(self, maker: Maker, buffer: bytes, position: int, offset: int, epoch: int) -> None:
        self.maker, self._buffer, self.position = maker, buffer, position
        self.offset, self.epoch, self.count = offset, epoch, 0
        self._first: Any = None
        self._room = 0
        # The open batch: its records are between ``_at`` and ``_end`` in ``_data``.
        self._data = buffer
        self._at: i64 = 0
        self._end: i64 = 0
        self._left: i64 = 0
        self._delta: i64 = 0
        self._time: i64 = 0
        self._base = self._base_time = self._next_position = 0
        self.timestamp: Any = 0  # compiled, an ``int`` would become a new object for each record

    def begin(self) -> bool:
        """Begin, or go on; returns whether there is a record. Its offset is ``offset`` - 1."""
        self._room = JOINED_BYTES
        self._first = self._read()
        return self._first is not None

    def __iter__(self) -> Walk:
        return self

    def __next__(self) -> Any:
        record = self._first
        if record is not None:
            self._first = None
            return record
        record = self._read()
        if record is None:
            raise StopIteration
        return record

    def _open(self) -> bool:
        if self._room <= 0:
            return False
        buffer, position = self._buffer, self.position
        end, base, time, count, attributes = check_ordinary(
            buffer, position, self.offset, self.epoch, CODECS
        )
        if not count:
            return False
        if attributes & CODECS:
            self._data = records_section(buffer, position, read_header(buffer, position))
            self._at, self._end = 0, len(self._data)
            self._room -= len(self._data) + OPENING
        else:
            self._data, self._at, self._end = buffer, position + HEADER_SIZE, end
        self._base, self._base_time, self.timestamp = base, time, time
        self._next_position, self._delta, self._time = end, 0, 0
        self._left = count
        return True

    def _read(self) -> Any:
        try:
            if not self._left and not self._open():
                return None
            data = self._data
            length, at = _number(data, self._at)
            end = at + length
            time, at = _number(data, at + 1)
            delta, at = _number(data, at)
            size, at = _number(data, at)
            key = None
            if size > length:
                return None
            if size >= 0:
                key = data[at : at + size]
                at += size
            size, at = _number(data, at)
            value = None
            if size > length:
                return None
            if size >= 0:
                value = data[at : at + size]
                at += size
            headers: Any = ()
            if data[at]:
                headers, behind = read_headers(data, at, end)
                at = behind
            else:
                at += 1
        except (IndexError, OverflowError, ValueError):
            return None
        left = self._left - 1
        if at != end or delta != self._delta or (end >= self._end if left else end != self._end):
            return None
        if time != self._time:
            self._time, self.timestamp = time, self._base_time + int(time)
        offset = self._base + int(delta)
        # The offset first: after Ctrl-C, it shows that the reader has missed a record.
        self.offset = offset + 1
        self._at, self._delta, self._left = end, delta + 1, left
        self.count += 1
        if not left:
            self.position = self._next_position
        return self.maker.make(offset, self.timestamp, key, value, headers)
