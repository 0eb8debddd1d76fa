"""Reserves space in the open batch for records that are sent one after another.

Memory and time are determined once for up to 32 KB of records, instead of for each record. A
reservation lasts for at most one iteration of the event loop.
"""

from __future__ import annotations

import threading
from contextvars import copy_context
from typing import Any

from pegel.cluster.owners import Owner
from pegel.producer.accumulator import BufferMemory
from pegel.producer.batch import RECORD_OVERHEAD, Delivery, ProducerBatch, tell
from pegel.producer.checks import as_fields
from pegel.producer.headers import frozen, usual_size
from pegel.producer.partitioner import KeyPartitioner
from pegel.producer.sparse_columns import put_at

# Small enough that others can spare the memory for one iteration: for a batch, and for all batches.
_LEAST_BYTES = 2 * 1024
_MOST_BYTES = 32 * 1024
_ALL_BYTES = 2 * 1024 * 1024
# Space is reserved if a record follows the previous one this closely. Reserved records share one
# timestamp; otherwise, the clock is read for each.
_ROW_MS = 5


def plain_size(value: Any, key: Any, headers: Any) -> int:
    """The result of ``record_size`` for a plain record; -1 if it needs the full checks."""
    if type(value) is not bytes:
        return -1
    size = len(value) + RECORD_OVERHEAD
    if key is not None:
        if type(key) is not bytes:
            return -1
        size += len(key)
    if headers:
        more = usual_size(headers)
        return -1 if more < 0 else size + more
    return size


class Reservation:
    """Bytes reserved at the end of a batch, to which nothing else may be done meanwhile."""

    __slots__ = ("batch", "room", "size")

    def __init__(self, batch: ProducerBatch, room: int) -> None:
        self.batch, self.size, self.room = batch, room, room


class _Topic:
    """A topic's reservations by partition; that of ``None`` is for records without a key."""

    __slots__ = ("by_partition", "partitions")

    def __init__(self, partitions: int) -> None:
        self.partitions = partitions
        self.by_partition: dict[int | None, Reservation] = {}


class Reservations:
    """The reservations of one producer. End them before changing anything that they depend on.

    Attributes:
        thread: the one whose event loop the reservations belong to; 0 if there are none.
        task, owner: the latest task that has called ``put``, and the owner of its records.

    Args:
        keys: chooses the partitions of keys; ``None`` if that is left to the caller.
    """

    __slots__ = (
        "_batch_bytes",
        "_keys",
        "_memory",
        "_reserved",
        "_topics",
        "owner",
        "task",
        "thread",
    )

    def __init__(self, memory: BufferMemory, batch_bytes: int, keys: KeyPartitioner | None) -> None:
        self.thread = self._reserved = 0
        self.task: object = None
        self.owner: Owner | None = None
        self._keys = keys
        self._topics: dict[str, _Topic] = {}
        self._memory, self._batch_bytes = memory, batch_bytes

    def put(
        self, topic: Any, value: Any, key: Any, partition: Any, headers: Any, on_delivery: Any
    ) -> Delivery | None:
        """Add a record; ``None`` if it has to take the long way."""
        reserved = self._topics.get(topic)
        size = plain_size(value, key, headers)
        if size < 0:
            value, key, headers = as_fields(value, key, headers)
            size = plain_size(value, key, headers)
        if reserved is None or size < 0:
            return None
        if partition is not None:
            if type(partition) is not int:  # others may be equal to one
                return None
        elif key is not None:
            if self._keys is None:
                return None
            partition = self._keys.partition(key, reserved.partitions)
        reservation = reserved.by_partition.get(partition)
        if reservation is None or size > reservation.room:
            return None
        reservation.room -= size
        batch = reservation.batch
        index = len(batch.values)
        # As ``deliver``, whose call would take longer than everything else here.
        delivery = Delivery()
        delivery._batch, delivery._index = batch, index
        if batch.owner is not self.owner:
            batch.own(index, self.owner)
        if key is not None:
            put_at(batch.keys, index, key, None)
        if headers:
            put_at(batch.headers, index, frozen(headers), ())
        batch.values.append(value)
        if on_delivery is not None:
            tell(batch, index, on_delivery, copy_context())
        return delivery

    def make(self, batch: ProducerBatch, index: int, partitions: int, *, sticky: bool) -> None:
        """Reserve space behind the record at ``index``, the last one in an open batch.

        Args:
            partitions: how many the topic has.
            sticky: any of them would have done for that record.
        """
        now = batch.timestamp(index)
        if index == 0 or now - batch.timestamp(index - 1) > _ROW_MS:
            return
        room = _MOST_BYTES if sticky else max(_LEAST_BYTES, _ALL_BYTES // partitions)
        room = min(room, _MOST_BYTES, self._batch_bytes - batch.size, _ALL_BYTES - self._reserved)
        if room > 0 and self._memory.try_acquire(room):
            batch.reserve(room, now)
            self._reserved += room
            reserved = self._topics.setdefault(batch.topic, _Topic(partitions))
            reservation = reserved.by_partition[batch.partition] = Reservation(batch, room)
            if sticky:
                reserved.by_partition[None] = reservation
            self.thread = threading.get_ident()

    def end(self, batch: ProducerBatch) -> None:
        """End the reservation in ``batch``, if there is one, so that it can be changed."""
        reserved = self._topics.get(batch.topic)
        reservation = None if reserved is None else reserved.by_partition.pop(batch.partition, None)
        if reserved is not None and reservation is not None:
            if reserved.by_partition.get(None) is reservation:
                del reserved.by_partition[None]
            self._reserved -= reservation.size
            self._memory.release(reservation.batch.settle(reservation.room))

    def end_all(self) -> None:
        """End all reservations: before sending, and when leaders, topics or the producer change."""
        self.thread = self._reserved = 0
        self.task = self.owner = None
        if self._topics:
            left = [
                reservation.batch.settle(reservation.room)
                for reserved in self._topics.values()
                for partition, reservation in reserved.by_partition.items()
                if partition is not None
            ]
            self._topics.clear()
            self._memory.release(sum(left))
