"""Workers of a share group (KIP-932) under faults: every record of a topic is a job.

No job is lost: it is accepted, or it gets a dead letter (KIP-1191) because it was rejected or has
failed too often. None is delivered more often than the limit allows, except that a delivery of
which the next leader has not heard does not count. What was accepted never comes again.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Mapping
from math import inf
from random import Random
from typing import TypeVar
from uuid import UUID

import pegel
from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.workload import MAIN, PARTITIONS, common_config
from pegel.admin.types import ConfigResourceType
from pegel.cluster.network.pool import Endpoint
from pegel.errors import PegelError, broker_error
from pegel.protocol import dead_letters
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import share_acknowledge as a
from pegel.protocol.messages import share_fetch as f
from pegel.protocol.schema import Message
from pegel.testing.delivery import Place

GROUP = "jobs"
WORKERS = 3
# Seeds with this remainder by eight have such a group.
REMAINDER = 5
DELIVERIES_MAX = 5
ANSWER_WITHIN = 2.0
ACCEPT, RELEASE, REJECT = 1, 2, 3
LETTERS = "dlq.jobs"
# Jobs whose offsets are multiples of this fail every time.
HOPELESS = 37

Job = tuple[int, int]  # partition, offset
M = TypeVar("M", bound=Message)


def has_jobs(seed: int) -> bool:
    return seed % 8 == REMAINDER


class Jobs:
    """``accepted``: when brokers have confirmed it. ``finished`` also has what they may know.

    ``committed`` has the highest high watermark that was ever seen, by topic id and partition.
    """

    def __init__(self, cluster: Cluster, committed: Mapping[tuple[int, int], int]) -> None:
        self.cluster = cluster
        self.committed = committed
        self.accepted: dict[Job, float] = {}
        self.finished: set[Job] = set()
        self.rejected: set[Job] = set()
        # The value in each job's dead letter, and when that was first read.
        self.letters: dict[Job, bytes | None] = {}
        self.lettered_at: dict[Job, float] = {}
        self.deliveries: Counter[Job] = Counter()
        # Releases that no broker has confirmed: the next leader may know nothing of them.
        self.unconfirmed: Counter[Job] = Counter()
        self.epochs: Counter[int] = Counter()  # the leader epoch of each partition
        # By partition, for each request without a response: it may have had any job before this.
        self.unheard: dict[int, list[int]] = {number: [] for number in range(PARTITIONS)}

    async def prepare(self, client: pegel.AsyncClient) -> None:
        config = {
            "errors.deadletterqueue.group.enable": "true",
            "min.insync.replicas": 2,
            **common_config(),
        }
        await client.create_topic(LETTERS, partitions=1, replication=3, config=config)
        settings = {
            "share.auto.offset.reset": "earliest",
            "errors.deadletterqueue.topic.name": LETTERS,
            "errors.deadletterqueue.copy.record.enable": "true",
        }
        await client.admin.alter_config(ConfigResourceType.GROUP, GROUP, settings, timeout=10.0)
        # This creates the coordinator's topic.
        await client.admin.group_offsets(GROUP, missing_ok=True, timeout=10.0)

    def start(self) -> list[asyncio.Task[None]]:
        tasks = []
        for number in range(WORKERS):
            loop, client, r = self.cluster.client(f"work-{1 + number % 2}")
            tasks.append(loop.start(self._work(client, f"worker-{number}", r)))
        loop, client, _ = self.cluster.client("work-1")
        return [*tasks, loop.start(self._read_letters(client))]

    async def _read_letters(self, client: pegel.AsyncClient) -> None:
        while not self.cluster.work_ends:
            try:
                async with client.consumer(LETTERS, offset_reset="earliest") as reader:
                    while not self.cluster.work_ends:
                        for letter in await reader.next_batch(timeout=0.5) or ():
                            told = dict(letter.headers)
                            job = int(told[dead_letters.PARTITION]), int(told[dead_letters.OFFSET])
                            self.letters[job] = letter.value
                            self.lettered_at.setdefault(job, self.cluster.now)
            except PegelError:
                await asyncio.sleep(0.1)

    async def _work(self, client: pegel.AsyncClient, name: str, r: Random) -> None:
        sessions = 0
        while not self.cluster.work_ends:
            sessions += 1
            partition = r.randrange(PARTITIONS)
            worker = Worker(self, client, f"{name}-{sessions}", partition, r)
            try:
                await worker.stay(1.0 + 4.0 * r.random())
            except (PegelError, TimeoutError) as error:
                self.cluster.note(f"{worker.name}: {type(error).__name__}")
                client._cluster.metadata.request_refresh()
                await asyncio.sleep(0.1)

    def deliver(self, job: Job, count: int, asked: float) -> None:
        """``count`` is what the leader says.

        It has decided some time after it was ``asked``. The response may come late, when the next
        leader has given the job to another worker.
        """
        where = f"job {job[1]} of {MAIN}-{job[0]}"
        if self.accepted.get(job, inf) < asked:
            self.cluster.fail(f"{where} comes again after it was accepted")
        if self.lettered_at.get(job, inf) < asked:
            self.cluster.fail(f"{where} comes again after its dead letter")
        self.deliveries[job] += 1
        # The replicas know the epoch even while no controller runs.
        known = (r.core.state.epoch for _, r in self.cluster.replica() if r.key == (MAIN, job[0]))
        self.epochs[job[0]] = max([self.epochs[job[0]], *known])
        forgotten = self.epochs[job[0]] + self.unconfirmed[job] if self.epochs[job[0]] else 0
        if count > DELIVERIES_MAX or self.deliveries[job] > DELIVERIES_MAX + forgotten:
            self.cluster.fail(f"{where} is delivered {self.deliveries[job]} times, as {count}")

    def on_unheard(self, topic_id: UUID, partition: int, wait: float) -> None:
        """A fetch has failed. A leader that has not noticed may serve it until its wait ends."""
        ends, key = self.unheard[partition], (topic_id.int, partition)
        number = len(ends)
        ends.append(self.committed.get(key, 0))

        def after_wait() -> None:
            ends[number] = self.committed.get(key, 0)

        asyncio.get_running_loop().call_later(wait, after_wait)

    def is_done(self, job: Job) -> bool:
        return job in self.finished or job in self.letters

    def judge(self) -> None:
        """Every dead letter has a reason, and the value of its job."""
        values = {
            (partition, offset): value
            for (topic, partition), records in self.cluster.history.final.items()
            if topic == MAIN
            for offset, value in records
        }
        for job, value in sorted(self.letters.items()):
            where = f"job {job[1]} of {MAIN}-{job[0]}"
            tried = self.deliveries[job] + sum(end > job[1] for end in self.unheard[job[0]])
            if job in self.accepted or (job not in self.rejected and tried < DELIVERIES_MAX):
                self.cluster.fail(f"{where} has a dead letter, but has not failed")
            if values.get(job, value) != value:
                self.cluster.fail(f"the dead letter of {where} has the value {value!r}")

    def behind(self, ends: Mapping[Place, int]) -> list[str]:
        return [
            f"job {offset} of {MAIN}-{partition} is not done"
            for (topic, partition), end in ends.items()
            if topic == MAIN
            for offset in range(end)
            if not self.is_done((partition, offset))
        ]


class Worker:
    """A share session with the leader of one partition."""

    def __init__(
        self, jobs: Jobs, client: pegel.AsyncClient, name: str, partition: int, r: Random
    ) -> None:
        self.jobs, self.client, self.name, self.partition = jobs, client, name, partition
        self.random = r
        self.epoch = 0

    async def stay(self, seconds: float) -> None:
        """Work until then; what is in progress at the end is left to others."""
        loop, metadata = asyncio.get_running_loop(), self.client._cluster.metadata
        topic = await metadata.topic(MAIN)
        leader = metadata.view.leader(MAIN, self.partition)
        if leader is None:
            raise PegelError(f"{MAIN}-{self.partition} has no leader")
        until = loop.time() + seconds
        while loop.time() < until and not self.jobs.cluster.work_ends:
            for first, last in await self._take(leader, topic.topic_id):
                if self.random.random() < 0.95:
                    (kind,) = self.random.choices([ACCEPT, RELEASE, REJECT], [85, 10, 5])
                    if any(offset % HOPELESS == 0 for offset in range(first, last + 1)):
                        kind = RELEASE
                    await self._say(leader, topic.topic_id, first, last, kind)
                else:  # The lock will expire, which is a release that nobody confirms.
                    offsets = range(first, last + 1)
                    self.jobs.unconfirmed.update((self.partition, offset) for offset in offsets)

    async def _take(self, leader: Endpoint, topic_id: UUID) -> list[tuple[int, int]]:
        topic = f.FetchTopic(
            topic_id=topic_id, partitions=[f.FetchPartition(partition_index=self.partition)]
        )
        request = f.ShareFetchRequest(
            group_id=GROUP,
            member_id=self.name,
            share_session_epoch=self.epoch,
            max_wait_ms=500,
            min_bytes=1,
            max_records=5,
            batch_size=5,
            share_acquire_mode=1,
            topics=[] if self.epoch else [topic],
        )
        asked = self.jobs.cluster.now
        try:
            response = await self._ask(leader, request, f.ShareFetchResponse)
        except PegelError:
            self.jobs.on_unheard(topic_id, self.partition, request.max_wait_ms / 1000)
            raise
        found = []
        for data in (data for topic in response.responses for data in topic.partitions):
            if data.error_code:
                raise broker_error(data.error_code, self.name)
            for acquired in data.acquired_records:
                found.append((acquired.first_offset, acquired.last_offset))
                for offset in range(acquired.first_offset, acquired.last_offset + 1):
                    self.jobs.deliver((self.partition, offset), acquired.delivery_count, asked)
        return found

    async def _say(
        self, leader: Endpoint, topic_id: UUID, first: int, last: int, kind: int
    ) -> None:
        said = a.AcknowledgementBatch(
            first_offset=first, last_offset=last, acknowledge_types=[kind]
        )
        partition = a.AcknowledgePartition(
            partition_index=self.partition, acknowledgement_batches=[said]
        )
        request = a.ShareAcknowledgeRequest(
            group_id=GROUP,
            member_id=self.name,
            share_session_epoch=self.epoch,
            topics=[a.AcknowledgeTopic(topic_id=topic_id, partitions=[partition])],
        )
        about = {(self.partition, offset) for offset in range(first, last + 1)}
        if kind == REJECT:
            self.jobs.rejected |= about
        if kind == RELEASE:
            self.jobs.unconfirmed.update(about)
        error = int(ErrorCode.REQUEST_TIMED_OUT)
        try:
            response = await self._ask(leader, request, a.ShareAcknowledgeResponse)
            error = response.responses[0].partitions[0].error_code
        finally:
            if kind == ACCEPT and error != ErrorCode.INVALID_RECORD_STATE:
                self.jobs.finished |= about
        if kind == RELEASE and not error:
            self.jobs.unconfirmed.subtract(about)
        if kind == ACCEPT and not error:
            self.jobs.accepted |= dict.fromkeys(about, self.jobs.cluster.now)

    async def _ask(self, leader: Endpoint, request: Message, response_type: type[M]) -> M:
        """Raises PegelError: the session is over."""
        response = await self.client._cluster.pool.ask(
            leader, request, response_type, purpose=self.name, timeout=ANSWER_WITHIN
        )
        if error := response.error_code:
            raise broker_error(error, self.name)
        self.epoch += 1
        return response
