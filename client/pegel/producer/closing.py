"""Closes a producer's sender: waits for its records while that helps, and reports the others."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial

from pegel.cluster.ending import ClosingWait, current_ending, with_notes
from pegel.cluster.patience import SHORT_WAIT, Cause, Ending
from pegel.producer.exit_code import on_records_lost
from pegel.producer.sender import Sender
from pegel.runtime.processes.caller import calling_thread
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.plurals import counted

_log = logging.getLogger("pegel.producer")

# Seconds for which an interrupted program waits for a producer that it closes itself, and for
# which any program waits for the abort of an open transaction.
OWN_CLOSE_WAIT = 2 * SHORT_WAIT
_MOMENT = 0.001


def wait_for_records(sender: Sender, ending: Ending) -> ClosingWait:
    """Begin to wait for the records that ``sender`` has now."""
    now = asyncio.get_running_loop().time
    # Later records are no progress, or a thread that keeps sending would keep the process alive.
    enough = sender.acknowledged + sender.left()

    def progress() -> tuple[int, float]:
        return min(sender.acknowledged, enough), now() if sender.is_throttled() else 0.0

    def is_counted_on() -> bool:
        batches = sender.unfinished()  # without any, a transaction may be committing
        return not batches or sender.arriving() > 0 or any(one.is_counted_on for one in batches)

    def describe() -> str:
        left = sender.left()
        what = f"the acknowledgement of {counted(left, 'record')}" if left else "the last requests"
        return f"{what}: {_why(sender)}"

    return ClosingWait(
        ending,
        sender.longest_wait,
        progress=progress,
        is_counted_on=is_counted_on,
        describe=describe,
    )


def _why(sender: Sender) -> str:
    quota = "this client is above its quota" if sender.is_throttled() else ""
    return sender.obstacle() or quota or "the brokers are slow to respond"


async def flush_all(sender: Sender) -> None:
    """Flush, also what another thread has handed over, and what callbacks send meanwhile."""
    while True:
        await sender.flush()
        await asyncio.sleep(_MOMENT if sender.arriving() else 0)
        if not sender.left():
            return


async def _drain(sender: Sender) -> None:
    """Flush; records that are sent meanwhile get only a short wait, as there may be no end."""
    await sender.flush()
    with suppress(TimeoutError):
        async with time_limit(SHORT_WAIT):
            await flush_all(sender)


async def close_sender(
    sender: Sender, finish: Callable[[], Awaitable[None]], *, with_client: bool
) -> None:
    """Deliver the remaining records, and stop.

    Args:
        finish: accepts no more records, and waits for the last ones.
        with_client: the program may have forgotten this producer, and its callbacks may still send.

    Raises:
        PegelError: the first failure that the program has not received.
    """
    ending = current_ending()
    if not with_client:
        ending = replace(ending, interrupted_max=OWN_CLOSE_WAIT)
    # Only Ctrl-C or a signal handler interrupts the synchronous client, and the program then ends.
    is_synchronous = calling_thread.get() is not None
    wait = wait_for_records(sender, ending)
    try:
        if with_client:
            await wait.until(partial(_drain, sender))
        await wait.until(finish)
        if ending.deadline is None and (count := sender.left()):
            _log.warning(
                "the producer closes with %s not acknowledged, which may be lost: %s",
                counted(count, "record"),
                _why(sender),
            )
    except asyncio.CancelledError:
        if log_losses(sender, "closing was interrupted, and maybe lost") and is_synchronous:
            on_records_lost()
        raise
    finally:
        sender.close()
    if (error := sender.losses.take()) is not None:
        if is_synchronous and ending.cause is Cause.INTERRUPTED:
            on_records_lost()
        raise error


def log_losses(sender: Sender, when: str) -> bool:
    """Log the records that have failed or still wait; return whether there are any."""
    if (error := sender.losses.take()) is not None:
        _log.error("%s", with_notes(error))
    if count := sender.left():
        _log.error("%s not acknowledged when %s", counted(count, "record"), when)
    return error is not None or count > 0
