"""Sends batches to partition leaders until each batch is acknowledged or has failed.

One object on the event loop, without a task of its own. It runs when something happens (new
records, a response, new metadata, a timer). Each run prepares the queues, lets ``plan.py`` decide
what may be sent, and sends that. ``requests.py`` says what each response means for a batch.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from math import ceil, inf
from typing import Any, Protocol

from pegel.cluster.cluster import Cluster
from pegel.cluster.network.connection import Connection
from pegel.cluster.network.pool import PRODUCE, PRODUCE_WITHOUT_ACKS, Endpoint
from pegel.cluster.outbox import Losses
from pegel.cluster.owners import current_owner
from pegel.config import ProducerOptions
from pegel.errors import (
    AuthenticationError,
    ClosedError,
    PegelError,
    RequestTimeoutError,
    UnsupportedVersionError,
    broker_error,
    to_error_code,
    with_outcome,
)
from pegel.metrics import clients
from pegel.producer.accumulator import BufferMemory, PartitionQueue
from pegel.producer.batch import BatchResult, ManyDelivery, ProducerBatch, withdrawal
from pegel.producer.idempotence import NO_SEQUENCE, ProducerIdentity
from pegel.producer.partitioner import key_partitioner
from pegel.producer.plan import ENCODING_BUDGET, SendLimits, plan_request, plan_sending
from pegel.producer.producer_id import ProducerIds
from pegel.producer.requests import (
    BEFORE_APPEND,
    THROTTLED_FROM,
    BatchAction,
    Batches,
    BrokerState,
    InFlight,
    Route,
    action_for,
    encode_all,
    expired,
    refusal,
)
from pegel.producer.reservations import Reservations
from pegel.producer.without_acks import (
    METADATA_AGE_MAX,
    check_leader,
    poll_interval,
    wait_until_received,
)
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.produce import (
    NodeEndpoint,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
)
from pegel.protocol.mypyc_support import Forwarded, mypyc_attr
from pegel.protocol.schema import Message
from pegel.protocol.templates import PRODUCE_FROM, ProduceTemplate
from pegel.text.plurals import counted

_WATCH_INTERVAL = 0.1
# A program that adds records without a pause lets the event loop go on after so many seconds.
_TURN = 0.005


class TransactionGate(Protocol):
    """Tells the sender what the producer's transaction allows it to send."""

    @property
    def transactional_id(self) -> str: ...

    @property
    def newest_produce(self) -> int | None:
        """The highest version of Produce allowed."""

    @property
    def abandoned(self) -> PegelError | None:
        """Why nothing more should be sent: the transaction will be aborted."""

    @property
    def forgets(self) -> bool:
        """Whether batches in doubt need no retry once the transaction is abandoned."""

    @property
    def uncommitted(self) -> PegelError | None:
        """The error for the records of an open transaction, if the producer ends now."""

    def admits(self, partition: tuple[str, int]) -> bool:
        """Whether records for this partition may be sent."""

    def on_replaced(self, error: PegelError) -> PegelError:
        """The broker rejects this producer's epoch: the error to report for that."""

    def on_lost(self, error: PegelError, *, in_doubt: bool) -> None:
        """Records failed; ``in_doubt``: the broker may still write them."""


