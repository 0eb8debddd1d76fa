"""Passes the synchronous ``send`` and ``commit`` to the client's thread without a task.

Programs make these calls for each record. A task, with its context and its three iterations of the
event loop, would take a quarter of their processor time. Only a call that needs more gets one.
"""

from __future__ import annotations

import asyncio
from _thread import allocate_lock
from collections.abc import Callable
from functools import partial
from time import monotonic
from typing import Any

from pegel.arguments.checks import as_timeout
from pegel.cluster.owners import Owner, sending_for, thread_owner
from pegel.consumer.commits.quick_commits import BRIEFLY, QuickCommit
from pegel.consumer.consumer import Consumer, Offsets
from pegel.errors import PegelError
from pegel.producer.acknowledgement import acknowledged
from pegel.producer.appender import SerializedRecord
from pegel.producer.batch import ProducerBatch, delivery_of
from pegel.producer.producer import Producer
from pegel.producer.sender import Sender
from pegel.runtime.processes.caller import setting
from pegel.sync.portal import ClientClosedError, Portal
from pegel.types import RecordMetadata

# If a record is not acknowledged within so many seconds, a task takes over the wait.
_BRIEFLY = 1.0


class DirectSend:
    """One call of ``send``. ``find_producer`` is called in the producer's thread."""

    __slots__ = (
        "_batch",
        "_errors",
        "_find_producer",
        "_has_task",
        "_index",
        "_record",
        "_sender",
        "_waiting",
    )

    # Set together with the batch.
    _index: int
    _sender: Sender

    def __init__(
        self, find_producer: Callable[[], Producer[Any, Any]], record: SerializedRecord
    ) -> None:
        self._find_producer, self._record = find_producer, record
        self._batch: ProducerBatch | None = None
        self._errors: list[BaseException] = []  # a list gives its error up without a cycle
        self._has_task = False
        self._waiting = allocate_lock()
        self._waiting.acquire()

    def run(self, portal: Portal, timeout: float | None) -> RecordMetadata:
        """Send the record, and return its metadata. Raises as ``Producer.send``."""
        ends = None if timeout is None else monotonic() + (timeout := as_timeout(timeout))
        has_thread = portal.check_wait()
        try:
            if has_thread:
                portal.soon(self._start)
                self._waiting.acquire(True, _BRIEFLY if timeout is None else min(timeout, _BRIEFLY))
            batch = self._batch
            if batch is None or not batch.done or batch.halves is not None:
                left = None if ends is None else max(0.0, ends - monotonic())
                return portal.call(self._finish(left, timeout))
        except ClientClosedError as error:
            error.may_be_written |= self._batch is not None
            raise
        except BaseException:
            portal.soon(partial(self._withdraw, thread_owner()))
            raise
        return batch.metadata(self._index, batch.result())

    # -- in the producer's thread

    def _start(self) -> None:
        try:
            producer = self._find_producer()
            place = producer._put_now(self._record)
        except BaseException as error:  # the user's partitioner may raise anything
            self._errors.append(error)
            place = None
        if place is None:
            self._waiting.release()
            return
        queue, batch, self._index = place
        self._sender, self._batch = producer._sender, batch
        batch.when_done(self._waiting.release)
        self._sender.send_awaited(queue, batch, self._index)

    async def _finish(self, left: float | None, timeout: float | None) -> RecordMetadata:
        self._has_task = True
        if self._errors:
            raise self._errors.pop()
        if self._batch is None:  # the record has only been passed to this thread so far
            return await self._find_producer()._send(self._record, timeout, timeout)
        ends = None if left is None else asyncio.get_running_loop().time() + left
        return await acknowledged(self._sender, self._batch, self._index, ends, timeout)

    def _withdraw(self, owner: Owner) -> None:
        """The caller was interrupted. Once the call has a task, that task withdraws the record."""
        if self._batch is not None and not self._has_task:
            with setting(sending_for, owner):
                self._sender.withdraw(delivery_of(self._batch, self._index), is_cancelled=True)


class DirectCommit:
    """One call of ``commit``."""

    __slots__ = ("_consumer", "_offsets", "_quick", "_timeout", "_wait", "_waiting")

    _wait: float  # set together with the quick commit

    def __init__(
        self, consumer: Consumer[Any, Any], offsets: Offsets | None, timeout: float | None
    ) -> None:
        self._consumer, self._offsets, self._timeout = consumer, offsets, timeout
        self._quick: QuickCommit | None = None
        self._waiting = allocate_lock()
        self._waiting.acquire()

    def run(self, portal: Portal) -> None:
        """Commit the offsets. Raises as ``Consumer.commit``."""
        if not (self._consumer._commits_quickly and portal.check_wait()):
            portal.call(self._consumer.commit(self._offsets, timeout=self._timeout))
            return
        began = monotonic()
        try:
            portal.soon(self._start)
            self._waiting.acquire(True, BRIEFLY)
            if self._quick is None or not self._quick.is_confirmed:
                portal.call(self._finish(monotonic() - began))
        except BaseException:
            portal.soon(self._end)
            raise

    # -- in the consumer's thread

    def _start(self) -> None:
        consumer = self._consumer
        assert consumer._running is not None
        try:
            chosen = consumer._to_commit(consumer._running, self._offsets)
            self._wait = consumer._lifecycle.timeout(self._timeout)
        except (PegelError, TypeError, ValueError):  # the ordinary commit raises the same error
            chosen = {}
        if chosen:
            self._quick = consumer._commit_quickly(
                chosen, self._offsets is None, self._wait, self._waiting.release
            )
        if self._quick is None:
            self._waiting.release()

    async def _finish(self, waited: float) -> None:
        if self._quick is None:
            await self._consumer.commit(self._offsets, timeout=self._timeout)
        else:
            await self._consumer._finish_commit(self._quick, self._wait, waited)

    def _end(self) -> None:
        if self._quick is not None:
            self._quick.end()
