"""Producers that write one transaction after another, each with its own client."""

from __future__ import annotations

import asyncio
import random
import time
import uuid
from typing import cast

import uvloop

import pegel
from pegel.config import Compression
from pegel.errors import PegelError
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel_bench.load.access import access
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.budget import Allowance
from pegel_bench.load.control import Control
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.ledger import Ledger
from pegel_bench.load.spec import TOPIC_PREFIX, LoadResult, TransactionLoad, reason_of
from pegel_bench.load.values import values_of
from pegel_bench.load.verification import check
from pegel_bench.shared.processes import total_cpu_seconds


def run(spec: TransactionLoad, control: Control) -> LoadResult:
    """A request is a whole transaction, and its latency lasts until it is committed.

    Raises:
        OSError, PegelError.
    """
    return _Transacting(spec, control).run()


class _Transacting:
    def __init__(self, spec: TransactionLoad, control: Control) -> None:
        self._spec, self._control = spec, control
        self._result, self._latencies, self._ledger = LoadResult(), Latencies(), Ledger()
        self._values = values_of(random.Random(spec.seed), spec.batch_records, spec.record_bytes)
        self._size = sum(map(len, self._values))
        self._begins = self._ends = float("inf")
        self._allowance = Allowance(spec)
        self._last_commit = 0.0
        self._broker_cpu = 0.0

    def run(self) -> LoadResult:
        result, spec = self._result, self._spec
        cpu = time.process_time()
        uvloop.run(self._work())
        result.cpu_seconds = time.process_time() - cpu
        result.broker_cpu_seconds = total_cpu_seconds(spec.pids) - self._broker_cpu
        result.began_at = self._begins if self._last_commit else 0.0
        result.seconds = max(self._last_commit - self._begins, 1e-9)
        result.shortest_unacknowledged_ms = self._latencies.close(time.perf_counter())
        self._tell(is_measuring=True)
        result.histogram = self._latencies.encode()
        result.interrupted = self._control.stopped
        result.notes += self._allowance.notes
        client = BlockingClient(spec.bootstrap)
        check(client, spec, self._control, self._ledger, result)
        client.close()
        return result

    async def _work(self) -> None:
        spec = self._spec
        name = uuid.uuid4().hex[:12]
        clients = [pegel.AsyncClient(spec.bootstrap, **access()) for _ in range(spec.producers)]
        producers = [
            client.producer(
                transactional_id=f"{TOPIC_PREFIX}{name}-{i}",
                compression=cast("Compression", spec.compression),
            )
            for i, client in enumerate(clients)
        ]
        watching: list[asyncio.Task[None]] = []
        try:
            for producer in producers:  # get every producer id before the measurement starts
                await producer.__aenter__()
            self._control.wait_for_go()
            self._begins = time.perf_counter() + spec.warm_up
            self._ends = self._begins + spec.seconds
            own = spec.own_partitions
            watching.append(asyncio.create_task(self._watch()))
            await asyncio.gather(
                *(self._write(producer, own[i % len(own)]) for i, producer in enumerate(producers))
            )
        finally:
            await end_tasks(watching)
            for producer in producers:
                await producer.close()
            for client in clients:
                await client.close()

    async def _write(self, producer: pegel.AsyncProducer, partition: int) -> None:
        """Write one transaction after another."""
        spec, result = self._spec, self._result
        while (started := time.perf_counter()) < self._ends and not self._control.stopped:
            if spec.max_bytes and result.bytes >= spec.max_bytes:
                return
            measured = started >= self._begins
            if measured:
                self._allowance.end_warm_up()
            if not self._allowance.take(spec.batch_records):
                self._end_phase(started)
                continue
            result.requests += measured
            result.sent += measured * spec.batch_records
            try:
                async with producer.transaction():
                    written = await producer.send_many(
                        spec.topic, self._values, partition=partition
                    )
            except PegelError as error:
                name = reason_of(error)
                result.errors[name] = result.errors.get(name, 0) + 1
                if measured:
                    result.failed += spec.batch_records
                    self._latencies.give_up(started)
                if not error.retriable:
                    raise
                continue
            for part in written.ranges:
                if part.first_offset >= 0:
                    self._ledger.add(partition, part.first_offset, part.count)
            if measured:
                self._last_commit = time.perf_counter()
                result.acknowledged += spec.batch_records
                result.bytes += self._size
                self._latencies.add(self._last_commit - started)

    def _end_phase(self, now: float) -> None:
        """End the warm-up or the measurement early."""
        if now < self._begins:
            self._begins, self._ends = now, now + self._spec.seconds
            self._broker_cpu = total_cpu_seconds(self._spec.pids)
        else:
            self._ends = now

    async def _watch(self) -> None:
        """Report progress, and read the brokers' CPU time when the measurement starts."""
        while True:
            now = time.perf_counter()
            if now >= self._begins and not self._broker_cpu:
                self._broker_cpu = total_cpu_seconds(self._spec.pids)
            self._tell(is_measuring=now >= self._begins)
            await asyncio.sleep(min(0.25, max(0.0, self._begins - now) or 0.25))

    def _tell(self, *, is_measuring: bool) -> None:
        self._control.tell(self._result, self._latencies, is_measuring=is_measuring)
