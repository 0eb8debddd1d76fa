"""Hands records over from the caller's thread to a producer's, without waiting for it.

Passing one call to another thread and back takes hundreds of microseconds. So ``send_soon`` only
adds the record to a chunk, and the producer's thread takes whole chunks. Every other call to the
producer first waits until the chunks before it have been taken, so the order of calls is kept.
"""

from __future__ import annotations

import asyncio
import os
import sys
import threading
import weakref
from collections import deque
from collections.abc import Callable, Coroutine
from datetime import datetime
from functools import partial
from typing import Any, TypeVar, cast

from pegel.arguments.checks import as_timeout
from pegel.cluster.cancelled_tasks import on_cancelled
from pegel.cluster.owners import is_executor, next_moment, sending_for, thread_owner
from pegel.errors import BufferFullError, ClosedError, PegelError, RequestTimeoutError
from pegel.producer.appender import SerializedRecord
from pegel.producer.batch import OnDelivery
from pegel.producer.checks import lacks_partition
from pegel.producer.intercepted import InterceptedProducer
from pegel.producer.interceptors import given_record
from pegel.producer.producer import Producer
from pegel.producer.record_chunk import RecordChunk
from pegel.runtime.clock import RealClock
from pegel.sync.direct_calls import DirectSend
from pegel.sync.open_chunks import OpenChunks
from pegel.sync.pending_record import pending_record
from pegel.sync.portal import Caller, Pending, Portal
from pegel.sync.reentry import held_check, reentry_error
from pegel.text.plurals import span
from pegel.types import GivenHeaders, RecordMetadata, check_partition_number

T = TypeVar("T")

# Records of a chunk have one timestamp, unless they bring their own.
_CHUNK_SECONDS = 0.005
# Bytes that may wait to be taken, besides the producer's ``buffer_bytes``.
_MOST_BYTES = 1024 * 1024
# Seconds after which a call that waits checks whether the client is still there.
_LOOK_AGAIN = 1.0
# Seconds that a caller runs the event loop at once, where that has no thread.
_MOMENT = 0.001

_send_buffers: weakref.WeakSet[SendBuffer] = weakref.WeakSet()


def _after_fork() -> None:
    """In the child, nobody takes what is added to a chunk, and a lock may be held for ever."""
    for buffer in list(_send_buffers):
        buffer._renew_lock()  # The next call finds no open chunk, and raises an error.


os.register_at_fork(after_in_child=_after_fork)


def _put_nothing(*record: Any) -> None:
    """Replaces ``put`` if records need interceptors, serializers or a partitioner first."""


async def _finish(reference: weakref.ref[SendBuffer]) -> None:
    if (buffer := reference()) is not None:  # otherwise it has no chunks, or its task would have it
        await buffer.finish()


async def _until_taken(chunks: deque[RecordChunk]) -> None:
    if chunks:
        await chunks[-1].until_taken()


