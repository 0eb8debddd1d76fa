"""The client: one object to write to, read from and administer a cluster."""

from __future__ import annotations

import asyncio
import os
import random
import re
import uuid
import warnings
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import AsyncExitStack, suppress
from dataclasses import replace
from datetime import datetime
from functools import partial
from types import TracebackType
from typing import Any, Protocol
from weakref import WeakSet

from pegel.admin.admin import Admin
from pegel.arguments.checks import as_timeout, check_number
from pegel.arguments.integers import as_int
from pegel.arguments.other_clients import names_our_arguments
from pegel.cluster.client_info import ClientInfo
from pegel.cluster.cluster import Cluster
from pegel.cluster.ending import closing, current_ending, ending_as, leave_block, raise_first
from pegel.cluster.keep_alive import HeartbeatRunner, HeartbeatTasks, HeartbeatThread
from pegel.cluster.outage import Outage
from pegel.cluster.overlapping_closes import OverlappingCloses
from pegel.cluster.patience import SHORT_WAIT, Cause, Ending
from pegel.config import (
    DEFAULT_ASSIGNORS,
    DEFAULT_MAX_RECORDS,
    Acks,
    AssignorName,
    ClientOptions,
    CommitMode,
    Compression,
    ConsumerOptions,
    GroupProtocol,
    IsolationLevel,
    OffsetReset,
    Partitioner,
    ProducerOptions,
    parse_bootstrap,
)
from pegel.consumer.consumer import Consumer
from pegel.consumer.group.hooks import Hook, RebalanceCallbacks
from pegel.consumer.interceptors import ConsumerInterceptor, InterceptedConsumer
from pegel.consumer.reading.deserialized import Deserializers
from pegel.consumer.topics import parse_topics
from pegel.errors import ClosedError, PegelError
from pegel.locks.election import Election
from pegel.locks.lock import Lock
from pegel.locks.locks import Locks
from pegel.locks.state import State
from pegel.producer import unclosed
from pegel.producer.intercepted import InterceptedProducer
from pegel.producer.interceptors import ProducerInterceptor
from pegel.producer.producer import Producer
from pegel.producer.serializers import Serializer, Serializers
from pegel.queues.admin import ShareGroups
from pegel.queues.calls.handler import Handler
from pegel.queues.job import Job
from pegel.queues.queue import Queue
from pegel.queues.queues import Queues
from pegel.queues.work_options import WorkOptions
from pegel.queues.worker import StopEvent
from pegel.runtime import Clock, Network
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.network import RealNetwork
from pegel.runtime.scheduling.timeouts import time_limit_at
from pegel.security.credentials import Credentials
from pegel.security.tls import Tls, as_tls
from pegel.text.parsing.addresses import write_address
from pegel.types import (
    GivenHeaders,
    K,
    K_contra,
    RecordMetadata,
    SendResult,
    TopicPartition,
    V,
    V_contra,
    as_partition,
)

# Seconds by which a member may exceed the timeout of ``close``, to report what it gives up.
_CLOSE_GRACE = 0.5


class _Member(Protocol):
    """An add-on's group member, which must leave its group when the client is closed."""

    async def _close_with_client(self) -> None: ...


