"""Members of a consumer group with the protocol of KIP-848 under faults: one reader at a time.

They send their heartbeats themselves, and stop reading before their session can have timed out.
"""

from __future__ import annotations

import asyncio
from random import Random
from uuid import UUID

import pegel
from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.workload import MAIN
from pegel.admin.types import ConfigResourceType
from pegel.cluster.coordinator import Coordinator
from pegel.errors import PegelError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
    TopicPartitions,
)
from pegel_broker.coordinator.runtime.kinds import GROUPS

GROUP = "epochs"
MEMBERS = 3
# Seeds with this remainder by eight have such a group.
REMAINDER = 6
# A member stops reading this long (seconds) after it sent its last successful heartbeat. Clocks
# drift.
TRUSTS = 5.0
ANSWER_WITHIN = 2.0

Partition = tuple[UUID, int]


def has_epochs(seed: int) -> bool:
    return seed % 8 == REMAINDER


class Group:
    """``readers``: who reads each partition now."""

    name = GROUP

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.readers: dict[Partition, str] = {}

    async def prepare(self, client: pegel.AsyncClient) -> None:
        """No single disk may lose what members were told."""
        # This creates the coordinator's topic.
        await client.admin.group_offsets(GROUP, missing_ok=True, timeout=10.0)
        await client.admin.alter_config(
            ConfigResourceType.TOPIC, GROUPS.topic, {"min.insync.replicas": 2}, timeout=10.0
        )

    def start(self) -> list[asyncio.Task[None]]:
        tasks = []
        for number in range(MEMBERS):
            loop, client, r = self.cluster.client(f"work-{1 + number % 2}")
            tasks.append(loop.start(self._work(client, f"epochs-{number}", r)))
        return tasks

    async def _work(self, client: pegel.AsyncClient, name: str, r: Random) -> None:
        """A succession of members, each of which lives for a while and leaves, or does not."""
        lives, loop = 0, asyncio.get_running_loop()
        while not self.cluster.work_ends:
            lives += 1
            stays = 1000.0 if self.cluster.healed else r.choice((3.0, 10.0, 1000.0))
            member = Member(self, client, f"{name}-{lives}")
            await member.stay(loop.time() + stays)
            await member.end(leaves=r.random() < 0.5)

    def behind(self) -> list[str]:
        """Partitions that nobody reads."""
        topic = self.cluster.image().topics_by_name[MAIN]
        places = [(topic.topic_id, number) for number in range(len(topic.partitions))]
        return [f"nobody reads {MAIN}-{p}" for t, p in places if (t, p) not in self.readers]


class Member:
    def __init__(self, group: Group, client: pegel.AsyncClient, name: str) -> None:
        self.group, self.name = group, name
        self.coordinator = Coordinator(client._cluster, GROUP)
        self.epoch = 0
        self.reading: set[Partition] = set()

    def read(self, partitions: set[Partition]) -> None:
        """Read these from now on."""
        readers = self.group.readers
        for partition in self.reading - partitions:
            del readers[partition]
        for partition in sorted(partitions - self.reading):
            other = readers.setdefault(partition, self.name)
            if other != self.name:
                self.group.cluster.fail(f"{other} and {self.name} read partition {partition[1]}")
                readers[partition] = self.name
        self.reading = partitions

    async def stay(self, until: float) -> None:
        loop = asyncio.get_running_loop()
        trusted_until = 0.0
        while loop.time() < until and not self.group.cluster.work_ends:
            asked_at = loop.time()
            left = trusted_until - asked_at
            if self.reading and left <= 0:
                self.read(set())
                self.epoch = 0
            try:
                within = min(ANSWER_WITHIN, left) if self.reading else ANSWER_WITHIN
                response = await self._beat(self.epoch, within)
            except (PegelError, TimeoutError):
                continue
            if response.error_code:
                code = ErrorCode(response.error_code)
                if code in (ErrorCode.FENCED_MEMBER_EPOCH, ErrorCode.UNKNOWN_MEMBER_ID):
                    self.read(set())
                    self.epoch = 0
                await asyncio.sleep(0.1)
                continue
            trusted_until = asked_at + TRUSTS
            self.epoch = response.member_epoch
            assignment = response.assignment
            assert assignment is not None, "each heartbeat is a full one"
            self.read({(t.topic_id, p) for t in assignment.topic_partitions for p in t.partitions})
            await asyncio.sleep(response.heartbeat_interval_ms / 1000)

    async def _beat(self, epoch: int, within: float) -> ConsumerGroupHeartbeatResponse:
        """Says everything each time, as clients do when a response may have been lost."""
        listed: dict[UUID, list[int]] = {}
        for topic_id, partition in sorted(self.reading):
            listed.setdefault(topic_id, []).append(partition)
        request = ConsumerGroupHeartbeatRequest(
            group_id=GROUP,
            member_id=self.name,
            member_epoch=epoch,
            rebalance_timeout_ms=10_000,
            subscribed_topic_names=[MAIN],
            topic_partitions=[TopicPartitions(topic_id=t, partitions=p) for t, p in listed.items()],
        )
        return await self.coordinator.ask(request, ConsumerGroupHeartbeatResponse, timeout=within)

    async def end(self, *, leaves: bool) -> None:
        self.read(set())
        if leaves:
            try:
                await self._beat(-1, ANSWER_WITHIN)
            except (PegelError, TimeoutError):
                self.group.cluster.note(f"{self.name} could not leave")
