"""Producers that were never closed: flushes them when the process exits, or reports losses."""

from __future__ import annotations

import asyncio
import atexit
import logging
import os
import sys
import threading
import warnings
import weakref
from collections.abc import Iterable
from concurrent.futures import TimeoutError as NotDone
from contextlib import suppress
from functools import cache
from typing import TYPE_CHECKING

from pegel.errors import PegelError
from pegel.runtime.plurals import counted

if TYPE_CHECKING:
    from pegel.cluster.cluster import Cluster
    from pegel.producer.accumulator import PartitionQueue
    from pegel.producer.sender import Sender

_log = logging.getLogger("pegel.producer")
# Seconds that flushing all producers may take when the process exits.
EXIT_TIMEOUT = 5.0
_MOMENT = 0.001
# Finalizers of multiprocessing with a lower priority run later; its own have -100 and more.
_AFTER_OTHERS = -1000

# Open producers, their event loops, and the process that created them.
_open: weakref.WeakKeyDictionary[Sender, tuple[asyncio.AbstractEventLoop, int]] = (
    weakref.WeakKeyDictionary()
)
_reported: weakref.WeakSet[Sender] = weakref.WeakSet()
# Their producers were garbage-collected; the event loop keeps those alive that have work to do.
_dropped: weakref.WeakSet[Sender] = weakref.WeakSet()


def _after_fork() -> None:
    """In the child, no event loop runs, whatever was found out before."""
    for sender in list(_open):
        sender.reservations.thread = 0


os.register_at_fork(after_in_child=_after_fork)


def watch(sender: Sender) -> None:
    """Watch over ``sender`` until ``forget`` is called. Must be called on its event loop."""
    _open[sender] = (asyncio.get_running_loop(), os.getpid())
    _prepare_exit(os.getpid())


@cache
def _prepare_exit(process: int) -> None:
    """Once for each process: forked children of ``multiprocessing`` run no ``atexit`` functions."""
    multiprocessing = sys.modules.get("multiprocessing")  # a program that has none has no children
    if multiprocessing is not None and multiprocessing.parent_process() is not None:
        from multiprocessing.util import Finalize

        Finalize(None, _at_end_of_child, exitpriority=_AFTER_OTHERS)


def _at_end_of_child() -> None:
    """The child's function has returned; it exits once its threads have, which may still send."""

    def others() -> list[threading.Thread]:
        ours = threading.main_thread(), threading.current_thread()
        return [one for one in threading.enumerate() if not one.daemon and one not in ours]

    def after_the_others() -> None:
        while threads := others():
            threads[0].join()
        at_exit()

    at_exit()
    if others():
        threading.Thread(target=after_the_others, name="pegel-exit", daemon=False).start()


def forget(sender: Sender) -> None:
    _open.pop(sender, None)


def unacknowledged(queues: Iterable[PartitionQueue]) -> int:
    """Records that have neither been acknowledged nor failed."""
    return sum(
        len(batch)
        for queue in queues
        for batch in (*queue.pending, *queue.in_flight)
        if not batch.done
    )


def _left(sender: Sender) -> int:
    return unacknowledged(sender.queues.values()) + sender.arriving()


async def _flush(sender: Sender) -> None:
    """Also what another thread has handed over, and the producer has not put into batches yet.

    And what callbacks send while they are told of the last records.
    """
    while True:
        await sender.flush()
        await asyncio.sleep(_MOMENT if sender.arriving() else 0)
        if not _left(sender):
            return


async def flush_open() -> None:
    """Before the running event loop ends: give producers that nobody closed time to finish."""
    loop = asyncio.get_running_loop()
    left = [
        sender
        for sender, (its, _) in list(_open.items())
        if its is loop and sender not in _reported and _left(sender)
    ]
    with suppress(TimeoutError, PegelError):
        async with asyncio.timeout(EXIT_TIMEOUT):
            await asyncio.gather(*map(_flush, left))


async def finish(sender: Sender) -> bool:
    """Before a client ends: as ``flush_open``, for one producer. False if records are left."""
    try:
        with suppress(TimeoutError, PegelError):
            async with asyncio.timeout(EXIT_TIMEOUT):
                await _flush(sender)
    finally:  # also if the caller is cancelled
        give_up(sender)
    return not _left(sender)


async def close_dropped(cluster: Cluster) -> None:
    """Before a client ends: finish for its producers that were garbage-collected."""
    dropped = [sender for sender in list(_dropped) if sender.belongs_to(cluster)]
    try:
        await asyncio.gather(*map(finish, dropped))
    finally:
        for sender in dropped:
            sender.close()
            forget(sender)


def give_up(sender: Sender) -> None:
    """Nobody waits for its records any more, so nobody would hear of their errors."""
    _tell(sender, _left(sender))


def on_lost(sender: Sender) -> None:
    """The producer was garbage-collected without being closed."""
    loop, process = _open.get(sender, (None, 0))
    if loop is None or process != os.getpid():
        return
    _dropped.add(sender)
    count = _left(sender)
    warnings.warn(
        f"a producer was not closed, with {counted(count, 'record')} not acknowledged: "
        "use `with`, or close()",
        ResourceWarning,
        stacklevel=3,
    )
    if loop.is_closed():
        _tell(sender, count)


def _tell(sender: Sender, count: int) -> None:
    """Log, once, the records that nothing will send any more, even if warnings are disabled."""
    if count and sender not in _reported:
        _reported.add(sender)
        _log.error(
            "%s not acknowledged when the event loop ended, and maybe lost: await them, or close "
            "the producer (and the client) before",
            counted(count, "record"),
        )


@atexit.register
def at_exit() -> None:
    """Flush producers that have their own thread (the synchronous client); report the others."""
    flushing = []
    for sender, (loop, process) in list(_open.items()):
        if process != os.getpid() or not _left(sender):
            continue
        if loop.is_running():
            flushing.append((sender, asyncio.run_coroutine_threadsafe(_flush(sender), loop)))
        else:
            _tell(sender, _left(sender))
    deadline = EXIT_TIMEOUT
    for sender, done in flushing:
        with suppress(NotDone, PegelError):
            done.result(deadline)
        deadline = 0.1 if not done.done() else deadline
        _tell(sender, _left(sender))