class SendBuffer(Caller):
    """Passes calls to one producer, from any thread but its own.

    Attributes:
        put: adds an ordinary record to an open chunk cheaply; ``None``: use ``send_soon``.
    """

    put: Callable[[Any, Any, Any, Any, Any, Any], Pending[RecordMetadata] | None]
    _intercepts = False

    def __init__(self, portal: Portal, producer: Producer[Any, Any]) -> None:
        self._portal, self._producer, self._clock = portal, producer, RealClock()
        self._now = self._clock.monotonic
        self._chunks: deque[RecordChunk] = deque()  # not taken yet, the oldest first
        # The user's own function: its errors belong to the call, not to all records of a chunk.
        self._chooses = producer._chooses
        self._serializers = producer.serializers
        self._converts = producer.serializers.are_needed
        self._renew_lock()
        _send_buffers.add(self)
        chunks = self._chunks  # without ``self``: a producer that nobody closed must be collected
        self._taking = False
        self._is_closing = False
        self._task: asyncio.Task[None] | None = None
        producer._watch_arriving(
            lambda: sum(map(len, list(chunks))), partial(_finish, weakref.ref(self))
        )
        producer._output.wait_for_arriving = partial(_until_taken, chunks)

    def _renew_lock(self) -> None:
        """The lock is held for moments only, and protects everything that changes.

        Take it using ``with`` only: Ctrl-C may interrupt a program between ``acquire`` and ``try``.
        """
        self._open = OpenChunks(self._portal, self._now, _MOST_BYTES)
        self._lock = self._open.lock
        self._portal.locks.add(self._lock, self)
        self._is_held = held_check(self._lock)
        self._taken = threading.Condition(self._lock)
        needs_more = self._intercepts or self._converts or self._chooses
        self.put = _put_nothing if needs_more else self._open.put

    @property
    def foreign(self) -> bool:
        return self._portal.foreign

    def call(self, work: Coroutine[Any, Any, T]) -> T:
        """As ``Portal.call``, after the records of all earlier calls."""
        try:
            self.settle()
        except BaseException:
            work.close()
            raise
        return self._portal.call(work)

    def call_within(
        self, timeout: float | None, work: Callable[[float | None], Coroutine[Any, Any, T]]
    ) -> T:
        """As ``call``, in ``timeout`` seconds altogether: ``work`` gets what is left of them."""
        return self._portal.call(work(self.settle(timeout)))

    def send(
        self,
        topic: str,
        value: Any,
        key: Any,
        partition: int | None,
        headers: GivenHeaders,
        timestamp: int | datetime | None,
        timeout: float | None,
    ) -> RecordMetadata:
        """As ``Producer.send``."""
        if self._chunks:
            timeout = self.settle(timeout)
        if self._intercepts or self._serializers.depend_on_topics:
            return self._portal.call(
                self._producer.send(
                    topic,
                    value,
                    key=key,
                    partition=partition,
                    headers=headers,
                    timestamp=timestamp,
                    timeout=timeout,
                )
            )
        if self._converts:
            value, key = self._serializers.record(topic, value, key)
        record = SerializedRecord(topic, value, key, partition, headers, timestamp)
        return DirectSend(lambda: self._producer, record).run(self._portal, timeout)

    def flush(self, timeout: float | None) -> None:
        """As ``Producer.flush``.

        With ``executor.submit(producer.flush)`` or ``asyncio.to_thread(producer.flush)``, nothing
        shows for whom the flush is meant, so it raises the failures of all owners.
        """
        caller = sys._getframe(1).f_back  # ``None`` if ``atexit`` is calling
        owner = sending_for.get() if is_executor(caller) else thread_owner()
        flush = partial(self._producer._flush, owner, next_moment())
        try:
            left = self.settle(timeout)
        except RequestTimeoutError as error:
            error.may_be_written = True
            raise
        self._portal.call(flush(left))

    @property
    def portal(self) -> Portal:
        """For calls that need no order: a record's outcome does not depend on later ones."""
        return self._portal

    def run(self, function: Callable[..., T], *args: Any, **settings: Any) -> T:
        """Call a plain function at once, without waiting for chunks: it only reads state."""
        return self._portal.run(function, *args, **settings)

    def settle(self, timeout: float | None = None) -> float | None:
        """Wait until all chunks have been taken; returns how much of ``timeout`` is left.

        Raises:
            RequestTimeoutError: some have not.
        """
        if not self._chunks or self.foreign:
            return timeout
        self._portal.locks.refuse_reentry()
        ends = None if timeout is None else self._now() + (timeout := as_timeout(timeout))
        with self._lock:
            last = self._chunks[-1] if self._chunks else None
            while last is not None and not last.is_taken:
                if ends is not None and self._now() >= ends:
                    raise RequestTimeoutError(
                        f"earlier records still wait for space in the producer's buffer after "
                        f"{span(timeout or 0)}"
                    )
                self._wait(ends)
        return None if ends is None else max(0.0, ends - self._now())

    def _wait(self, ends: float | None) -> None:
        """Wait until a chunk has been taken, but not for ever.

        Raises:
            ClosedError: none will be. RuntimeError: the producer's thread would wait for itself.
        """
        self._portal.check()
        left = _LOOK_AGAIN if ends is None else ends - self._now()
        if self._portal.has_thread:
            self._taken.wait(max(0.0, min(left, _LOOK_AGAIN)))
        else:
            self._lock.release()
            try:
                self._portal.call(asyncio.sleep(_MOMENT))
            finally:
                self._lock.acquire()

    def send_soon(
        self,
        topic: str,
        value: Any,
        key: Any,
        partition: int | None,
        headers: GivenHeaders,
        timestamp: int | datetime | None,
        on_delivery: OnDelivery | None,
    ) -> Pending[RecordMetadata]:
        """As ``Producer.send_soon``."""
        if self._converts:
            value, key = self._serializers.record(topic, value, key)
        if timestamp is None and (key is None or not self._chooses):
            pending = self._open.put(topic, value, key, partition, headers, on_delivery)
            if pending is not None:
                return cast("Pending[RecordMetadata]", pending)
        if self._is_held():
            raise reentry_error()
        record = SerializedRecord(topic, value, key, partition, headers, timestamp)
        return self._hand(record, on_delivery)

    def _hand(
        self, record: SerializedRecord, on_delivery: OnDelivery | None
    ) -> Pending[RecordMetadata]:
        """Add any record to the open chunk, or to a new one."""
        topic = record.topic
        if record.partition is not None:
            check_partition_number(record.partition)
        self._choose(record)
        owner = thread_owner()
        with self._lock:
            chunk = self._open.find(topic)
            if chunk is not None and lacks_partition(chunk.partition_count or 0, record.partition):
                chunk = None
            if chunk is not None and self._open.room > 0:
                chunk.own(owner)
                index = chunk.add_record(record, on_delivery)
                self._open.room -= record.size
                return pending_record(self._portal, chunk, index)
        self._portal.check(waits=False)
        self._portal.locks.refuse_reentry()
        count = self._producer._partitions_now(topic)
        if count is None or lacks_partition(count, record.partition):
            count = None
            # A callback cannot wait, so ``_put_chunk`` does the look-up.
            if not self._portal.is_here:
                count = self.call(self._producer._look_up(topic, record.partition))
                self._choose(record)
        chunk = RecordChunk(topic, count, self._clock.wall_ms(), owner)
        chunk.add_record(record, on_delivery)
        self._begin(chunk, record.size)
        return pending_record(self._portal, chunk, 0)

    def _choose(self, record: SerializedRecord) -> None:
        """Let the user's function choose the partition, if the topic is known."""
        if self._chooses and record.key is not None and record.partition is None:
            record.partition = self._producer._choose_now(record.topic, record.key)

    def _begin(self, chunk: RecordChunk, size: int) -> None:
        """Add a new chunk, once there is room for it. Raises BufferFullError."""
        timeout = self._producer._delivery_timeout
        ends = self._now() + timeout
        with self._lock:
            while self._open.room <= 0 and not (self._is_closing or self._portal.is_here):
                self._wait(ends)
                if self._now() >= ends and self._open.room <= 0:
                    raise BufferFullError(
                        f"the producer's buffer stayed full for {span(timeout)}: the brokers "
                        "acknowledge too slowly; await more, or raise buffer_bytes"
                    )
            if self._is_closing:
                raise ClosedError("the producer is closed")
            if (
                not self._taking
            ):  # before there is a chunk: Ctrl-C must leave none that nobody takes
                self._portal.soon(self._start_taking)
                self._taking = True
            self._chunks.append(chunk)
            self._open.room -= size
            # If the record's partition turns out not to exist, no other record must fail with it.
            is_unchecked = chunk.partition_count is None and bool(chunk.partitions)
            chunk.ends = self._now() + (0.0 if is_unchecked else _CHUNK_SECONDS)
            self._open.chunks[chunk.topic] = chunk
        self._portal.finish_sends()

    # -- in the producer's thread

    def _start_taking(self) -> None:
        if self._task is None or self._task.done():
            self._task = asyncio.get_running_loop().create_task(self._take_chunks())
            on_cancelled(self._task, self._on_cancelled)

    def _on_cancelled(self) -> None:
        """Fail the records of a task that was cancelled before its first step."""
        if self._taking:
            self._lose_chunks()

    async def finish(self) -> None:
        """Pass the remaining records to the producer, which is closing; if cancelled, they fail.

        Other threads can send no more, or there might be no end to it.
        """
        with self._lock:
            self._is_closing = True
            self._open.chunks.clear()
            self._taken.notify_all()
        if self._chunks:
            self._start_taking()
            assert self._task is not None
            try:
                await self._task
            finally:
                self._lose_chunks()  # a task that is cancelled before its first step cannot do that

    async def _take_chunks(self) -> None:
        try:
            while True:
                with self._lock:
                    if not self._chunks:
                        self._taking = False
                        return
                    chunk = self._chunks[0]
                    if self._open.chunks.get(chunk.topic) is chunk:
                        del self._open.chunks[chunk.topic]
                chunk.close()
                await self._put(chunk)
                self._on_taken(chunk)
        except asyncio.CancelledError:
            self._lose_chunks()
            raise

    async def _put(self, chunk: RecordChunk) -> None:
        try:
            await self._producer._put_chunk(chunk)
        except PegelError as error:
            self._producer._lose_chunk(chunk, error)
        except Exception as error:  # the chunks behind it must be taken all the same
            lost = PegelError(f"the record could not be put into a batch: {error!r}")
            lost.__cause__ = error
            self._producer._lose_chunk(chunk, lost)

    def _lose_chunks(self) -> None:
        with self._lock:
            self._open.chunks.clear()
            self._taking = False
            chunks = list(self._chunks)
        for chunk in chunks:
            error: PegelError = ClosedError("the producer was closed before the record was sent")
            if not self._is_closing:
                error = PegelError("the producer's task was cancelled before the record was sent")
            chunk.close()
            self._producer._lose_chunk(chunk, error)
            self._on_taken(chunk)

    def _on_taken(self, chunk: RecordChunk) -> None:
        chunk.on_taken()
        with self._lock:
            self._chunks.popleft()
            self._open.room += sum(chunk.sizes)
            self._taken.notify_all()


class InterceptedSendBuffer(SendBuffer):
    """Shows each record to the interceptors in the caller's thread, and then hands it over."""

    _intercepts = True

    def __init__(self, portal: Portal, producer: InterceptedProducer[Any, Any]) -> None:
        super().__init__(portal, producer)
        self._interceptors = producer.interceptors

    def send_soon(
        self,
        topic: str,
        value: Any,
        key: Any,
        partition: int | None,
        headers: GivenHeaders,
        timestamp: int | datetime | None,
        on_delivery: OnDelivery | None,
    ) -> Pending[RecordMetadata]:
        given = given_record(topic, value, key, partition, headers, timestamp)
        with self._interceptors.on_send(given, on_delivery) as sent:
            return super().send_soon(topic, **sent.arguments(), on_delivery=sent)


def send_buffer(portal: Portal, producer: Producer[Any, Any]) -> SendBuffer:
    """What passes calls to ``producer``."""
    if isinstance(producer, InterceptedProducer):
        return InterceptedSendBuffer(portal, producer)
    return SendBuffer(portal, producer)
