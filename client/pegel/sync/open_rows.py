"""The rows that still grow: the part of a hand-over that each record pays for."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any

from pegel.producer.batch import RECORD_OVERHEAD
from pegel.producer.row import Row
from pegel.sync.handed import Handed
from pegel.sync.portal import Caller


class OpenRow:
    """A row that may grow until the time ``ends``, with the columns that most records need."""

    __slots__ = ("ends", "keys", "row", "values")

    def __init__(self, row: Row, ends: float) -> None:
        self.row, self.ends = row, ends
        self.values: list[bytes | None] = row.values
        self.keys: list[bytes | None] = row.keys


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

    def put(self, topic: Any, value: Any, key: Any) -> Handed | None:
        """Add a record that has only these; ``None`` if that needs a new row, or a closer look."""
        if type(value) is not bytes:
            return None
        size = len(value) + RECORD_OVERHEAD
        if key is not None:
            if type(key) is not bytes:
                return None
            size += len(key)
        with self.lock:
            found = self.find(topic)
            room = self.room - size
            if found is None or room <= 0:
                return None
            values = found.values
            index = len(values)
            if key is not None:
                keys = found.keys
                if len(keys) != index:
                    keys[index:] = [None] * (index - len(keys))
                keys.append(key)
            values.append(value)
            self.room = room
        # As ``handed``, whose call would take longer.
        pending = Handed()
        pending._portal, pending._row, pending._index = self._portal, found.row, index
        return pending