class AsyncClient:
    """A client of one cluster, for asyncio; also works with Apache Kafka.

    It connects when first needed. An example::

        async with pegel.AsyncClient("localhost:9092") as client:
            await client.create_topic("orders", partitions=6, replication=3)
            where = await client.send("orders", b"value", key=b"key")

    Args:
        bootstrap: ``"host:port,…"`` or a list: any brokers of the cluster; the others are
            discovered. The default is the variable ``PEGEL_BOOTSTRAP``, or else localhost:9092.
        credentials: for brokers that require authentication: ``pegel.Scram256("alice", "…")``,
            ``Scram512``, ``Plain``, ``OAuthBearer``. If a broker rejects them, every call fails
            immediately (``AuthenticationError``).
        tls: encrypt connections and verify the brokers' certificates: ``True`` trusts the system's
            CA certificates, ``"ca.pem"`` those in a file, and ``pegel.Tls(…)`` has more settings.
            If the broker does not use TLS or a certificate is not accepted, calls fail immediately
            (``EncryptionError``). Most brokers without TLS only close the connection, though; then
            the client logs a warning that says so, and tries again until the call times out.
        options: timeouts, backoffs and the client id.
    """

    @names_our_arguments
    def __init__(
        self,
        bootstrap: str | Sequence[str] = "$PEGEL_BOOTSTRAP",
        *,
        credentials: Credentials | None = None,
        tls: bool | str | Tls | None = None,
        options: ClientOptions | None = None,
        network: Network | None = None,
        clock: Clock | None = None,
        rng: random.Random | None = None,
    ) -> None:
        if bootstrap == "$PEGEL_BOOTSTRAP":
            bootstrap = os.environ.get("PEGEL_BOOTSTRAP") or "localhost:9092"
        self._bootstrap = parse_bootstrap(bootstrap)
        self._owns_network = network is None
        self._heartbeat_runner: HeartbeatRunner | None = None
        self._cluster = Cluster(
            self._bootstrap,
            network=network or RealNetwork(),
            clock=clock or RealClock(),
            rng=rng or random.Random(),
            options=_with(options or ClientOptions(), credentials, as_tls(tls)),
        )
        addresses = ",".join(write_address(host, port) for host, port in self._bootstrap)
        self._cluster.metadata.outage = Outage(addresses, self._cluster.options.on_outage)
        self._producer: Producer | None = None
        # The producers, consumers and other group members that may still be open.
        self._producers: WeakSet[Producer[Any, Any]] = WeakSet()
        self._readers: WeakSet[Consumer[Any, Any]] = WeakSet()
        self._other_members: WeakSet[_Member] = WeakSet()
        # Services are closed after the members above, while heartbeats and connections still work.
        self._services = AsyncExitStack()
        self._closed = False
        self._closes = OverlappingCloses("the client", has_writes=True, has_callbacks=True)
        self.admin = Admin(self._cluster, [ShareGroups(self._cluster)])
        self._queues = Queues(self._cluster, self.admin, on_open=self._other_members.add)
        self._locks = Locks(self._cluster, self._member_heartbeats, self._services)
        self.state: State = self._locks.state

    def __del__(self) -> None:
        self._warn_if_open()

    def _warn_if_open(self) -> None:
        cluster = getattr(self, "_cluster", None)
        if cluster is None or self._closed or not cluster.pool.in_use:
            return
        warnings.warn(
            f"a client of {','.join(f'{h}:{p}' for h, p in self._bootstrap)} was not closed: "
            "use `with`, or close()",
            ResourceWarning,
            stacklevel=3,
            source=self,
        )

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await leave_block(self.close, error, "the client")

    async def close(self, timeout: float | None = None) -> None:
        """Close the client's producers, consumers and queues, and then all connections.

        Waits for buffered records and commits, as ``Producer.close`` and ``Consumer.close`` do.
        Members leave their groups. Each lock that this client still holds passes to the next
        waiter. If another thread or task is already closing the client, this call waits for that,
        and raises the same failure; in a rebalance callback or a worker's handler or hook, it
        returns at once.

        Args:
            timeout: seconds for all of that, except for the time that ``on_revoked`` takes.

        Raises:
            PegelError: a record or a commit has failed, and no other call has reported that. A
                failed commit is only logged while an exception is being handled.
            TypeError, ValueError: an invalid ``timeout``.
        """
        if (timeout := as_timeout(timeout)) is not None:
            check_number("timeout", timeout)
        with closing("the client", timeout):
            for_records = max((one._sender.longest_wait for one in self._producers), default=0.0)
            await self._closes.run(self._close, for_records + self._cluster.options.request_timeout)

    async def _close_dropped(self) -> None:
        """Deliver the records of a synchronous client that the program has dropped, and close."""
        await unclosed.deliver_all(self._cluster)
        # A program may take a lock for as long as it runs, and keep no reference to it.
        while self._locks.are_held:  # noqa: ASYNC110  # only a lost lock ends this
            await asyncio.sleep(SHORT_WAIT)
        with ending_as(
            Ending(Cause.INTERRUPTED, only_logs=True)
        ):  # nobody is there to raise an error to
            await self.close()

    async def _close(self) -> None:
        self._closed = True
        for reader in self._readers:
            reader._on_closing()
        async with AsyncExitStack() as last_first:
            last_first.push_async_callback(self._cluster.close)
            if self._heartbeat_runner is not None:
                last_first.push_async_callback(self._heartbeat_runner.close)
            last_first.push_async_callback(self._services.aclose)
            last_first.push_async_callback(self._close_together)
            for reader in list(self._readers):
                # Callbacks run in the caller's task, and may use producers.
                if reader._has_hooks and not reader._closed:
                    last_first.push_async_callback(reader.close)

    async def _close_together(self) -> None:
        # Producers come first, because their errors matter most.
        parts = [producer._close_with_client() for producer in list(self._producers)]
        parts.append(unclosed.close_dropped(self._cluster))
        parts += [reader.close() for reader in list(self._readers)]
        parts += [_in_time(member._close_with_client()) for member in list(self._other_members)]
        outcomes = await asyncio.gather(*parts, return_exceptions=True)
        cut_short = PegelError(
            "other code has cancelled the tasks that close this client, so records or commits may "
            "be lost; cancel only your own tasks"
        )
        raise_first(
            cut_short if isinstance(outcome, asyncio.CancelledError) else outcome
            for outcome in outcomes
        )

    @names_our_arguments
    async def create_topic(
        self,
        name: str,
        *,
        partitions: int = -1,
        replication: int = -1,
        config: Mapping[str, str | int | float | bool] | None = None,
        exist_ok: bool = False,
        timeout: float | None = None,
    ) -> uuid.UUID:
        """Create a topic; see ``admin.create_topic``."""
        return await self.admin.create_topic(
            name,
            partitions=partitions,
            replication=replication,
            config=config,
            exist_ok=exist_ok,
            timeout=timeout,
        )

    async def delete_topic(self, name: str, *, timeout: float | None = None) -> None:
        """Delete a topic and its records; see ``admin.delete_topic``."""
        await self.admin.delete_topic(name, timeout=timeout)

    @names_our_arguments
    async def send(
        self,
        topic: str,
        value: bytes | str | None,
        *,
        key: bytes | str | None = None,
        partition: int | None = None,
        headers: GivenHeaders = (),
        timestamp: int | datetime | None = None,
        timeout: float | None = None,
    ) -> RecordMetadata:
        """Write one record with acks="all", idempotently; see ``Producer.send``."""
        return await self._default_producer().send(
            topic,
            value,
            key=key,
            partition=partition,
            headers=headers,
            timestamp=timestamp,
            timeout=timeout,
        )

    async def send_many(
        self,
        topic: str,
        values: Iterable[bytes | str | None],
        *,
        keys: Iterable[bytes | str | None] | None = None,
        partition: int | None = None,
        headers: Iterable[GivenHeaders] | None = None,
        timestamps: Iterable[int | datetime] | int | None = None,
        timeout: float | None = None,
    ) -> SendResult:
        """Write many records with acks="all", idempotently; see ``Producer.send_many``."""
        return await self._default_producer().send_many(
            topic,
            values,
            keys=keys,
            partition=partition,
            headers=headers,
            timestamps=timestamps,
            timeout=timeout,
        )

    # Without ``tuple[()]``, pyright infers unknown keys and values from the default interceptors.
    @names_our_arguments
    def producer(
        self,
        *,
        acks: Acks = "all",
        idempotent: bool | None = None,
        compression: Compression = "none",
        compression_level: int | None = None,
        linger_ms: float = 0.0,
        batch_bytes: int = 512 * 1024,
        buffer_bytes: int = 64 * 1024 * 1024,
        delivery_timeout: float = 120.0,
        partitioner: Partitioner = "murmur2",
        transactional_id: str | None = None,
        transaction_timeout: float = 60.0,
        key_serializer: Serializer[K_contra] | None = None,
        value_serializer: Serializer[V_contra] | None = None,
        interceptors: Sequence[ProducerInterceptor[K_contra, V_contra]] | tuple[()] = (),
        max_in_flight: int = 5,
        request_bytes: int = 4 * 1024 * 1024,
    ) -> Producer[K_contra, V_contra]:
        """Create a producer with its own settings (see ``ProducerOptions``).

        With a ``transactional_id`` the producer writes in transactions; see
        ``Producer.transaction``.

        Args:
            key_serializer, value_serializer: convert keys and values to bytes, except ``None``. The
                partitioner gets the converted key.
            interceptors: see each record before it is sent, and its outcome.
        """
        self._check_open()
        options = ProducerOptions(
            acks=acks,
            idempotent=idempotent,
            compression=compression,
            compression_level=compression_level,
            linger_ms=linger_ms,
            batch_bytes=batch_bytes,
            buffer_bytes=max(as_int(buffer_bytes), as_int(batch_bytes)),
            delivery_timeout=delivery_timeout,
            max_in_flight=max_in_flight,
            request_bytes=request_bytes,
            partitioner=partitioner,
            transactional_id=transactional_id,
            transaction_timeout=transaction_timeout,
        )
        serializers = Serializers(key_serializer, value_serializer)
        if interceptors:
            info = ClientInfo(self._cluster, self._bootstrap)
            producer: Producer[K_contra, V_contra] = InterceptedProducer(
                self._cluster, options, serializers, interceptors, info
            )
        else:
            producer = Producer(self._cluster, options, serializers)
        self._producers.add(producer)
        return producer

    @names_our_arguments
    def consumer(
        self,
        *topics: str | re.Pattern[str],
        group: str | None = None,
        partitions: Sequence[TopicPartition | tuple[str, int]] | None = None,
        offset_reset: OffsetReset | None = None,
        commit: CommitMode = "batch",
        isolation: IsolationLevel = "read_committed",
        group_protocol: GroupProtocol = "auto",
        assignors: Sequence[AssignorName] | None = None,
        instance_id: str | None = None,
        on_assigned: Hook | None = None,
        on_revoked: Hook | None = None,
        on_lost: Hook | None = None,
        session_timeout: float = 45.0,
        heartbeat_interval: float = 1.0,
        max_poll_interval: float = 300.0,
        max_wait: float = 0.5,
        partition_fetch_bytes: int = 1024 * 1024,
        prefetch_bytes: int = 32 * 1024 * 1024,
        max_records: int | None = None,
        rack: str = "",
        key_deserializer: Callable[[bytes], K] | None = None,
        value_deserializer: Callable[[bytes], V] | None = None,
        interceptors: Sequence[ConsumerInterceptor[K, V]] | tuple[()] = (),
        min_bytes: int = 1,
        fetch_bytes: int = 16 * 1024 * 1024,
        wait_for_topic: bool = False,
    ) -> Consumer[K, V]:
        """Create a consumer of ``topics`` or of ``partitions``; see ``ConsumerOptions``.

        A pattern, ``re.compile("orders-.*")`` or ``"^orders-.*"``, subscribes to all topics whose
        names begin with a match, including topics created later.

        With ``group`` and topics, the consumer shares their partitions with the other members of
        the group and starts from the committed offsets. With ``group`` and partitions, it only
        stores their offsets in the group. Where the group has no offset, it starts at the oldest
        record. Without a group, it reads what is written from now on. ``offset_reset`` and ``seek``
        choose other starts.

        Args:
            on_assigned, on_revoked, on_lost: called with the partitions that were assigned, that
                are being revoked (if you commit manually, do it now), and that were lost (too late
                to commit); plain or async functions. They run in the caller's thread or task,
                inside a read or ``wait_for_assignment``, which raises their exceptions. Closing
                the consumer calls ``on_revoked`` too, and logs its exception. After ``on_revoked``
                has failed, nothing more is committed for its partitions.
            max_records: how many records a read returns from a backlog. By default, the size
                follows the program's speed, up to 1,000 records.
            key_deserializer, value_deserializer: convert the bytes of keys and values. If one
                fails, using that key or value raises a ``DeserializationError``.
            interceptors: see each batch before it is returned, and the offsets that are committed.

        Raises:
            ValueError: neither topics nor partitions, or both; an invalid option or pattern.
            TypeError: a topic name that is not a str, or a partition that is not an int.
        """
        self._check_open()
        if bool(topics) == bool(partitions):
            raise ValueError("give topics, or partitions=[(topic, partition), …]")
        if wait_for_topic and partitions:
            raise ValueError("wait_for_topic needs topics; it cannot wait for partitions")
        options = ConsumerOptions(
            offset_reset=offset_reset,
            isolation=isolation,
            max_wait=max_wait,
            min_bytes=min_bytes,
            fetch_bytes=fetch_bytes,
            partition_fetch_bytes=partition_fetch_bytes,
            prefetch_bytes=prefetch_bytes,
            max_records=DEFAULT_MAX_RECORDS if max_records is None else max_records,
            fill_batches=max_records is not None,
            rack=rack,
            group=group,
            commit=commit,
            group_protocol=group_protocol,
            assignors=DEFAULT_ASSIGNORS if assignors is None else tuple(assignors),
            instance_id=instance_id,
            session_timeout=session_timeout,
            heartbeat_interval=heartbeat_interval,
            max_poll_interval=max_poll_interval,
            wait_for_topic=wait_for_topic,
        )
        assigned = [as_partition(p) for p in partitions or ()]
        subscribed = parse_topics(topics)
        for what, hook in [
            ("on_assigned", on_assigned),
            ("on_revoked", on_revoked),
            ("on_lost", on_lost),
        ]:
            if hook is not None and not callable(hook):
                raise TypeError(f"{what} must be a function of a list of partitions, not {hook!r}")
        hooks = RebalanceCallbacks(on_assigned, on_revoked, on_lost)
        heartbeat_runner = self._member_heartbeats() if group is not None and topics else None
        deserializers = Deserializers(key_deserializer, value_deserializer)
        closed = WeakSet(producer for producer in self._producers if producer._closed)
        transaction_wait = partial(_transaction_wait, self._producers, closed)
        kind: Callable[..., Consumer[K, V]] = Consumer
        if interceptors:
            info = ClientInfo(self._cluster, self._bootstrap, group)
            kind = partial(InterceptedConsumer, interceptors=interceptors, info=info)
        consumer = kind(
            cluster=self._cluster,
            topics=subscribed,
            partitions=assigned,
            options=options,
            hooks=hooks,
            heartbeat_runner=heartbeat_runner,
            deserializers=deserializers,
            transaction_wait=transaction_wait,
        )
        self._readers.add(consumer)
        return consumer

    def queue(
        self,
        *topics: str,
        group: str,
        prefetch: int = 1,
        attempts: int | None = None,
        dead_letters: str | None = None,
    ) -> Queue:
        """Use topics as a work queue, which any number of workers share; see ``Queue``.

        A new group begins with the oldest job, and gets no jobs of aborted transactions, unless its
        settings say otherwise.

        Args:
            prefetch: how many jobs to take at a time. Prefetched jobs wait for the current job to
                finish, even if other workers are idle.
            dead_letters: an existing topic for jobs that are rejected, or that failed ``attempts``
                times. The default is ``dlq.GROUP``, which is created when it is needed.
            attempts: how often a job is tried. The default and maximum is one less than the group's
                ``share.delivery.count.limit`` (5), at which brokers give up on a job.

        Raises:
            ValueError: no topics, a pattern, or an invalid option.
        """
        self._check_open()
        return self._queues.open(
            topics,
            group,
            prefetch=as_int(prefetch),
            attempts=as_int(attempts),
            dead_letters=dead_letters,
        )

    async def work(
        self,
        topics: str | Sequence[str],
        handler: Callable[[Job[V]], object],
        *,
        group: str,
        concurrency: int = 1,
        attempts: int = 10,
        backoff: tuple[float, float] = (1.0, 60.0),
        timeout: float | None = None,
        dead_letters: str | None = None,
        prefetch: int = 1,
        value_deserializer: Callable[[bytes], V] | None = None,
        stop: StopEvent | None = None,
        processes: int | None = None,
        around_worker: Callable[[], object] | None = None,
        around_job: Callable[[Job[V]], object] | None = None,
    ) -> None:
        """Call ``handler(job)`` for each job of a queue, until SIGTERM or ``stop``.

        A job is done when the handler returns. If the handler raises, takes too long or calls
        ``job.release()``, the job is tried again after a pause, and other jobs continue meanwhile.
        After the last attempt or ``job.reject()`` the job becomes a dead letter. A new group begins
        with the oldest job.

        On SIGTERM, if the main thread is in this call, the jobs in progress are finished and the
        call returns. Ctrl-C or a cancellation returns them to the queue.

        Args:
            topics: the name of a topic, or several.
            handler: an ``async def`` runs in the client's event loop, a plain function runs in
                threads.
            concurrency: how many jobs run at a time.
            attempts: how often a job may fail in this worker.
            backoff: seconds before the second attempt and before the last one; the pauses between
                them grow by a constant factor.
            timeout: seconds after which an attempt has failed. A child process is killed then, and
                a task is cancelled. A thread keeps running, and the job is done if the handler
                eventually returns.
            dead_letters: an existing topic for the jobs that are given up. The default is
                ``dlq.GROUP``, which is created when it is needed.
            prefetch: fetch this many jobs at a time, even if fewer can start.
            value_deserializer: converts ``job.value``. If it fails, the job is given up at once.
            stop: an event of ``threading`` or ``asyncio`` that has the effect of SIGTERM.
            processes: run the handler in this many child processes, each with one job at a time,
                instead of ``concurrency``. The processes import the handler, the deserializer and
                the hooks by name.
            around_worker: returns a context manager that is entered before the first job and left
                after the last one, in each process that runs the handler.
            around_job: gets the job, and returns a context manager within which the handler runs.
                The job is done only if neither of them raises.

        Raises:
            PegelError: the group or a topic cannot be used, or the worker's set-up has failed.
                During an outage, the call waits instead of raising.
            TypeError, ValueError: an invalid argument.
        """
        self._check_open()
        await self._queues.work(
            [topics] if isinstance(topics, str) else list(topics),
            group,
            Handler(handler, value_deserializer, around_worker, around_job),
            WorkOptions(concurrency, attempts, backoff, timeout, prefetch, processes),
            dead_letters=dead_letters,
            stop=stop,
        )

    def lock(self, name: str, *, ttl: float = 10.0, timeout: float | None = None) -> Lock:
        """Create a lock that one program, thread or task holds at a time; see ``Lock``.

        Waiters acquire the lock in the order in which they asked for it.

        Args:
            ttl: seconds after which others can acquire the lock if this process dies, or cannot
                reach the cluster; at least 1.
            timeout: seconds to wait while others hold the lock, before ``LockTimeoutError`` is
                raised; 0 means no waiting. By default there is no limit.
        """
        self._check_open()
        return self._locks.lock(name, ttl=as_int(ttl), timeout=as_timeout(timeout))

    def election(
        self,
        name: str,
        *,
        me: str | None = None,
        ttl: float = 10.0,
        timeout: float | None = None,
    ) -> Election:
        """Create an election, in which one candidate leads at a time; see ``Election``.

        Args:
            me: the name under which others see this candidate when it leads; by default, this host
                and process.
            ttl, timeout: as for ``lock``.
        """
        self._check_open()
        return self._locks.election(name, me=me, ttl=as_int(ttl), timeout=as_timeout(timeout))

    def _member_heartbeats(self) -> HeartbeatRunner:
        if self._heartbeat_runner is None:
            in_thread = self._cluster.options.heartbeat_thread and self._owns_network
            self._heartbeat_runner = (
                HeartbeatThread(self._new_cluster, self._cluster.random)
                if in_thread
                else HeartbeatTasks(self._cluster)
            )
        return self._heartbeat_runner

    def _new_cluster(self, rng: random.Random) -> Cluster:
        """Create separate connections and metadata for another event loop."""
        return Cluster(
            self._bootstrap,
            network=self._cluster.network,  # loading the system's CAs again would take a while
            clock=RealClock(),
            rng=rng,
            options=self._cluster.options,
            known_brokers=self._cluster.metadata.known_brokers,
        )

    def _default_producer(self) -> Producer:
        self._check_open()
        if self._producer is None:
            self._producer = Producer(self._cluster, ProducerOptions())
            self._producers.add(self._producer)
        return self._producer

    def _check_open(self) -> None:
        self._cluster.pool.check_process()
        if self._closed:
            raise ClosedError("the client is closed")


async def _in_time(close: Awaitable[None]) -> None:
    """Keep to an explicit timeout even if the member began to close earlier, without one."""
    deadline = current_ending().deadline
    with suppress(TimeoutError):
        async with time_limit_at(None if deadline is None else deadline + _CLOSE_GRACE):
            await close


def _transaction_wait(
    producers: WeakSet[Producer[Any, Any]], closed_before: WeakSet[Producer[Any, Any]]
) -> float:
    """Return the seconds for which a consumer should expect its first transaction."""
    return max((producer._consumer_wait() for producer in producers - closed_before), default=0.0)


def _with(
    options: ClientOptions, credentials: Credentials | None, tls: Tls | None
) -> ClientOptions:
    """Return the options, with ``credentials`` and ``tls`` replaced if they are given."""
    if not isinstance(options, ClientOptions):
        raise TypeError(f"options must be pegel.ClientOptions(…), not {type(options).__name__}")
    if credentials is not None:
        options = replace(options, credentials=credentials)
    return options if tls is None else replace(options, tls=tls)
