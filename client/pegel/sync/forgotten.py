"""Synchronous consumers that the program does not close, as when a notebook's cell runs again."""

from __future__ import annotations

import weakref
from contextlib import suppress
from typing import Any

from pegel.consumer.consumer import Consumer
from pegel.errors import ClosedError
from pegel.producer import unclosed
from pegel.sync.portal import Portal

# Every consumer that is still alive. One that was dropped stays until it has closed.
_consumers: weakref.WeakKeyDictionary[Consumer[Any, Any], Portal] = weakref.WeakKeyDictionary()


class ConsumerWatch:
    """Closes a consumer once the program can no longer reach it.

    Only the synchronous consumer refers to its watch. The client's tasks keep the asynchronous one
    alive, which would hold its partitions until ``max_poll_interval`` has passed.
    """

    def __init__(self, portal: Portal, consumer: Consumer[Any, Any]) -> None:
        self._portal, self._consumer = portal, consumer
        _consumers[consumer] = portal

    def __del__(self) -> None:
        if not (self._consumer._closed or self._portal.foreign) and self._portal.has_thread:
            self._portal.soon(self._consumer._on_dropped)


def _commit_at_exit() -> None:
    """At the end of the process, commit what unclosed consumers have processed."""
    for consumer, portal in list(_consumers.items()):
        if consumer.has_group:
            with suppress(ClosedError):  # The client is closed, or belongs to a parent process.
                portal.call(consumer._commit_at_exit())


unclosed.after_exit_flush.append(_commit_at_exit)
