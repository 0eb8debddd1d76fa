"""Lets a thread that waits for each of its records send them itself.

Waking the event loop's thread, and being woken by it, takes as long as a nearby broker needs to
respond. So after some such records in a row, an idle producer lends its connections to the caller's
thread. That thread handles success only. In any other case the loan ends, and ``Sender`` goes on as
if it had sent the request itself; the batch keeps its sequence number, so it is written once.

The loan also ends as soon as any other record is put into a batch. The threads share no lock, which
an interrupted caller might never release. Instead, the borrower sets ``sending`` before it reads
``is_over``, and the event loop sets ``is_over`` before it reads ``sending``: so at least one of
them sees the other, as long as the GIL keeps that order. The borrower changes nothing of the
sender's that decides what is sent.
"""

from __future__ import annotations

import asyncio
import sys
import threading
from typing import Any

from pegel.cluster.cluster import Cluster
from pegel.cluster.network.connection import Connection
from pegel.cluster.network.pool import PRODUCE, Endpoint
from pegel.config import ProducerOptions
from pegel.errors import ConnectionFailedError, PegelError
from pegel.producer.accumulator import PartitionQueue
from pegel.producer.batch import BatchResult, ProducerBatch
from pegel.producer.idempotence import SEQUENCES
from pegel.producer.partitioner import StickyPartitioner, key_partitioner
from pegel.producer.requests import BrokerState, InFlight
from pegel.producer.sender import Sender
from pegel.protocol.codec import decode_response, read_correlation_id
from pegel.protocol.errors import ProtocolError
from pegel.protocol.fast import ProduceTemplate
from pegel.protocol.messages.produce import ProduceResponse
from pegel.runtime.network import BlockingSocket
from pegel.types import Headers, RecordMetadata

# There is a loan after so many records in a row, each alone and acknowledged within ``_QUICK``.
_IN_A_ROW = 8
_QUICK = 0.003
# Seconds: how long a loan lasts, how long its borrower waits for a response, and how long the event
# loop waits for a borrower that was interrupted.
_TERM = 1.0
_WAIT = 0.02
_PATIENCE = 0.1
# Larger records may not fit into the socket's buffer.
_MOST_BYTES = 16 * 1024


class Request:
    """One record that a borrower sends.

    Attributes:
        is_left: the borrower has left it to the event loop, and set the next two attributes.
        is_unsent: it has not been written to the socket.
        answer: ``None``: it has not arrived yet.
        is_adopted: ``Sender`` has the batch, and will tell its outcome.
    """

    __slots__ = ("answer", "batch", "is_adopted", "is_left", "is_unsent", "number", "queue", "sent")

    def __init__(
        self, queue: PartitionQueue, batch: ProducerBatch, sent: InFlight, number: int
    ) -> None:
        self.queue, self.batch, self.sent, self.number = queue, batch, sent, number
        self.is_left = self.is_unsent = self.is_adopted = False
        self.answer: ProduceResponse | PegelError | None = None


