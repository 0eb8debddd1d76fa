"""The churn of a shared cluster: topics and consumers come and go beside busy partitions."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Coroutine, Iterator
from functools import partial

import pegel
from pegel.errors import PegelError
from pegel_bench.load.access import access
from pegel_bench.soak.load import MIB, READ_WITHIN, TIMEOUT, Counts, judged, until_done

BUSY, BUSY_PARTITIONS = "soak-busy", 100
BUSY_RECORD, BUSY_PAUSE = bytes(1000), 0.2  # for each partition
# Each short-lived topic comes with two consumers: a group's member, and a reader of the busy topic.
TOPIC_PARTITIONS = 20
TOPICS_AT_ONCE = 20
REPLAY_PAUSE, POLL_PAUSE = 120.0, 5.0


class Churn:
    """Creates and deletes ``partitions`` partitions, evenly spread over at least ``seconds``."""

    def __init__(
        self, bootstrap: str, replication: int, partitions: int, seconds: float, counts: Counts
    ) -> None:
        self._bootstrap, self._replication = bootstrap, replication
        self._topics = -(-partitions // TOPIC_PARTITIONS)
        self._seconds = seconds
        self._counts = counts
        self._last_event = 0

    async def run(self) -> None:
        """Return when all partitions are deleted. Failures are findings."""
        await judged(self._run(), self._counts.findings)

    async def _run(self) -> None:
        async with self._client() as client, asyncio.TaskGroup() as tasks:

            def start(work: Coroutine[None, None, None]) -> asyncio.Task[None]:
                return tasks.create_task(judged(work, self._counts.findings))

            await start(self._create(client, BUSY, BUSY_PARTITIONS))
            beside = [start(work(client)) for work in (self._write, self._replay, self._poll)]
            numbers, began = iter(range(self._topics)), time.monotonic()
            await asyncio.wait(
                [start(self._pass_by(client, numbers, began)) for _ in range(TOPICS_AT_ONCE)]
            )
            for task in beside:
                task.cancel()
            start(self._find_fenced(client))

    def _client(self) -> pegel.AsyncClient:
        return pegel.AsyncClient(self._bootstrap, **access())

    async def _create(self, client: pegel.AsyncClient, name: str, partitions: int) -> None:
        create = partial(client.create_topic, name, partitions=partitions, timeout=TIMEOUT)
        config = {"retention.bytes": MIB, "segment.bytes": MIB // 4} if name == BUSY else None
        await until_done(partial(create, replication=self._replication, config=config))

    # -- what comes and goes

    async def _pass_by(
        self, client: pegel.AsyncClient, numbers: Iterator[int], began: float
    ) -> None:
        for number in numbers:
            await asyncio.sleep(began + number * self._seconds / self._topics - time.monotonic())
            name = f"soak-churn-{number}"
            await self._create(client, name, TOPIC_PARTITIONS)
            async with self._client() as visitor:
                await visitor.send(name, b"record", timeout=TIMEOUT)
                await self._read_once(visitor.consumer(name, group=name, offset_reset="earliest"))
                await self._read_once(visitor.consumer(BUSY))
            await until_done(partial(client.delete_topic, name, timeout=TIMEOUT))
            self._counts.deleted_partitions += TOPIC_PARTITIONS

    async def _read_once(self, consumer: pegel.AsyncConsumer[bytes, bytes]) -> None:
        async with consumer:
            if await consumer.next_batch(timeout=READ_WITHIN) is None:
                raise TimeoutError(f"a new consumer got no record in {READ_WITHIN:g} s")
        self._counts.consumers += 1

    # -- what stays

    async def _write(self, client: pegel.AsyncClient) -> None:
        async with client.producer(acks="all", delivery_timeout=TIMEOUT) as producer:
            while True:
                writes = [
                    producer.send(BUSY, BUSY_RECORD, partition=n) for n in range(BUSY_PARTITIONS)
                ]
                await asyncio.gather(*writes, asyncio.sleep(BUSY_PAUSE))

    async def _replay(self, client: pegel.AsyncClient) -> None:
        """Read all of the busy topic's small batches, again and again."""
        while True:
            await asyncio.sleep(min(REPLAY_PAUSE, self._seconds / 4))
            places = [(BUSY, number) for number in range(BUSY_PARTITIONS)]
            async with client.consumer(partitions=places, offset_reset="earliest") as consumer:
                ends = await consumer.end_offsets()
                while not consumer.reached(ends):
                    await consumer.next_batch(timeout=1.0)
            self._counts.replays += 1

    async def _poll(self, client: pegel.AsyncClient) -> None:
        """Ask for everything that an admin UI shows."""
        admin = client.admin
        while True:
            await self._find_fenced(client)
            # A topic or group may be deleted between two requests, or a broker may be restarting.
            with contextlib.suppress(PegelError):
                await admin.describe_cluster()
                await admin.list_topics(internal=True)
                await admin.describe_log_dirs()
                await admin.describe_topic(BUSY, offsets=True)
                groups = [listing.group for listing in await admin.list_groups()]
                await admin.describe_groups(groups)
                for group in groups:
                    await admin.group_offsets(group, missing_ok=True)
                self._counts.polls += 1
            await asyncio.sleep(POLL_PAUSE)

    async def _find_fenced(self, client: pegel.AsyncClient) -> None:
        while (page := await client.admin.events(after=self._last_event, timeout=TIMEOUT)).events:
            self._last_event = page.last
            for event in page.events:
                if event.kind == "broker fenced" and event.reason != "shutdown":
                    self._counts.findings.add(f"fenced: broker {event.broker} ({event.reason})")
