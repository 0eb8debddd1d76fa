"""Produces with Pegel's own client, in a closed loop or an open loop."""

from __future__ import annotations

import asyncio
import random
import selectors
import time
from collections import Counter

import pegel
from pegel.config import Compression
from pegel.errors import PegelError
from pegel.producer.checks import record_sizes
from pegel.producer.producer import Producer
from pegel_bench.load.access import access
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.budget import Allowance
from pegel_bench.load.control import Control
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.ledger import Ledger
from pegel_bench.load.replication import await_replicas
from pegel_bench.load.spec import LoadResult, ProduceLoad, reason_of
from pegel_bench.load.values import Values
from pegel_bench.load.verification import check
from pegel_bench.processes import total_cpu_seconds


def run(spec: ProduceLoad, control: Control) -> LoadResult:
    """Raises OSError, PegelError."""
    control.wait_for_go()
    return _OwnProduce(spec, control).run()


class _OwnProduce:
    def __init__(self, spec: ProduceLoad, control: Control) -> None:
        self._spec, self._control = spec, control
        self._result = LoadResult()
        self._latencies, self._behind = Latencies(), Latencies()
        self._ledger = Ledger()
        self._errors: dict[str, int] = {}
        self._allowance = Allowance(spec)
        self._calls = Values(spec).endless_batches(random.Random(spec.seed), spec.batch_records)
        # A batch contains exactly one call, without part of the next: brokers accept no larger
        # ones.
        self._call_bytes = sum(record_sizes(next(self._calls), None, None))
        self._measuring = False
        self._broker_cpu = 0.0
        self._started = self._last_answer = 0.0
        self._unacknowledged: Counter[int] = Counter()  # with acks=0: partition → records

    def run(self) -> LoadResult:
        result, spec = self._result, self._spec
        cpu = time.process_time()
        with asyncio.Runner(loop_factory=self._loop_factory) as runner:
            runner.run(self._work())
        self._tell()  # the final figures, before the check takes its time
        result.cpu_seconds = time.process_time() - cpu
        result.broker_cpu_seconds = total_cpu_seconds(spec.pids) - self._broker_cpu
        if self._measuring:
            scheduled = spec.scheduled_seconds(result.requests)
            result.seconds = max(self._last_answer - self._started, scheduled, 1e-9)
        result.shortest_unacknowledged_ms = self._latencies.close(time.perf_counter())
        result.histogram = self._latencies.encode()
        result.errors, result.interrupted = self._errors, self._control.stopped
        result.behind_ms = self._behind.histogram.at(99) / 1000
        client = BlockingClient(spec.bootstrap)
        check(client, spec, self._control, self._ledger, result)
        client.close()
        return result

    def _loop_factory(self) -> asyncio.AbstractEventLoop:
        if self._spec.rate > 0:
            # The only selector whose timeouts are exact to a microsecond.
            return asyncio.SelectorEventLoop(selectors.SelectSelector())
        try:
            import uvloop
        except ImportError:
            return asyncio.new_event_loop()
        return uvloop.new_event_loop()

    async def _work(self) -> None:
        spec = self._spec
        compression: Compression = spec.compression  # type: ignore[assignment]
        async with (
            pegel.AsyncClient(spec.bootstrap, **access()) as client,
            client.producer(
                acks=spec.client_acks,
                compression=compression,
                batch_bytes=max(16 * 1024, self._call_bytes),
                delivery_timeout=spec.drain,
            ) as producer,
        ):
            if spec.rate > 0:
                await self._open_loop(producer)
            else:
                await self._closed_loop(producer)
            if spec.acks >= 0:
                await producer.flush()
                await asyncio.to_thread(self._await_replicas)

    async def _closed_loop(self, producer: Producer) -> None:
        spec = self._spec
        now = time.perf_counter()
        self._warm_end, self._end = now + spec.warm_up, float("inf")
        writers = [
            asyncio.create_task(self._write(producer, p))
            for p in spec.own_partitions
            for _ in range(spec.in_flight * spec.connections)
        ]
        await asyncio.gather(*writers)
        self._result.notes += self._allowance.notes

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
        if (now >= self._warm_end or self._allowance.is_spent) and not self._measuring:
            self._begin(now)
            self._end = now + spec.seconds
        self._tick(now)
        enough = spec.max_bytes and self._result.bytes >= spec.max_bytes
        return bool(now >= self._end or enough or self._allowance.is_spent or self._control.stopped)

    async def _open_loop(self, producer: Producer) -> None:
        spec = self._spec
        start = time.perf_counter() + 0.005
        warm_count = int(spec.warm_up * spec.rate)
        count = warm_count + max(1, int(spec.seconds * spec.rate))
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
            task = asyncio.create_task(
                self._send(producer, own[number % len(own)], due, self._measuring)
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
        count = len(values)
        if measured:
            result.requests += 1
            result.sent += count
        try:
            if count == 1:
                where = await producer.send(spec.topic, values[0], partition=partition)
                offsets = [(where.offset, 1)]
            else:
                done = await producer.send_many(spec.topic, values, partition=partition)
                offsets = [(r.first_offset, r.count) for r in done.ranges]
        except PegelError as error:
            name = reason_of(error)
            self._errors[name] = self._errors.get(name, 0) + 1
            if measured:
                result.failed += count
                self._latencies.give_up(due)
            return
        now = time.perf_counter()
        if spec.acks:
            for offset, records in offsets:
                if offset < 0:  # a duplicate, whose offset is unknown
                    continue
                self._ledger.add(partition, offset, records)
            if measured:
                result.acknowledged += count
                self._latencies.add(now - due)
        else:
            self._unacknowledged[partition] += count
        if measured:
            result.bytes += sum(map(len, values))
            self._last_answer = now

    def _begin(self, now: float) -> None:
        self._measuring = True
        self._allowance.end_warm_up()
        self._broker_cpu = total_cpu_seconds(self._spec.pids)
        self._started = self._last_answer = now

    def _tick(self, now: float) -> None:
        if self._control.due(now):
            self._tell()

    def _tell(self) -> None:
        r = self._result
        self._control.progress(
            "measure" if self._measuring else "warm-up",
            sent=r.sent,
            acknowledged=r.acknowledged,
            bytes=r.bytes,
            failed=r.failed,
            buckets=self._latencies.buckets,
            latency_sum=self._latencies.total,
        )

    def _await_replicas(self) -> None:
        """With acks=0 and 1, brokers still have work to do after the last response, if any."""
        spec, result = self._spec, self._result
        for partition, records in self._unacknowledged.items():  # no other load uses the topic
            self._ledger.add(partition, 0, records)
        client = BlockingClient(spec.bootstrap)
        try:
            seconds, missing = await_replicas(client, spec.topic, self._ledger.ends(), spec.drain)
        finally:
            client.close()
        if missing:
            result.notes.append(f"{missing} records not replicated after {seconds:.0f} s")
        if spec.acks:
            result.replication_seconds = seconds
        else:
            self._last_answer = time.perf_counter()
