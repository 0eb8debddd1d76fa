"""What the campaigns run: processes that get killed, a writer, and a check of what it wrote."""

from __future__ import annotations

import asyncio
import itertools
import random
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

import pegel
from pegel.runtime.tether import Tether

PEGEL = [sys.executable, "-m", "pegel"]
PARTITIONS = 3
EVENTS, STATE = "events", "state"
_COMPACT_SOON = {"cleanup.policy": "compact", "segment.ms": 5000, "min.cleanable.dirty.ratio": 0.01}
SETTINGS = {
    "offsets.topic.num.partitions": "2",
    "transaction.state.log.num.partitions": "2",
    "log.cleaner.backoff.ms": "2000",
    "group.initial.rebalance.delay.ms": "0",
}
_began = time.monotonic()


def say(text: str) -> None:
    print(f"{time.monotonic() - _began:6.1f} s  {text}", flush=True)


class Program:
    """A process that can be killed and started again; its output goes to ``log``."""

    def __init__(self, command: Sequence[str], log: Path) -> None:
        self._command, self.log = command, log
        self.start()

    def start(self) -> None:
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(self._command, stdout=log, stderr=log)
        self._tether = Tether(self.process.pid)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        self._tether.cut()


async def run(*command: str) -> bool:
    """Run a command with our output; returns whether it succeeded."""
    return await (await asyncio.create_subprocess_exec(*command)).wait() == 0


async def create_topics(client: pegel.AsyncClient) -> None:
    await client.create_topic(EVENTS, partitions=PARTITIONS)
    await client.create_topic(STATE, partitions=PARTITIONS, config=_COMPACT_SOON)


class Writer:
    """Writes rising numbers to both topics, in transactions of which a quarter is aborted.

    Attributes:
        committed, aborted: the numbers in ``EVENTS``; those of failed commits are in neither.
    """

    def __init__(self, seed: int) -> None:
        self._rng, self._numbers = random.Random(seed), itertools.count()
        self.committed: set[int] = set()
        self.aborted: set[int] = set()

    async def write(self, client: pegel.AsyncClient, stop: asyncio.Event) -> None:
        while not stop.is_set():
            try:
                async with client.producer(
                    transactional_id="writer", compression="lz4"
                ) as producer:
                    while not stop.is_set():
                        await self._transaction(producer)
                        await asyncio.sleep(0.2)
            except pegel.PegelError:
                await asyncio.sleep(0.2)

    async def _transaction(self, producer: pegel.AsyncProducer) -> None:
        await producer.begin_transaction()
        written = set()
        for partition in range(PARTITIONS):
            numbers = list(itertools.islice(self._numbers, self._rng.randint(1, 20)))
            written.update(numbers)
            values = [b"%d" % number for number in numbers]
            await producer.send_many(EVENTS, values, partition=partition)
            keys = [b"%d" % self._rng.randrange(300) for _ in numbers]
            some = [value if self._rng.random() < 0.9 else None for value in values]
            await producer.send_many(STATE, some, keys=keys, partition=partition)
        if self._rng.random() < 0.25:
            self.aborted |= written
            await producer.abort_transaction()
        else:
            await producer.commit_transaction()
            self.committed |= written

    def faults(self, numbers: Sequence[Sequence[int]]) -> list[str]:
        """What is wrong with the numbers that somebody read from each partition of ``EVENTS``."""
        found = set(itertools.chain(*numbers))
        faults = {
            "committed records are missing": self.committed - found,
            "aborted records are there": self.aborted & found,
            "records are repeated or out of order": [
                later for some in numbers for one, later in itertools.pairwise(some) if later <= one
            ],
        }
        return [f"{len(some)} {what}, such as {min(some)}" for what, some in faults.items() if some]


async def read_all(client: pegel.AsyncClient, topic: str) -> list[list[pegel.ConsumerRecord]]:
    """The committed records of each partition, as an ordinary consumer gets them."""
    found: list[list[pegel.ConsumerRecord]] = [[] for _ in range(PARTITIONS)]
    partitions = [(topic, number) for number in range(PARTITIONS)]
    async with client.consumer(
        partitions=partitions, offset_reset="earliest", isolation="read_committed"
    ) as consumer:
        ends = await consumer.end_offsets()
        while not consumer.reached(ends):
            for record in await consumer.next_batch(timeout=0.2) or ():
                found[record.partition].append(record)
    return found


def numbers_of(records: Sequence[Sequence[pegel.ConsumerRecord]]) -> list[list[int]]:
    return [[int(record.value) for record in some if record.value] for some in records]


async def compare(
    writer: Writer, source: pegel.AsyncClient, destination: pegel.AsyncClient, prefix: str
) -> list[str]:
    """What is wrong with the copies of both topics. Uses nothing of the mirror."""
    ours, theirs = await read_all(source, EVENTS), await read_all(destination, prefix + EVENTS)
    faults = writer.faults(numbers_of(theirs))
    if [[(r.value, r.timestamp) for r in some] for some in ours] != [
        [(r.value, r.timestamp) for r in some] for some in theirs
    ]:
        faults.append(f"{prefix}{EVENTS} differs from its original")
    state, copy = await read_all(source, STATE), await read_all(destination, prefix + STATE)
    if _last_values(state) != _last_values(copy):
        faults.append(f"{prefix}{STATE} has other last values than its original")
    if any(some != sorted(set(some)) or writer.aborted & set(some) for some in numbers_of(copy)):
        faults.append(f"{prefix}{STATE} has records that are repeated, aborted or out of order")
    say(
        f"{prefix}{EVENTS}: {sum(map(len, theirs)):,} records, {len(writer.aborted):,} aborted "
        f"ones left out; {STATE} is compacted to {sum(map(len, state)):,}"
    )
    return faults


def _last_values(records: Sequence[Sequence[pegel.ConsumerRecord]]) -> dict[object, bytes]:
    last = {(r.partition, r.key): r.value for some in records for r in some}
    return {key: value for key, value in last.items() if value is not None}


def conclude(faults: Sequence[str]) -> int:
    """Print the verdict, and return the exit code."""
    for fault in faults:
        say(f"FAULT: {fault}")
    say("failed" if faults else "passed")
    return 1 if faults else 0
