"""Waits for the acknowledgement of the record that ``send`` has put into a batch.

This module is not compiled: between a caller and a future, a compiled coroutine needs ``Forwarded``
and returns by raising an exception, which costs more than the interpreter does.
"""

from __future__ import annotations

import asyncio

from pegel.errors import PegelError, RequestTimeoutError, with_outcome
from pegel.producer.batch import ProducerBatch, delivery_of
from pegel.producer.sender import Sender
from pegel.runtime.scheduling.timeouts import time_limit_at
from pegel.text.plurals import span
from pegel.types import RecordMetadata


async def acknowledged(
    sender: Sender, batch: ProducerBatch, index: int, ends: float | None, timeout: float | None
) -> RecordMetadata:
    """Return the metadata of the record with this index in ``batch``, or raise why it failed.

    At the loop time ``ends``, and after a cancellation, the record is withdrawn if possible.
    """
    while True:
        waiter = batch.waiter()
        try:
            if ends is None:
                await waiter
            else:
                async with time_limit_at(ends):
                    await waiter
        except (TimeoutError, asyncio.CancelledError) as error:
            batch.leave(waiter)
            is_cancelled = isinstance(error, asyncio.CancelledError)
            may_be_written = sender.withdraw(delivery_of(batch, index), is_cancelled=is_cancelled)
            if not is_cancelled:
                raise timed_out(batch.topic, timeout, 1, may_be_written) from None
            raise
        if batch.halves is None:
            return batch.metadata(index, batch.result())
        left, right = batch.halves
        middle = len(left.values)
        batch, index = (left, index) if index < middle else (right, index - middle)


def timed_out(topic: str, timeout: float | None, count: int, may_be_written: bool) -> PegelError:
    outcome = "the record was not written" if count == 1 else "the records were not written"
    if may_be_written:
        outcome = f"{'the record' if count == 1 else 'some records'} may still be written"
    error = RequestTimeoutError(f"{topic}: no acknowledgement in {span(timeout or 0)}; {outcome}")
    return with_outcome(error, may_be_written)
