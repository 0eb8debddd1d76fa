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
from collections.abc import Callable
from concurrent.futures import CancelledError, Future
from contextlib import ExitStack, suppress
from functools import cache, partial
from typing import TYPE_CHECKING

from pegel.cluster.ending import cause_of, raise_first
from pegel.cluster.patience import SHORT_WAIT, Cause, Ending
from pegel.producer import exit_code
from pegel.producer.closing import close_sender, flush_all, log_losses, wait_for_records
from pegel.runtime.processes.threads import START_RETRY, try_start
from pegel.text.plurals import counted

if TYPE_CHECKING:
    from pegel.cluster.cluster import Cluster
    from pegel.producer.sender import Sender

_log = logging.getLogger("pegel.producer")

# Seconds without any acknowledgement after which the end of the process gives up. It does not wait
# for the delivery timeout, because a forgotten producer often outlives its cluster.
EXIT_TIMEOUT = 30.0
# Seconds between two checks whether an event loop that flushes at exit still runs.
_LOOK_AGAIN = 0.5
# Finalizers of multiprocessing with a lower priority run later; its own have -100 and more.
_AFTER_OTHERS = -1000
# A child tries this often to start the thread that flushes for its other threads.
_EXIT_THREAD_ATTEMPTS = 100

# Open producers, their event loops, and the process that created them.
_open: weakref.WeakKeyDictionary[Sender, tuple[asyncio.AbstractEventLoop, int]] = (
    weakref.WeakKeyDictionary()
)
_reported: weakref.WeakSet[Sender] = weakref.WeakSet()
# Their producers were garbage-collected; the event loop keeps those alive that have work to do.
_dropped: weakref.WeakSet[Sender] = weakref.WeakSet()
# What the synchronous client does at exit: once the records are flushed, and last in any case.
after_exit_flush: list[Callable[[], None]] = []
exit_clean_ups: list[Callable[[], None]] = []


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
        flush_or_report()
        _end_child()

    # This thread cannot simply wait for the others, because some end only after it has.
    for _ in range(_EXIT_THREAD_ATTEMPTS):
        threads = others()
        flush_or_report()
        if not threads:
            _end_child()
        if not threads or try_start(after_the_others, "pegel-exit", daemon=False):
            return
        threads[0].join(START_RETRY)


def _end_child() -> None:
    """A spawned child exits as any other program does, and runs its exit handlers first."""
    multiprocessing = sys.modules["multiprocessing"]
    chosen = getattr(multiprocessing.current_process(), "_start_method", None)
    if (chosen or multiprocessing.get_start_method()) != "spawn":
        exit_code.fail_forked_child()


def forget(sender: Sender) -> None:
    _open.pop(sender, None)


def is_open(sender: Sender) -> bool:
    return sender in _open


async def close_dropped(cluster: Cluster) -> None:
    """Close the client's producers that were garbage-collected."""

    async def close(sender: Sender) -> None:
        try:
            await close_sender(sender, sender.flush, with_client=True)
        finally:
            forget(sender)

    dropped = [sender for sender in list(_dropped) if sender.belongs_to(cluster)]
    raise_first(await asyncio.gather(*map(close, dropped), return_exceptions=True))


async def deliver_all(cluster: Cluster) -> None:
    """Wait for the records of a client that the program has dropped, and log those that fail.

    The producers stay open meanwhile, so that the end of the process waits for them as for others.
    """

    async def deliver(sender: Sender) -> None:
        await flush_all(sender)
        if log_losses(sender, "its client was dropped"):
            exit_code.on_records_lost()

    await asyncio.gather(*(deliver(one) for one in list(_open) if one.belongs_to(cluster)))


def _report(sender: Sender) -> None:
    """Log what a producer loses because its event loop has ended."""
    if sender in _reported:
        return
    if sender.left():
        _reported.add(sender)
    is_lost = log_losses(
        sender,
        "the event loop ended, and maybe lost: await the deliveries, or close the producer (and "
        "the client), before the loop ends",
    )
    if is_lost:
        exit_code.on_records_lost()


def on_lost(sender: Sender) -> None:
    """The producer was garbage-collected without being closed."""
    loop, process = _open.get(sender, (None, 0))
    if loop is None or process != os.getpid():
        return
    _dropped.add(sender)
    count = sender.left()
    warnings.warn(
        f"a producer was not closed, with {counted(count, 'record')} not acknowledged: "
        "use `with`, or close()",
        ResourceWarning,
        stacklevel=3,
    )
    if loop.is_closed():
        _report(sender)


def _ending_of_process() -> Ending:
    """An exception that nothing has caught limits the whole wait, as an interruption does."""
    is_interactive = hasattr(sys, "ps1")
    if is_interactive or cause_of(getattr(sys, "last_value", None)) is Cause.FINISHED:
        return Ending(silence_max=EXIT_TIMEOUT)
    return Ending(Cause.INTERRUPTED, silence_max=EXIT_TIMEOUT)


def _of_this_process() -> list[tuple[Sender, asyncio.AbstractEventLoop]]:
    """The open producers whose losses have not been reported yet, with their event loops."""
    return [
        (sender, loop)
        for sender, (loop, process) in list(_open.items())
        if process == os.getpid() and sender not in _reported
    ]


async def flush_open() -> None:
    """Before the running event loop ends: give producers that nobody closed time to finish."""
    loop, ending = asyncio.get_running_loop(), _ending_of_process()
    waiting = [sender for sender, its in _of_this_process() if its is loop and sender.left()]
    await asyncio.gather(
        *(wait_for_records(one, ending).until(partial(flush_all, one)) for one in waiting)
    )


def flush_or_report() -> None:
    """Flush producers that have their own thread (the synchronous client); report what is lost."""
    producers = _of_this_process()
    loops = {loop for sender, loop in producers if loop.is_running() and sender.left()}
    # The limit matters only if an event loop is blocked.
    limit = max((sender.longest_wait for sender, _ in producers), default=0.0) + SHORT_WAIT
    flushing: dict[Future[None], asyncio.AbstractEventLoop] = {}
    try:
        for loop in loops:
            with suppress(RuntimeError):  # a dropped client has just finished
                flushing[asyncio.run_coroutine_threadsafe(flush_open(), loop)] = loop
        for done, loop in flushing.items():
            waited = 0.0
            while waited < limit and loop.is_running() and not done.done():
                with suppress(TimeoutError, CancelledError):
                    done.result(_LOOK_AGAIN)
                waited += _LOOK_AGAIN
    finally:  # also after Ctrl-C
        for sender, _ in producers:
            _report(sender)


def _report_open_transactions() -> None:
    for sender, _ in _of_this_process():
        if (error := sender.uncommitted()) is not None:
            _log.error("%s", error)
            exit_code.on_records_lost()


@atexit.register
def _at_exit() -> None:
    """Records come first, because a commit must not get ahead of the results of its records."""
    with ExitStack() as last_first:  # also after Ctrl-C
        last_first.callback(exit_code.fail_after_exit_handlers)
        last_first.callback(_report_open_transactions)
        last_first.callback(flush_or_report)  # reports what was sent during the other steps
        for clean_up in exit_clean_ups:
            last_first.callback(clean_up)
        flush_or_report()
        for step in after_exit_flush:
            step()
