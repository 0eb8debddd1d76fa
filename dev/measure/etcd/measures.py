"""What people wait for when they use locks and shared values; times in seconds.

What takes milliseconds yields one figure after the other, so that the sides can take turns faster
than the machine's speed changes.
"""

from __future__ import annotations

import asyncio
import random
import time
from asyncio.subprocess import PIPE
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing, asynccontextmanager, suppress
from itertools import cycle, pairwise, product
from statistics import median

from dev.measure.etcd.programs import Program
from dev.measure.etcd.sides import Side
from pegel.errors import PegelError
from pegel.runtime.timeouts import end_tasks

# For programs that have sent their request to be in the queue, and for connections to be used once.
SETTLE = 1.0
# Between operations that do not follow each other at once: caches are cold, and nothing is batched.
PAUSE = 0.025
# Operations without a pause, of which the median is one figure.
BURST = 10
_WAITERS = 10
# Writes while a leader is replaced: one at each interval, however long the earlier ones take.
_INTERVAL = 0.02
_AFTERWARDS = 1.0
_OUTAGE_MAX = 60.0
_NEVER = float("inf")
_READY_TIMEOUT = 60.0
_VALUE = b"x" * 100

Figures = AsyncGenerator[float, None]


@asynccontextmanager
async def _programs(side: Side, size: int) -> AsyncGenerator[list[Program]]:
    programs = [side.program(number) for number in range(size)]
    try:
        yield programs
    finally:
        await asyncio.gather(*(p.close() for p in programs), return_exceptions=True)


async def hand_overs(side: Side, lock: str, *, pause: bool) -> Figures:
    """From one owner's request to release a lock until the next of ten that wait has it.

    Without a ``pause``, all of them release it at once, and the figure is the median.
    """

    async def turn(program: Program) -> tuple[Program, float]:
        await program.lock(lock, 60)
        return program, time.perf_counter()

    async with _programs(side, _WAITERS + 1) as programs:
        owner, *joining = programs
        await owner.lock(lock, 60)
        waiting: list[asyncio.Task[tuple[Program, float]]] = []
        try:
            while True:
                # The first time, they have to connect and to open their sessions.
                settle = PAUSE * len(joining) if waiting or not pause else SETTLE
                waiting += [asyncio.create_task(turn(program)) for program in joining]
                await asyncio.sleep(settle)
                joining, times = [], []
                for _ in range(1 if pause else _WAITERS):
                    began = time.perf_counter()
                    joining.append(owner)
                    await owner.unlock()
                    (done,), _ = await asyncio.wait(waiting, return_when=asyncio.FIRST_COMPLETED)
                    waiting.remove(done)
                    owner, arrived = done.result()
                    times.append(arrived - began)
                yield median(times)
        finally:
            await end_tasks(waiting)


async def single_writes(side: Side, *, pause: bool) -> Figures:
    """From a request to write a value until it is confirmed, at each node in turn."""
    async with _programs(side, len(side.cluster.addresses)) as programs:
        for program in cycle(programs):
            await asyncio.sleep(PAUSE)
            times = []
            for _ in range(1 if pause else BURST):
                began = time.perf_counter()
                await program.put("bench/written", _VALUE)
                times.append(time.perf_counter() - began)
            yield median(times)


async def notices(side: Side, *, pause: bool) -> Figures:
    """From a request to write a value until another program has it, for each pair of nodes."""
    nodes = len(side.cluster.addresses)
    arrivals: asyncio.Queue[float] = asyncio.Queue()

    async def follow(changes: AsyncGenerator[bytes, None]) -> None:
        async with aclosing(changes):
            async for _ in changes:
                arrivals.put_nowait(time.perf_counter())

    async with _programs(side, 2 * nodes) as programs:
        watchers = {f"bench/watched/{n}": program for n, program in enumerate(programs[nodes:])}
        tasks = [asyncio.create_task(follow(await w.watch(key))) for key, w in watchers.items()]
        try:
            for writer, key in cycle(product(programs[:nodes], watchers)):
                await asyncio.sleep(PAUSE)
                times = []
                for _ in range(1 if pause else BURST):
                    began = time.perf_counter()
                    await writer.put(key, _VALUE)
                    times.append(await _arrival(arrivals) - began)
                yield median(times)
        finally:
            await end_tasks(tasks)


