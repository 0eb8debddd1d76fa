"""Batches of records for one partition, and the awaitables that report what became of them."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Generator, Sequence
from contextvars import Context, ContextVar
from inspect import isawaitable
from types import TracebackType
from typing import Any, Final

from pegel.cluster.outbox import Loss, Losses
from pegel.cluster.owners import Owner, sending_for
from pegel.errors import PegelError, with_outcome
from pegel.producer.headers import frozen
from pegel.producer.idempotence import NO_IDENTITY, NO_SEQUENCE, SEQUENCES, ProducerIdentity
from pegel.producer.sparse_columns import fit, put_at
from pegel.protocol.mypyc_support import Forwarded, mypyc_attr
from pegel.protocol.record_batch import Codec, encode_batch
from pegel.protocol.record_batch.encode import Headers
from pegel.types import OffsetRange, RecordMetadata, SendResult

_log = logging.getLogger("pegel.producer")

# Lengths, deltas and attributes: an upper bound of the overhead of a small record.
RECORD_OVERHEAD: Final = 12


class BatchResult:
    """Where the broker wrote a batch; -1 for values it did not return."""

    __slots__ = ("base_offset", "log_append_time")

    def __init__(self, base_offset: int, log_append_time: int) -> None:
        self.base_offset, self.log_append_time = base_offset, log_append_time


_NO_RESULT: Final = BatchResult(-1, -1)
# Each record gets a named tuple, whose own constructor would be an interpreted call.
_new_tuple: Final[Any] = tuple.__new__


def _bits(first: int, count: int) -> int:
    """Return a mask with one bit for each of ``count`` records, from the index ``first`` on."""
    return ((1 << count) - 1) << first


class ProducerBatch:
    """The records of a batch for one partition, stored as columns.

    Attributes:
        size: bytes that the batch takes from the producer's memory.
        sequence: sequence number of the first record, ``NO_SEQUENCE`` until it is first sent.
            Retries keep it: otherwise the broker could not detect a duplicate.
        deadline: loop time at which the batch fails.
        done: the batch was acknowledged, was split, or has failed.
        error: why the batch failed.
        owners: for each series of records with the same owner, its first index and that owner.
            A call that waits for its records has a series of its own, whose owner is ``None``.
        owner: the owner of the last series.
        is_sealed: the batch has been taken for a request, so its records cannot change any more.
        withdrawn: one bit for each record that is left out. The other records keep their indexes,
            and only they count in the batch's length.
        callbacks: the delivery callbacks of its records, if any, until they are called.
        number, span: the batch's place in the order of the partition; halves share the span.
        maybe_written: an attempt with the current identity and sequence ended with an unknown
            result.
        unrefused: how often the batch was sent without being refused before the append. While this
            is 0, no log has the records.
        halves: the two parts of a batch that was split because the broker refused it.
    """

    __slots__ = (
        "_awaited",
        "_called",
        "_late",
        "_loop",
        "_losses",
        "_lost",
        "_overdue",
        "_reserved_at",
        "_reserved_from",
        "_result",
        "_trace",
        "_waiters",
        "_wakers",
        "callbacks",
        "created",
        "deadline",
        "done",
        "encoded",
        "error",
        "halves",
        "headers",
        "identity",
        "is_sealed",
        "keys",
        "maybe_written",
        "number",
        "owner",
        "owners",
        "partition",
        "sequence",
        "size",
        "span",
        "timestamps",
        "topic",
        "unrefused",
        "values",
        "withdrawn",
    )

    def __init__(
        self,
        topic: str,
        partition: int,
        loop: asyncio.AbstractEventLoop,
        created: float,
        deadline: float,
    ) -> None:
        self.topic, self.partition = topic, partition
        self.values: list[bytes | None] = []
        self.keys: list[bytes | None] = []
        self.headers: list[Headers] = []
        self.timestamps: list[int] | int = -1
        self.size = 0
        self.created, self.deadline = created, deadline
        self.done = False
        self.error: PegelError | None = None
        self._trace: TracebackType | None = None
        self._result = _NO_RESULT
        self._loop = loop
        self._waiters: dict[asyncio.Future[None], None] = {}
        self._wakers: list[Callable[[], object]] = []
        self.identity: ProducerIdentity = NO_IDENTITY
        self.sequence = NO_SEQUENCE
        self.encoded: bytearray | None = None
        self._reserved_from = self._reserved_at = 0
        self.owner: Owner | None = None
        self.owners: list[tuple[int, Owner | None]] = []
        self.callbacks: Callbacks | None = None
        self.is_sealed = False
        self.withdrawn = 0
        # One bit for each record whose error goes to a wait, or to a callback.
        self._awaited = self._called = 0
        self._late: list[tuple[Owner, int, bool]] = []  # see ``on_late``
        self._losses: Losses | None = None  # set when the batch fails
        # The reported losses, each with one bit for each record that it still counts.
        self._lost: list[tuple[Loss, int]] = []
        self._overdue = 0  # one bit for each record that the program knows to be late
        self.maybe_written = False
        self.unrefused = 0
        self.number = 0
        self.span = 1
        self.halves: tuple[ProducerBatch, ProducerBatch] | None = None

    def __len__(self) -> int:
        return len(self.values) - self.withdrawn.bit_count() if self.withdrawn else len(self.values)

    def own(self, first: int, owner: Owner | None) -> None:
        """The records from this index on belong to ``owner``; ``None``: to a call that waits."""
        if owner is not self.owner or (owner is None and first > 0):
            self.owner = owner
            self.owners.append((first, owner))

    @property
    def is_shared(self) -> bool:
        """Whether the batch has records of several senders; each awaited call is one sender."""
        return any(first > 0 for first, _ in self.owners)

    def add(
        self, value: bytes | None, key: bytes | None, headers: Headers, timestamp: int, size: int
    ) -> int:
        """Add one record; returns its index. Like ``extend`` with one record, but cheaper."""
        index = len(self.values)
        if index == 0:
            self.timestamps = timestamp
        elif isinstance(self.timestamps, list):
            self.timestamps.append(timestamp)
        elif timestamp != self.timestamps:
            self._extend_timestamps(index, 1, timestamp)
        if key is not None:
            put_at(self.keys, index, key, None)
        if headers:
            put_at(self.headers, index, frozen(headers), ())
        self.values.append(value)
        self.size += size
        return index

    def extend(
        self,
        values: Sequence[bytes | None],
        keys: Sequence[bytes | None] | None,
        headers: Sequence[Headers] | None,
        timestamps: Sequence[int] | int,
        size: int,
    ) -> int:
        """Add records; returns the index of the first."""
        first = len(self.values)
        self._extend_timestamps(first, len(values), timestamps)
        if keys is not None:
            fit(self.keys, first, None).extend(keys)
        if headers is not None:
            fit(self.headers, first, ()).extend(map(frozen, headers))
        self.values += values
        self.size += size
        return first

    def reserve(self, room: int, now: int) -> None:
        """Reserve ``room`` bytes for records with the timestamp ``now``.

        Nothing else may be done with the batch until ``settle``.
        """
        self.size += room
        self._reserved_from, self._reserved_at = len(self.values), now

    def settle(self, left: int) -> int:
        """End the reservation, and return ``left``, the number of its unused bytes."""
        self.size -= left
        first, self._reserved_from = self._reserved_from, len(self.values)
        if first < self._reserved_from:
            self._extend_timestamps(first, self._reserved_from - first, self._reserved_at)
        return left

    def _extend_timestamps(self, first: int, count: int, new: Sequence[int] | int) -> None:
        # A single timestamp for all records is the fast case when encoding; usual for one call.
        if first == 0:
            self.timestamps = new if isinstance(new, int) else list(new)
            return
        if isinstance(self.timestamps, int):
            if new == self.timestamps:
                return
            self.timestamps = [self.timestamps] * first
        self.timestamps += [new] * count if isinstance(new, int) else new

    def timestamp(self, index: int) -> int:
        return self.timestamps if isinstance(self.timestamps, int) else self.timestamps[index]

    def encode(self, codec: Codec, level: int | None, *, transactional: bool = False) -> bytearray:
        """The encoded batch; encoded once for each identity and sequence number."""
        if self.encoded is None:
            count = len(self.values)
            times = self.timestamps
            self.encoded = encode_batch(
                self._kept(self.values),
                keys=self._kept(fit(self.keys, count, None)) if self.keys else None,
                headers=self._kept(fit(self.headers, count, ())) if self.headers else None,
                timestamps=times if isinstance(times, int) else self._kept(times),
                codec=codec,
                level=level,
                producer_id=self.identity.producer_id,
                producer_epoch=self.identity.epoch,
                base_sequence=self.sequence,
                transactional=transactional,
            )
        return self.encoded

    def _kept(self, column: list[Any]) -> list[Any]:
        if not self.withdrawn:
            return column
        bits = f"{self.withdrawn:0{len(column)}b}"[::-1]
        return [item for item, bit in zip(column, bits, strict=True) if bit == "0"]

    def withdraw(self, first: int, count: int) -> int:
        """Leave these records out; returns the bytes that they no longer take."""
        assert not self.is_sealed
        self.withdrawn |= _bits(first, count)
        freed = sum([len(value or b"") for value in self.values[first : first + count]])
        self.values[first : first + count] = [None] * count
        self.size -= freed
        return freed

    def assign(self, identity: ProducerIdentity, sequence: int) -> None:
        """Set identity and sequence. Bytes already in transmission are left unchanged."""
        self.identity, self.sequence = identity, sequence
        self.maybe_written = False
        self.encoded = None

    def on_awaited(self, first: int, count: int) -> None:
        """Note that a caller awaits these records: it gets their error, so no flush needs to."""
        if self.done and self.error is None:
            return
        bits = _bits(first, count)
        self._awaited |= bits
        for at, (loss, counted) in enumerate(self._lost):
            loss.records -= (counted & bits).bit_count()
            self._lost[at] = loss, counted & ~bits

    def on_abandoned(self, first: int, count: int) -> None:
        """The wait for these records was cancelled, so their error goes to their owners again."""
        bits = _bits(first, count) & self._awaited
        self._awaited ^= bits
        self.on_overdue(first, count)
        self._report(bits, [])

    def on_late(self, first: int, count: int, owner: Owner, is_told: bool) -> None:
        """A send has stopped waiting too late to withdraw its records; see ``Losses.add_late``."""
        bits = _bits(first, count)
        self._awaited |= bits
        self._overdue |= bits
        self._late.append((owner, bits, is_told))
        self._report(0, self._late[-1:])

    def _report(self, chosen: int, late: list[tuple[Owner, int, bool]]) -> None:
        """If the batch has failed, report some of its records to the producer's ``Losses``.

        Args:
            chosen: one bit for each record to report to its owner.
            late: sends that have stopped waiting, as ``on_late`` has noted them.
        """
        error, losses = self.error, self._losses
        if error is None or losses is None:
            return
        # The batch's own error gets the traceback of a caller, which would keep the client alive.
        error = with_outcome(error, error.may_be_written)
        by_owner: dict[Owner, int] = {}
        end = len(self.values)
        for first, owner in self.owners[::-1]:
            if owner is not None and (bits := _bits(first, end - first) & chosen):
                by_owner[owner] = by_owner.get(owner, 0) | bits
            end = first
        for known, theirs in by_owner.items():
            untold = theirs & ~(self._awaited | self._called)
            self._lost.append((losses.add(error, known, untold.bit_count()), untold))
        for known, theirs, is_told in late:
            losses.add_late(error, known, theirs.bit_count(), is_told=is_told)

    def on_overdue(self, first: int, count: int) -> None:
        """The program has been told that these records were not acknowledged in time."""
        self._overdue |= _bits(first, count)

    @property
    def is_counted_on(self) -> bool:
        """Whether the program may still expect that one of the records is written."""
        return self._overdue | self.withdrawn != (1 << len(self.values)) - 1

    def succeed(self, result: BatchResult) -> None:
        if not self.done:
            self._result = result
            self._finish()

    def fail(self, error: PegelError, losses: Losses | None = None) -> None:
        """Fail all records, and report those for which no call is waiting to ``losses``."""
        if not self.done:
            self.error, self._trace, self._losses = error, error.__traceback__, losses
            if self.callbacks is not None:
                self._called = self.callbacks.taking_errors()
            self._finish()
            self._report(~self.withdrawn, self._late)

    def _finish(self) -> None:
        self.done = True
        for waiter in self._waiters:
            if not waiter.done():
                waiter.set_result(None)
        self._waiters.clear()
        while self._wakers:
            self._wakers.pop()()

    def result(self) -> BatchResult:
        """The result of a batch that is ``done``; raises its error."""
        if self.error is not None:
            raise self.error.with_traceback(self._trace)  # without those of earlier calls
        return self._result

    def waiter(self) -> asyncio.Future[None]:
        """A future that is done when the batch is.

        Each caller gets its own: one future for all would have to be shielded from those that are
        cancelled, and that takes two more event loop iterations before an awaited send returns.
        """
        waiter: asyncio.Future[None] = self._loop.create_future()
        if self.done:
            waiter.set_result(None)
        else:
            self._waiters[waiter] = None
        return waiter

    def when_done(self, wake: Callable[[], object]) -> None:
        """Call ``wake`` as soon as this unfinished batch is done, without a future in between."""
        self._wakers.append(wake)

    def leave(self, waiter: asyncio.Future[None]) -> None:
        """Remove a waiter that nobody awaits any more."""
        self._waiters.pop(waiter, None)

    async def outcome(self) -> BatchResult:
        """Wait for the result, or the error."""
        if not self.done:
            waiter = self.waiter()
            try:
                await Forwarded(waiter)
            except BaseException:
                self.leave(waiter)
                raise
        return self.result()

    def split(self) -> None:
        """Split into two halves, which take this batch's place and order."""
        assert len(self) > 1
        middle = self._kept(list(range(len(self.values))))[len(self) // 2]
        assert self.span > 1
        halves: list[ProducerBatch] = []
        for start, end in ((0, middle), (middle, len(self.values))):
            half = ProducerBatch(
                self.topic, self.partition, self._loop, self.created, self.deadline
            )
            times = self.timestamps
            half.extend(
                self.values[start:end],
                self.keys[start:end],
                self.headers[start:end],
                times if isinstance(times, int) else times[start:end],
                self.size * (end - start) // len(self.values),
            )
            half.span = self.span // 2
            half.unrefused = self.unrefused
            half.number = self.number + (half.span if start else 0)
            half.is_sealed = self.is_sealed
            for first, owner in self.owners:
                if first < end:
                    half.own(max(0, first - start), owner)
            mine = _bits(0, end - start)
            half.withdrawn = (self.withdrawn >> start) & mine
            half._awaited = (self._awaited >> start) & mine
            half._overdue = (self._overdue >> start) & mine
            half._late = [
                (who, its, is_told)
                for who, bits, is_told in self._late
                if (its := (bits >> start) & mine)
            ]
            if self.sequence != NO_SEQUENCE:
                before = len(halves[0]) if halves else 0
                half.assign(self.identity, (self.sequence + before) % SEQUENCES)
            halves.append(half)
        halves[1].size = self.size - halves[0].size
        self.halves = (halves[0], halves[1])
        self.succeed(_NO_RESULT)  # from here on, waiters follow the halves

    def metadata(self, index: int, result: BatchResult) -> RecordMetadata:
        offset = -1 if result.base_offset < 0 else result.base_offset + index
        if self.withdrawn and offset >= 0:
            offset -= (self.withdrawn & _bits(0, index)).bit_count()
        time = result.log_append_time if result.log_append_time >= 0 else self.timestamp(index)
        found: RecordMetadata = _new_tuple(
            RecordMetadata, (self.topic, self.partition, offset, time)
        )
        return found


class Delivery:
    """The outcome of one record: awaiting it returns its ``RecordMetadata`` or raises the error.

    It can be awaited at any time, repeatedly, and by several tasks.
    """

    __slots__ = ("_batch", "_index")

    # Set by ``deliver``: there is one object per record, and calling a constructor in Python would
    # take as long as everything else together.
    _batch: ProducerBatch
    _index: int

    @property
    def done(self) -> bool:
        self._follow()
        return self._batch.done

    def __await__(self) -> Generator[object, None, RecordMetadata]:
        while True:
            self._follow()
            batch = self._batch
            batch.on_awaited(self._index, 1)
            if batch.done:
                return batch.metadata(self._index, batch.result())
            waiter = batch.waiter()
            try:
                yield from Forwarded(waiter).__await__()
            except asyncio.CancelledError:
                self.on_cancelled()
                raise
            finally:
                batch.leave(waiter)

    def on_cancelled(self) -> None:
        """The wait is being cancelled, by a timeout or otherwise."""
        self._follow()
        self._batch.on_abandoned(self._index, 1)

    def _follow(self) -> None:
        """If the batch was split, continue with the half that has the record."""
        while self._batch.halves is not None:
            left, right = self._batch.halves
            in_left = self._index < len(left.values)
            self._batch = left if in_left else right
            self._index -= 0 if in_left else len(left.values)


def deliver(batch: ProducerBatch, index: int) -> Delivery:
    """The delivery of the record with this index in ``batch``."""
    delivery = Delivery()
    delivery._batch, delivery._index = batch, index
    return delivery


# The tasks of async callbacks that are still running; the event loop has only weak references.
_callbacks: set[asyncio.Task[None]] = set()

# Called with the error, or with ``None`` and the record's metadata.
OnDelivery = Callable[[Exception | None, RecordMetadata | None], object]


@mypyc_attr(allow_interpreted_subclasses=True)
class DeliveryWatcher:
    """Base class of the client's own delivery callbacks. Not an ``ABC``: its checks are slow.

    Attributes:
        takes_errors: the user's function gets the error, so ``flush`` does not raise it.
    """

    __slots__ = ("takes_errors",)

    takes_errors: bool

    def __call__(self, error: Exception | None, metadata: RecordMetadata | None) -> None:
        raise NotImplementedError


def takes_errors(on_delivery: OnDelivery) -> bool:
    """Whether ``flush`` need not raise what ``on_delivery`` gets."""
    return not isinstance(on_delivery, DeliveryWatcher) or on_delivery.takes_errors


class Callbacks:
    """The delivery callbacks of one batch, each with its record's index and caller's context."""

    __slots__ = ("_batch", "_context", "_owner", "_variables", "contexts", "functions", "indexes")

    def __init__(self, batch: ProducerBatch) -> None:
        self._batch = batch
        self.indexes: list[int] = []
        self.functions: list[OnDelivery] = []
        self.contexts: list[Context] = []
        self._context: Context | None = None  # the latest, and what is set in it
        self._owner: Owner | None = None
        self._variables: list[tuple[ContextVar[Any], Any]] = []
        batch.waiter().add_done_callback(self._on_done)

    def add(self, index: int, on_delivery: OnDelivery, context: Context) -> None:
        # With a copy for each record, the garbage collector would take as long as the callbacks.
        owner, latest = self._batch.owner, self._context
        if (
            latest is not None
            and owner is self._owner
            and (context is latest or self._is_same(context))
        ):
            context = latest
        else:
            self._variables = list(context.items())
            if context.get(sending_for) is None:  # what a callback sends belongs to the same owner
                context.run(sending_for.set, owner)
            self._context, self._owner = context, owner
        self.indexes.append(index)
        self.functions.append(on_delivery)
        self.contexts.append(context)

    def taking_errors(self) -> int:
        """Return one bit for each record whose callback passes an error on to the program."""
        pairs = zip(self.indexes, self.functions, strict=False)
        return sum([1 << index for index, on_delivery in pairs if takes_errors(on_delivery)])

    def _is_same(self, context: Context) -> bool:
        if len(context) != len(self._variables):
            return False
        for variable, content in self._variables:  # noqa: SIM110  # a generator takes longer
            if context.get(variable, self) is not content:
                return False
        return True

    def _on_done(self, _: asyncio.Future[None]) -> None:
        self._batch.callbacks = None
        self._call(0)

    def _call(self, start: int) -> None:
        batch, call = self._batch, call_back
        # An interrupted ``add`` may have left the other lists longer.
        for at in range(start, len(self.contexts)):
            index, on_delivery, context = self.indexes[at], self.functions[at], self.contexts[at]
            try:
                if batch.withdrawn and batch.withdrawn >> index & 1:
                    context.copy().run(call, on_delivery, withdrawal(batch), None)
                elif batch.halves is not None:
                    left, right = batch.halves
                    if index < len(left.values):
                        tell(left, index, on_delivery, context)
                    else:
                        tell(right, index - len(left.values), on_delivery, context)
                elif batch.error is not None:
                    context.copy().run(call, on_delivery, batch.error, None)
                else:
                    metadata = batch.metadata(index, batch.result())
                    context.copy().run(call, on_delivery, None, metadata)
            except BaseException:  # such as ``SystemExit``: the others are still due
                asyncio.get_running_loop().call_soon(self._call, at + 1)
                raise


def tell(batch: ProducerBatch, index: int, on_delivery: OnDelivery, context: Context) -> None:
    """Call ``on_delivery`` once the outcome of the record with this index is known."""
    callbacks = batch.callbacks
    if callbacks is None:
        callbacks = batch.callbacks = Callbacks(batch)
    callbacks.add(index, on_delivery, context)
    if batch.error is not None and takes_errors(on_delivery):
        batch.on_awaited(index, 1)


def withdrawal(batch: ProducerBatch) -> PegelError:
    """The error for the callbacks of records that have been withdrawn from ``batch``."""
    return PegelError(f"{batch.topic}: the send has stopped waiting; the record was not written")


def call_back(
    on_delivery: OnDelivery, error: Exception | None, metadata: RecordMetadata | None
) -> None:
    """Call the user's callback and log its errors; an async callback runs in a task."""
    try:
        result = on_delivery(error, metadata)
    except Exception:
        _log.exception("on_delivery failed")
        return
    if result is not None and isawaitable(result):
        task = asyncio.get_running_loop().create_task(_finish(result))
        _callbacks.add(task)
        task.add_done_callback(_callbacks.discard)


async def _finish(callback: Awaitable[object]) -> None:
    try:
        await Forwarded(callback)
    except Exception:
        _log.exception("on_delivery failed")


class _Part:
    """Consecutive records of one batch, sent by the same call."""

    __slots__ = ("_pieces", "batch", "count", "first")

    def __init__(self, batch: ProducerBatch, first: int, count: int) -> None:
        self.batch, self.first, self.count = batch, first, count
        self._pieces: tuple[_Part, ...] = ()

    @property
    def done(self) -> bool:
        return self.batch.done and all(piece.done for piece in self.pieces())

    def pieces(self) -> tuple[_Part, ...]:
        """The corresponding parts of the halves if the batch was split; otherwise empty."""
        if self.batch.halves is not None and not self._pieces:
            left, right = self.batch.halves
            in_left = max(0, min(self.count, len(left.values) - self.first))
            pieces = []
            if in_left:
                pieces.append(_Part(left, self.first, in_left))
            if in_left < self.count:
                first = max(0, self.first - len(left.values))
                pieces.append(_Part(right, first, self.count - in_left))
            self._pieces = tuple(pieces)
        return self._pieces


class ManyDelivery:
    """The outcome of one ``send_many_soon``: awaiting it returns its ``SendResult``."""

    __slots__ = ("_parts",)

    def __init__(self) -> None:
        self._parts: list[_Part] = []

    def add(self, batch: ProducerBatch, first: int, count: int) -> None:
        self._parts.append(_Part(batch, first, count))

    def extend(self, other: ManyDelivery) -> None:
        """Include the records of ``other``."""
        self._parts += other._parts

    @property
    def done(self) -> bool:
        return all(part.done for part in self._parts)

    @property
    def was_sent(self) -> bool:
        """Whether a broker may have appended any of the records."""
        return any(batch.unrefused for batch, _, _ in self._places())

    @property
    def count(self) -> int:
        """The number of records in the call."""
        return sum(part.count for part in self._parts)

    def tell(self, each: Sequence[OnDelivery | None], contexts: Sequence[Context]) -> None:
        """Call each callback, in its context, with the outcome of the record at the same index."""
        start = 0
        for part in self._parts:
            for at in range(start, start + part.count):
                if (on_delivery := each[at]) is not None:
                    tell(part.batch, part.first + at - start, on_delivery, contexts[at])
            start += part.count

    def find(self, index: int) -> tuple[ProducerBatch, int] | None:
        """The batch of a record, by its index in the call, and its index there."""
        for part in self._parts:
            if index < part.count:
                return part.batch, part.first + index
            index -= part.count
        return None

    def _places(self) -> list[tuple[ProducerBatch, int, int]]:
        """Return each batch or half that has some of the records, with first index and count."""
        found: list[tuple[ProducerBatch, int, int]] = []
        parts = list(self._parts)
        while parts:
            part = parts.pop()
            if pieces := part.pieces():
                parts.extend(pieces)
            else:
                found.append((part.batch, part.first, part.count))
        return found

    def __await__(self) -> Generator[object, None, SendResult]:
        return self._wait().__await__()

    async def _wait(self) -> SendResult:
        """Wait for all records; raise the first error, noting how many were acknowledged."""
        for batch, first, count in self._places():
            batch.on_awaited(first, count)
        ranges: list[OffsetRange] = []
        error: PegelError | None = None
        parts = self._parts[::-1]
        while parts:
            part = parts.pop()
            try:
                result = await part.batch.outcome()
            except asyncio.CancelledError:
                for batch, first, count in self._places():
                    batch.on_abandoned(first, count)
                raise
            except PegelError as caught:
                error = error or caught
                continue
            if pieces := part.pieces():
                parts += reversed(pieces)
                continue
            one = part.batch.metadata(part.first, result)
            ranges.append(
                OffsetRange(one.topic, one.partition, one.offset, part.count, one.timestamp)
            )
        if error is None:
            return SendResult(tuple(ranges))
        for batch, first, count in self._places():  # another task's wait may have been cancelled
            batch.on_awaited(first, count)
        error = with_outcome(error, self.was_sent)
        if ranges:
            error.add_note(
                f"{sum(r.count for r in ranges)} other records of the call were acknowledged"
            )
        raise error


def failed_parts(delivery: ManyDelivery) -> list[tuple[ProducerBatch, int, int]]:
    """The failed records of a delivery that is done: batch, first index and count."""
    return [place for place in delivery._places() if place[0].error is not None]


def delivery_of(batch: ProducerBatch, index: int) -> ManyDelivery:
    """Return the record with this index in ``batch`` as the only one of a call."""
    delivery = ManyDelivery()
    delivery.add(batch, index, 1)
    return delivery
