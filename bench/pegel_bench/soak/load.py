"""The clients of a soak test: retention, compaction, groups, transactions, short-lived topics."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass, field
from functools import partial

import pegel
from pegel.errors import (
    OffsetOutOfRangeError,
    PegelError,
    TopicExistsError,
    TopicNotFoundError,
    TransactionAbortedError,
    TransactionError,
)
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.types import CommittedOffset, TopicPartition
from pegel_bench.load.access import access
from pegel_bench.load.workers import Workers, new_workers, stop
from pegel_bench.soak.streams import (
    Copies,
    Findings,
    Follower,
    Member,
    compare_newest,
    number_of,
    value_of,
)

LOG, STATE, GROUP = "soak-log", "soak-state", "soak"
JOBS = "soak-jobs"  # each record is a job for the workers of a share group
COPIES = "soak-copies"  # the transactions' target topic, their group, and their transactional id
PARTITIONS = 3
MIB = 1024 * 1024
BATCH = 50  # records per call
KEYS = 1000
PASSING_PARTITIONS = 6
# Failed operations are retried for this long: longer than any restart takes.
TIMEOUT = 120.0
READ_WITHIN = 60.0
JOBS_AT_ONCE = 25  # for each partition, about once a second
JUDGED_EVERY = 10.0
MOST_IN_ONE = 500  # records per transaction
STAYS = 30.0  # seconds until a group member leaves and comes back


class _ChangedMindError(Exception):
    """Raised in the middle of a transaction, to abort it."""


@dataclass(slots=True)
class Counts:
    """Totals of what the clients did."""

    acknowledged: int = 0
    updated: int = 0  # records written to the compacted topic
    transactions: int = 0  # committed
    jobs: int = 0  # accepted by workers of the share group
    passed: int = 0  # topics that were created, used and deleted
    compared: int = 0  # checks of the whole compacted topic
    longest_wait: float = 0.0  # seconds until an acknowledgement
    findings: Findings = field(default_factory=Findings)
    # These count the churn.
    deleted_partitions: int = 0
    consumers: int = 0
    replays: int = 0
    polls: int = 0


class Load:
    """All clients, run in the current event loop.

    Args:
        rate: records per second written to the log, over all partitions.
        log_mib: retained size of each partition of the log.
    """

    def __init__(self, bootstrap: str, replication: int, rate: int, log_mib: int) -> None:
        self.counts = Counts()
        self._bootstrap, self._replication = bootstrap, replication
        self._rate, self._log_bytes = rate, log_mib * MIB
        self._follower = Follower(PARTITIONS, self.counts.findings)
        self._member = Member(PARTITIONS, self.counts.findings)
        self._copies = Copies(PARTITIONS, self.counts.findings)
        self._written = [0] * PARTITIONS  # acknowledged records by partition
        self._state: dict[bytes, int] = {}
        self._ends = asyncio.Event()
        self._read_until = float("inf")

    async def run(self) -> None:
        """Run until ``end``, then until consumers have read everything. Failures are findings."""
        async with pegel.AsyncClient(self._bootstrap, **access()) as client:
            await self._make_topics(client)
            writing = [self._write(client, partition) for partition in range(PARTITIONS)]
            reading = [
                self._follow(client),
                self._join(client),
                self._pass_by(),
                self._copy(client),
                self._follow_copies(client),
                self._share(),
            ]
            writers = [self._start(work) for work in (*writing, self._update(client))]
            readers = [self._start(work) for work in reading]
            try:
                for task in writers:
                    await task
                self._read_until = time.monotonic() + READ_WITHIN
                for task in readers:
                    await task
            finally:
                for task in (*writers, *readers):
                    task.cancel()
                await asyncio.wait([*writers, *readers])

    def end(self) -> None:
        self._ends.set()

    def _start(self, work: Coroutine[None, None, None]) -> asyncio.Task[None]:
        return asyncio.get_running_loop().create_task(judged(work, self.counts.findings))

    async def _make_topics(self, client: pegel.AsyncClient) -> None:
        for topic in await client.admin.list_topics(timeout=TIMEOUT):
            if topic.name in {
                LOG,
                STATE,
                COPIES,
                JOBS,
            }:  # left by an earlier soak test with other records
                raise TopicExistsError(f"topic {topic.name!r} already exists")
        copies = {"min.insync.replicas": min(2, self._replication)}
        make = partial(client.create_topic, replication=self._replication, timeout=TIMEOUT)
        log = {"retention.bytes": self._log_bytes, "segment.bytes": self._log_bytes // 8}
        await until_done(partial(make, LOG, partitions=PARTITIONS, config=copies | log))
        short = {"retention.bytes": 2 * MIB, "segment.bytes": MIB // 4}
        await until_done(partial(make, COPIES, partitions=PARTITIONS, config=copies | short))
        await until_done(partial(make, JOBS, partitions=PARTITIONS, config=copies | short))
        state = {
            "cleanup.policy": "compact",
            "segment.bytes": MIB // 4,
            "min.cleanable.dirty.ratio": 0.2,
        }
        await until_done(partial(make, STATE, partitions=1, config=copies | state))

    async def _paced(self, seconds: float) -> None:
        """Pause, but only until the end of the test."""
        with contextlib.suppress(TimeoutError):
            async with time_limit(seconds):
                await self._ends.wait()

    # -- the log

    async def _write(self, client: pegel.AsyncClient, partition: int) -> None:
        pause = BATCH * PARTITIONS / self._rate
        number, due = 0, time.monotonic()
        most_ahead = self._log_bytes // len(value_of(0)) // 2
        async with client.producer(acks="all", delivery_timeout=TIMEOUT) as producer:
            while not self._ends.is_set():
                if number - self._copies.next[partition] > most_ahead:
                    # On a busy machine, retention would overtake the transactions' consumer.
                    await self._paced(pause)
                    continue
                values = [value_of(n) for n in range(number, number + BATCH)]
                number += BATCH
                asked = time.monotonic()
                done = await producer.send_many(LOG, values, partition=partition)
                now = time.monotonic()
                self.counts.longest_wait = max(self.counts.longest_wait, now - asked)
                self.counts.acknowledged += done.count
                self._written[partition] = number
                due = max(due + pause, now)  # do not catch up after an outage
                await self._paced(due - now)

    async def _follow(self, client: pegel.AsyncClient) -> None:
        places = [TopicPartition(LOG, partition) for partition in range(PARTITIONS)]
        follower = self._follower
        async with client.consumer(partitions=places, offset_reset="none") as consumer:
            for place in places:
                consumer.seek(place, 0)
            while not self._through(follower.next, "the reader"):
                try:
                    batch = await consumer.next_batch(timeout=0.5)
                except OffsetOutOfRangeError:
                    for place, start in (await consumer.beginning_offsets()).items():
                        if start > follower.next[place.partition]:
                            follower.deleted(place.partition, start)
                            consumer.seek(place, start)
                    continue
                if batch is not None:
                    follower.take(batch.partition, batch.offsets, batch.values)

    async def _join(self, client: pegel.AsyncClient) -> None:
        """Run one group member that leaves and rejoins, and commits what it has processed."""
        member, done = self._member, False
        while not done:
            leaves_at = time.monotonic() + STAYS
            async with client.consumer(LOG, group=GROUP, offset_reset="earliest") as consumer:
                while not done and time.monotonic() < leaves_at:
                    # Asking for the next batch marks the previous one as processed.
                    batch = await consumer.next_batch(timeout=0.5)
                    if batch is None:
                        done = self._through(member.reached, "the group")
                        continue
                    start, place = 0, TopicPartition(batch.topic, batch.partition)
                    if batch.offsets[0] > member.reached[batch.partition]:
                        start = (await consumer.beginning_offsets())[place]
                    member.take(batch.partition, batch.offsets, start)
        committed = await client.admin.group_offsets(GROUP, missing_ok=True, timeout=TIMEOUT)
        for partition, reached in enumerate(member.reached):
            found = committed.get(TopicPartition(LOG, partition), CommittedOffset(0)).offset
            if found != reached:
                self.counts.findings.add(
                    f"commit undone: partition {partition}, {reached} was finished, {found} is "
                    "committed"
                )

    # -- transactions

    async def _copy(self, client: pegel.AsyncClient) -> None:
        """Copy the number of each log record exactly once; every tenth transaction is aborted."""
        reached, done = [0] * PARTITIONS, False
        while not done:
            try:
                done = await self._copy_for_a_while(client, reached)
            except PegelError as error:
                stays = isinstance(error, TransactionAbortedError)
                if stays or not (error.retriable or isinstance(error, TransactionError)):
                    raise
                # The broker was restarted: continue with a new producer.
                done = self._through(reached, "the group with transactions")

    async def _copy_for_a_while(self, client: pegel.AsyncClient, reached: list[int]) -> bool:
        """Copy for a while; returns whether the whole log has been copied."""
        leaves_at, tries = time.monotonic() + STAYS, 0
        async with (
            client.producer(transactional_id=COPIES, delivery_timeout=TIMEOUT) as producer,
            client.consumer(LOG, group=COPIES, offset_reset="earliest") as consumer,
        ):
            for place, found in (await client.admin.group_offsets(COPIES, missing_ok=True)).items():
                reached[place.partition] = found.offset
            while time.monotonic() < leaves_at:
                batch = await consumer.next_batch(timeout=0.5)
                if batch is None:
                    if self._through(reached, "the group with transactions"):
                        return True
                    continue
                tries += 1
                ends = {}
                try:
                    async with producer.transaction(consumer):
                        count = 0
                        while batch is not None:
                            numbers = [b"%d" % number_of(value) for value in batch.values]
                            await producer.send_many(COPIES, numbers, partition=batch.partition)
                            ends[batch.partition] = batch.offsets[-1] + 1
                            count += len(batch)
                            wants_more = count < MOST_IN_ONE
                            batch = await consumer.next_batch(timeout=0) if wants_more else None
                        if tries % 10 == 0:
                            raise _ChangedMindError
                except TransactionAbortedError as error:
                    if not error.retriable:
                        raise
                except _ChangedMindError:
                    pass
                else:
                    self.counts.transactions += 1
                    for partition, end in ends.items():
                        reached[partition] = end
        return False

    async def _follow_copies(self, client: pegel.AsyncClient) -> None:
        places = [TopicPartition(COPIES, partition) for partition in range(PARTITIONS)]
        async with client.consumer(
            partitions=places, offset_reset="earliest", isolation="read_committed"
        ) as consumer:
            while not self._through(self._copies.next, "the reader of transactions"):
                batch = await consumer.next_batch(timeout=0.5)
                if batch is not None:
                    self._copies.take(batch.partition, batch.values)

    def _through(self, reached: list[int], who: str) -> bool:
        """Whether a consumer may stop: it has read everything that was written, or never will."""
        if not self._ends.is_set() or self._read_until == float("inf"):
            return False
        for partition, end in enumerate(self._written):
            if reached[partition] < end:
                if time.monotonic() < self._read_until:
                    return False
                self.counts.findings.add(
                    f"stalled: {who} is at {reached[partition]} of {end} in partition "
                    f"{partition}, {READ_WITHIN:g} s after the last write"
                )
        return True

    # -- the share group

    async def _share(self) -> None:
        """Write jobs, and check what has become of them while the workers are busy with others."""
        async with pegel.AsyncClient(self._bootstrap, **access()) as client:
            workers = new_workers(client, JOBS, PARTITIONS, f"{JOBS}-workers", "soak")
            await workers.prepare(TIMEOUT)
            working = asyncio.create_task(workers.work())
            written = done = 0  # in each partition
            try:
                async with client.producer(acks="all", delivery_timeout=TIMEOUT) as producer:
                    while not self._ends.is_set():
                        judge_at = time.monotonic() + JUDGED_EVERY
                        while time.monotonic() < judge_at and not self._ends.is_set():
                            values = [b"%d" % (written + n) for n in range(JOBS_AT_ONCE)]
                            for partition in range(PARTITIONS):
                                await producer.send_many(JOBS, values, partition=partition)
                            written += len(values)
                            await self._paced(1.0)
                        done = await self._judge(workers, done, written)
                until = time.monotonic() + READ_WITHIN
                while done < written:
                    if time.monotonic() > until:
                        self.counts.findings.add(
                            f"stalled: the share group is at {done} of {written}, "
                            f"{READ_WITHIN:g} s after the last write"
                        )
                        return
                    done = await self._judge(workers, done, written)
                    await asyncio.sleep(0.2)
            finally:
                await stop(working)

    async def _judge(self, workers: Workers, begin: int, end: int) -> int:
        """Check the jobs from ``begin`` to ``end``; returns up to where they are done."""
        try:
            standing = await workers.standing()
        except PegelError:  # a coordinator or a leader is being restarted
            return begin
        written = [(number, b"%d" % number) for number in range(begin, end)]
        places = [(JOBS, partition) for partition in range(PARTITIONS)]
        for finding in workers.judge(standing, dict.fromkeys(places, written)):
            self.counts.findings.add(f"jobs: {finding}")
        self.counts.jobs = workers.accepted
        return min(standing.starts.get(place, 0) for place in places)

    # -- the compacted topic

    async def _update(self, client: pegel.AsyncClient) -> None:
        number, compare_at = 0, time.monotonic() + 15.0
        async with client.producer(acks="all", delivery_timeout=TIMEOUT) as producer:
            while not self._ends.is_set():
                keys = [b"key-%d" % (n % KEYS) for n in range(number, number + BATCH)]
                values = [value_of(n) for n in range(number, number + BATCH)]
                await producer.send_many(STATE, values, keys=keys, partition=0)
                self._state.update(zip(keys, range(number, number + BATCH), strict=True))
                number += BATCH
                self.counts.updated = number
                if time.monotonic() > compare_at:
                    await self._compare(client)
                    compare_at = time.monotonic() + 60.0
                await self._paced(0.2)
        await self._compare(client)

    async def _compare(self, client: pegel.AsyncClient) -> None:
        """Read the whole topic while nobody is writing to it."""
        newest: dict[bytes, int] = {}
        place = TopicPartition(STATE, 0)
        async with client.consumer(partitions=[place], offset_reset="earliest") as consumer:
            ends = await consumer.end_offsets()
            until = time.monotonic() + READ_WITHIN
            while not consumer.reached(ends):
                batch = await consumer.next_batch(timeout=1.0)
                if batch is not None:
                    pairs = zip(batch.keys, map(number_of, batch.values), strict=True)
                    newest.update((key or b"", number) for key, number in pairs)
                elif time.monotonic() > until:
                    raise TimeoutError(f"{STATE} cannot be read to its end")
        compare_newest(self._state, newest, self.counts.findings)
        self.counts.compared += 1

    # -- short-lived topics and clients

    async def _pass_by(self) -> None:
        while not self._ends.is_set():
            name = f"soak-passing-{self.counts.passed}"
            async with pegel.AsyncClient(self._bootstrap, **access()) as client:
                make = partial(client.create_topic, name, partitions=PASSING_PARTITIONS)
                await until_done(partial(make, replication=self._replication, timeout=TIMEOUT))
                await client.send_many(name, [value_of(n) for n in range(BATCH)], timeout=TIMEOUT)
                await until_done(partial(client.delete_topic, name, timeout=TIMEOUT))
            self.counts.passed += 1
            await self._paced(5.0)


async def judged(work: Coroutine[None, None, None], findings: Findings) -> None:
    """Run a client, whose failure is a finding."""
    try:
        await work
    except (PegelError, TimeoutError) as error:
        findings.add(f"a client failed: {type(error).__name__}: {error}")


async def until_done(change: Callable[[], Awaitable[object]]) -> None:
    """Create or delete a topic whose name nobody else uses, with retries.

    A controller that is restarted may have done it without responding: the retry then finds it
    done.
    """
    until = time.monotonic() + TIMEOUT
    while True:
        try:
            await change()
        except (TopicExistsError, TopicNotFoundError):
            return
        except PegelError as error:
            if not error.retriable or time.monotonic() > until:
                raise
            await asyncio.sleep(0.5)
        else:
            return