class Loan:
    """The connections and sequence numbers of an idle producer, for any one thread at a time."""

    def __init__(self, cluster: Cluster, options: ProducerOptions, sender: Sender) -> None:
        self._cluster, self._options, self._sender = cluster, options, sender
        self._view, self._clock = cluster.metadata.view, cluster.clock
        self._loop, self._codec = asyncio.get_running_loop(), options.codec
        # The loop's own clock stands still while it waits, and may have another origin.
        self._to_loop_time = self._loop.time() - self._clock.monotonic()
        self._lines: dict[Endpoint | None, tuple[BrokerState, Connection, BlockingSocket]] = {}
        for broker in sender.brokers:
            lent = cluster.pool.lend(broker.endpoint, PRODUCE)
            if lent is not None:
                self._lines[broker.endpoint] = (broker, lent[0], lent[1])
        self._timer = self._loop.call_later(_TERM, self.recall)
        self.is_over = False
        # Changed by the borrower, which holds ``_turn``.
        self.sending: Request | None = None
        self._turn = threading.Lock()
        self._next: dict[PartitionQueue, int] = {}  # sequence numbers
        self._count = 0

    # -- in the borrower's thread

    def send(
        self,
        topic: str,
        partition: int,
        value: bytes | None,
        key: bytes | None,
        headers: Headers,
        timestamp: int | None,
        size: int,
    ) -> RecordMetadata | Request | None:
        """Write one record. ``None``: it cannot be written so; a ``Request``: not finished."""
        if not self._turn.acquire(blocking=False):
            return None
        try:
            queue = self._sender.queues.get((topic, partition))
            line = self._lines.get(self._view.leader(topic, partition))
            sequences = None if queue is None else queue.sequences
            if queue is None or line is None or self.sending is not None:
                return None
            if sequences is None or not sequences.proven or queue.needs_epoch or queue.attempts:
                return None
            now, options = self._clock.monotonic() + self._to_loop_time, self._options
            batch = ProducerBatch(topic, partition, self._loop, now, now + options.delivery_timeout)
            batch.add(
                value, key, headers, self._clock.wall_ms() if timestamp is None else timestamp, size
            )
            batch.alone = 1
            batch.assign(sequences.identity, self._next.get(queue, sequences.next_sequence))
            batch.encode(self._codec, options.compression_level)
            return self._exchange(queue, batch, line[0], line[1], line[2])
        finally:
            self._turn.release()

    def _exchange(
        self,
        queue: PartitionQueue,
        batch: ProducerBatch,
        broker: BrokerState,
        connection: Connection,
        socket: BlockingSocket,
    ) -> RecordMetadata | Request | None:
        key, timeout = (queue.topic, queue.partition), self._cluster.options.request_timeout
        now = batch.created
        sent = InFlight(broker, connection, {key: (queue, batch)}, now, now + timeout)
        template = sent.template(self._view, queue, acks=-1, timeout=timeout, codec=self._codec)
        if template is None or batch.encoded is None:
            return None
        self._count += 1
        frame = b"".join(template.frame(self._count, batch.encoded))
        self.sending = request = Request(queue, batch, sent, self._count)
        if self.is_over:
            request.is_unsent = True
        else:
            answer = _ask(socket, template, frame, request)
            if isinstance(answer, tuple):
                return self._on_written(request, BatchResult(*answer))
            request.answer = answer
        request.is_left = True
        return request

    def _on_written(self, request: Request, result: BatchResult) -> RecordMetadata:
        batch = request.batch
        self._next[request.queue] = (batch.sequence + 1) % SEQUENCES
        self.sending = None
        if not request.is_adopted:
            age = self._clock.monotonic() + self._to_loop_time - batch.created
            self._sender.stats.on_acknowledged(1, batch.size, age)
        return batch.metadata(0, result)

    # -- in the event loop's thread

    @property
    def is_in_use(self) -> bool:
        """Whether a record has been sent, perhaps, and its outcome is not known."""
        return self.sending is not None

    def recall(self) -> None:
        """End the loan: at once, or when the borrower is done with its record."""
        was_over, self.is_over = self.is_over, True
        request = self.sending
        if request is None or request.is_left:
            self.end()
        elif not was_over:
            self._timer.cancel()
            self._timer = self._loop.call_later(_PATIENCE, self.end)

    def end(self) -> None:
        """End the loan at once. If the borrower is still at work, its record is sent again."""
        self.is_over = True
        sender, request = self._sender, self.sending  # before ``_next``, which is set before it
        if sender.loan is not self:
            return
        sender.loan = None
        self._timer.cancel()
        for queue, sequence in list(self._next.items()):
            assert queue.sequences is not None
            queue.sequences.next_sequence = queue.sequences.written_to = sequence
        if request is not None and not (request.is_left and request.is_unsent):
            self._adopt(request)
        lines, self._lines = self._lines, {}
        for broker, connection, _ in lines.values():
            self._cluster.pool.take_back(broker.endpoint, PRODUCE, connection)
        sender.wake()

    def _adopt(self, request: Request) -> None:
        sent, connection = request.sent, request.sent.connection
        answer = request.answer if request.is_left else _broken(request, "was interrupted")
        request.is_adopted = True
        on_answer = self._sender.adopt(request.queue, request.batch, sent)
        if answer is None:
            connection.expect(on_answer, ProduceResponse, sent.version, request.number)
            return
        if isinstance(answer, PegelError):
            connection.close()
        on_answer(answer)


