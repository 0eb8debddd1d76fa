"""Queues of batches, one per partition, in the order required by the log, and their memory limit.

``PartitionQueue`` preserves that order: after any failure, nothing more is sent to the partition
until every request in flight has been answered. Failed batches return to their place in the queue,
keep their sequence numbers, and are sent again in order. So a batch can only be rejected as out of
order because an earlier one failed, or because the broker really lacks records; in that case a new
epoch begins.
"""

from __future__ import annotations

import asyncio
from collections import deque
from math import inf
from typing import Final

from pegel.errors import BufferFullError, PegelError
from pegel.producer.batch import ProducerBatch
from pegel.producer.idempotence import NO_SEQUENCE, ProducerIdentity, SequenceState
from pegel.protocol.mypyc_support import Forwarded
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.plurals import span

# Gap between the numbers of two batches, so that one can be split repeatedly.
_NUMBER_SPAN: Final = 1 << 24
# With linger 0: once this many batches are in flight, the open batch collects records until a
# response arrives. This costs nothing while the broker is fast, and makes fewer, larger batches
# when it is slow.
_GATHER_FROM: Final = 2


class PartitionQueue:
    """Batches of one partition: pending (the last one still open for records) and in flight.

    Attributes:
        retry_at: loop time before which nothing is sent.
        attempts: failures since the last success.
        last_error: the latest failure.
        recovering: a batch has failed, so nothing is sent while others are in flight.
        needs_epoch: a new epoch begins as soon as nothing is in flight.
        tried_epoch: leader epoch known when the last request was sent.
    """

    __slots__ = (
        "attempts",
        "in_flight",
        "last_error",
        "needs_epoch",
        "next_number",
        "open",
        "partition",
        "pending",
        "recovering",
        "retry_at",
        "sequences",
        "topic",
        "tried_epoch",
    )

    def __init__(self, topic: str, partition: int) -> None:
        self.topic, self.partition = topic, partition
        self.pending: deque[ProducerBatch] = deque()
        self.open: ProducerBatch | None = None
        self.in_flight: list[ProducerBatch] = []
        self.recovering = False
        self.needs_epoch = False
        self.retry_at = 0.0
        self.attempts = 0
        self.last_error: PegelError | None = None
        self.sequences: SequenceState | None = None
        self.tried_epoch = -1
        self.next_number = 0

    @property
    def idle(self) -> bool:
        return not self.pending and not self.in_flight

    def add(self, batch: ProducerBatch) -> None:
        """Append a new batch and open it for records."""
        batch.number, batch.span = self.next_number, _NUMBER_SPAN
        self.next_number += _NUMBER_SPAN
        self.pending.append(batch)
        self.open = batch

    def due(self, now: float, linger: float, max_in_flight: int) -> float:
        """Loop time at which the first batch may be sent; ``inf`` if a response must come first."""
        if self.recovering or (self.sequences is not None and not self.sequences.proven):
            max_in_flight = 1
        if not self.pending or self.needs_epoch or len(self.in_flight) >= max_in_flight:
            return inf
        if self.retry_at > now:
            return self.retry_at
        head = self.pending[0]
        in_flight = self.in_flight
        if in_flight and not head.maybe_written and any(b.maybe_written for b in in_flight):
            # Brokers remember five batches per producer. If newer ones were written after a batch
            # whose outcome is unknown, the broker might no longer recognise a retry of it as a
            # duplicate.
            return inf
        if head is not self.open:
            return now
        if linger <= 0 and len(self.in_flight) >= _GATHER_FROM:
            return inf
        return head.created + linger

    def take(self) -> ProducerBatch:
        """Take the first batch, give it a sequence number, and count it as in flight."""
        assert not self.needs_epoch
        self.recovering = False
        batch = self.pending.popleft()
        batch.is_sealed = True
        if batch is self.open:
            self.open = None
        if self.sequences is not None and batch.sequence == NO_SEQUENCE:
            batch.assign(self.sequences.identity, self.sequences.take(len(batch)))
        self.in_flight.append(batch)
        return batch

    def prepare(self, identity: ProducerIdentity) -> bool:
        """Prepare the sequence numbers; first bump the producer epoch if needed and possible.

        Returns False if the producer id has no epochs left and must be replaced.
        """
        if self.sequences is None:
            self.sequences = SequenceState(identity)
        return self.begin_epoch() if self.needs_epoch and not self.in_flight else True

    def prepare_for_transaction(self, identity: ProducerIdentity) -> bool:
        """Prepare the sequence numbers for the transaction's producer id and epoch.

        Returns False while an abandoned batch of an earlier transaction is in flight.
        """
        if self.sequences is None:
            self.sequences = SequenceState(identity)
        elif self.sequences.identity != identity:
            if self.in_flight:
                return False
            self.sequences.renew(identity)
        self.needs_epoch = False  # the end of the transaction takes care of it
        return True

    def begin_epoch(self) -> bool:
        """Start a new epoch; False if the producer id has none left and must be replaced."""
        assert self.sequences is not None
        assert not self.in_flight
        if not self.sequences.bump():
            return False
        self.restamp()
        return True

    def restamp(self) -> None:
        """Give new sequence numbers, under the current identity, to batches sent before."""
        assert self.sequences is not None
        self.needs_epoch = False
        for batch in self.pending:
            if batch.sequence == NO_SEQUENCE:
                break
            batch.assign(self.sequences.identity, self.sequences.take(len(batch)))

    def on_answered(self, batch: ProducerBatch, *, written: bool = False) -> None:
        """The batch was acknowledged (``written``) or failed for good."""
        self.in_flight.remove(batch)
        if not written:
            self._on_gone(batch)
        elif self.sequences is not None and batch.identity == self.sequences.identity:
            self.sequences.on_written(batch.sequence, len(batch))

    def _on_gone(self, batch: ProducerBatch) -> None:
        """Handle a batch that is not sent again, though a broker may expect its sequence."""
        if batch.sequence != NO_SEQUENCE and self.sequences and not self.sequences.proven:
            self.needs_epoch = True

    def on_failed(self, batch: ProducerBatch) -> None:
        """Put the batch back into its place, to be sent again."""
        self.in_flight.remove(batch)
        self.recovering = bool(self.in_flight)
        batch.maybe_written = True
        if batch.done:
            self._on_gone(batch)
        else:
            self.put_back(batch)

    def on_given_up(self, batch: ProducerBatch) -> None:
        """The batch failed before it was sent: its sequence is missing, so a new epoch begins."""
        self.in_flight.remove(batch)
        if batch.sequence != NO_SEQUENCE:
            self.needs_epoch = True
            self.recovering = bool(self.in_flight)

    def split(self, batch: ProducerBatch) -> None:
        """The broker has refused the batch, but may accept a part: replace it by two halves."""
        self.in_flight.remove(batch)
        self.recovering = bool(self.in_flight)
        batch.split()
        assert batch.halves is not None
        self.put_back(batch.halves[0])
        self.put_back(batch.halves[1])

    def put_back(self, batch: ProducerBatch) -> None:
        """Insert by number: batches to be resent come before those that were never sent."""
        for i, other in enumerate(self.pending):
            if other.number > batch.number:
                self.pending.insert(i, batch)
                return
        self.pending.append(batch)

    def is_first(self, batch: ProducerBatch) -> bool:
        """Whether no earlier batch is unfinished, so that none can have caused a sequence error."""
        number = batch.number
        return all(other.number >= number for other in self.in_flight) and (
            not self.pending or self.pending[0].number > number
        )

    def drop(self, batch: ProducerBatch) -> None:
        """Remove a pending batch for good."""
        self.pending.remove(batch)
        if batch is self.open:
            self.open = None
        self._on_gone(batch)

    def drop_expired(self, now: float) -> list[ProducerBatch]:
        """Batches past their deadline; those in flight stay there until they are answered."""
        expired = [b for b in self.in_flight if b.deadline <= now and not b.done]
        while self.pending and self.pending[0].deadline <= now:
            expired.append(self.pending[0])
            self.drop(self.pending[0])
        return expired


