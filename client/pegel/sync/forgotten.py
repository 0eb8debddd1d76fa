"""Synchronous consumers that the program does not close, as when a notebook's cell runs again."""

from __future__ import annotations

import asyncio
import logging
import weakref
from typing import TYPE_CHECKING, Any

from pegel.consumer.consumer import Consumer

if TYPE_CHECKING:
    from pegel.sync.portal import Portal

_log = logging.getLogger("pegel.consumer")

_watches: weakref.WeakSet[ConsumerWatch] = weakref.WeakSet()
# An event loop keeps only weak references to its tasks.
_closing: set[asyncio.Task[None]] = set()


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
            consumer = self._consumer
            self._portal.soon(lambda: _close(consumer))

    @property
    def _is_open(self) -> bool:
        return not (self._consumer._closed or self._portal.foreign)

    def commit(self) -> None:
        """Wait briefly for the commits of what has been processed."""
        if self._is_open and self._consumer.has_group:
            self._portal.call(self._consumer._commit_at_exit())


def _close(consumer: Consumer[Any, Any]) -> None:
    if consumer._closed:
        return
    if consumer.assignment and consumer._is_member:
        _log.warning(
            "group %r: a consumer was dropped without being closed, and now leaves the group; the "
            "records that it returned last are read again. Use `with`, or close()",
            consumer._options.group,
        )
    task = asyncio.get_running_loop().create_task(consumer._close_dropped())
    _closing.add(task)
    task.add_done_callback(_closing.discard)


def commit_at_exit() -> None:
    """At the end of the process, commit what the open consumers have processed."""
    for watch in list(_watches):
        watch.commit()