async def _arrival(arrivals: asyncio.Queue[float]) -> float:
    try:
        async with asyncio.timeout(_READY_TIMEOUT):
            return await arrivals.get()
    except TimeoutError:
        raise PegelError("a watch has not reported a change") from None


async def writes(side: Side, writers: int, seconds: float) -> float:
    """Confirmed writes a second; each writer waits for one before it sends the next."""
    async with _programs(side, writers) as programs:
        await asyncio.gather(*(p.put(f"bench/{n}", _VALUE) for n, p in enumerate(programs)))
        began = time.perf_counter()

        async def write(number: int, program: Program) -> int:
            done = 0
            while not done or time.perf_counter() - began < seconds:
                await program.put(f"bench/{number}", _VALUE)
                done += 1
            return done

        counts = await asyncio.gather(*(write(n, p) for n, p in enumerate(programs)))
        return sum(counts) / (time.perf_counter() - began)


async def unowned(side: Side, lock: str, ttl: int, rng: random.Random) -> float:
    """From the death of a lock's owner until the next one has it."""
    process = await asyncio.create_subprocess_exec(*side.owner(lock, ttl), stdin=PIPE, stdout=PIPE)
    try:
        assert process.stdout is not None
        if not await process.stdout.readline():
            raise PegelError("the owner of the lock has ended by itself")
        async with _programs(side, 2) as (_, waiter):
            waiting = asyncio.create_task(waiter.lock(lock, 60))
            # It may die at any time between two renewals.
            await asyncio.sleep(SETTLE + rng.uniform(0, ttl / 3))
            process.kill()
            began = time.perf_counter()
            await waiting
            return time.perf_counter() - began
    finally:
        with suppress(ProcessLookupError):
            process.kill()
        await process.wait()


async def outage(side: Side) -> float:
    """The longest time without a confirmed write when the leader is killed.

    The node is started again afterwards.
    """
    leader = await side.cluster.leader()
    confirmed: list[float] = []
    newest = 0.0  # when the last one of the writes that were confirmed had begun
    free: list[Program] = []
    made: list[Program] = []

    async def write() -> None:
        nonlocal newest
        began = time.perf_counter()
        if not free:
            made.append(side.program(len(made), without=leader))
            free.append(made[-1])
        program = free.pop()
        with suppress(PegelError):
            await program.put("bench/outage", _VALUE)
            confirmed.append(time.perf_counter())
            newest = max(newest, began)
        free.append(program)

    tasks: list[asyncio.Task[None]] = []

    async def write_until(ends: float, begun_after: float = _NEVER) -> None:
        while time.perf_counter() < ends and newest <= begun_after:
            tasks.append(asyncio.create_task(write()))
            await asyncio.sleep(_INTERVAL)

    try:
        await write_until(time.perf_counter() + _OUTAGE_MAX, begun_after=0.0)
        await write_until(time.perf_counter() + SETTLE)
        killed = time.perf_counter()
        side.cluster.kill(leader)
        # Confirmations by the old leader may still arrive.
        dead = time.perf_counter()
        await write_until(dead + _OUTAGE_MAX, begun_after=dead)
        await write_until(time.perf_counter() + _AFTERWARDS)
    finally:
        await end_tasks(tasks)
        await asyncio.gather(*(program.close() for program in made), return_exceptions=True)
    side.cluster.restart(leader)
    await until_ready([side])
    return longest_gap(confirmed, killed)


def longest_gap(confirmed: Sequence[float], since: float) -> float:
    """The longest time between two confirmations, of which the second came after ``since``."""
    return max(after - before for before, after in pairwise(sorted(confirmed)) if after >= since)


async def until_ready(sides: Sequence[Side]) -> None:
    """Wait until a write succeeds at each node. Raises PegelError: that takes too long."""
    deadline = time.perf_counter() + _READY_TIMEOUT
    for side in sides:
        for number in range(len(side.cluster.addresses)):
            program = side.program(number)
            while True:
                try:
                    await program.put("bench/ready", _VALUE)
                    break
                except PegelError:
                    if time.perf_counter() > deadline:
                        raise
                    await asyncio.sleep(0.1)
            await program.close()
