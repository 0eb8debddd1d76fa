"""Decides which log of a directory is saved next (see ``write/saving.py``).

A log's *tail* is what it has appended since its last save. A save takes about five syncs, and other
writes to the device wait for them. So the logs take turns, the longest tail first, and the number
of syncs does not grow with the number of logs.
"""

from __future__ import annotations

import asyncio
from operator import attrgetter
from typing import Protocol

from pegel_broker.log.directory.log_directory import LogDirectory

# The number of seconds between two saves. A save writes a log's indexes and producer snapshot.
INTERVAL = 2.0
# A save becomes due when a log's tail (what was appended since its last save) reaches a certain
# length. The save becomes urgent when the tail is ``URGENT`` times that long. While any save is
# urgent, saves are only ``URGENT_INTERVAL`` seconds apart.
URGENT, URGENT_INTERVAL = 8, 0.1


class Tail(Protocol):
    """The part of a log that was appended since the log's last save."""

    @property
    def urgency(self) -> float:
        """Return the tail's length, as a multiple of the length at which a save becomes due."""
        ...

    def save(self) -> None: ...


class SaveTurns:
    """Saves one log after another. No timer runs while no log is waiting for a save."""

    def __init__(self, directory: LogDirectory) -> None:
        self._directory = directory
        self._waiting: dict[Tail, None] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._stopped = False
        self._loop = asyncio.get_running_loop()

    def request(self, tail: Tail) -> None:
        self._waiting[tail] = None
        if self._timer is None and not self._stopped:
            self._timer = self._loop.call_later(INTERVAL, self._on_turn)

    def forget(self, tail: Tail) -> None:
        self._waiting.pop(tail, None)

    def save_urgent(self) -> bool:
        """Immediately save each log whose save is urgent. Return whether any log was saved."""
        urgent = [tail for tail in self._waiting if tail.urgency >= URGENT]
        if not urgent or self._directory.room.refuses_clients:
            return False
        for tail in urgent:
            del self._waiting[tail]
            tail.save()
        return True

    def _on_turn(self) -> None:
        directory, waiting = self._directory, self._waiting
        # Saves can be postponed. So skip this turn if the disk is full, or if the disk is still
        # busy with the previous save.
        if waiting and not directory.is_saving and not directory.room.refuses_clients:
            longest = max(waiting, key=attrgetter("urgency"))
            del waiting[longest]
            longest.save()
        self._timer = None
        if waiting:
            is_urgent = any(tail.urgency >= URGENT for tail in waiting)
            delay = URGENT_INTERVAL if is_urgent else INTERVAL
            self._timer = self._loop.call_later(delay, self._on_turn)

    def stop(self) -> None:
        self._stopped = True
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
