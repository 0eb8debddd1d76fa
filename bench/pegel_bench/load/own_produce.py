"""Produces with Pegel's own client, in a closed loop or an open loop."""

from __future__ import annotations

import asyncio
import contextlib
import math
import random
import selectors
import time
from collections import Counter
from itertools import islice

import uvloop

import pegel
from pegel.config import Compression
from pegel.errors import PegelError
from pegel.producer.checks import record_sizes
from pegel.producer.producer import Producer
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel_bench.load.access import access
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.budget import Allowance
from pegel_bench.load.control import Control
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.ledger import Ledger
from pegel_bench.load.replication import await_replicas
from pegel_bench.load.selector import exact_selector
from pegel_bench.load.spec import LoadResult, ProduceLoad, reason_of, records_in
from pegel_bench.load.values import Values
from pegel_bench.load.verification import check
from pegel_bench.shared.processes import total_cpu_seconds


def run(spec: ProduceLoad, control: Control) -> LoadResult:
    """Raises OSError, PegelError."""
    control.wait_for_go()
    return _OwnProduce(spec, control).run()


def _batch_bytes(spec: ProduceLoad) -> int:
    # Compute the size from placeholders of the mean record size. A sample of a payload file's
    # lines could be much shorter than the mean, and would make the limit too small.
    call = [bytes(spec.record_bytes)] * spec.batch_records
    call_bytes = sum(record_sizes(call, None, ()))
    if not spec.batch_bytes:
        return max(16 * 1024, call_bytes)
    # A full batch contains exactly one call, without part of the next.
    is_full = spec.batch_records == records_in(spec.batch_bytes, spec.record_bytes)
    return call_bytes if is_full else spec.batch_bytes


