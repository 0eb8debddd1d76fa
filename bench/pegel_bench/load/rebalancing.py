"""A consumer group that one more member joins: which partitions move, and who has to wait.

All members are consumers of Pegel's client, each with its own connections, in one process. Every
partition gets records at fixed times, so a member that stops reading shows in their latency.
"""

from __future__ import annotations

import asyncio
import contextlib
import struct
import time
from collections.abc import Callable

import uvloop

import pegel
from pegel.errors import PegelError
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel.types import TopicPartition
from pegel_bench.load.access import access
from pegel_bench.load.control import Control
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.spec import SETTLED_WITHIN, LoadResult, RebalanceLoad
from pegel_bench.shared.processes import total_cpu_seconds

# Seconds without any change, until a group with a fair assignment counts as stable.
_CALM = 2.0
_LOOK = 0.05
_NUMBER = struct.Struct(">q")


def run(spec: RebalanceLoad, control: Control) -> LoadResult:
    """Start ``spec.members`` members, and then one more.

    ``histogram`` has the latencies of records in partitions that stayed where they were, from the
    start of the new member until the group is stable.

    Raises:
        OSError, PegelError: the group does not become stable.
    """
    return uvloop.run(_Rebalancing(spec, control).run())


class _Rebalancing:
    def __init__(self, spec: RebalanceLoad, control: Control) -> None:
        self._spec, self._control = spec, control
        self._result = LoadResult()
        self._owners: dict[int, int] = {}  # partition → member
        self._changed_at = 0.0
        self._due: list[float] = []  # of each record, by its number
        # Partition, due time and latency of each record that was read.
        self._read: list[tuple[int, float, float]] = []
        self._unread: set[int] = set()
        self._tasks: list[asyncio.Task[None]] = []

    async def run(self) -> LoadResult:
        spec, result, control = self._spec, self._result, self._control
        control.wait_for_go()
        async with contextlib.AsyncExitStack() as stack:
            writer = await stack.enter_async_context(self._client())
            cpu, began = time.process_time(), time.perf_counter()
            for number in range(spec.members):
                await self._join(stack, number)
            result.joined_seconds = await self._stable(spec.members) - began
            writing = asyncio.create_task(self._write(writer))
            self._tasks.append(writing)
            await self._pause(spec.warm_up)
            broker_cpu = total_cpu_seconds(spec.pids)
            calm_from = time.perf_counter()
            await self._pause(spec.seconds)
            before, joins_at = dict(self._owners), time.perf_counter()
            await self._join(stack, spec.members)
            stable_at = await self._stable(spec.members + 1)
            result.broker_cpu_seconds = total_cpu_seconds(spec.pids) - broker_cpu
            result.cpu_seconds = time.process_time() - cpu
            self._tasks.remove(writing)
            writing.cancel()
            await self._drain()
            moved = {p for p, owner in self._owners.items() if before.get(p) != owner}
            self._evaluate(moved, calm_from, joins_at, stable_at)
            await end_tasks(self._tasks)
        return result

    def _client(self) -> pegel.AsyncClient:
        return pegel.AsyncClient(self._spec.bootstrap, **access())

    # -- members

    async def _join(self, stack: contextlib.AsyncExitStack, number: int) -> None:
        client = await stack.enter_async_context(self._client())
        consumer = client.consumer(
            self._spec.topic,
            group=self._spec.topic,
            group_protocol=self._spec.protocol,
            offset_reset="earliest",
            on_assigned=self._on_change(number, number),
            on_revoked=self._on_change(number, None),
            on_lost=self._on_change(number, None),
        )
        await stack.enter_async_context(consumer)
        self._tasks.append(asyncio.create_task(self._consume(consumer)))

    def _on_change(self, member: int, owner: int | None) -> Callable[[list[TopicPartition]], None]:
        def change(partitions: list[TopicPartition]) -> None:
            if partitions:
                self._changed_at = time.perf_counter()
            for _, partition in partitions:
                if owner is not None:
                    self._owners[partition] = owner
                elif self._owners.get(partition) == member:
                    del self._owners[partition]

        return change

    async def _consume(self, consumer: pegel.AsyncConsumer) -> None:
        async for batch in consumer.batches():
            now = time.perf_counter()
            for value in batch.values:
                (number,) = _NUMBER.unpack_from(value or b"")
                if number in self._unread:  # otherwise it is read again, or was there before
                    self._unread.remove(number)
                    due = self._due[number]
                    self._read.append((batch.partition, due, now - due))

    async def _stable(self, members: int) -> float:
        """When the last partition has moved, once all members have their share.

        Raises:
            PegelError: a member fails, or it takes too long.
        """
        began = time.perf_counter()
        least = self._spec.partitions // members
        while not self._control.stopped:
            now = time.perf_counter()
            if now > self._changed_at + _CALM and len(self._owners) == self._spec.partitions:
                owned = [*self._owners.values()]
                if all(owned.count(member) >= least for member in range(members)):
                    break
            if now > began + SETTLED_WITHIN:
                raise PegelError(f"the group is not stable after {SETTLED_WITHIN:g} s")
            await self._pause(_LOOK)
        return self._changed_at

    async def _pause(self, seconds: float) -> None:
        """Raises PegelError: a member has failed."""
        ends = time.perf_counter() + seconds
        while not self._control.stopped:
            for task in self._tasks:
                if task.done():
                    task.result()
            if self._control.due(now := time.perf_counter()):
                self._control.progress("measure" if self._due else "joining", sent=len(self._due))
            if now >= ends:
                return
            await asyncio.sleep(min(ends - now, _LOOK))

    # -- records

    async def _write(self, client: pegel.AsyncClient) -> None:
        spec = self._spec
        padding = bytes(max(0, spec.record_bytes - _NUMBER.size))
        start = time.perf_counter()
        async with client.producer(acks="all", linger_ms=0) as producer:
            while True:
                number = len(self._due)
                due = start + number / spec.rate
                await asyncio.sleep(max(0.0, due - time.perf_counter()))
                self._due.append(due)
                self._unread.add(number)
                await producer.send_soon(
                    spec.topic, _NUMBER.pack(number) + padding, partition=number % spec.partitions
                )

    async def _drain(self) -> None:
        ends = time.perf_counter() + self._spec.drain
        while self._unread and time.perf_counter() < ends and not self._control.stopped:
            await self._pause(_LOOK)

    # -- results

    def _evaluate(
        self, moved: set[int], calm_from: float, joins_at: float, stable_at: float
    ) -> None:
        result, spec = self._result, self._spec
        stayed, calm, others = Latencies(), 0.0, 0.0
        for partition, due, took in self._read:
            if due >= joins_at:
                if partition in moved:
                    others = max(others, took)
                else:
                    stayed.add(took)
            elif due >= calm_from:
                calm = max(calm, took)
        result.histogram = stayed.encode()
        result.sent = result.requests = len(self._due)
        result.unread = 0 if self._control.stopped else len(self._unread)
        result.acknowledged = result.sent - len(self._unread)
        result.interrupted = self._control.stopped
        result.verified = not result.interrupted and not result.unread
        result.figures = {
            "moved": len(moved),
            "needed": spec.partitions // (spec.members + 1),
            "stable_s": stable_at - joins_at,
            "pause_ms": stayed.histogram.largest / 1000,
            "moved_pause_ms": others * 1000,
            "calm_ms": calm * 1000,
        }
