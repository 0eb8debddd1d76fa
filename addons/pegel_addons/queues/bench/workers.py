"""Workers of a share group, and what the brokers told them of each job.

They are ordinary queues of Pegel's client. They come and go, give some jobs back, and never do some
others, which the group therefore gives up after the last delivery. The judge is that of the pytest
fixture.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from random import Random
from typing import Any

import pegel
from pegel.admin.types import ConfigResourceType
from pegel.errors import PegelError
from pegel.protocol.messages.share_fetch import ShareFetchRequest
from pegel.protocol.record_batch import Record
from pegel.protocol.schema import Message
from pegel.queues.job import Job, Outcome
from pegel.queues.offsets import share_positions
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.testing.delivery import Place
from pegel.types import TopicPartition
from pegel_addons.fixture.suite.messages.events import Acquire, Event, Exchange, Log, Settle
from pegel_addons.fixture.suite.messages.shares import told
from pegel_addons.fixture.suite.verdicts.jobs import Jobs
from pegel_bench.load.workers import GroupPosition

WORKERS = 3
PREFETCH = 50
LIMIT = 5
SETTINGS = {
    "share.auto.offset.reset": "earliest",
    "share.delivery.count.limit": str(LIMIT),
    # The shortest one: jobs of a worker that nobody can reach do not keep the others waiting.
    "share.record.lock.duration.ms": "15000",
}
ASK_TIMEOUT = 10.0
LIFE = (2.0, 15.0)
# Of the jobs, those that are given back once or more, and those that are never done.
GIVEN_BACK = 0.02
NEVER_DONE = 200


class QueueWorkers:
    """The workers of one group on one topic; they share a client.

    Attributes:
        accepted: how many jobs the brokers have confirmed as done.
    """

    def __init__(
        self, client: pegel.AsyncClient, topic: str, partitions: int, group: str, seed: str
    ) -> None:
        self.accepted = 0
        self._client, self._topic, self._group, self._seed = client, topic, group, seed
        self._places = [TopicPartition(topic, partition) for partition in range(partitions)]
        self._events: list[Acquire | Settle] = []
        self._unheard: list[float] = []
        self._asking: dict[int, Message] = {}  # requests without a response so far
        # Everything before these offsets is done and forgotten; since when that is known.
        self._floors: dict[Place, tuple[int, float]] = {}
        self._stale: list[str] = []
        self._judged = 0.0
        self._pool = client._cluster.pool
        self._pool_ask = self._pool.ask
        self._pool.ask = self._ask  # type: ignore[method-assign]

    async def prepare(self, timeout: float) -> None:
        """Choose the settings of the group. Raises PegelError."""
        await self._client.admin.alter_config(
            ConfigResourceType.GROUP, self._group, SETTINGS, timeout=timeout
        )

    async def work(self) -> None:
        """Run all workers until this is cancelled."""
        # Warnings that work came too late are expected here, and the judge knows.
        logging.getLogger("pegel.consumer").addHandler(logging.NullHandler())
        await asyncio.gather(*(self._work(Random(f"{self._seed}-{n}")) for n in range(WORKERS)))

    async def _work(self, random: Random) -> None:
        """Run one worker after another. Each stops during a job, so that another gets the job."""
        while True:
            with contextlib.suppress(PegelError, TimeoutError):
                async with (
                    time_limit(random.uniform(*LIFE)),
                    self._client.queue(self._topic, group=self._group, prefetch=PREFETCH) as queue,
                ):
                    async for job in queue:
                        if _is_never_done(job) or random.random() < GIVEN_BACK:
                            job.release()
            await asyncio.sleep(random.uniform(0.05, 0.5))

    # -- what the brokers say

    async def _ask(
        self, endpoint: Any, request: Message, response_type: Any, **options: Any
    ) -> Any:
        """As that of the connection pool, which it replaces."""
        if isinstance(request, ShareFetchRequest):
            # If that fails, the request is not sent, and no job can have been delivered.
            _, options["timeout"] = await self._pool.reach(
                endpoint, options["purpose"], timeout=options["timeout"]
            )
        asked, answer = time.monotonic(), None
        self._asking[id(request)] = request
        try:
            answer = await self._pool_ask(endpoint, request, response_type, **options)
        finally:
            del self._asking[id(request)]
            self._hear(request, answer, asked)
        return answer

    def _hear(self, request: Message, answer: Message | None, asked: float) -> None:
        now = time.monotonic()
        if answer is None and isinstance(request, ShareFetchRequest):
            self._unheard.append(now)
        for event in self._events_of(request, answer, now):
            if isinstance(event, Acquire):
                # The leader has decided some time after the request; the response may be late.
                self._events.append(replace(event, at=asked))
                floor, since = self._floors.get(event.place, (0, now))
                if event.first < floor and asked > since:
                    self._stale.append(
                        f"again: {event.place[0]}-{event.place[1]}: the job at {event.first} was "
                        f"delivered after everything before {floor} was done"
                    )
            elif isinstance(event, Settle):
                self._events.append(event)
                if event.outcome is Outcome.ACCEPT and not event.error:
                    self.accepted += len(event.offsets())

    def _events_of(self, request: Message, answer: Message | None, at: float) -> Iterator[Event]:
        names = self._client._cluster.metadata.view.names_by_id
        member = getattr(request, "member_id", None) or ""  # the workers share their client id
        exchange = Exchange(at, member, 0, request, answer)
        return told(exchange, self._group, lambda topic_id: names.get(topic_id, ""))

    # -- verdict

    async def standing(self) -> GroupPosition:
        """Raises PegelError."""
        admin = self._client.admin
        # The ends first: what is done by then may only be more.
        ends = await admin.list_offsets(dict.fromkeys(self._places, -1), timeout=ASK_TIMEOUT)
        starts = await share_positions(
            self._client._cluster, self._group, ASK_TIMEOUT, self._places
        )
        topic = await admin.describe_topic(self._topic, timeout=ASK_TIMEOUT)
        return GroupPosition(
            time.monotonic(),
            {place: ends[place].offset for place in self._places},
            {place: position.start for place, position in starts.items()},
            {(self._topic, part.partition): part.leader_epoch for part in topic.partitions},
        )

    def judge(
        self, standing: GroupPosition, logs: Mapping[Place, Sequence[tuple[int, bytes]]]
    ) -> list[str]:
        """Broken promises so far; ``logs`` has the offsets and values of all jobs until then.

        What is done is forgotten: if it comes again, the next call tells.
        """
        known = {
            place: Log(0, [r for r in _records(log) if r.offset >= self._floor(place)])
            for place, log in logs.items()
        }
        starts = {(self._group, place): start for place, start in standing.starts.items()}
        # What is said with a request for jobs counts at once, and is answered with the next jobs.
        now, asking = time.monotonic(), list(self._asking.values())
        said = [event for request in asking for event in self._events_of(request, None, now)]
        waiting = [now for request in asking if isinstance(request, ShareFetchRequest)]
        events = sorted([*self._events, *said], key=lambda event: event.at)
        jobs = Jobs(events, known, starts)
        found = [*self._stale, *jobs.broken(LIMIT, standing.epochs, [*self._unheard, *waiting])]
        self._stale.clear()
        self._floors = {place: (start, standing.at) for place, start in standing.starts.items()}
        self._events = [e for e in self._events if e.last >= self._floor(e.place)]
        self._unheard = [at for at in self._unheard if at > self._judged]
        self._judged = standing.at
        return found

    def _floor(self, place: Place) -> int:
        return self._floors.get(place, (0, 0.0))[0]


def _is_never_done(job: Job) -> bool:
    return job.offset % NEVER_DONE == NEVER_DONE - 1


def _records(log: Sequence[tuple[int, bytes]]) -> Iterator[Record]:
    for offset, value in log:
        yield Record(offset, 0, None, value, ())
