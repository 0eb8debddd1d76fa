"""Synchronous consumers that the program does not close, as when a notebook's cell runs again."""

from __future__ import annotations

import atexit
import weakref
from typing import Any

from pegel.consumer.consumer import Consumer
from pegel.producer import unclosed
from pegel.sync.portal import Portal

_watches: weakref.WeakSet[ConsumerWatch] = weakref.WeakSet()


class ConsumerWatch:
    """Closes a consumer once the program can no longer reach it.

    Only the synchronous consumer refers to its watch. The client's tasks keep the asynchronous one
    alive, which would hold its partitions until ``max_poll_interval`` has passed.
    """

    def __init__(self, portal: Portal, consumer: Consumer[Any, Any]) -> None:
        self._portal, self._consumer = portal, consumer
        _watches.add(self)

    def __del__(self) -> None:
        if self._is_open and self._portal.has_thread:
            self._portal.soon(self._consumer._on_dropped)

    @property
    def _is_open(self) -> bool:
        return not (self._consumer._closed or self._portal.foreign)

    def commit(self) -> None:
        """Wait briefly for the commits of what has been processed."""
        if self._is_open and self._consumer.has_group:
            self._portal.call(self._consumer._commit_at_exit())


@atexit.register
def _commit_at_exit() -> None:
    """At the end of the process, commit what the open consumers have processed."""
    unclosed.at_exit()  # the results of those records come first
    for watch in list(_watches):
        watch.commit()
