"""The rows that still grow: the part of a hand-over that each record pays for."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any

from pegel.producer.headers import frozen
from pegel.producer.offers import plain_size, put_at
from pegel.producer.row import Row
from pegel.sync.handed import Handed
from pegel.sync.portal import Caller


class OpenRow:
    """A row that may grow until the time ``ends``, with the columns that most records need."""

    __slots__ = ("ends", "keys", "row", "sizes", "values")

    def __init__(self, row: Row, ends: float) -> None:
        self.row, self.ends = row, ends
        self.values: list[bytes | None] = row.values
        self.keys: list[bytes | None] = row.keys
        self.sizes: list[int] = row.sizes


class OpenRows:
    """The open row of each topic. Hold ``lock`` when using anything but ``put``.

    Attributes:
        room: bytes that rows may still grow by.
    """

    __slots__ = ("_now", "_portal", "lock", "room", "rows")

    def __init__(self, portal: Caller, now: Callable[[], float], room: int) -> None:
        self._portal, self._now, self.room = portal, now, room
        self.rows: dict[str, OpenRow] = {}
        self.lock = threading.Lock()

    def find(self, topic: Any) -> OpenRow | None:
        """The topic's row, if it may still grow."""
        found = self.rows.get(topic)
        return found if found is not None and self._now() < found.ends else None

    def put(
        self, topic: Any, value: Any, key: Any, partition: Any, headers: Any, on_delivery: Any
    ) -> Handed | None:
        """As ``Row.add``; ``None`` if the record needs a new row, or a closer look."""
        size = plain_size(value, key, headers)
        if size < 0 or not (partition is None or type(partition) is int):
            return None
        with self.lock:
            found = self.find(topic)
            if found is None or size >= self.room:
                return None
            if partition is not None and not 0 <= partition < (found.row.partition_count or 0):
                return None
            index = len(found.values)
            if len(found.sizes) != index:
                found.row.trim()
            found.sizes.append(size)
            if partition is not None:
                put_at(found.row.partitions, index, partition, None)
            if key is not None:
                put_at(found.keys, index, key, None)
            if headers:
                put_at(found.row.headers, index, frozen(headers), ())
            found.values.append(value)
            self.room -= size
            if on_delivery is not None:
                put_at(found.row.callbacks, index, on_delivery, None)
        # As ``handed``, whose call would take longer.
        pending = Handed()
        pending._portal, pending._row, pending._index = self._portal, found.row, index
        return pending
