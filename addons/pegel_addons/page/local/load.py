"""A test load that shows how failures affect producers.

It writes a small, numbered record every few milliseconds, and remembers which ones were
acknowledged, so that users can check afterwards whether any of them is missing.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TypedDict

from pegel import AsyncClient
from pegel.cluster.list_offsets import LATEST
from pegel.errors import PegelError
from pegel.producer.producer import Producer
from pegel.runtime import Clock
from pegel.runtime.scheduling.timeouts import end_tasks, time_limit
from pegel.text.parsing.ack_modes import parse_acks
from pegel.types import TopicPartition
from pegel_tools.balance.execution import cordoned_brokers

TOPIC = "try-it"
PARTITION = TopicPartition(TOPIC, 0)
_INTERVAL = 0.005
_WAITING_MAX = 4_000
# Each point of the chart covers this many milliseconds; two minutes are kept.
STEP_MS, _POINTS = 100, 1_200
_TIMEOUT = 15.0
# A broker starts in one or two seconds; one that is dead does not hold up the lesson for long.
_STARTING_SECONDS = 3.0
# Acknowledgement times to remember: most of a minute, enough for an election.
_HEARD_MAX = 10_000
# The load stops after this many seconds without viewers, as it fills the disk.
UNSEEN_MAX = 600.0


class LoadCounts(TypedDict):
    """The records of the test load. ``lost``: acknowledged records that no longer exist."""

    acknowledged: int
    found: int
    lost: int


class ProbeLoad:
    """Writes records steadily, and counts how many of them can be read back.

    ``open_client`` is called when the load is first started. Raises PegelError.
    """

    def __init__(self, open_client: Callable[[], AsyncClient], clock: Clock) -> None:
        self._open_client, self._clock = open_client, clock
        self._client: AsyncClient | None = None
        self._task: asyncio.Task[None] | None = None
        self._sending: set[asyncio.Task[None]] = set()
        self.acks = "all"
        self.points: deque[list[int]] = deque(maxlen=_POINTS)  # [time, acknowledged, failed]
        # Wall clock times of the first acknowledgements since ``listen_anew``.
        self.acknowledged_ms: list[int] = []
        # One byte for each record of this run, 1 if acknowledged; small, as a run may last for
        # days.
        self._marks = bytearray()
        self._run_name = b""
        self._seen_at = 0.0

    @property
    def is_on(self) -> bool:
        return self._task is not None and not self._task.done()

    def listen_anew(self) -> None:
        """Start a new list of acknowledgements, before something is done to a node."""
        self.acknowledged_ms = []

    def on_look(self) -> None:
        """The page has a viewer."""
        self._seen_at = self._clock.monotonic()

    async def start(self, acks: str) -> None:
        """Start over, with a topic that contains only this load."""
        await self.stop()
        client = self._connected()
        admin = client.admin
        brokers = await self._brokers(client)
        known = {t.name: t for t in await admin.list_topics(timeout=_TIMEOUT)}
        wanted = min(3, len(brokers))
        if TOPIC not in known:
            await admin.create_topic(TOPIC, partitions=1, replication=wanted, timeout=_TIMEOUT)
        elif known[TOPIC].replication < wanted:  # it was created while a broker was missing
            held = list(known[TOPIC].partitions[0].replicas)
            more = [broker for broker in brokers if broker not in held]
            replicas = [*held, *more][:wanted]
            await admin.alter_reassignments({PARTITION: replicas}, timeout=_TIMEOUT)
        self.acks, self._marks = acks, bytearray()
        self._run_name = b"%x" % self._clock.wall_ms()
        self.on_look()
        self._task = asyncio.create_task(self._run(client), name="load")

    async def _brokers(self, client: AsyncClient) -> list[int]:
        """Live brokers; waits a moment for one that is starting."""
        until = self._clock.monotonic() + _STARTING_SECONDS
        while True:
            cluster = await client.admin.describe_cluster(timeout=_TIMEOUT)
            cordoned = await cordoned_brokers(client.admin, _TIMEOUT)
            staying = [b for b in cluster.brokers if b.node_id not in cordoned]
            live = [b.node_id for b in staying if not b.fenced]
            if len(live) >= min(3, len(staying)) or self._clock.monotonic() > until:
                return live
            await asyncio.sleep(_STARTING_SECONDS / 20)

    async def stop(self) -> None:
        """Records in flight may still be acknowledged."""
        task, self._task = self._task, None
        if task is not None:
            await end_tasks([task])

    async def count(self) -> LoadCounts:
        """Read all records, and check whether the acknowledged ones are among them."""
        run, acknowledged = self._run_name, bytes(self._marks)
        found = bytearray(len(acknowledged))
        client = self._connected()
        ends = await client.admin.list_offsets({PARTITION: LATEST}, timeout=_TIMEOUT)
        async with (
            client.consumer(partitions=[PARTITION], offset_reset="earliest") as consumer,
            time_limit(4 * _TIMEOUT),
        ):
            while await consumer.position(PARTITION) < ends[PARTITION].offset:
                batch = await consumer.next_batch(timeout=1.0)
                if batch is not None:
                    for value in batch.values:
                        name, _, number = (value or b"").partition(b"-")
                        if name == run and int(number) < len(found):
                            found[int(number)] = 1
        marks, there = int.from_bytes(acknowledged), int.from_bytes(found)
        return LoadCounts(
            acknowledged=marks.bit_count(),
            found=(marks & there).bit_count(),
            lost=(marks & ~there).bit_count(),
        )

    async def close(self) -> None:
        await self.stop()
        await end_tasks(self._sending)
        client, self._client = self._client, None
        if client is not None:
            await client.close()

    def _connected(self) -> AsyncClient:
        if self._client is None:
            self._client = self._open_client()
        return self._client

    async def _run(self, client: AsyncClient) -> None:
        producer = client.producer(acks=parse_acks(self.acks), idempotent=self.acks == "all")
        run, marks = self._run_name, self._marks
        try:
            while self._clock.monotonic() < self._seen_at + UNSEEN_MAX:
                if len(self._sending) < _WAITING_MAX:
                    task = asyncio.create_task(self._send(producer, run, marks, len(marks)))
                    marks.append(0)
                    self._sending.add(task)
                    task.add_done_callback(self._sending.discard)
                self._point()
                await asyncio.sleep(_INTERVAL)
        finally:
            with suppress(PegelError, TimeoutError):
                await _within(producer.close())

    async def _send(self, producer: Producer, run: bytes, marks: bytearray, number: int) -> None:
        try:
            await producer.send(TOPIC, b"%b-%d" % (run, number))
        except PegelError:
            self._point()[2] += 1
            return
        if len(self.acknowledged_ms) < _HEARD_MAX:
            self.acknowledged_ms.append(self._clock.wall_ms())
        marks[number] = 1
        self._point()[1] += 1

    def _point(self) -> list[int]:
        """The current point of the chart."""
        at = self._clock.wall_ms() // STEP_MS * STEP_MS
        if not self.points or self.points[-1][0] != at:
            self.points.append([at, 0, 0])
        return self.points[-1]


async def _within(work: Awaitable[None]) -> None:
    async with time_limit(_TIMEOUT):
        await work
