"""The producer: accepts records, chooses partitions, waits for acknowledgements."""

from __future__ import annotations

import asyncio
from array import array
from asyncio import current_task
from collections.abc import (
    AsyncIterator,
    Awaitable,
    Callable,
    Collection,
    Iterable,
    Iterator,
    Mapping,
    Sequence,
)
from contextlib import asynccontextmanager, contextmanager
from contextvars import copy_context
from datetime import datetime
from functools import partial
from math import inf
from threading import get_ident
from types import TracebackType
from typing import Any, Generic

from pegel.arguments.checks import as_timeout, created_by
from pegel.arguments.integers import as_int
from pegel.cluster.cluster import Cluster
from pegel.cluster.ending import closing, current_ending, leave_block
from pegel.cluster.metadata import Metadata
from pegel.cluster.network.connection import Connection
from pegel.cluster.network.pool import other_loop
from pegel.cluster.overlapping_closes import OverlappingCloses
from pegel.cluster.owners import Owner, current_owner, next_moment, owner_behind
from pegel.config import ProducerOptions
from pegel.consumer.consumer import Consumer
from pegel.errors import (
    ClosedError,
    PegelError,
    RequestTimeoutError,
    TransactionError,
    with_outcome,
)
from pegel.producer import unclosed
from pegel.producer.accumulator import BufferMemory
from pegel.producer.acknowledgement import acknowledged, timed_out
from pegel.producer.appender import AT_ONCE, Place, RecordAppender, SerializedRecord, pause_before
from pegel.producer.batch import (
    Delivery,
    ManyDelivery,
    OnDelivery,
    deliver,
    delivery_of,
    tell,
)
from pegel.producer.checks import (
    as_column,
    check_columns,
    check_partition,
    check_timestamp,
    check_timestamps,
    column_as_bytes,
    lacks_partition,
    measure_headers,
    record_sizes,
)
from pegel.producer.closing import close_sender
from pegel.producer.columns import Columns
from pegel.producer.lookups import Lookups
from pegel.producer.output import ProducerOutput
from pegel.producer.record_chunk import RecordChunk
from pegel.producer.sender import Sender
from pegel.producer.serializers import Serialized, Serializers
from pegel.producer.transaction import Transaction
from pegel.producer.transactor import Transactor
from pegel.runtime.scheduling.timeouts import time_limit, time_limit_at
from pegel.text.plurals import span
from pegel.types import GivenHeaders, Headers, K_contra, RecordMetadata, SendResult, V_contra


