"""Transactions of a round: copies what plain producers write to its topic, exactly once.

The members of one group read the topic and write to another one, which also has plain producers and
read_committed consumers. Some transactions are aborted on purpose, and members restart from time to
time. ``pegel.testing.atomicity`` checks that each transaction is visible completely or not at all,
and that each record of the round's topic was processed by a visible one.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Coroutine
from random import Random

import pegel
from pegel.errors import PegelError, TransactionAbortedError
from pegel.testing.atomicity import Ledger, Transaction, TransactionOutcome, judge
from pegel.testing.delivery import Place
from pegel_bench.chaos.background import Background
from pegel_bench.chaos.finding import Finding
from pegel_bench.load.access import access

MEMBERS = 2
DELIVERY_TIMEOUT = 20.0
# Seconds; a producer that dies during a transaction blocks read_committed consumers for this long.
TRANSACTION_TIMEOUT = 10.0
SESSION_TIMEOUT = 6.0
PLAIN_PAUSE = 0.05
MOST_IN_ONE = 200
# Time limit after the last fault for copying and reading everything.
COPIED_WITHIN = 60.0
LIFE = (2.0, 15.0)


def transactional_id(topic: str, member: int = 0) -> str:
    return f"{topic}-copier-{member}"


class _ChangedMindError(Exception):
    """Raised in the middle of a transaction, to abort it."""


class TransactionalCopy(Background):
    """The members that copy a round's topic in transactions.

    ``rest``: seconds to pause after each transaction; it may be changed at any time.
    """

    settles_within = COPIED_WITHIN

    def __init__(
        self, bootstrap: str, topic: str, partitions: int, seed: str, rest: float = 0.0
    ) -> None:
        super().__init__()
        self.ledger = Ledger()
        self._bootstrap, self._source, self.target = bootstrap, topic, self.target_of(topic)
        self._partitions, self._seed, self.rest = partitions, seed, rest
        self._places: list[Place] = [(self.target, partition) for partition in range(partitions)]

    @staticmethod
    def target_of(topic: str) -> str:
        return f"{topic}-copies"

    @property
    def committed(self) -> int:
        """Number of committed transactions."""
        return sum(one.outcome is TransactionOutcome.COMMITTED for one in self.ledger.transactions)

    async def _run(self) -> None:
        async with pegel.AsyncClient(self._bootstrap, **access()) as client:
            works: list[Coroutine[None, None, None]] = [
                *(self._copy(client, member) for member in range(MEMBERS)),
                self._write(client),
                self._read(client, "steady", 1e9),
                self._read(client, "anew", 4.0),
            ]
            tasks = [asyncio.create_task(work) for work in works]
            await self._until_ends()
            await self._until_copied(client)
            self._is_over = True
            await asyncio.gather(*tasks)

    async def _until_copied(self, client: pegel.AsyncClient) -> None:
        """Wait until the group has committed everything that was written to the topic."""
        until = time.monotonic() + COPIED_WITHIN
        left = "the end of the topic is not known"
        while left:
            with contextlib.suppress(PegelError, TimeoutError):
                left = ""
                committed = await self._committed(client)
                async with client.consumer(partitions=self._sources()) as consumer:
                    for place, end in (await consumer.end_offsets()).items():
                        done = committed.get((place.topic, place.partition), 0)
                        if done < end:
                            left = f"{place.topic}-{place.partition} is copied to {done} of {end}"
            if left:
                if time.monotonic() > until:
                    self.failed = f"{left}, {COPIED_WITHIN:g} s after the last record"
                    return
                await asyncio.sleep(0.2)

    def _sources(self) -> list[Place]:
        return [(self._source, partition) for partition in range(self._partitions)]

    async def _committed(self, client: pegel.AsyncClient) -> dict[Place, int]:
        offsets = await client.admin.group_offsets(self._source, missing_ok=True)
        return {(place.topic, place.partition): found.offset for place, found in offsets.items()}

    # -- producers

    async def _copy(self, client: pegel.AsyncClient, member: int) -> None:
        """Copy with a succession of consumers and producers, each of which lives for a while."""
        random, lives = Random(f"{self._seed}-{member}"), 0
        while not self._is_over:
            lives += 1
            until = time.monotonic() + random.uniform(*LIFE)
            try:
                async with (
                    client.producer(
                        transactional_id=transactional_id(self._source, member),
                        transaction_timeout=TRANSACTION_TIMEOUT,
                        delivery_timeout=DELIVERY_TIMEOUT,
                    ) as producer,
                    client.consumer(
                        self._source,
                        group=self._source,
                        offset_reset="earliest",
                        isolation="read_committed",
                        session_timeout=SESSION_TIMEOUT,
                    ) as consumer,
                ):
                    number = 0
                    # Once nobody else writes, leaving would only delay the others.
                    while not self._is_over and (time.monotonic() < until or self._ends.is_set()):
                        batch = await consumer.next_batch(timeout=0.2)
                        if batch is not None:
                            number += 1
                            one = self.ledger.begin(f"{member}/{lives}/{number}")
                            await self._copy_some(producer, consumer, batch, one, random)
                            await asyncio.sleep(self.rest)
            except (PegelError, TimeoutError):  # left to the final check
                await asyncio.sleep(random.uniform(0.05, 0.5))

    async def _copy_some(
        self,
        producer: pegel.AsyncProducer,
        consumer: pegel.AsyncConsumer,
        first: pegel.ConsumerBatch,
        one: Transaction,
        random: Random,
    ) -> None:
        """Run a transaction with this batch, and with whatever else has arrived."""
        one.outcome = TransactionOutcome.ABORTED  # until a commit is requested
        batch: pegel.ConsumerBatch | None = first
        count = 0
        try:
            async with producer.transaction(consumer):
                while batch is not None:
                    one.read.setdefault((batch.topic, batch.partition), []).extend(batch.offsets)
                    count += len(batch)
                    batch = await consumer.next_batch(timeout=0) if count < MOST_IN_ONE else None
                for partition in range(self._partitions):
                    values = [f"{one.name}/{partition}/{n}".encode() for n in range(3)]
                    one.written.update(dict.fromkeys(values, (self.target, partition)))
                    await producer.send_many(self.target, values, keys=values, partition=partition)
                if random.random() < 0.1:
                    raise _ChangedMindError
                one.outcome = TransactionOutcome.UNKNOWN
            one.outcome = TransactionOutcome.COMMITTED
        except TransactionAbortedError:
            one.outcome = TransactionOutcome.ABORTED
        except _ChangedMindError:
            pass

    async def _write(self, client: pegel.AsyncClient) -> None:
        """Write to the same topic without transactions; each record counts as a transaction."""
        number = 0
        async with client.producer(acks="all", delivery_timeout=DELIVERY_TIMEOUT) as producer:
            while not self._ends.is_set():
                one = self.ledger.begin(f"plain/{number}")
                partition = number % self._partitions
                value = one.name.encode()
                one.written[value] = (self.target, partition)
                one.outcome = TransactionOutcome.UNKNOWN
                with contextlib.suppress(PegelError, TimeoutError):
                    await producer.send(self.target, value, key=value, partition=partition)
                    one.outcome = TransactionOutcome.COMMITTED
                number += 1
                await asyncio.sleep(max(PLAIN_PAUSE, self.rest))

    # -- consumers

    async def _read(self, client: pegel.AsyncClient, name: str, restart_every: float) -> None:
        while not self._is_over:
            until = time.monotonic() + restart_every
            parts: dict[Place, list[tuple[int, bytes]]] = {place: [] for place in self._places}
            for place, part in parts.items():
                self.ledger.reads[name, place].append(part)
            with contextlib.suppress(PegelError, TimeoutError):
                async with client.consumer(
                    partitions=self._places, offset_reset="earliest", isolation="read_committed"
                ) as consumer:
                    while time.monotonic() < until and not self._is_over:
                        batch = await consumer.next_batch(timeout=0.2)
                        if batch is not None:
                            read = zip(batch.offsets, batch.values, strict=True)
                            parts[batch.topic, batch.partition] += ((o, v or b"") for o, v in read)

    # -- verdict

    def findings(self, *, deletes_old: bool) -> list[Finding]:
        """Violated guarantees. ``deletes_old``: records may have been deleted before being read.

        Raises:
            PegelError: the copies cannot be read to the end.
        """
        asyncio.run(self._read_everything())
        if deletes_old:
            return []
        return [Finding("transactions", line) for line in judge(self.ledger).lines]

    async def _read_everything(self) -> None:
        final = self.ledger.final = {place: [] for place in self._places}
        async with (
            pegel.AsyncClient(self._bootstrap, **access()) as client,
            client.consumer(
                partitions=self._places, offset_reset="earliest", isolation="read_committed"
            ) as reader,
        ):
            until = time.monotonic() + COPIED_WITHIN
            async with client.consumer(partitions=self._places) as other:
                # Not the reader's ends: committed transactions may still wait for their markers.
                ends = await other.end_offsets()
            while not reader.reached(ends):
                batch = await reader.next_batch(timeout=0.2)
                if batch is not None:
                    read = zip(batch.offsets, batch.values, strict=True)
                    final[batch.topic, batch.partition] += ((o, v or b"") for o, v in read)
                elif time.monotonic() > until:
                    raise PegelError(f"{self.target} cannot be read to its end")
            self.ledger.group_final = await self._committed(client)
