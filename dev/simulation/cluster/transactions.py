"""Transactional clients under faults, and the check of their results.

Members of one group copy what is written to ``main`` into the partitions of ``out``. In some seeds,
two of them share a transactional id during the faults, so that each fences the other.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from random import Random

import pegel
from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.workload import MAIN
from pegel.admin.types import ConfigResourceType
from pegel.errors import PegelError, TransactionAbortedError
from pegel.testing.atomicity import Ledger, Transaction, TransactionOutcome, judge
from pegel.testing.delivery import Place
from pegel_broker.coordinator.runtime.kinds import GROUPS, TRANSACTIONS
from pegel_broker.coordinator.transaction.level import supported_features

OUT, OUT_PARTITIONS = "out", 2
COPIERS = "copiers"
SHARE = 0.25  # of the seeds
# Seconds; a client that dies during a transaction blocks the others for this long.
TIMEOUT = 4.0


def copies(seed: int) -> bool:
    """Whether the seed has transactions; none has while brokers do not support them."""
    return bool(supported_features()) and Random(f"{seed}-copies").random() < SHARE


class _ChangedMind(Exception):
    """Raised in the middle of a transaction, to abort it."""


class Copying:
    """All transactional activity of one seed."""

    topics = frozenset({MAIN, OUT, GROUPS.topic, TRANSACTIONS.topic})

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.ledger = Ledger()
        self.random = Random(f"{cluster.seed}-transactions")

    async def prepare(self, client: pegel.AsyncClient) -> None:
        """Create topics, including those of the coordinators, that lose nothing with one disk."""
        config: dict[str, int] = {"min.insync.replicas": 2, "message.timestamp.after.max.ms": 2**62}
        await client.create_topic(OUT, partitions=OUT_PARTITIONS, replication=3, config=config)
        async with client.producer(transactional_id="first"):  # creates the coordinator's topic
            pass
        await client.admin.group_offsets(COPIERS, missing_ok=True, timeout=10.0)
        for kind in (GROUPS, TRANSACTIONS):
            await client.admin.alter_config(
                ConfigResourceType.TOPIC, kind.topic, {"min.insync.replicas": 2}, timeout=10.0
            )

    async def copy(self, client: pegel.AsyncClient, name: str, transactional_id: str) -> None:
        """Copy with a succession of consumers and producers, each of which lives for a while.

        A client that shares another one's id stops after the faults: otherwise, neither would make
        progress.
        """
        cluster, r = self.cluster, Random(f"{self.cluster.seed}-{name}")
        loop, lives = asyncio.get_running_loop(), 0
        while not (cluster.work_ends or (cluster.healed and transactional_id != name)):
            lives += 1
            until = loop.time() + (1000.0 if cluster.healed else r.choice((3.0, 8.0, 1000.0)))
            try:
                async with (
                    client.consumer(
                        MAIN,
                        group=COPIERS,
                        offset_reset="earliest",
                        commit="manual",
                        isolation="read_committed",
                        max_wait=1.0,
                        session_timeout=6.0,
                        heartbeat_interval=0.5,
                    ) as consumer,
                    client.producer(
                        transactional_id=transactional_id,
                        transaction_timeout=TIMEOUT,
                        delivery_timeout=8.0,
                    ) as producer,
                ):
                    self._begin(producer)
                    number = 0
                    while loop.time() < until and not cluster.work_ends:
                        if cluster.healed and transactional_id != name:
                            break
                        batch = await consumer.next_batch(timeout=1.0)
                        if batch is not None:
                            number += 1
                            one = self.ledger.begin(f"{name}/{lives}/{number}")
                            one.read = {(batch.topic, batch.partition): list(batch.offsets)}
                            await self._copy_batch(producer, consumer, one, r)
            except (PegelError, TimeoutError) as error:
                cluster.note(f"{name}: {type(error).__name__} {error}")
                await asyncio.sleep(0.2 + 2.0 * r.random())

    def _begin(self, producer: pegel.AsyncProducer) -> None:
        """From now on, nothing may be written with an older epoch."""
        assert producer._transactor is not None
        producer_id, epoch = producer._transactor._core.identity
        epochs = self.cluster.producer_epochs
        epochs[producer_id] = max(epoch, epochs.get(producer_id, -1))

    async def _copy_batch(
        self,
        producer: pegel.AsyncProducer,
        consumer: pegel.AsyncConsumer,
        one: Transaction,
        r: Random,
    ) -> None:
        one.outcome = TransactionOutcome.ABORTED  # until a commit is requested
        try:
            async with producer.transaction(consumer):
                for partition in r.sample(range(OUT_PARTITIONS), r.randint(1, OUT_PARTITIONS)):
                    values = [
                        f"{one.name}/{partition}/{n}".encode() for n in range(r.randint(1, 3))
                    ]
                    one.written.update(dict.fromkeys(values, (OUT, partition)))
                    await producer.send_many(OUT, values, partition=partition)
                trouble = 1.0 if self.cluster.healed else r.random()
                if trouble < 0.15:
                    raise _ChangedMind
                if trouble < 0.2:
                    await asyncio.sleep(1.5 * TIMEOUT)
                one.outcome = TransactionOutcome.UNKNOWN
            one.outcome = TransactionOutcome.COMMITTED
            self._begin(producer)
        except TransactionAbortedError:
            one.outcome = TransactionOutcome.ABORTED
        except _ChangedMind:
            pass

    async def read(self, client: pegel.AsyncClient, name: str, restart_every: float) -> None:
        """Read committed records as they arrive."""
        cluster, r = self.cluster, Random(f"{self.cluster.seed}-{name}")
        loop = asyncio.get_running_loop()
        places = [(OUT, p) for p in range(OUT_PARTITIONS)]
        while not cluster.work_ends:
            until = loop.time() + restart_every * (0.5 + r.random())
            parts: dict[Place, list[tuple[int, bytes]]] = {place: [] for place in places}
            for place, part in parts.items():
                self.ledger.reads[name, place].append(part)
            try:
                async with client.consumer(
                    partitions=places,
                    offset_reset="earliest",
                    isolation="read_committed",
                    max_wait=1.0,
                ) as reader:
                    while loop.time() < until and not cluster.work_ends:
                        batch = await reader.next_batch(timeout=1.0)
                        if batch is not None:
                            read = zip(batch.offsets, batch.values, strict=True)
                            parts[batch.topic, batch.partition].extend(read)  # type: ignore[arg-type]
            except (PegelError, TimeoutError) as error:
                cluster.note(f"{name}: {type(error).__name__}")
                await asyncio.sleep(0.1)

    def start(self) -> list[asyncio.Task[None]]:
        """Start two copiers, possibly with the same transactional id, and two consumers."""
        r, cluster = self.random, self.cluster
        other = r.choice(("copier-1", "copier-2"))
        tasks = []
        for number, transactional_id in ((1, "copier-1"), (2, other)):
            loop, client, _ = cluster.client(f"work-{number}")
            tasks.append(loop.start(self.copy(client, f"copier-{number}", transactional_id)))
        for name, restart_every in (("steady", 1000.0), ("anew", 4.0)):
            loop, client, _ = cluster.client("work-1")
            tasks.append(loop.start(self.read(client, name, restart_every)))
        return tasks

    def behind(self, ends: Mapping[Place, int]) -> list[str]:
        """What existed when the faults ended, and is not yet copied or read."""
        found = []
        for place, end in ends.items():
            done = [
                offset
                for one in self.ledger.transactions
                if one.outcome is TransactionOutcome.COMMITTED
                for offset in one.read.get(place, ())[-1:]
            ]
            if place[0] == MAIN and max(done, default=-1) + 1 < end:
                copied = max(done, default=-1) + 1
                found.append(f"of {place[0]}-{place[1]} is copied {copied} of {end}")
        return found

    def open_partitions(self) -> list[str]:
        """Partitions with an open transaction, or one whose marker is not committed."""
        found, image = [], self.cluster.image()
        for n, replica in self.cluster.replica():
            core, log = replica.core, replica.log
            state = image.partition(core.topic, core.partition)
            # A broken node may still consider itself the leader.
            leads = core.topic in self.topics and state is not None and state.leader == n
            if leads and log.last_stable_offset(core.high_watermark) < core.high_watermark:
                found.append(replica.name)
        return found

    async def finish(self, client: pegel.AsyncClient) -> None:
        """Add all committed records, from the log start to the end, to the ledger."""
        places = [(OUT, p) for p in range(OUT_PARTITIONS)]
        for place in places:
            self.ledger.final[place] = []
        async with client.consumer(
            partitions=places, offset_reset="earliest", isolation="read_committed"
        ) as reader:
            ends = await reader._readable_ends()
            while not reader.reached(ends):
                batch = await reader.next_batch(timeout=2.0)
                if batch is not None:
                    final = self.ledger.final[batch.topic, batch.partition]
                    final.extend(zip(batch.offsets, batch.values, strict=True))  # type: ignore[arg-type]
        offsets = await client.admin.group_offsets(COPIERS, missing_ok=True, timeout=20.0)
        for place, committed in offsets.items():
            self.ledger.group_final[place.topic, place.partition] = committed.offset

    def judge(self) -> None:
        for line in judge(self.ledger).lines:
            self.cluster.fail(f"transactions: {line}")