def _ask(
    socket: BlockingSocket, template: ProduceTemplate, frame: bytes, request: Request
) -> tuple[int, int] | ProduceResponse | PegelError | None:
    """What ``template`` makes of the response, or that itself.

    ``None`` if nothing of it has arrived in time.
    """
    try:
        data = socket.exchange(frame, _WAIT)
        if data is None:
            return None
        body = memoryview(data)[4:]
        if int.from_bytes(data[:4]) != len(body) or read_correlation_id(body) != request.number:
            return _broken(request, "closed the connection, or sent only a part of its response")
        return template.written(body) or decode_response(ProduceResponse, template.version, body)
    except (OSError, ProtocolError) as error:
        return _broken(request, f"failed: {error}")


def _broken(request: Request, what: str) -> ConnectionFailedError:
    return ConnectionFailedError(f"a request to {request.sent.connection.address} {what}")


class Lender:
    """Decides when there is a loan, and chooses partitions for its borrower."""

    def __init__(self, cluster: Cluster, options: ProducerOptions, sender: Sender) -> None:
        self._cluster, self._options, self._sender = cluster, options, sender
        self._view, self._clock = cluster.metadata.view, cluster.clock
        # Not those of the producer, which are used by the other thread.
        self._keys = key_partitioner(options.partitioner)
        self._sticky = StickyPartitioner(cluster.random, self._view.leader)
        self._loan: Loan | None = None
        self._in_a_row = 0
        self._last = 0.0

    @staticmethod
    def suits(options: ProducerOptions) -> bool:
        """Whether a producer with these options may send a record twice, and need not wait."""
        is_plain = options.transactional_id is None and not callable(options.partitioner)
        has_gil: bool = getattr(sys, "_is_gil_enabled", lambda: True)()
        return is_plain and has_gil and options.is_idempotent and options.linger_ms <= 0

    def on_sent(self, began: float) -> None:
        """In the event loop: a record that a thread has waited for since ``began`` is written."""
        now, sender = self._clock.monotonic(), self._sender
        is_in_a_row = sender.is_idle and now - began < _QUICK and began - self._last < _TERM
        self._in_a_row, self._last = self._in_a_row + 1 if is_in_a_row else 0, now
        if self._in_a_row >= _IN_A_ROW and sender.loan is None:
            self._in_a_row = 0
            sender.loan = self._loan = Loan(self._cluster, self._options, sender)

    def send(
        self,
        topic: str,
        value: bytes | None,
        key: bytes | None,
        partition: Any,
        headers: Headers,
        timestamp: int | None,
        size: int,
    ) -> RecordMetadata | Request | None:
        """In the caller's thread: as ``Loan.send``. Call ``recall`` afterwards if ``is_wanted``."""
        loan = self._loan
        known = None if loan is None or loan.is_over else self._view.topics.get(topic)
        if loan is None or known is None or size > _MOST_BYTES:
            return None
        count = len(known.partitions)
        if partition is None and key is not None:
            partition = self._keys.partition(key, count)
        if partition is None:
            now = self._clock.monotonic()
            partition = self._sticky.partition(topic, count, now)
            if not self._sticky.may_stay(topic, now):
                partition = self._sticky.switch(topic, count, now)
        if type(partition) is not int:
            return None
        return loan.send(topic, partition, value, key, headers, timestamp, size)

    @property
    def is_wanted(self) -> bool:
        """Whether the event loop waits for the end of the loan."""
        loan = self._loan
        return loan is not None and loan.is_over and self._sender.loan is loan

    def recall(self) -> None:
        """In the event loop: end the loan, if there is one."""
        if self._loan is not None:
            self._loan.recall()
