"""Waits for the acknowledgement of the record that ``send`` has put into a batch.

This module is not compiled: between a caller and a future, a compiled coroutine needs ``Forwarded``
and returns by raising an exception, which costs more than the interpreter does.
"""

from __future__ import annotations

import asyncio

from pegel.errors import RequestTimeoutError
from pegel.producer.batch import ProducerBatch, on_send_cancelled
from pegel.runtime.scheduling.timeouts import time_limit_at
from pegel.text.plurals import span
from pegel.types import RecordMetadata


async def acknowledged(batch: ProducerBatch, index: int) -> RecordMetadata:
    """Metadata of the record with this index in ``batch``; raises the reason if it failed."""
    while True:
        waiter = batch.waiter()
        try:
            await waiter
        except BaseException as error:
            batch.leave(waiter)
            if isinstance(error, asyncio.CancelledError):
                on_send_cancelled(batch, index)
            raise
        if batch.halves is None:
            return batch.metadata(index, batch.result())
        left, right = batch.halves
        batch, index = (left, index) if index < len(left) else (right, index - len(left))


async def acknowledged_within(
    batch: ProducerBatch, index: int, ends: float, timeout: float
) -> RecordMetadata:
    """Like ``acknowledged``, but raise RequestTimeoutError at the loop time ``ends``."""
    try:
        async with time_limit_at(ends):
            return await acknowledged(batch, index)
    except TimeoutError:
        raise RequestTimeoutError(
            f"{batch.topic}: no acknowledgement in {span(timeout)}; the record may still be written"
        ) from None