@mypyc_attr(weakrefs=True)
class Sender:
    """Owns the queues; ``Producer`` adds records and waits."""

    def __init__(
        self, cluster: Cluster, options: ProducerOptions, gate: TransactionGate | None = None
    ) -> None:
        self._cluster, self._options, self._gate = cluster, options, gate
        self._view, self._pool = cluster.metadata.view, cluster.pool
        self._loop = asyncio.get_running_loop()
        self._now: Callable[[], float] = self._loop.time
        # Users may give 1e6 for an int, which compiled code would refuse to read as one.
        given: Any = options
        self._batch_bytes = int(given.batch_bytes)
        self._limits = SendLimits(
            linger=options.linger_ms / 1000,
            max_in_flight=ceil(given.max_in_flight),
            request_bytes=int(given.request_bytes),
            compresses=bool(options.codec),
        )
        self._idempotent = bool(given.is_idempotent)
        self.memory = BufferMemory(given.buffer_bytes)
        self.keys = key_partitioner(options.partitioner)
        built_in = None if callable(options.partitioner) else self.keys
        self.reservations = Reservations(self.memory, self._batch_bytes, built_in)
        self.stats = clients.watch_producer()
        self.queues: dict[tuple[str, int], PartitionQueue] = {}
        # Queues with something pending or in flight; a dict keeps them in order of arrival.
        self._active: dict[PartitionQueue, None] = {}
        self._brokers: dict[int, BrokerState] = {}
        self._routes: dict[PartitionQueue, Route] = {}
        self._ids = ProducerIds(cluster, self.queues)
        self._delivery_timeout = options.delivery_timeout
        self._request_timeout = cluster.options.request_timeout
        self._codec, self._level = options.codec, options.compression_level
        self._acks = options.required_acks
        self._purpose = PRODUCE if self._acks else PRODUCE_WITHOUT_ACKS
        self._run_scheduled = False
        self._scheduled_at = 0.0
        # The latest response was for a single record, and nothing has been queued since.
        self._was_alone = False
        self._timer: asyncio.TimerHandle | None = None
        self._watch: asyncio.TimerHandle | None = None
        self._flushing = 0
        self._closed = False
        self.losses = Losses(cluster.outbox if gate is None else None)
        self.acknowledged = 0  # records
        # How many records are on their way here from another thread.
        self.arriving: Callable[[], int] = lambda: 0
        self.on_closed: Callable[[], None] = lambda: None
        self.on_write_without_acks: Callable[[Connection], None] = lambda _connection: None
        cluster.metadata.listen(self._on_metadata)

    # -- called by the producer

    def queue(self, topic: str, partition: int) -> PartitionQueue:
        """The queue of a partition, created on first use."""
        queue = self.queues.get((topic, partition))
        if queue is None:
            queue = self.queues[topic, partition] = PartitionQueue(topic, partition)
        return queue

    def open_batch(self, queue: PartitionQueue, size: int) -> ProducerBatch:
        """A batch with space for ``size`` more bytes; closes the current one if that has none."""
        if self._closed:  # closed while the record waited for metadata or memory
            raise ClosedError("the producer is closed")
        batch = queue.open
        if batch is not None:
            self.reservations.end(batch)
        if batch is None or batch.size + size > self._batch_bytes:
            now = self._now()
            batch = ProducerBatch(
                queue.topic, queue.partition, self._loop, now, now + self._delivery_timeout
            )
            queue.add(batch)
            self._active[queue] = None
        return batch

    async def wait_for_memory(self, size: int, timeout: float) -> None:
        """Like ``BufferMemory.acquire``, after ending the reservations for future records."""
        self.reservations.end_all()
        self.wake()
        await self.memory.acquire(size, timeout)

    def withdraw(self, delivery: ManyDelivery, *, is_cancelled: bool) -> bool:
        """After a timeout or a cancellation, take back the records that no broker has got.

        Returns whether any of its records may be written.
        """
        self.reservations.end_all()
        for batch, first, count in delivery._places():
            queue = self.queues[batch.topic, batch.partition]
            # A batch that every broker has refused so far can be dropped too. That leaves a gap in
            # the sequence numbers, which a new epoch repairs, but which would abort a transaction.
            is_refused = not batch.unrefused and self._gate is None and batch in queue.pending
            if batch.done or (batch.is_sealed and not (is_refused and count == len(batch))):
                batch.on_late(first, count, current_owner(), not is_cancelled)
                continue
            self.stats.on_failed(count, RequestTimeoutError("withdrawn"))
            if count < len(batch):
                self.memory.release(batch.withdraw(first, count))
            else:
                queue.drop(batch)
                self.memory.release(batch.size)
                batch.fail(withdrawal(batch))
                self.wake()
        return any(
            not batch.withdrawn >> first & 1 and (batch.unrefused > 0 or not batch.done)
            for batch, first, _ in delivery._places()
        )

    def wake(self) -> None:
        """Process the queues in the next iteration of the loop, once for any number of calls."""
        self._was_alone = False
        if not self._run_scheduled and not self._closed:
            self._run_scheduled = True
            self._scheduled_at = self._cluster.clock.monotonic()
            self._loop.call_soon(self._run)

    def send_awaited(self, queue: PartitionQueue, batch: ProducerBatch, index: int) -> None:
        """Like ``wake``, for a record whose call waits for it, and that therefore has no owner.

        While records come one at a time, each is sent at once, because no other would join it.
        """
        batch.own(index, None)
        was_alone, self._was_alone = self._was_alone, False
        if not (was_alone and self._send_alone(queue, batch)):
            self.wake()

    @property
    def is_kept_waiting(self) -> bool:
        """Whether the event loop has not gone on for some time, although ``wake`` was called."""
        return self._run_scheduled and self._cluster.clock.monotonic() - self._scheduled_at > _TURN

    def identify(self, identity: ProducerIdentity) -> None:
        """A transaction begins or has ended: use this identity from now on.

        Must be called only when nothing is pending, and nothing in flight except abandoned batches.
        """
        self._ids.adopt(identity)

    def uncommitted(self) -> PegelError | None:
        """See ``TransactionGate.uncommitted``."""
        return None if self._gate is None else self._gate.uncommitted

    def hurry(self, change: int) -> None:
        """Count the callers for whom batches are sent without lingering; ``change`` is 1 or -1."""
        self._flushing += change
        if change > 0 and self._active:
            self.wake()

    @property
    def is_active(self) -> bool:
        """Whether any batch may be unfinished; quicker than ``unfinished``."""
        return bool(self._active)

    async def flush(self) -> None:
        """Wait until every batch that exists now has been acknowledged or has failed."""
        self.hurry(1)
        try:
            ends = {queue: queue.next_number for queue in self._active}
            while True:
                self.wake()
                waiting = {
                    batch.waiter(): batch
                    for queue, end in ends.items()
                    for batch in (*queue.in_flight, *queue.pending)
                    if batch.number < end and not batch.done
                }
                if not waiting:
                    break
                try:
                    await Forwarded(asyncio.wait(waiting))
                finally:
                    for waiter, batch in waiting.items():
                        batch.leave(waiter)
        finally:
            self.hurry(-1)
        for node_id, broker in list(self._brokers.items()):
            if broker.last_write is not None:
                connection, end = broker.last_write
                await Forwarded(wait_until_received(self._cluster, node_id, connection, end))

    def unfinished(self) -> list[ProducerBatch]:
        """The batches that have neither been acknowledged nor failed."""
        return [
            batch
            for queue in list(self._active)  # another thread asks when the process exits
            for batch in (*queue.in_flight, *queue.pending)
            if not batch.done
        ]

    def left(self) -> int:
        """How many records they have, with those that another thread has handed over."""
        return sum(map(len, self.unfinished())) + self.arriving()

    def waits_for_brokers(self) -> bool:
        """Whether a response or a connection is outstanding, or records wait for a retry."""
        is_asking = any(broker.silent_since < inf for broker in self._brokers.values())
        return is_asking or bool(self.obstacle())

    def is_throttled(self) -> bool:
        """Whether a broker is throttling this client because it exceeds its quota."""
        return any(broker.not_before > self._now() for broker in self._brokers.values())

    def obstacle(self) -> str:
        """What unacknowledged records are waiting for, in one line; "" if nothing is wrong."""
        waiting = [queue for queue in self.queues.values() if not queue.idle]
        for queue in waiting:
            nobody = self._view.no_leader(queue.topic, queue.partition)
            if nobody is not None:
                return f"{queue.topic}-{queue.partition} has {nobody}"
        errors = [queue.last_error for queue in waiting if queue.last_error is not None]
        return str(next(iter(errors), None) or self._ids.last_error or "")

    @property
    def longest_wait(self) -> float:
        """Seconds within which every batch that exists now is acknowledged, or fails by itself."""
        return self._delivery_timeout + 3 * _WATCH_INTERVAL

    def belongs_to(self, cluster: Cluster) -> bool:
        return self._cluster is cluster

    def close(self, reason: PegelError | None = None) -> None:
        """Fail all remaining batches, by default with a ``ClosedError``, and stop."""
        if self._closed:
            return
        self._closed = True
        self.on_closed()
        self._cluster.metadata.unlisten(self._on_metadata)
        for handle in (self._timer, self._watch):
            if handle is not None:
                handle.cancel()
        self._ids.close()
        error = reason or ClosedError("the producer was closed before the record was acknowledged")
        self.memory.fail(error)
        for queue in self._active:
            for batch in (*queue.in_flight, *queue.pending):
                self._fail(batch, error)
        clients.retire(self.stats)
        for broker in self._brokers.values():
            if broker.connecting is not None:
                broker.connecting.cancel()

    # -- sending

    def _run(self) -> None:
        self._run_scheduled = False
        self.reservations.end_all()
        if self._closed:
            return
        if self._gate is not None and self._gate.abandoned is not None:
            self._abandon(self._gate, self._gate.abandoned)
        if self._acks == 0:
            for broker in self._brokers.values():
                self._finish_sent(broker)
        self._keep_watch()
        identity = self._ids.current
        if identity is not None or not self._idempotent:
            self._send_due(self._prepare_queues(identity))
        elif self._active:  # otherwise the request for an id was refused, and nobody needs one now
            self._ids.request(self._on_producer_id)

    def _prepare_queues(self, identity: ProducerIdentity | None) -> list[PartitionQueue]:
        """Return the queues that can number their batches, and that the transaction admits."""
        gate = self._gate
        prepared: list[PartitionQueue] = []
        for queue in list(self._active):
            if queue.idle:
                del self._active[queue]
            elif identity is None:  # without idempotence, batches have no numbers
                prepared.append(queue)
            elif gate is not None:
                is_admitted = bool(queue.pending) and gate.admits((queue.topic, queue.partition))
                if is_admitted and queue.prepare_for_transaction(identity):
                    prepared.append(queue)
            elif queue.prepare(identity):
                prepared.append(queue)
            else:
                self._ids.request(self._on_producer_id)
        return prepared

    def _on_producer_id(self, error: PegelError | None) -> None:
        if error is not None:
            self._fail_everything(error)
        self.wake()

    def _send_due(self, queues: list[PartitionQueue]) -> None:
        """Make a plan for these queues, carry it out, and set the timer for the next run."""
        now = self._now()
        limits = self._limits.without_linger() if self._flushing else self._limits
        plan = plan_sending(queues, self._view, limits, now)
        next_run, budget = plan.next_due, ENCODING_BUDGET
        for queue in plan.leaderless:
            self._fail_if_gone(queue, now)
            next_run = min(next_run, self._pause(queue, now))
            self._cluster.metadata.want((queue.topic,))  # others may have stopped asking for it
            self._cluster.metadata.request_refresh()
        for leader, led in plan.by_leader.items():
            broker = self._broker(leader)
            if broker.not_before > now:
                next_run = min(next_run, broker.not_before)
            else:
                budget = self._send_to(broker, led, limits, now, budget)
        if budget <= 0:
            self.wake()
        if self._acks == 0:
            for broker in self._brokers.values():
                if broker.in_flight:
                    next_run = min(next_run, now + poll_interval(now - broker.in_flight[0].sent_at))
        self._set_timer(next_run)

    def _fail_if_gone(self, queue: PartitionQueue, now: float) -> None:
        """Fail the records of a partition that the topic lacks since it was created again."""
        topic = self._view.topics.get(queue.topic)
        if topic is None or queue.partition < len(topic.partitions):
            return
        if now - queue.pending[0].created < self._cluster.options.topic_grace:
            return  # the broker that has described the topic may be behind
        why = (
            f"the topic was created again with {counted(len(topic.partitions), 'partition')}; "
            "send the records again"
        )
        where = f"{queue.topic}-{queue.partition}"
        self._fail_pending(queue, broker_error(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, where, why))

    def _abandon(self, gate: TransactionGate, error: PegelError) -> None:
        """Fail batches that were never sent. If necessary, retry those with an unknown outcome."""
        for queue in self._active:
            for batch in list(queue.pending):
                if gate.forgets or batch.sequence == NO_SEQUENCE:
                    queue.pending.remove(batch)
                    self._fail(batch, error)
            if queue.open is not None and queue.open.done:
                queue.open = None

    def _pause(self, queue: PartitionQueue, now: float) -> float:
        """Back off from this partition; returns until when."""
        queue.retry_at = now + self._cluster.retry_pause(queue.attempts)
        queue.attempts += 1
        return queue.retry_at

    def _broker(self, endpoint: Endpoint) -> BrokerState:
        broker = self._brokers.get(endpoint.node_id)
        if broker is None:
            broker = self._brokers[endpoint.node_id] = BrokerState(endpoint)
        broker.endpoint = endpoint
        return broker

    def _send_to(
        self,
        broker: BrokerState,
        queues: list[PartitionQueue],
        limits: SendLimits,
        now: float,
        budget: int,
    ) -> int:
        """Send requests to one broker, or connect to it; returns the remaining encoding budget."""
        connection = self._pool.ready(broker.endpoint, self._purpose)
        if connection is None or connection.paused:
            if broker.is_free:
                broker.connecting_since = now
                broker.connecting = self._loop.create_task(self._connect(broker, connection))
            return budget
        if self._acks == 0:
            delayed = [queue for queue in queues if queue.attempts]
            if delayed and broker.is_free:
                broker.connecting_since = now
                broker.connecting = self._loop.create_task(self._check_leader(broker, delayed))
            queues = [queue for queue in queues if not queue.attempts]
        while queues and len(broker.in_flight) < limits.max_in_flight and not connection.paused:
            chosen, budget = plan_request(queues, limits, now, budget)
            if not chosen:
                break
            for queue in chosen:
                del self._active[queue]  # to the end, so that others go first in the next run
                self._active[queue] = None
            self._send(broker, connection, {queue: queue.take() for queue in chosen}, now)
            queues = [queue for queue in queues if queue.pending]
        return budget

    async def _connect(self, broker: BrokerState, connection: Connection | None) -> None:
        try:
            if connection is not None:
                await Forwarded(connection.drain())
            else:
                await Forwarded(self._pool.get(broker.endpoint, self._purpose))
        except PegelError as error:
            self._cluster.metadata.request_refresh()
            now = self._now()
            for queue in self._active:
                if (
                    queue.pending
                    and self._view.leader(queue.topic, queue.partition) == broker.endpoint
                ):
                    queue.last_error = error
                    self._pause(queue, now)
                    if isinstance(error, AuthenticationError):
                        self._fail_pending(queue, error)
        finally:
            broker.connecting = None
            self.wake()

    async def _check_leader(self, broker: BrokerState, queues: list[PartitionQueue]) -> None:
        """With acks=0: resume queues after a failure, if the broker confirms that it leads."""
        try:
            errors = await Forwarded(check_leader(self._cluster, broker.endpoint, queues))
            for queue in queues:
                queue.last_error = errors.get(queue)
                if queue.last_error is None:
                    queue.attempts = 0
                else:
                    self._pause(queue, self._now())
                    self._cluster.metadata.request_refresh()
        finally:
            broker.connecting = None
            self.wake()

    def _send(
        self,
        broker: BrokerState,
        connection: Connection,
        batches: Batches,
        now: float,
    ) -> None:
        acks, timeout = self._acks, self._request_timeout
        is_transactional = self._gate is not None
        if failed := encode_all(batches, self._codec, self._level, transactional=is_transactional):
            self._give_up(batches, failed)
        if not batches:
            return
        sent = InFlight(broker, connection, batches, now, now + timeout)
        try:
            self._write(sent)
        except PegelError as error:
            self._on_request_failed(sent, error)
            return
        finally:
            sent.note_epochs(self._view)
        broker.in_flight.append(sent)
        if acks == 0:
            # A former leader can refuse such a write only by closing the connection. This producer
            # may be closed by then, but the client's next one needs the new leader too.
            connection.on_hung_up = self._cluster.metadata.request_refresh
            self._cluster.metadata.refresh_if_older(METADATA_AGE_MAX)
            sent.end = connection.written_bytes
            sent.deadline = inf  # a retry could duplicate the records; their own deadlines remain
            broker.last_write = connection, sent.end
            self.on_write_without_acks(connection)
            self._finish_sent(broker)
            self.wake()

    def _send_alone(self, queue: PartitionQueue, batch: ProducerBatch) -> bool:
        """Send the producer's only batch at once; return False if ``_run`` has to send it."""
        route, now, limits = self._routes.get(queue), batch.created, self._limits
        if self._gate is not None or queue.due(now, limits.linger, limits.max_in_flight) > now:
            return False
        if (
            route is None
            or route.topic is not self._view.topics.get(queue.topic)
            or route.connection is not self._pool.ready(route.broker.endpoint, self._purpose)
        ):
            route = self._find_route(queue, batch)
        if route is None or route.broker.in_flight or route.broker.not_before > now:
            return False
        broker, connection = route.broker, route.connection
        batches = {queue: queue.take()}
        if failed := encode_all(batches, self._codec, self._level, transactional=False):
            self._give_up(batches, failed)
            return True
        sent = InFlight(broker, connection, batches, now, now + self._request_timeout)
        sent.version, sent.names = route.template.version, route.names
        broker.in_flight.append(sent)
        on_answer = partial(self._on_alone_done, sent, route.template, queue, batch)
        connection.send_like(on_answer, route.template, batch.encoded)
        self._keep_watch()
        return True

    def _find_route(self, queue: PartitionQueue, batch: ProducerBatch) -> Route | None:
        """Return the route of a partition that has been written to, if its leader is connected."""
        topic = self._view.topics.get(queue.topic)
        leader = self._view.leader(queue.topic, queue.partition)
        if topic is None or leader is None or (self._idempotent and queue.sequences is None):
            return None
        connection = self._pool.ready(leader, self._purpose)
        if connection is None:
            return None
        example = InFlight(self._broker(leader), connection, {queue: batch}, 0.0, inf)
        try:
            request = self._build(example)
        except UnsupportedVersionError:  # ``_send`` fails the batch for that
            return None
        if example.version < PRODUCE_FROM:
            return None
        example.note_epochs(self._view)
        template = ProduceTemplate(request, example.version, connection.client_id)
        route = self._routes[queue] = Route(template, example, topic)
        return route

    def _give_up(self, batches: Batches, failed: dict[PartitionQueue, PegelError]) -> None:
        """Fail the batches that cannot be encoded, and remove them from ``batches``."""
        for queue, error in failed.items():
            batch = batches.pop(queue)
            queue.on_given_up(batch)
            self._fail(batch, error)
            self.wake()

    def _finish_sent(self, broker: BrokerState) -> None:
        """With acks=0: finish the requests that no longer wait in this process."""
        while broker.in_flight:
            sent = broker.in_flight[0]
            if sent.connection.unsent(sent.end):
                return
            broker.in_flight.pop(0)
            for queue, batch in sent.batches.items():
                self._on_written(queue, batch, BatchResult(-1, -1))

    def _write(self, sent: InFlight) -> None:
        request = self._build(sent)
        on_answer = None if self._acks == 0 else partial(self._on_done, sent)
        sent.connection.send_to(on_answer, request, sent.version)

    def _build(self, sent: InFlight) -> ProduceRequest:
        gate = self._gate
        return sent.build(
            self._view,
            acks=self._acks,
            timeout=self._request_timeout,
            codec=self._codec,
            transactional_id=None if gate is None else gate.transactional_id,
            newest=None if gate is None else gate.newest_produce,
        )

    # -- responses

    def _on_done(self, sent: InFlight, response: Message | PegelError) -> None:
        """A response arrived, or it is certain that none will."""
        if sent.done:
            return
        sent.done = True
        sent.broker.in_flight.remove(sent)
        if self._closed:
            return
        if isinstance(response, PegelError):
            self._on_request_failed(sent, response)
            return
        assert isinstance(response, ProduceResponse)
        now = self._now()
        if response.throttle_time_ms > 0 and sent.version >= THROTTLED_FROM:
            sent.broker.pause(now, now + response.throttle_time_ms / 1000)
        answers, acknowledged_before = sent.answers(response), self.acknowledged
        for queue, batch in sent.batches.items():
            answer = answers.get((queue.topic, queue.partition))
            if answer is None:
                answer = PartitionProduceResponse(error_code=ErrorCode.NETWORK_EXCEPTION)
            if answer.error_code:
                self._on_refused(queue, batch, answer, response.node_endpoints, now)
            else:
                result = BatchResult(answer.base_offset, answer.log_append_time_ms)
                self._on_written(queue, batch, result)
            if queue.idle:
                self._active.pop(queue, None)
        self._was_alone = not self._active and self.acknowledged == acknowledged_before + 1
        if self._active:
            self.wake()

    def _on_alone_done(
        self,
        sent: InFlight,
        template: ProduceTemplate,
        queue: PartitionQueue,
        batch: ProducerBatch,
        response: Message | PegelError,
    ) -> None:
        """Like ``_on_done``, but an acknowledgement that the template has recognized is quicker."""
        if response is not template.acknowledgement or sent.done or self._closed:
            self._on_done(sent, response)
            return
        sent.done = True
        sent.broker.in_flight.remove(sent)
        answer = template.answer
        self._on_written(queue, batch, BatchResult(answer.base_offset, answer.log_append_time_ms))
        if queue.idle:
            self._active.pop(queue, None)
        self._was_alone = not self._active
        if self._active:
            self.wake()

    def _on_request_failed(self, sent: InFlight, error: PegelError) -> None:
        """No valid response, so it is unknown whether the batches were written."""
        now = self._now()
        for queue, batch in sent.batches.items():
            queue.last_error = error
            if error.retriable:
                queue.on_failed(batch)
                self._pause(queue, now)
            else:
                queue.on_answered(batch)
                self._fail(batch, error)
        self._cluster.metadata.request_refresh()
        self.wake()

    def _on_written(self, queue: PartitionQueue, batch: ProducerBatch, result: BatchResult) -> None:
        queue.attempts = 0
        queue.last_error = None
        queue.on_answered(batch, written=True)
        self._succeed(batch, result)

    def _on_refused(
        self,
        queue: PartitionQueue,
        batch: ProducerBatch,
        answer: PartitionProduceResponse,
        nodes: list[NodeEndpoint],
        now: float,
    ) -> None:
        code = to_error_code(answer.error_code)
        if code in BEFORE_APPEND:
            batch.unrefused -= 1
        what = action_for(code, idempotent=self._idempotent)
        if what is BatchAction.DONE:
            self._on_written(queue, batch, BatchResult(-1, -1))
            return
        error = refusal(batch, answer, self._options)
        if what is BatchAction.OUT_OF_ORDER and queue.is_first(batch):
            what = BatchAction.NEW_EPOCH
        if what is BatchAction.NEW_EPOCH and self._gate is not None:
            what = BatchAction.FAILED  # the whole transaction has to be repeated
            error = self._gate.on_replaced(error)
        if what is BatchAction.INVALID and (self._gate is not None or not batch.is_shared):
            what = BatchAction.FAILED  # a transaction fails as a whole anyway
        splits = what in {BatchAction.TOO_LARGE, BatchAction.INVALID}
        if splits and len(batch) > 1 and batch.span > 1 and not batch.done:
            queue.split(batch)
            return
        if splits or what is BatchAction.FAILED:
            queue.on_answered(batch)
            for record in answer.record_errors[:3]:
                why = record.batch_index_error_message
                if why != answer.error_message:
                    error.add_note(f"record {record.batch_index}: {why}")
            self._fail(batch, error, refused=True)
            return
        queue.last_error = error
        if what is BatchAction.NEW_EPOCH:
            queue.needs_epoch = True
        queue.on_failed(batch)
        if what is BatchAction.MOVED:
            leader = answer.current_leader
            endpoints = [Endpoint(node.node_id, node.host, node.port) for node in nodes]
            if self._view.apply_leader(
                queue.topic, queue.partition, leader.leader_id, leader.leader_epoch, endpoints
            ):
                self._cluster.metadata.notify()
            else:
                self._cluster.metadata.request_refresh()
                known_now = self._view.partition(queue.topic, queue.partition)
                if known_now is None or known_now.leader_epoch <= queue.tried_epoch:
                    self._pause(queue, now)
        elif what is BatchAction.RETRY:
            self._pause(queue, now)

    def _succeed(self, batch: ProducerBatch, result: BatchResult) -> None:
        if not batch.done:
            count, age = len(batch), self._now() - batch.created
            self.acknowledged += count
            self.stats.on_acknowledged(count, batch.size, age)
            # Wake the calls that wait for memory first, or the next records of this batch's callers
            # would overtake them.
            self.memory.release(batch.size)
            batch.succeed(result)

    def _fail(self, batch: ProducerBatch, error: PegelError, *, refused: bool = False) -> None:
        """Fail a batch. ``refused``: the broker rejected it, so it will not write it later."""
        if not batch.done:
            self.reservations.end(batch)
            if self._gate is not None:
                in_doubt = batch.sequence != NO_SEQUENCE and not refused
                self._gate.on_lost(error, in_doubt=in_doubt)
            self.stats.on_failed(len(batch), error)
            self.memory.release(batch.size)  # first, as in ``_succeed``
            batch.fail(with_outcome(error, batch.unrefused > 0), self.losses)

    def _fail_everything(self, error: PegelError) -> None:
        for queue in self._active:
            self._fail_pending(queue, error)
        self._active = {queue: None for queue in self._active if not queue.idle}

    def _fail_pending(self, queue: PartitionQueue, error: PegelError) -> None:
        while queue.pending:
            self._fail(queue.pending.popleft(), error)
        queue.open = None

    # -- metadata and timers

    def _on_metadata(self) -> None:
        """Partitions with a new leader need not wait for the end of their back-off."""
        self.reservations.end_all()
        if self._cluster.metadata.refused is not None:
            self._fail_everything(self._cluster.metadata.refused)
        for queue in self._active:
            known = self._view.partition(queue.topic, queue.partition)
            if known is not None and known.leader_epoch > queue.tried_epoch and known.leader >= 0:
                queue.retry_at = 0.0
        now = self._now()
        for broker in list(self._brokers.values()):
            self._give_up_on_old_leader(broker, now)
        if self._active:
            self.wake()

    def _give_up_on_old_leader(self, broker: BrokerState, now: float) -> None:
        """Give up on requests to a hanging broker once their partitions have new leaders.

        Its lease has expired by then, so it can no longer write the batches. If it already has, the
        new leader recognises their sequence numbers.
        """
        if not broker.in_flight or now - broker.in_flight[0].sent_at < self._cluster.options.stall:
            return
        if broker.keeps_what_others_lead(self._view):
            self._pool.drop(broker.endpoint.node_id, self._purpose)

    def _keep_watch(self) -> None:
        if self._watch is None and self._active:
            self._watch = self._loop.call_later(_WATCH_INTERVAL, self._on_watch)

    def _on_watch(self) -> None:
        """Check deadlines, unanswered requests and brokers that seem to hang."""
        self._watch = None
        if self._closed:
            return
        now = self._now()
        for queue in self._active:
            for batch in queue.drop_expired(now):
                reason = self._view.no_leader(queue.topic, queue.partition) or queue.last_error
                self._fail(batch, expired(batch, self._options, reason or self._ids.last_error))
        for broker in self._brokers.values():
            if broker.in_flight and now >= broker.in_flight[0].deadline:
                error = RequestTimeoutError(f"{broker.endpoint} did not answer a produce request")
                self._on_done(broker.in_flight[0], error)
                self._pool.drop(broker.endpoint.node_id, self._purpose)
            else:
                self._cluster.doubt(now - broker.silent_since)
        self._keep_watch()
        self.wake()

    def _set_timer(self, when: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if when != inf:
            self._timer = self._loop.call_at(when, self._run)