class Producer(Generic[K_contra, V_contra]):
    """Writes records; create one with ``AsyncClient.producer(...)``, use it with ``async with``.

    Records of one partition reach the log in the order of the calls. With acks="all" the producer
    is idempotent: retries never duplicate or reorder records. Memory is bounded: calls wait while
    ``buffer_bytes`` of records are unacknowledged.

    With a ``transactional_id``, records can only be written in transactions; see ``transaction``.
    """

    @created_by('pegel.AsyncClient("host:9092").producer()', first=Cluster)
    def __init__(
        self,
        cluster: Cluster,
        options: ProducerOptions,
        serializers: Serializers[K_contra, V_contra] | None = None,
    ) -> None:
        self._cluster, self._options = cluster, options
        self.serializers = serializers or Serializers(None, None)
        self._view = cluster.metadata.view
        transactor = None if options.transactional_id is None else Transactor(cluster, options)
        self._transactor = transactor
        self._sender = Sender(cluster, options) if transactor is None else transactor.sender
        # These callbacks must not refer to the producer, or dropping it would not run ``__del__``.
        find_topic = partial(
            cluster.metadata.topic, create=cluster.options.auto_create_topics, needs="write"
        )
        self._lookups = Lookups(
            find_topic, partial(_no_turn, cluster.metadata, self._sender.memory)
        )
        self._serializers_found = Lookups(self.serializers.find, _no_serializer)
        self._reservations = self._sender.reservations
        self._keys = self._sender.keys
        self._chooses = callable(options.partitioner)  # the user's function chooses for keys
        self._converts = self.serializers.are_needed
        self._loop = asyncio.get_running_loop()
        self._appender = RecordAppender(cluster, self._sender, int(options.batch_bytes))
        self._closed = False
        self._closes = OverlappingCloses("the producer", has_writes=True, has_callbacks=False)
        # Takes the last records from the synchronous client's other threads.
        self._finish_arriving: Callable[[], Awaitable[None]] | None = None
        self._is_done = False  # closed, and not because of an exception
        self._output = ProducerOutput(self._sender)
        cluster.outbox.add(self._output)
        self._sender.on_closed = partial(cluster.outbox.remove, self._output)
        unclosed.watch(self._sender)

    def __del__(self) -> None:
        if not getattr(self, "_closed", True):
            unclosed.on_lost(self._sender)

    async def __aenter__(self) -> Producer[K_contra, V_contra]:
        if self._transactor is not None:
            try:
                await self._transactor.initialize()
            except BaseException:  # the block is not entered, so nobody will exit it
                await self.close()
                raise
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await leave_block(self.close, error, "the producer")

    async def send(
        self,
        topic: str,
        value: V_contra | None,
        *,
        key: K_contra | None = None,
        partition: int | None = None,
        headers: GivenHeaders = (),
        timestamp: int | datetime | None = None,
        timeout: float | None = None,
    ) -> RecordMetadata:
        """Write one record and wait until it is acknowledged.

        Args:
            value: ``None`` is a tombstone: it deletes the key in a compacted topic. Text in keys,
                values and headers is written as UTF-8.
            partition: by default, chosen by the key's hash, or evenly if there is no key.
            timestamp: an aware datetime, or milliseconds since the epoch; by default, now.
            timeout: seconds to wait; by default, the producer's ``delivery_timeout``. After a
                timeout or a cancellation, a record that has not left this process is withdrawn.

        Raises:
            TopicNotFoundError, RecordTooLargeError, DeliveryTimeoutError, BufferFullError,
                BrokerError: the record was not acknowledged; see the error's ``may_be_written``.
            TypeError, ValueError: a value that no record can contain.
        """
        self._check_loop()
        left = timeout = None if timeout is None else as_timeout(timeout)
        data: Any = value
        key_data: Any = key
        if self._converts:
            if self.serializers.depend_on_topics:
                began = self._loop.time()
                await self._find_serializers(topic, (value,), (key,), timeout)
                left = None if timeout is None else timeout - (self._loop.time() - began)
            data, key_data = self.serializers.record(topic, value, key)
        record = SerializedRecord(topic, data, key_data, partition, headers, timestamp)
        return await self._send(record, left, timeout)

    async def _send(
        self, record: SerializedRecord, left: float | None, timeout: float | None
    ) -> RecordMetadata:
        """Send the record within the seconds that are ``left`` of the call's ``timeout``."""
        ends = None if left is None else self._loop.time() + left
        queue, batch, index = self._put_now(record) or await self._put_later(record, left)
        self._sender.send_awaited(queue, batch, index)
        return await acknowledged(self._sender, batch, index, ends, timeout)

    async def send_soon(
        self,
        topic: str,
        value: V_contra | None,
        *,
        key: K_contra | None = None,
        partition: int | None = None,
        headers: GivenHeaders = (),
        timestamp: int | datetime | None = None,
        on_delivery: OnDelivery | None = None,
    ) -> Delivery:
        """Queue one record without waiting for its acknowledgement; the result reports the outcome.

        Waits only for the metadata of a new topic and for space in the buffer. A failure that you
        do not wait for goes to this thread, task or job: its ``flush``, or its next read from a
        consumer, raises the error. Records sent in quick succession may share one ``timestamp``,
        that of the first.

        Args:
            on_delivery: called with the error, or with ``None`` and the ``RecordMetadata``, in the
                event loop (which the synchronous client runs in a separate thread). The callback
                must not block, but may call ``send_soon``. If it is an async function, ``flush``
                does not wait for it to finish.

        Raises:
            TopicNotFoundError, RecordTooLargeError, BufferFullError, ClosedError.
        """
        reservations = self._reservations
        # Checking the loop and finding the owner are slow, and needless for the last call's task.
        if get_ident() != reservations.thread or current_task(self._loop) is not reservations.task:
            self._check_loop()
            if reservations.thread:
                reservations.task, reservations.owner = current_task(), current_owner()
        data: Any = value
        key_data: Any = key
        if self._converts:
            if self.serializers.depend_on_topics:
                await self._find_serializers(topic, (value,), (key,), None)
                reservations.task, reservations.owner = None, current_owner()
            data, key_data = self.serializers.record(topic, value, key)
        if timestamp is None and reservations.thread:  # the common case: a record follows another
            if self._chooses and partition is None and key_data is not None:
                partition = self._partition_of(topic, key_data)
            delivery = reservations.put(topic, data, key_data, partition, headers, on_delivery)
            if delivery is not None:
                return delivery
        record = SerializedRecord(topic, data, key_data, partition, headers, timestamp)
        queue, batch, index = self._put_now(record) or await self._put_later(record, None)
        batch.own(index, current_owner())
        delivery = deliver(batch, index)
        if on_delivery is not None:
            tell(batch, index, on_delivery, copy_context())
        self._sender.wake()
        if (index == 0 and queue.pending[0] is not batch) or self._sender.is_kept_waiting:
            try:  # send what there is, and let others work, before accepting more
                await asyncio.sleep(0)
            except asyncio.CancelledError:
                self._sender.withdraw(delivery_of(batch, index), is_cancelled=True)
                raise
        elif timestamp is None and not (self._transactor or queue.attempts):
            count = self._partitions_now(topic)
            if count is not None and not self._lookups.hold(topic):
                reservations.task, reservations.owner = current_task(), batch.owner
                reservations.make(
                    batch, index, count, sticky=partition is None and key_data is None
                )
        return delivery

    async def _find_serializers(
        self,
        topic: str,
        values: Iterable[V_contra | None],
        keys: Iterable[K_contra | None],
        timeout: float | None,
    ) -> None:
        """Wait until the records can be serialized without blocking; calls keep their order."""
        is_held = self._serializers_found.hold(topic)
        if self.serializers.lack(topic, values, keys) or is_held:
            transaction = self._transaction()
            wait = self._options.delivery_timeout if timeout is None else timeout
            await self._serializers_found.wait(topic, wait)
            self._check_goes_on(transaction)

    def _check_loop(self) -> None:
        if asyncio.get_running_loop() is not self._loop:
            raise other_loop()

    def _partition_of(self, topic: str, key: Any) -> int | None:
        """Return the key's partition; ``None`` if any will do, or topic or key need checking."""
        known = self._view.topics.get(topic)
        if known is None or type(key) is not bytes:
            return None
        return self._keys.partition(key, len(known.partitions))

    def _put_now(self, record: SerializedRecord) -> Place | None:
        """Put a record into its batch; ``None`` if that requires waiting."""
        topic, partition = record.topic, record.partition
        if self._transactor is not None:
            self._transactor.check_takes_records()
        known = self._view.topics.get(topic)
        if known is None or self._closed or self._lookups.hold(topic):
            return None
        count = len(known.partitions)
        if partition is not None and lacks_partition(count, partition):
            return None
        if not self._sender.memory.try_acquire(record.size):
            return None
        return self._appender.put_one(record, count)

    async def _put_later(self, record: SerializedRecord, timeout: float | None) -> Place:
        """Put a record into its batch, once the topic is known and there is memory for it."""
        topic, partition, size = record.topic, record.partition, record.size
        wait = self._options.delivery_timeout if timeout is None else timeout
        ends = self._loop.time() + wait
        transaction = self._transaction()
        count = await self._partitions(topic, wait, partition)
        sender = self._sender
        if not sender.memory.try_acquire(size):
            await sender.wait_for_memory(size, ends - self._loop.time())
        self._check_goes_on(transaction, size)
        return self._appender.put_one(record, count)

    async def send_many(
        self,
        topic: str,
        values: Iterable[V_contra | None],
        *,
        keys: Iterable[K_contra | None] | None = None,
        partition: int | None = None,
        headers: Iterable[GivenHeaders] | None = None,
        timestamps: Iterable[int | datetime] | int | None = None,
        timeout: float | None = None,
    ) -> SendResult:
        """Write many records in one call and wait for all of them; the fastest way to write.

        Args:
            keys, headers, timestamps: columns of the same length as ``values``.

        Raises:
            as ``send``; if some of the records were acknowledged, a note on the error says how
                many. ValueError: columns of different lengths.
        """
        ends = None if timeout is None else self._loop.time() + (timeout := as_timeout(timeout))
        delivery = await self._put_many(
            topic,
            values,
            keys,
            partition=as_int(partition),
            headers=headers,
            timestamps=as_int(timestamps),
            timeout=timeout,
            owner=None,
        )
        try:
            if ends is None:
                return await delivery
            async with time_limit_at(ends):
                return await delivery
        except TimeoutError:
            may_be_written = self._sender.withdraw(delivery, is_cancelled=False)
            raise timed_out(topic, timeout, delivery.count, may_be_written) from None
        except asyncio.CancelledError:
            self._sender.withdraw(delivery, is_cancelled=True)
            raise

    async def send_many_soon(
        self,
        topic: str,
        values: Iterable[V_contra | None],
        *,
        keys: Iterable[K_contra | None] | None = None,
        partition: int | None = None,
        headers: Iterable[GivenHeaders] | None = None,
        timestamps: Iterable[int | datetime] | int | None = None,
    ) -> ManyDelivery:
        """Queue many records without waiting for them; the result reports the outcome."""
        return await self._put_many(
            topic,
            values,
            keys,
            partition=as_int(partition),
            headers=headers,
            timestamps=as_int(timestamps),
            timeout=None,
            owner=current_owner(),
        )

    async def _put_many(
        self,
        topic: str,
        given_values: Iterable[V_contra | None],
        given_keys: Iterable[K_contra | None] | None,
        partition: int | None,
        headers: Iterable[GivenHeaders] | None,
        timestamps: Iterable[int | datetime] | int | None,
        timeout: float | None,
        owner: Owner | None,
    ) -> ManyDelivery:
        self._check_loop()
        values, keys = self._read_columns(topic, given_values, given_keys)
        if self.serializers.depend_on_topics:
            await self._find_serializers(topic, values, keys or (), timeout)
        delivery = ManyDelivery()
        wait = self._options.delivery_timeout if timeout is None else timeout
        ends = self._loop.time() + wait
        transaction = self._transaction()
        if not values:  # a wrong name must not go unnoticed until there are records
            await self._partitions(topic, wait, partition)
            return delivery
        headers = None if headers is None else as_column(headers, "headers")
        if timestamps is None:
            timestamps = self._cluster.clock.wall_ms()
        elif isinstance(timestamps, int):
            check_timestamp(timestamps)
        else:
            timestamps = as_column(timestamps, "timestamps")
        check_columns(values, keys, headers, timestamps)
        converts = self._converts and not isinstance(values, Serialized)
        check = partial(self._checked, topic, values, keys, headers, timestamps, converts=converts)
        few = await check() if len(values) <= AT_ONCE else None
        async with self._turn(
            topic, None if few is None else few.sizes, wait, [partition]
        ) as count:
            records = few or await check()
            groups: Mapping[int | None, Sequence[int]] = {partition: range(len(values))}
            if partition is None and records.keys is not None:
                groups = await self._appender.by_keys(records.keys, count)
            parts = [(target, chosen, delivery) for target, chosen in groups.items()]
            check_goes_on = partial(self._check_goes_on, transaction)
            with self._withdrawing([delivery]):
                await self._appender.put_parts(
                    topic, count, records, parts, ends, check_goes_on, owner
                )
        if self._sender.is_kept_waiting:
            with self._withdrawing([delivery]):
                await asyncio.sleep(0)
        return delivery

    @contextmanager
    def _withdrawing(self, deliveries: Iterable[ManyDelivery]) -> Iterator[None]:
        """If the block fails or is cancelled, withdraw the records that it has queued."""
        try:
            yield
        except (PegelError, asyncio.CancelledError) as error:
            is_cancelled = isinstance(error, asyncio.CancelledError)
            outcomes = [self._sender.withdraw(one, is_cancelled=is_cancelled) for one in deliveries]
            if any(outcomes) and isinstance(error, PegelError):
                partly = with_outcome(error, True)
                partly.add_note("the first records of the call may still be written")
                raise partly from None
            raise

    def _read_columns(
        self, topic: str, values: Iterable[V_contra | None], keys: Iterable[K_contra | None] | None
    ) -> tuple[Sequence[Any], Sequence[Any] | None]:
        """See ``Serializers.read``. The synchronous client calls this first, in its caller."""
        return self.serializers.read(topic, values, keys)

    async def _checked(
        self,
        topic: str,
        values: Sequence[Any],
        keys: Sequence[Any] | None,
        headers: Sequence[GivenHeaders] | None,
        timestamps: Sequence[int | datetime] | int,
        *,
        converts: bool,
    ) -> Columns:
        """Serialize and check all records of a call, so that none is sent if one is invalid."""
        # Arrays here and in ``by_keys``: the garbage collector would take long over long lists.
        sizes = array("q")
        data: list[bytes | None] = []
        key_data: list[bytes | None] = []
        pairs: list[Headers] = []
        times: list[int] = []
        for start in range(0, len(values), AT_ONCE):
            some = await pause_before(start)
            some_values, some_keys = values[some], None if keys is None else keys[some]
            if converts:
                some_values, some_keys = self.serializers.columns(
                    topic, some_values, some_keys, start
                )
            some_values = column_as_bytes("value", some_values)
            some_keys = None if some_keys is None else column_as_bytes("key", some_keys)
            some_headers, header_sizes = measure_headers(headers[some] if headers else ())
            sizes.fromlist(record_sizes(some_values, some_keys, header_sizes))
            data += some_values
            key_data += some_keys or ()
            pairs += some_headers
            if not isinstance(timestamps, int):
                times += check_timestamps(timestamps[some])
        return Columns(
            data,
            key_data or None,
            pairs or None,
            timestamps if isinstance(timestamps, int) else times,
            sizes,
        )

    @asynccontextmanager
    async def _turn(
        self,
        topic: str,
        sizes: Sequence[int] | None,
        timeout: float,
        chosen: Collection[int | None],
    ) -> AsyncIterator[int]:
        """Enter a block that puts records into batches; yield the topic's partition count.

        If the block may have to pause, later calls for the topic wait until it has ended.

        Args:
            sizes: the sizes of the records; ``None`` if they are not known yet.
            chosen: the partitions that the records name.

        Raises:
            ValueError: the topic lacks one of them.
        """
        count = self._partitions_now(topic)
        size = inf if sizes is None or len(sizes) > AT_ONCE else sum(sizes)
        if (
            count is not None
            and not self._lookups.hold(topic)
            and self._sender.memory.has_room(size)
            and not any(lacks_partition(count, partition) for partition in chosen)
        ):
            yield count
        else:
            self._reservations.end_all()
            deadline = self._loop.time() + timeout
            async with self._lookups.turn(topic, timeout) as found:
                count = len(self._view.topics.get(topic, found).partitions)  # it may have grown
                for partition in chosen:
                    if partition is not None and lacks_partition(count, partition):
                        left = deadline - self._loop.time()
                        count = await self._count_again(topic, partition, left)
                yield count

    async def _count_again(self, topic: str, partition: int, timeout: float) -> int:
        """Ask a broker for the partition count; raise ValueError if ``partition`` is not there."""
        metadata = self._cluster.metadata
        found = await metadata.topic(topic, timeout=timeout, needs="write", partition=partition)
        check_partition(topic, partition, len(found.partitions))
        return len(found.partitions)

    # -- for the synchronous client, whose records come from another thread

    @property
    def _delivery_timeout(self) -> float:
        """Seconds from a call until its records are acknowledged or have failed."""
        return self._options.delivery_timeout

    def _partitions_now(self, topic: str) -> int | None:
        """How many partitions a topic has; ``None`` if it has to be looked up first.

        Raises:
            ClosedError, TransactionError: the producer takes no records now.
        """
        if self._closed:
            raise ClosedError("the producer is closed")
        self._transaction()
        known = self._view.topics.get(topic)
        return None if known is None else len(known.partitions)

    def _choose_now(self, topic: str, key: bytes) -> int | None:
        """Return the key's partition; ``None`` if any will do, or the topic is not known yet.

        Raises:
            Exception: whatever the user's function raises.
        """
        count = self._partitions_now(topic)
        return None if count is None else self._keys.partition(key, count)

    def _watch_arriving(
        self, count: Callable[[], int], finish: Callable[[], Awaitable[None]] | None = None
    ) -> None:
        """Register the records that another thread has yet to pass on.

        Args:
            count: returns how many there are.
            finish: accepts no more, and passes on the rest; if it is cancelled, the rest fail.
        """
        self._sender.arriving, self._finish_arriving = count, finish

    def _watch_writes_without_acks(self, on_write: Callable[[Connection], None]) -> None:
        """Register a function that gets the connection of each request with acks=0."""
        self._sender.on_write_without_acks = on_write

    async def _look_up(self, topic: str, partition: int | None = None) -> int:
        """How many partitions a topic has, waiting for that if necessary.

        Raises:
            TopicNotFoundError, ClosedError, TransactionError. ValueError: no such ``partition``.
        """
        self._transaction()
        return await self._partitions(topic, self._options.delivery_timeout, partition)

    async def _put_chunk(self, chunk: RecordChunk) -> None:
        """Put the records of ``chunk`` into batches, and store their places in ``chunk``.

        Raises:
            PegelError: some of the records could not be put into a batch.
        """
        ends = self._loop.time() + self._delivery_timeout
        transaction = self._transaction()
        unchecked = (
            chunk.partitions[0] if chunk.partition_count is None and chunk.partitions else None
        )
        count = await self._partitions(chunk.topic, self._delivery_timeout, unchecked)
        await self._append_chunk(chunk, count, ends, transaction)

    async def _append_chunk(
        self, chunk: RecordChunk, count: int, deadline: float, transaction: int
    ) -> None:
        groups: Mapping[int | None, Sequence[int]] = {None: range(len(chunk))}
        if chunk.keys or chunk.partitions:
            groups = self._appender.by_key(chunk.keys, count, chunk.partitions)
        parts = [(target, chosen, ManyDelivery()) for target, chosen in groups.items()]
        chunk.parts = [(chosen, delivery) for _, chosen, delivery in parts]
        check_goes_on = partial(self._check_goes_on, transaction)
        await self._appender.put_parts(
            chunk.topic, count, chunk.columns, parts, deadline, check_goes_on, chunk.owners
        )
        chunk.tell()

    def _lose_chunk(self, chunk: RecordChunk, error: PegelError) -> None:
        """Fail the records of ``chunk`` that were not put into a batch."""
        self._sender.stats.on_failed(len(chunk) - chunk.put, error)
        chunk.fail(error, self._sender.losses)
        if self._transactor is not None:
            self._transactor.on_lost(error, in_doubt=False)

    async def flush(self, timeout: float | None = None) -> None:
        """Wait until everything sent so far has been acknowledged or has failed.

        With acks=0, wait until the records have reached the brokers' hosts.

        Raises:
            PegelError: the first failure of this thread, task or job, or of one that has ended,
                unless a call or callback has received it. If a ``send`` has timed out or was
                cancelled, and its record has failed before this call, that was logged instead.
            RequestTimeoutError: not done within ``timeout`` seconds (by default, only the
                ``delivery_timeout`` of each record limits the wait).
        """
        self._check_loop()
        await self._flush(owner_behind(Producer.flush.__code__), next_moment(), timeout)

    async def _flush(self, owner: Owner | None, since: int, timeout: float | None) -> None:
        """Flush, and raise the failures of ``owner``; see ``Losses.take``."""
        timeout = as_timeout(timeout)
        waiting = [(batch, len(batch.values)) for batch in self._sender.unfinished()]
        try:
            async with time_limit(timeout):
                await self._sender.flush()
        except (TimeoutError, asyncio.CancelledError) as error:
            for batch, count in waiting:  # the program knows that these records are late
                batch.on_overdue(0, count)
            if isinstance(error, asyncio.CancelledError):
                raise
            late = RequestTimeoutError(f"not everything was acknowledged in {span(timeout or 0)}")
            raise with_outcome(late, True) from None
        except PegelError as error:  # with acks=0, the connection broke
            raise with_outcome(error, True) from None
        if (failure := self._sender.losses.take(owner, since)) is not None:
            raise failure

    async def close(self, timeout: float | None = None) -> None:
        """Wait until every record has been acknowledged or has failed, and stop.

        An open transaction is aborted. If another thread or task has already called ``close``, this
        call waits for that one, and raises the same failure.

        Args:
            timeout: seconds after which the remaining records fail. The default is the producer's
                ``delivery_timeout``, but only 5 seconds without an acknowledgement while an
                exception is being handled, or if calls have timed out for all of these records.

        Raises:
            TransactionAbortedError: an open transaction without a consumer had records.
            PegelError: the first failure that no call or callback has received, whoever sent it.
        """
        timeout = as_timeout(timeout)
        with closing("the producer", timeout):
            if self._closes.has_begun or not self._closed:  # otherwise its client closes it
                close = partial(self._close, with_client=False)
                await self._closes.run(close, self._sender.longest_wait)

    async def _close_with_client(self) -> None:
        """Close a producer that may have been forgotten, or that another task is closing."""
        if unclosed.is_open(self._sender):
            await self._close(with_client=True)

    async def _close(self, *, with_client: bool) -> None:
        self._is_done = not current_ending().has_exception
        try:
            await close_sender(self._sender, self._deliver_rest, with_client=with_client)
        finally:
            self._closed = True
            unclosed.forget(self._sender)
            if self._transactor is not None:
                self._transactor.on_closed()
        if self._transactor is not None and self._transactor.closing_error is not None:
            raise self._transactor.closing_error

    async def _deliver_rest(self) -> None:
        if self._finish_arriving is not None:
            await self._finish_arriving()
        self._closed = True
        self._sender.reservations.end_all()
        if self._transactor is None or await self._transactor.close():
            await self._sender.flush()

    # Transactions

    def transaction(self, consumer: Consumer[Any, Any] | None = None) -> Transaction:
        """Return a block whose records become visible together, or not at all::

            async with producer.transaction(consumer):
                await producer.send_many("invoices", bills)

        The transaction is committed at the end of the block. An exception in the block aborts the
        transaction and propagates.

        Args:
            consumer: commits what this consumer has read since its last commit to its group, as
                part of the transaction. After an abort, the consumer goes back and returns the same
                records again. Once it has taken part in a transaction, it commits only in
                transactions.

        Raises (when entering or leaving the block):
            TransactionAbortedError: the transaction could not be committed, and can be retried.
            ProducerFencedError: another producer now uses the ``transactional_id``.
            TransactionError: another transaction is open. PegelError: the coordinator is
                unreachable.
            ValueError: the consumer has no group, or belongs to another client.
        """
        return Transaction(self._needs_transactions(), consumer)

    def _consumer_wait(self) -> float:
        """Return the seconds for which a new consumer should expect to join a transaction here."""
        if self._is_done or self._options.transactional_id is None:
            return 0.0
        is_free = self._transactor is None or self._transactor.lacks_consumer
        return self._options.transaction_timeout if is_free else 0.0

    async def begin_transaction(self, consumer: Consumer[Any, Any] | None = None) -> None:
        """Begin a transaction without a block; otherwise like ``transaction(consumer)``."""
        await self._needs_transactions().begin(consumer)

    async def commit_transaction(self) -> None:
        """Commit the transaction that ``begin_transaction`` started.

        Raises:
            TransactionAbortedError: the transaction was aborted instead, and can be retried.
            TransactionError: no transaction is open. ProducerFencedError, PegelError: as
                ``transaction``.
        """
        await self._needs_transactions().commit()

    async def abort_transaction(self) -> None:
        """Abort the transaction that ``begin_transaction`` started.

        Raises:
            TransactionError: no transaction is open. ProducerFencedError, PegelError: as
                ``transaction``.
        """
        await self._needs_transactions().abort()

    def _needs_transactions(self) -> Transactor:
        if self._closed:
            raise ClosedError("the producer is closed")
        if self._transactor is None:
            raise TransactionError(
                "transactions need a transactional id that stays the same across restarts: use "
                'client.producer(transactional_id="…")'
            )
        return self._transactor

    def _transaction(self) -> int:
        """The number of the open transaction. Raises PegelError if one is needed but not open."""
        return 0 if self._transactor is None else self._transactor.check_takes_records()

    def _check_goes_on(self, transaction: int, size: int = 0) -> None:
        """Check, after a wait, that the producer and the transaction are still open.

        Raises:
            ClosedError, TransactionError: either has ended; ``size`` bytes of buffer memory are
                released.
        """
        try:
            if self._closed:
                raise ClosedError("the producer is closed")
            if self._transactor is not None:
                self._transactor.check_takes_records(transaction)
        except PegelError:
            self._sender.memory.release(size)
            raise

    def obstacle(self) -> str:
        """What unacknowledged records are waiting for, in one line; "" if nothing is wrong."""
        return self._sender.obstacle()

    def is_throttled(self) -> bool:
        """Whether a broker is throttling this client because it exceeds its quota."""
        return self._sender.is_throttled()

    async def _partitions(self, topic: str, timeout: float, partition: int | None) -> int:
        """Return the topic's partition count; raise ValueError if it lacks ``partition``."""
        if self._closed:
            raise ClosedError("the producer is closed")
        known = self._view.topics.get(topic)
        count = 0 if known is None else len(known.partitions)
        if count and not self._lookups.hold(topic) and not lacks_partition(count, partition):
            return count
        async with self._turn(topic, None, timeout, [partition]) as count:
            return count


def _no_serializer(topic: str, waited: float) -> PegelError:
    return RequestTimeoutError(
        f"{topic}: the serializer was not ready within {span(waited)}; nothing was written"
    )


def _no_turn(metadata: Metadata, memory: BufferMemory, topic: str, waited: float) -> PegelError:
    """The error of a call that timed out waiting for its topic, or behind an earlier call."""
    if topic not in metadata.view.topics:
        return metadata.unknown(topic, waited, needs="write")
    if memory.is_used_up:
        return memory.stayed_full(waited)
    return RequestTimeoutError(
        f"{topic}: an earlier call with many records was still queueing them after "
        f"{span(waited)}; this call wrote nothing"
    )
