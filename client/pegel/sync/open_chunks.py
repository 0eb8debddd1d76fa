"""The chunks that ``send_soon`` still adds to: the send buffer's work for each record."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any, Final

from pegel.cluster.owners import sending_for, this_thread
from pegel.producer.checks import as_fields
from pegel.producer.record_chunk import RecordChunk
from pegel.producer.reservations import plain_size
from pegel.protocol.record_batch.fields import IS_COMPILED
from pegel.sync.pending_record import pending_record
from pegel.sync.portal import Caller
from pegel.sync.reentry import held_check

_sending_for: Final[Any] = sending_for.get


class OpenChunks:
    """The open chunk of each topic. Hold ``lock`` when using anything but ``put``.

    Attributes:
        room: bytes that chunks may still grow by.
    """

    __slots__ = ("_acquire", "_is_held", "_now", "_portal", "_release", "chunks", "lock", "room")

    def __init__(self, portal: Caller, now: Callable[[], float], room: int) -> None:
        self._portal, self._now, self.room = portal, now, room
        self.chunks: dict[str, RecordChunk] = {}
        self.lock = threading.RLock()
        self._is_held = held_check(self.lock)
        self._acquire, self._release = self.lock.acquire, self.lock.release

    def find(self, topic: Any) -> RecordChunk | None:
        """The topic's chunk, if it may still grow."""
        found = self.chunks.get(topic)
        return found if found is not None and self._now() < found.ends else None

    def put(
        self, topic: Any, value: Any, key: Any, partition: Any, headers: Any, on_delivery: Any
    ) -> Any:
        """Add a record to its chunk; returns its ``Pending``, or ``None`` if that takes more."""
        size = plain_size(value, key, headers)
        if size < 0:
            value, key, headers = as_fields(value, key, headers)
            size = plain_size(value, key, headers)
        if size < 0 or not (partition is None or type(partition) is int):
            return None
        is_held = self._is_held
        if is_held():  # a signal handler has interrupted another call
            return None
        if not IS_COMPILED:
            with self.lock:
                return self._add(
                    topic,
                    value,
                    key,
                    partition,
                    headers=headers,
                    on_delivery=on_delivery,
                    size=size,
                )
        # Quicker than ``with``, and as safe: Ctrl-C does not interrupt compiled code.
        acquire, release = self._acquire, self._release
        acquire()
        try:
            return self._add(
                topic, value, key, partition, headers=headers, on_delivery=on_delivery, size=size
            )
        finally:
            release()

    def _add(
        self,
        topic: Any,
        value: Any,
        key: Any,
        partition: Any,
        headers: Any,
        on_delivery: Any,
        size: int,
    ) -> Any:
        chunk = self.chunks.get(topic)  # as ``find``, without the time for its call
        if chunk is None or size >= self.room or self._now() >= chunk.ends:
            return None
        owner = _sending_for() or this_thread.owner
        if owner is None:  # the caller's first record
            return None
        if owner is not chunk.owner:
            chunk.own(owner)
        if partition is not None and not 0 <= partition < (chunk.partition_count or 0):
            return None
        index = chunk.add(
            value, key, partition, headers, timestamp=None, on_delivery=on_delivery, size=size
        )
        self.room -= size
        return pending_record(self._portal, chunk, index)
