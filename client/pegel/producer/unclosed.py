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
from concurrent.futures import CancelledError
from contextlib import suppress
from functools import cache, partial
from typing import TYPE_CHECKING

from pegel.cluster.ending import (
    SHORT_WAIT,
    explained_wait,
    is_exit_hurried,
    is_hurried,
    raise_first,
    with_notes,
)
from pegel.runtime.plurals import counted

if TYPE_CHECKING:
    from pegel.cluster.cluster import Cluster
    from pegel.producer.accumulator import PartitionQueue
    from pegel.producer.sender import Sender

_log = logging.getLogger("pegel.producer")
# Seconds without any acknowledgement after which the end of the process gives up. It does not wait
# for the delivery timeout, because a forgotten producer often outlives its cluster.
EXIT_TIMEOUT = 30.0
_LOOK_EVERY = 0.1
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


def left(sender: Sender) -> int:
    """The same for a whole producer, with the records that another thread has handed over."""
    return unacknowledged(sender.queues.values()) + sender.arriving()


def describe_backlog(sender: Sender) -> str:
    """What a producer that is being closed waits for, and why."""
    quota = "this client is above its quota" if sender.is_throttled() else ""
    why = sender.obstacle() or quota or "the brokers are slow to respond"
    return f"the acknowledgement of {counted(left(sender), 'record')}: {why}"


async def _flush(sender: Sender) -> None:
    """Also what another thread has handed over, and the producer has not put into batches yet.

    And what callbacks send while they are told of the last records.
    """
    while True:
        await sender.flush()
        await asyncio.sleep(_MOMENT if sender.arriving() else 0)
        if not left(sender):
            return


async def drain(sender: Sender, timeout: float) -> None:
    """Wait for the records of a producer that still accepts more, for at most ``timeout`` seconds.

    Records that are sent meanwhile get only a short wait, as their sender may never stop.
    """
    with suppress(TimeoutError), explained_wait(partial(describe_backlog, sender), timeout):
        async with asyncio.timeout(timeout):
            await sender.flush()
            async with asyncio.timeout(SHORT_WAIT):
                await _flush(sender)


async def close_dropped(cluster: Cluster) -> None:
    """Close the client's producers that were garbage-collected, as ``Producer.close`` would."""
    in_a_hurry = is_hurried()
    dropped = [sender for sender in list(_dropped) if sender.belongs_to(cluster)]
    try:
        await asyncio.gather(
            *(drain(one, SHORT_WAIT if in_a_hurry else one.longest_wait) for one in dropped)
        )
    except asyncio.CancelledError:
        in_a_hurry = True
        raise
    finally:
        for sender in dropped:
            if in_a_hurry:
                give_up(sender)
            sender.close()
            forget(sender)
    if not in_a_hurry:
        raise_first(sender.losses.take() for sender in dropped)


def give_up(sender: Sender) -> None:
    """Log the records that have failed or still wait, since nobody will ask for their errors."""
    if (error := sender.losses.take()) is not None:
        _log.error("%s", with_notes(error))
    if (count := left(sender)) and sender not in _reported:
        _reported.add(sender)
        _log.error(
            "%s not acknowledged when the event loop ended, and maybe lost: await them, or close "
            "the producer (and the client) before",
            counted(count, "record"),
        )


def on_lost(sender: Sender) -> None:
    """The producer was garbage-collected without being closed."""
    loop, process = _open.get(sender, (None, 0))
    if loop is None or process != os.getpid():
        return
    _dropped.add(sender)
    count = left(sender)
    warnings.warn(
        f"a producer was not closed, with {counted(count, 'record')} not acknowledged: "
        "use `with`, or close()",
        ResourceWarning,
        stacklevel=3,
    )
    if loop.is_closed():
        give_up(sender)


async def _flush_while_acknowledged(sender: Sender) -> None:
    """At the end of the process: wait for the records for as long as brokers accept some."""
    now = asyncio.get_running_loop().time
    limit = min(SHORT_WAIT, EXIT_TIMEOUT) if is_exit_hurried() else sender.longest_wait
    deadline = now() + limit
    flushing = asyncio.ensure_future(_flush(sender))
    fewest, progress_at = left(sender), now()
    try:
        with explained_wait(partial(describe_backlog, sender), limit):
            while not flushing.done() and now() < min(deadline, progress_at + EXIT_TIMEOUT):
                await asyncio.wait([flushing], timeout=_LOOK_EVERY)
                # A daemon thread that goes on sending must not keep the process alive.
                if (count := left(sender)) < fewest or sender.is_throttled():
                    fewest, progress_at = min(fewest, count), now()
    finally:
        flushing.cancel()


def _of_this_process() -> list[tuple[Sender, asyncio.AbstractEventLoop]]:
    """The open producers whose losses have not been reported yet, with their event loops."""
    return [
        (sender, loop)
        for sender, (loop, process) in list(_open.items())
        if process == os.getpid() and sender not in _reported
    ]


async def flush_open() -> None:
    """Before the running event loop ends: give producers that nobody closed time to finish."""
    loop = asyncio.get_running_loop()
    waiting = [sender for sender, its in _of_this_process() if its is loop and left(sender)]
    await asyncio.gather(*map(_flush_while_acknowledged, waiting))


@atexit.register
def at_exit() -> None:
    """Flush producers that have their own thread (the synchronous client); report what is lost."""
    producers = _of_this_process()
    loops = {loop for sender, loop in producers if loop.is_running() and left(sender)}
    flushing = {asyncio.run_coroutine_threadsafe(flush_open(), loop) for loop in loops}
    # The limit matters only if an event loop is blocked, or stops.
    limit = max((sender.longest_wait for sender, _ in producers), default=0.0) + SHORT_WAIT
    try:
        for done in flushing:
            with suppress(TimeoutError, CancelledError):
                done.result(min(limit, threading.TIMEOUT_MAX))
    finally:  # also after Ctrl-C
        for sender, _ in producers:
            give_up(sender)