class BufferMemory:
    """The limit on memory for unacknowledged records; callers wait in line when it is used up."""

    def __init__(self, limit: float) -> None:
        self.limit = limit
        self.used = 0
        self._waiters: deque[tuple[int, asyncio.Future[None]]] = deque()

    @property
    def is_used_up(self) -> bool:
        """Whether callers are waiting."""
        return bool(self._waiters)

    def has_room(self, size: float) -> bool:
        """Whether ``size`` bytes can be taken without a wait, in any number of parts."""
        return not self._waiters and self.used + size <= self.limit

    def try_acquire(self, size: int) -> bool:
        """Take ``size`` bytes if no wait is needed. One larger than the limit may go alone."""
        if self._waiters or (self.used and self.used + size > self.limit):
            return False
        self.used += size
        return True

    async def acquire(self, size: int, timeout: float) -> None:
        """Wait for ``size`` bytes.

        Raises:
            BufferFullError: they did not become free within ``timeout`` seconds.
        """
        if self.try_acquire(size):
            return
        future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        entry = (size, future)
        self._waiters.append(entry)
        try:
            async with time_limit(timeout):
                await Forwarded(future)
        except BaseException as error:
            if future.done() and not future.cancelled() and future.exception() is None:
                self.release(size)  # granted at the same moment
            elif entry in self._waiters:
                self._waiters.remove(entry)
                self._grant()
            if isinstance(error, TimeoutError):
                raise self.stayed_full(timeout) from None
            raise

    def stayed_full(self, waited: float) -> BufferFullError:
        """The error for a caller that has waited for so many seconds."""
        return BufferFullError(
            f"the producer's buffer of {self.limit:.0f} bytes stayed full for "
            f"{span(max(0.0, waited))}: the brokers acknowledge too slowly; send more slowly, or "
            "raise buffer_bytes"
        )

    def release(self, size: int) -> None:
        self.used -= size
        assert self.used >= 0
        if self._waiters:
            self._grant()

    def _grant(self) -> None:
        while self._waiters:
            size, future = self._waiters[0]
            if self.used and self.used + size > self.limit:
                return
            self._waiters.popleft()
            if not future.done():
                self.used += size
                future.set_result(None)

    def fail(self, error: Exception) -> None:
        """Fail all waiting calls: the producer is closed."""
        while self._waiters:
            _, future = self._waiters.popleft()
            if not future.done():
                future.set_exception(error)
