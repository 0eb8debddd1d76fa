"""Decodes the topics of a Fetch request directly into the items that are read.

The layout is that of ``FetchTopic``, and a test compares both decodings in every version.
"""

from __future__ import annotations

from struct import Struct
from typing import Final
from uuid import UUID

from pegel.protocol.codec import skip_tagged_fields
from pegel.protocol.errors import ProtocolError
from pegel.protocol.messages.fetch import STORED_OFFSET_TAG, FetchRequest
from pegel.protocol.schema import NULL_UUID
from pegel.protocol.wire import NAME_ERRORS, read_unsigned_varint, refuse_elements, uuid_of
from pegel_broker.replication.leader.fetch_session import FINAL_EPOCH
from pegel_broker.replication.results import FetchItem

# The first versions with each of these.
LOG_START: Final = 5
LEADER_EPOCH: Final = 9
PREFERRED_REPLICA: Final = 11
FLEXIBLE: Final = 12
TOPIC_ID: Final = 13

# A partition, by version. In flexible versions, the last byte is its number of tagged fields.
_ROWS: Final = (
    [Struct(">iqi")] * LOG_START
    + [Struct(">iqqi")] * (LEADER_EPOCH - LOG_START)
    + [Struct(">iiqqi")] * (FLEXIBLE - LEADER_EPOCH)
    + [Struct(">iiqiqix")]
)
_OFFSET: Final = Struct(">q")


class FetchItems:
    """Decodes the fetches of one connection.

    A client without a fetch session sends the same bytes for each unchanged partition again, so
    those items are reused. At most twice as many are kept as the latest request had.
    """

    __slots__ = ("_count", "_known")

    def __init__(self) -> None:
        self._known: dict[tuple[str, int], dict[bytes, FetchItem]] = {}
        self._count = 0

    def read(
        self,
        request: FetchRequest[list[FetchItem]],
        version: int,
        frame: memoryview,
        at: int,
        elements_left: int,
    ) -> tuple[list[FetchItem], int, int]:
        """Read ``request.topics``; see ``ReadArray``."""
        is_flexible, layout = version >= FLEXIBLE, _ROWS[min(version, FLEXIBLE)]
        repeats = request.session_epoch == FINAL_EPOCH
        data, width = frame.tobytes(), layout.size
        items: list[FetchItem] = []
        topics, at = _length(frame, at, 4, is_flexible)
        for _ in range(topics):
            if version >= TOPIC_ID:
                name, topic_id, size = "", uuid_of(data[at : at + 16]), 16
            else:
                size, at = _length(frame, at, 2, is_flexible)
                name, topic_id = data[at : at + size].decode("utf-8", NAME_ERRORS), NULL_UUID
            partitions, at = _length(frame, at + size, 4, is_flexible)
            elements_left -= 1 + partitions
            if elements_left < 0:
                refuse_elements()
            known: dict[bytes, FetchItem] = {}
            if repeats and partitions:
                known = self._known.setdefault((name, topic_id.int), known)
            for _ in range(partitions):
                row = data[at : at + width]
                at += width
                item = known.get(row)
                if item is None:
                    item = _item(name, topic_id, version, layout.unpack(row))
                    self._count += repeats
                    if is_flexible and row[-1]:
                        at = _read_tagged_fields(item, frame, at - 1)
                    elif repeats:
                        known[row] = item
                items.append(item)
            if is_flexible:
                at = skip_tagged_fields(frame, at) if data[at] else at + 1
        if at > len(data):
            raise ProtocolError("a partition runs past the end of the frame")
        if self._count > 2 * len(items):
            self._known, self._count = {}, 0
        return items, at, elements_left


def _item(name: str, topic_id: UUID, version: int, fields: tuple[int, ...]) -> FetchItem:
    epoch = last_epoch = start = -1
    if version >= FLEXIBLE:
        partition, epoch, offset, last_epoch, start, max_bytes = fields
    elif version >= LEADER_EPOCH:
        partition, epoch, offset, start, max_bytes = fields
    elif version >= LOG_START:
        partition, offset, start, max_bytes = fields
    else:
        partition, offset, max_bytes = fields
    return FetchItem(name, topic_id, partition, offset, max_bytes, epoch, last_epoch, start)


def _read_tagged_fields(item: FetchItem, frame: memoryview, start: int) -> int:
    """Take a follower's stored offset from a partition's fields; return the position after them."""
    end = skip_tagged_fields(frame, start)
    count, at = read_unsigned_varint(frame, start)
    for _ in range(count):
        tag, at = read_unsigned_varint(frame, at)
        size, at = read_unsigned_varint(frame, at)
        if tag == STORED_OFFSET_TAG and size == _OFFSET.size:
            item.stored_offset = min(_OFFSET.unpack_from(frame, at)[0], item.fetch_offset)
        at += size
    return end


def _length(frame: memoryview, at: int, width: int, is_compact: bool) -> tuple[int, int]:
    """Read the length of a string or array that is not null, and return the position after it."""
    if not is_compact:
        length, at = int.from_bytes(frame[at : at + width], signed=True), at + width
    elif (first := frame[at]) < 0x80:
        length, at = first - 1, at + 1
    else:
        length, at = read_unsigned_varint(frame, at)
        length -= 1
    if not 0 <= length <= len(frame) - at:
        raise ProtocolError(f"a length of {length}, {len(frame) - at} bytes remain")
    return length, at