class _OwnProduce:
    def __init__(self, spec: ProduceLoad, control: Control) -> None:
        self._spec, self._control = spec, control
        self._result = LoadResult()
        self._producers: list[Producer] = []
        self._latencies, self._behind = Latencies(), Latencies()
        self._ledger = Ledger()
        self._errors: dict[str, int] = {}
        self._allowance = Allowance(spec)
        self._rng = random.Random(spec.seed)
        self._calls = Values(spec).endless_batches(self._rng, spec.batch_records)
        if spec.rate and spec.payload_file:  # a call with fewer lines would lower the rate
            lines = Values(spec).endless(self._rng)
            self._calls = iter(lambda: list(islice(lines, spec.batch_records)), None)
        self._batch_bytes = _batch_bytes(spec)
        self._measuring = False
        self._broker_cpu = 0.0
        self._started = self._last_answer = 0.0
        self._unacknowledged: Counter[int] = Counter()  # with acks=0: partition → records

    def run(self) -> LoadResult:
        result, spec = self._result, self._spec
        cpu = time.process_time()
        with asyncio.Runner(loop_factory=self._loop_factory) as runner:
            runner.run(self._work())
        result.cpu_seconds = time.process_time() - cpu
        result.broker_cpu_seconds = total_cpu_seconds(spec.pids) - self._broker_cpu
        if self._measuring:
            result.stop_clock(spec, self._started, self._last_answer)
        result.shortest_unacknowledged_ms = self._latencies.close(time.perf_counter())
        self._tell()  # the final figures, before the check takes its time
        result.histogram = self._latencies.encode()
        result.errors, result.interrupted = self._errors, self._control.stopped
        result.behind_ms = self._behind.histogram.at(99) / 1000
        for partition, records in self._unacknowledged.items():  # no other load uses the topic
            self._ledger.add(partition, 0, records)
        client = BlockingClient(spec.bootstrap)
        check(client, spec, self._control, self._ledger, result)
        client.close()
        return result

    def _loop_factory(self) -> asyncio.AbstractEventLoop:
        if self._spec.rate > 0 and self._spec.producers > 1:  # select() takes only a few sockets
            return asyncio.SelectorEventLoop(exact_selector())
        if self._spec.rate > 0:
            # The only selector whose timeouts are exact to a microsecond.
            return asyncio.SelectorEventLoop(selectors.SelectSelector())
        return uvloop.new_event_loop()

    async def _work(self) -> None:
        spec = self._spec
        compression: Compression = spec.compression  # type: ignore[assignment]
        async with contextlib.AsyncExitStack() as stack:
            producers = self._producers
            for _ in range(spec.producers):
                client = pegel.AsyncClient(spec.bootstrap, **access())
                await stack.enter_async_context(client)
                producer = client.producer(
                    acks=spec.client_acks,
                    compression=compression,
                    batch_bytes=self._batch_bytes,
                    linger_ms=spec.linger_ms,
                    delivery_timeout=spec.drain,
                )
                producers.append(await stack.enter_async_context(producer))
            stack.push_async_callback(end_tasks, [asyncio.create_task(self._keep_telling())])
            if spec.rate > 0:
                await self._open_loop(producers)
            else:
                await self._closed_loop(producers)
            await self._drain(producers)

    async def _drain(self, producers: list[Producer]) -> None:
        if self._spec.acks >= 0:
            await asyncio.gather(*(producer.flush() for producer in producers))
            await asyncio.to_thread(self._await_replicas)

    async def _closed_loop(self, producers: list[Producer]) -> None:
        spec = self._spec
        if spec.warm_up and not spec.records:
            await self._write_for(spec.warm_up, producers)
            if self._control.stopped:
                return
            await self._drain(producers)  # work that is left over must not be measured
        self._begin(time.perf_counter())
        await self._write_for(math.inf if spec.records else spec.seconds, producers)
        self._result.notes += self._allowance.notes

    async def _write_for(self, seconds: float, producers: list[Producer]) -> None:
        spec = self._spec
        self._end = time.perf_counter() + seconds
        writers = [
            asyncio.create_task(self._write(producer, p))
            for _ in range(spec.in_flight * spec.connections)
            for producer in producers
            for p in spec.own_partitions
        ]
        await asyncio.gather(*writers)

    async def _write(self, producer: Producer, partition: int) -> None:
        """Make one call after another."""
        spec = self._spec
        while not self._over():
            if self._allowance.take(spec.batch_records):
                await self._send(producer, partition, time.perf_counter(), self._measuring)
            if not spec.acks:
                await asyncio.sleep(0)

    def _over(self) -> bool:
        now = time.perf_counter()
        spec = self._spec
        self._tick(now)
        enough = 0 < spec.max_bytes <= self._result.bytes or 0 < spec.records <= self._result.sent
        return bool(now >= self._end or enough or self._allowance.is_spent or self._control.stopped)

    async def _open_loop(self, producers: list[Producer]) -> None:
        spec = self._spec
        start = time.perf_counter() + 0.005
        warm_count = int(spec.warm_up * spec.rate)
        calls = math.ceil(spec.records / spec.batch_records) or int(spec.seconds * spec.rate)
        count = warm_count + max(1, calls)
        tasks: set[asyncio.Task[None]] = set()
        own = spec.own_partitions
        for number in range(count):
            due = start + number / spec.rate
            now = time.perf_counter()
            if due > now:
                await asyncio.sleep(due - now)
            elif number % 16 == 0:
                await asyncio.sleep(0)
            if number == warm_count:
                self._begin(due)
            if self._measuring:
                self._behind.add(max(0.0, time.perf_counter() - due))
            # Each producer goes through all partitions, and begins with a different one.
            turn, sender = divmod(number, len(producers))
            task = asyncio.create_task(
                self._send(producers[sender], own[(turn + sender) % len(own)], due, self._measuring)
            )
            tasks.add(task)
            task.add_done_callback(tasks.discard)
            self._tick(now)
            if self._control.stopped:
                break
        took = max(time.perf_counter() - self._started, 1e-9)
        self._result.sent_rate = self._result.requests / took
        if tasks:
            await asyncio.wait(tasks, timeout=spec.drain)
        if self._result.sent_rate < 0.97 * spec.rate and not self._control.stopped:
            self._result.notes.append(
                f"this machine sent only {self._result.sent_rate:,.0f} of {spec.rate:,.0f} "
                "requests a second: latencies include the wait for the load generator itself"
            )

    async def _send(self, producer: Producer, partition: int, due: float, measured: bool) -> None:
        spec, result = self._spec, self._result
        values = next(self._calls)
        if measured and spec.records:
            values = values[: spec.records - result.sent]
        count = len(values)
        if measured:
            result.requests += 1
            result.sent += count
        try:
            ranges = await self._call(producer, partition, values)
        except PegelError as error:
            name = reason_of(error)
            self._errors[name] = self._errors.get(name, 0) + 1
            if measured:
                result.failed += count
                self._latencies.give_up(due)
            return
        now = time.perf_counter()
        for written_to, offset, records in ranges:
            if not spec.acks:
                self._unacknowledged[written_to] += records
            elif offset >= 0:  # the offset of a duplicate is unknown
                self._ledger.add(written_to, offset, records)
        if measured and spec.acks:
            result.acknowledged += count
            self._latencies.add(now - due)
        if measured:
            result.bytes += sum(map(len, values))
            self._last_answer = now

    async def _call(
        self, producer: Producer, partition: int, values: list[bytes]
    ) -> list[tuple[int, int, int]]:
        """Return where the records went: (partition, first offset, count). Raises PegelError."""
        spec = self._spec
        if spec.keys:
            keys = [b"%d" % key for key in self._rng.choices(range(spec.keys), k=len(values))]
            done = await producer.send_many(spec.topic, values, keys=keys)
        elif len(values) > 1:
            done = await producer.send_many(spec.topic, values, partition=partition)
        else:
            where = await producer.send(spec.topic, values[0], partition=partition)
            return [(partition, where.offset, 1)]
        return [(each.partition, each.first_offset, each.count) for each in done.ranges]

    def _begin(self, now: float) -> None:
        self._measuring = True
        self._allowance.end_warm_up()
        self._broker_cpu = total_cpu_seconds(self._spec.pids)
        self._started = self._last_answer = now

    async def _keep_telling(self) -> None:
        """Report progress even while every call waits, as in a stall."""
        while True:
            await asyncio.sleep(self._control.progress_due - time.perf_counter())
            self._tick(time.perf_counter())

    def _tick(self, now: float) -> None:
        if self._control.due(now):
            self._tell()

    def _tell(self) -> None:
        r = self._result
        r.is_throttled |= any(producer.is_throttled() for producer in self._producers)
        self._control.tell(r, self._latencies, is_measuring=self._measuring)

    def _await_replicas(self) -> None:
        """With acks=0 and 1, brokers still have work to do after the last response, if any."""
        spec, result = self._spec, self._result
        ends = self._ledger.ends() if spec.acks else self._unacknowledged
        client = BlockingClient(spec.bootstrap)
        try:
            seconds, result.unreplicated = await_replicas(client, spec.topic, ends, spec.drain)
        finally:
            client.close()
        if spec.acks:
            result.replication_seconds = seconds
        else:
            self._last_answer = time.perf_counter()
