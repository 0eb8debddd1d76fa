"""A fast path for records sent one after another: reserves space for them in the open batch.

Partition, memory and time are determined once for about 32 KB of records, instead of for each
record. A reservation lasts for at most one iteration of the event loop.
"""

from __future__ import annotations

import threading
from typing import Any

from pegel.producer.accumulator import Memory
from pegel.producer.batch import RECORD_OVERHEAD, Delivery, ProducerBatch

# Small enough that others can spare the memory for one iteration; for this many batches.
_ROOM_BYTES = 32 * 1024
_MOST = 64
# Space is reserved if a record follows the previous one this closely. Reserved records share one
# timestamp; otherwise, the clock is read for each.
_ROW_MS = 5


class Space:
    """Bytes reserved at the end of a batch, to which nothing else may be done meanwhile."""

    __slots__ = ("batch", "keys", "room", "values")

    def __init__(self, batch: ProducerBatch, room: int) -> None:
        self.batch, self.room = batch, room
        self.values: list[bytes | None] = batch.values
        self.keys: list[bytes | None] = batch.keys

    def put(self, value: Any, key: Any) -> Delivery | None:
        """Add a record; ``None`` if it does not fit, or needs a closer look."""
        if type(value) is not bytes:
            return None
        room = self.room - len(value) - RECORD_OVERHEAD
        if key is not None:
            if type(key) is not bytes:
                return None
            room -= len(key)
        if room < 0:
            return None
        self.room = room
        values = self.values
        index = len(values)
        # As ``deliver``, whose call would take longer than everything else here.
        delivery = Delivery()
        delivery._batch, delivery._index, delivery._awaited = self.batch, index, False
        if key is not None:
            keys = self.keys
            if len(keys) != index:
                keys[index:] = [None] * (index - len(keys))  # longer after an interrupt
            keys.append(key)
        values.append(value)
        return delivery


class Offers:
    """The reservations of one producer. End them before changing anything that they depend on.

    Attributes:
        thread: the one whose event loop the reservations belong to; 0 if there are none.
    """

    __slots__ = ("_batch_bytes", "_by_key", "_memory", "_spaces", "thread")

    def __init__(self, memory: Memory, batch_bytes: int) -> None:
        self.thread = 0
        self._spaces: dict[tuple[str, int], Space] = {}
        # By topic and key, as far as they are known; the key is ``None`` for records without one.
        self._by_key: dict[str, dict[bytes | None, Space]] = {}
        self._memory, self._batch_bytes = memory, batch_bytes

    def put(self, topic: Any, value: Any, key: Any) -> Delivery | None:
        """Add a record where others with its key went; ``None`` if it has to take the long way."""
        if key is not None and type(key) is not bytes:  # others may be equal to bytes
            return None
        by_key = self._by_key.get(topic)
        space = None if by_key is None else by_key.get(key)
        return None if space is None else space.put(value, key)

    def put_into(
        self, topic: str, partition: int, value: Any, key: bytes, *, remember: bool
    ) -> Delivery | None:
        """As ``put``, into this partition; ``remember``: all records with this key go there."""
        space = self._spaces.get((topic, partition))
        if space is None:
            return None
        if remember:
            self._by_key[topic][key] = space
        return space.put(value, key)

    def make(self, batch: ProducerBatch, index: int, *, keyless: bool) -> None:
        """Reserve space behind the record at ``index``, the last one in an open batch."""
        now = batch.timestamp(index)
        if index == 0 or now - batch.timestamp(index - 1) > _ROW_MS or len(self._spaces) >= _MOST:
            return
        room = min(_ROOM_BYTES, self._batch_bytes - batch.size)
        if room > 0 and self._memory.try_acquire(room):
            batch.offer(room, now)
            space = self._spaces[batch.topic, batch.partition] = Space(batch, room)
            by_key = self._by_key.setdefault(batch.topic, {})
            if keyless:
                by_key[None] = space
            self.thread = threading.get_ident()

    def end(self, batch: ProducerBatch) -> None:
        """End the reservation in ``batch``, if there is one, so that it can be changed."""
        space = self._spaces.pop((batch.topic, batch.partition), None)
        if space is not None:
            self._memory.release(space.batch.settle(space.room))
            space.room = 0  # keys may still lead here
            by_key = self._by_key[batch.topic]
            if by_key.get(None) is space:
                del by_key[None]

    def end_all(self) -> None:
        """End all reservations: before sending, and when leaders, topics or the producer change."""
        self.thread = 0
        self._by_key.clear()  # also of spaces that have ended: they hold on to their batches
        if self._spaces:
            left = [space.batch.settle(space.room) for space in self._spaces.values()]
            self._spaces.clear()
            self._memory.release(sum(left))
