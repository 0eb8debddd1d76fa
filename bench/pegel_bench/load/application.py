"""The load of an application: producers write records, while groups read and commit them.

All are Pegel's clients, each with its own connections, in one event loop. A header carries each
record's number, so that keys and values stay as the user chose them.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import os
import random
import sys
import time
from array import array
from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import cast

import pegel
from pegel.config import Compression
from pegel.errors import CommitFailedError, PegelError
from pegel.runtime.scheduling.timeouts import end_tasks, time_limit
from pegel_bench.load import budget
from pegel_bench.load.access import access
from pegel_bench.load.backlog import CatchUp
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.control import Control
from pegel_bench.load.deliveries import GroupReading, missing
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.selector import exact_selector
from pegel_bench.load.spec import SETTLED_WITHIN, EndToEndLoad, LoadResult, reason_of
from pegel_bench.load.values import Values
from pegel_bench.shared.processes import total_cpu_seconds

# Its name tells this load's records from those of an earlier one: --costs uses a topic twice.
_HEADER = str(os.getpid())
_NUMBER_BYTES = 8
_BATCH_BYTES = 512 * 1024  # the default of Pegel's producer
_LOOK = 0.05
# Seconds for which overdue records are sent before the consumers get a turn.
_BURST = 0.005
# The default of ``auto.commit.interval.ms`` in most clients, in seconds.
_COMMIT_INTERVAL = 5.0
_INTERRUPTED_DRAIN = 5.0
# With this share of a core, records wait for the load generator's own event loop.
_BUSY = 0.5


def run(spec: EndToEndLoad, control: Control) -> LoadResult:
    """``histogram``: until the acknowledgement; ``second_histogram``: until a group has a record.

    Raises:
        OSError, PegelError.
    """
    with asyncio.Runner(loop_factory=lambda: asyncio.SelectorEventLoop(exact_selector())) as runner:
        return runner.run(_Application(spec, control).run())


class _Application:
    def __init__(self, spec: EndToEndLoad, control: Control) -> None:
        self._spec, self._control = spec, control
        self._result = LoadResult()
        self._producers: list[pegel.AsyncProducer] = []
        self._acknowledged, self._consumed, self._behind = Latencies(), Latencies(), Latencies()
        self._rng = random.Random(spec.seed)
        self._values = Values(spec).endless(self._rng)
        self._warm_count = int(spec.warm_up * spec.rate) * spec.batch_records
        scheduled = max(1, int(spec.seconds * spec.rate)) * spec.batch_records
        self._count = self._warm_count + (spec.records or scheduled)
        self._is_timed = not (spec.rate or spec.records)
        if self._is_timed:  # the clock will decide both
            self._warm_count = self._count = sys.maxsize
        self._catch_up = CatchUp(spec) if spec.backlog_bytes else None
        self._catch_up_from = self._count  # the number of a record
        if self._catch_up is not None:  # it will end the load
            self._count = sys.maxsize
        # In a closed loop, the most records that may be unanswered; 0 means no limit.
        requests = spec.in_flight * spec.connections * spec.producers * spec.partitions
        self._window = 0 if spec.rate else requests * spec.batch_records
        self._answered = asyncio.Event()
        # Both by the number of a record. Written means acknowledged or, with acks=0, sent.
        self._due = array("d")
        self._written = bytearray()
        self._unanswered: set[int] = set()
        self._ends: Counter[int] = Counter()  # by partition, if every written record is stored
        if self._catch_up is not None:
            with contextlib.closing(BlockingClient(spec.bootstrap)) as client:
                client.leaders(spec.topic, spec.partitions)
                self._ends.update(client.end_offsets(spec.topic, range(spec.partitions)))
        self._starts = {(spec.topic, partition): end for partition, end in self._ends.items()}
        self._groups = [GroupReading(0, self._ends) for _ in range(spec.groups or 1)]
        self._readers: list[asyncio.Task[None]] = []
        self._cpu = self._broker_cpu = self._last_answer = self._last_read = 0.0

    async def run(self) -> LoadResult:
        spec = self._spec
        async with contextlib.AsyncExitStack() as stack:
            self._producers += [await self._producer(stack) for _ in range(spec.producers)]
            if self._catch_up is not None:
                await self._catch_up.prepare(stack)
                for name in spec.group_names:
                    admin = (await self._client(stack)).admin
                    await admin.alter_group_offsets(name, self._starts)
            members = [
                [await self._member(stack, group) for _ in range(spec.members)]
                for group in range(len(self._groups))
            ]
            stack.push_async_callback(end_tasks, self._readers)
            self._control.wait_for_go()
            is_settled = await self._until(
                lambda: all(map(self._is_balanced, members)), SETTLED_WITHIN
            )
            if not is_settled and not self._control.stopped:
                raise PegelError(f"the groups are not stable after {SETTLED_WITHIN:g} s")
            await self._write(self._producers)
            await self._until(self._is_drained, spec.drain)
            self._finish()
        if not self._result.interrupted:
            self._check()
            if self._catch_up is not None:
                self._catch_up.add_figures(self._result)
        return self._result

    async def _until(self, condition: Callable[[], bool], seconds: float) -> bool:
        deadline = time.perf_counter() + seconds
        while not condition():
            now = time.perf_counter()
            if self._control.stopped:
                deadline = min(deadline, now + _INTERRUPTED_DRAIN)
            if now > deadline:
                return False
            self._tick(now)
            await asyncio.sleep(_LOOK)
        return True

    async def _client(self, stack: contextlib.AsyncExitStack) -> pegel.AsyncClient:
        return await stack.enter_async_context(pegel.AsyncClient(self._spec.bootstrap, **access()))

    # -- writing

    async def _producer(self, stack: contextlib.AsyncExitStack) -> pegel.AsyncProducer:
        spec, client = self._spec, await self._client(stack)
        producer = client.producer(
            acks=spec.client_acks,
            linger_ms=spec.linger_ms,
            batch_bytes=spec.batch_bytes or _BATCH_BYTES,
            compression=cast("Compression", spec.compression),
        )
        stack.push_async_callback(_close, producer)
        return producer

    async def _write(self, producers: list[pegel.AsyncProducer]) -> None:
        spec = self._spec
        room, overhead = spec.allowed_bytes or math.inf, budget.overhead_bytes(spec)
        start = resumed = time.perf_counter()
        for number in range(self._count):
            request, position = divmod(number, spec.batch_records)
            if self._window and not position:
                await self._await_room()
            now = time.perf_counter()
            if self._is_timed and number < self._warm_count:
                is_spent = room < (1 - budget.WARM_UP_SHARE) * spec.allowed_bytes
                if now >= start + spec.warm_up or is_spent:
                    self._warm_count = number
            elif self._is_timed and now >= self._due[self._warm_count] + spec.seconds:
                return
            due = start + request / spec.rate if spec.rate else now
            while (due > now or now > resumed + _BURST) and not self._control.stopped:
                await asyncio.sleep(min(max(0.0, due - now), _LOOK))
                now = resumed = time.perf_counter()
                self._tick(now)
            if self._control.stopped:
                return
            if self._catch_up and number >= self._catch_up_from and self._catch_up.is_over():
                return
            value = next(self._values)
            room -= len(value) + overhead
            if room < 0:
                self._result.notes.append(budget.NOTE)
                return
            if number == self._warm_count:
                self._cpu, self._broker_cpu = time.process_time(), total_cpu_seconds(spec.pids)
            if number >= self._warm_count:
                self._result.sent += 1
                self._behind.add(max(0.0, now - due))
            self._due.append(due)
            self._written.append(0)
            for group in self._groups:
                group.seen.append(0)
            await self._send(producers[request % len(producers)], number, value)

    async def _await_room(self) -> None:
        most = self._window - self._spec.batch_records
        while len(self._unanswered) > most and not self._control.stopped:
            self._answered.clear()
            with contextlib.suppress(TimeoutError):
                async with time_limit(_LOOK):
                    await self._answered.wait()
            self._tick(time.perf_counter())

    async def _send(self, producer: pegel.AsyncProducer, number: int, value: bytes) -> None:
        spec = self._spec
        # Each producer goes through all partitions, and begins with a different one.
        turn, sender = divmod(number // spec.batch_records, spec.producers)
        self._unanswered.add(number)
        await producer.send_soon(
            spec.topic,
            value,
            key=b"%d" % self._rng.randrange(spec.keys) if spec.keys else None,
            partition=None if spec.keys else (turn + sender) % spec.partitions,
            headers=[(_HEADER, number.to_bytes(_NUMBER_BYTES))],
            on_delivery=partial(self._on_delivery, number, len(value)),
        )

    def _on_delivery(
        self, number: int, size: int, error: Exception | None, where: pegel.RecordMetadata | None
    ) -> None:
        if number not in self._unanswered:  # it was already given up
            return
        self._answered.set()
        if where is None:
            self._give_up(number, reason_of(error))
            return
        self._unanswered.remove(number)
        self._written[number] = 1
        self._ends[where.partition] = max(self._ends[where.partition] + 1, where.offset + 1)
        if number >= self._warm_count:
            self._last_answer = time.perf_counter()
            self._result.bytes += size
            if self._spec.acks:
                self._result.acknowledged += 1
                self._acknowledged.add(self._last_answer - self._due[number])
                if self._catch_up is not None:
                    self._catch_up.add("", self._due[number], self._last_answer)

    def _give_up(self, number: int, reason: str) -> None:
        self._unanswered.remove(number)
        self._result.errors[reason] = self._result.errors.get(reason, 0) + 1
        if number >= self._warm_count:
            self._result.failed += 1
            self._acknowledged.give_up(self._due[number])
            self._consumed.give_up(self._due[number])

    # -- reading

    async def _member(self, stack: contextlib.AsyncExitStack, group: int) -> pegel.AsyncConsumer:
        spec, client = self._spec, await self._client(stack)
        create = partial(client.consumer, spec.topic, offset_reset="earliest")
        name = spec.group_names[group] if spec.groups else None
        consumer = create(group=name, commit="manual") if name else create()
        await stack.enter_async_context(consumer)
        for partition, offset in () if name else self._starts.items():
            await consumer.position(partition)  # The consumer has to know its partitions first.
            consumer.seek(partition, offset)
        self._readers.append(asyncio.create_task(self._read(consumer, self._groups[group])))
        if spec.groups:
            self._readers.append(asyncio.create_task(self._commit(consumer)))
        return consumer

    async def _commit(self, consumer: pegel.AsyncConsumer) -> None:
        await asyncio.sleep(self._rng.uniform(0, _COMMIT_INTERVAL))
        while True:
            with contextlib.suppress(CommitFailedError):  # the next commit makes up for it
                await consumer.commit()
            await asyncio.sleep(_COMMIT_INTERVAL)

    def _is_balanced(self, members: list[pegel.AsyncConsumer]) -> bool:
        shares = [len(member.assignment) for member in members]
        return sum(shares) == self._spec.partitions and max(shares) - min(shares) <= 1

    async def _read(self, consumer: pegel.AsyncConsumer, group: GroupReading) -> None:
        async for batch in consumer.batches():
            now = self._last_read = time.perf_counter()
            for offset, headers in zip(batch.offsets, batch.headers, strict=True):
                if not headers or headers[0][0] != _HEADER:
                    continue
                number = int.from_bytes(headers[0][1] or b"")
                if group.take(batch.partition, offset, number) and number >= self._warm_count:
                    self._consumed.add(now - self._due[number])
                    if self._catch_up is not None:
                        self._catch_up.add("consumed_", self._due[number], now)

    def _is_drained(self) -> bool:
        return not self._unanswered and all(
            group.has_reached(self._ends) or not group.lacks(self._written)
            for group in self._groups
        )

    # -- results

    def _tick(self, now: float) -> None:
        """Raises PegelError: a consumer has failed."""
        if self._control.due(now):
            for reader in self._readers:
                if reader.done():
                    reader.result()
            self._tell()

    def _tell(self) -> None:
        result = self._result
        result.is_throttled |= any(producer.is_throttled() for producer in self._producers)
        self._control.tell(
            result,
            self._acknowledged,
            is_measuring=bool(result.sent),
            end_to_end_buckets=self._consumed.buckets,
            end_to_end_sum=self._consumed.total,
        )

    def _finish(self) -> None:
        spec, result, now = self._spec, self._result, time.perf_counter()
        for number in sorted(self._unanswered):
            self._give_up(number, "unanswered at the end")
        result.interrupted = self._control.stopped
        result.requests = math.ceil(result.sent / spec.batch_records)
        result.behind_ms = self._behind.histogram.at(99) / 1000
        result.shortest_unacknowledged_ms = self._acknowledged.close(now)
        self._consumed.close(now)
        self._tell()
        result.histogram = self._acknowledged.encode()
        result.second_histogram = self._consumed.encode()
        if not result.sent:
            return
        began = self._due[self._warm_count]
        result.stop_clock(spec, began, self._last_answer)
        result.reading_seconds = max(0.0, self._last_read - began - result.seconds)
        result.seconds += result.reading_seconds
        result.cpu_seconds = time.process_time() - self._cpu
        result.broker_cpu_seconds = total_cpu_seconds(spec.pids) - self._broker_cpu
        share = result.busy_share = result.cpu_seconds / (now - began)
        if share > _BUSY:
            result.notes.append(
                f"the producers and consumers took {100 * share:.0f} % of the one core that they "
                "share, so the figures include their own delays"
            )

    def _check(self) -> None:
        """Find out why records are missing. Raises OSError, PegelError."""
        spec, result = self._spec, self._result
        result.doubled = max(group.doubled for group in self._groups)
        result.verified = not any(group.lacks(self._written) for group in self._groups)
        if result.verified:
            return
        with contextlib.closing(BlockingClient(spec.bootstrap)) as client:
            ends = {p: client.log_end_offset(spec.topic, p) for p in range(spec.partitions)}
            starts = {p: client.start_offset(spec.topic, p) for p in ends}
        for group in self._groups:
            group.skip_to(starts)
        deletes = spec.is_compacted or any(starts.values())
        found = missing(self._written, self._groups, ends, deletes=deletes)
        if not spec.acks:
            result.unarrived = (self._ends - Counter(ends)).total()
        result.lost = max(0, found.lost - result.unarrived)
        result.unread = max(0, found.unread - result.unarrived)
        if found.deleted:
            result.notes.append(
                f"retention or compaction deleted {found.deleted:,} records before they were read"
            )


async def _close(producer: pegel.AsyncProducer) -> None:
    with contextlib.suppress(PegelError):  # unanswered records have already been counted
        await producer.close(_LOOK)
