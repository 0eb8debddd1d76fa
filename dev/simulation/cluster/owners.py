"""Each partition of a consumer group has one owner, on the coordinator and on its standbys."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from random import Random

import pegel
from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.workload import FAST, MAIN
from pegel.cluster.coordinator import Coordinator
from pegel.errors import PegelError
from pegel.protocol.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
    TopicPartitions,
)
from pegel_broker.coordinator.group.consumer.group import ConsumerGroup
from pegel_broker.coordinator.group.shard import GroupShard

GROUP = "restless"
# Longer than a round of the standbys, in seconds.
REST = 1.2


def check_owners(cluster: Cluster) -> None:
    """A partition that a member holds counts as owned; otherwise a second member would get it."""
    for n, shard, coordinates in _shards(cluster):
        for group in shard.groups.values():
            if not isinstance(group, ConsumerGroup):
                continue
            held = [place for member in group.members.values() for place in member.holds()]
            if set(held) != group.owners.keys():
                cluster.fail(f"the owners of partitions are wrong: {group.group_id} at node {n}")
            # A standby may be in the middle of a compacted part of its log.
            if coordinates and len(held) != len(set(held)):
                cluster.fail(f"two members own one partition: {group.group_id} at node {n}")


def _shards(cluster: Cluster) -> Iterator[tuple[int, GroupShard, bool]]:
    """Each node's state machines, and whether the node is their coordinator."""
    for n, node in cluster.running():
        if node.broker is None:
            continue
        runtime = node.broker.coordinators.groups
        for partition in runtime.standbys.partitions():
            standby, shard = runtime.standbys.get(partition), runtime.shard(partition)
            assert standby is not None
            yield n, standby.machine, standby.is_taken and shard is not None and shard.ready


async def restless_members(cluster: Cluster, client: pegel.AsyncClient, r: Random) -> None:
    """Two members that leave, rejoin and resubscribe several times between two rounds of a standby.

    They read nothing, so they give up partitions at once.
    """
    coordinator = Coordinator(client._cluster, GROUP)
    members = [_Member(coordinator, name) for name in ("restless-1", "restless-2")]
    while not cluster.work_ends:
        mover, other = r.sample(members, 2)
        try:
            for member in (other, other, mover, mover):
                await member.beat()
            await asyncio.sleep(REST)
            if r.random() < 0.3:
                await mover.leave()
            else:
                await mover.beat(FAST)
                await mover.beat(FAST)
            await other.beat()
            await mover.beat()
            await asyncio.sleep(0.1)  # until the group may compute its next target
            await mover.beat()
        except (PegelError, TimeoutError) as error:
            cluster.note(f"{GROUP}: {type(error).__name__}")
        await asyncio.sleep(REST)


class _Member:
    def __init__(self, coordinator: Coordinator, name: str) -> None:
        self._coordinator, self._name = coordinator, name
        self._epoch = 0
        self._owned: list[TopicPartitions] = []

    async def beat(self, topic: str = MAIN) -> None:
        """Send a full heartbeat. After an error, the next one joins again."""
        epoch, owned, self._epoch, self._owned = self._epoch, self._owned, 0, []
        request = ConsumerGroupHeartbeatRequest(
            group_id=GROUP,
            member_id=self._name,
            member_epoch=epoch,
            rebalance_timeout_ms=10_000,
            subscribed_topic_names=[topic],
            topic_partitions=owned,
        )
        response = await self._coordinator.ask(request, ConsumerGroupHeartbeatResponse, timeout=2.0)
        if not response.error_code and response.assignment is not None:
            self._epoch = response.member_epoch
            self._owned = [
                TopicPartitions(topic_id=each.topic_id, partitions=each.partitions)
                for each in response.assignment.topic_partitions
            ]

    async def leave(self) -> None:
        self._epoch, self._owned = -1, []
        await self.beat()
