"""The state of a ``FakeCluster``, on which the handlers of its requests work."""

from __future__ import annotations

import asyncio
import re
import uuid
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Protocol

from dev.support.fake_partition import FakePartition
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import join_group as join
from pegel.protocol.messages import sync_group as sync
from pegel.protocol.schema import Message
from pegel.types import TopicPartition

_JOIN_WINDOW = 0.02
Parts = set[tuple[uuid.UUID, int]]


class Broker(Protocol):
    """What responses say about a broker."""

    node_id: int
    port: int

    @property
    def alive(self) -> bool: ...


@dataclass
class FakeTopic:
    topic_id: uuid.UUID
    partitions: list[FakePartition]


class ClusterState:
    """Brokers, topics, groups and transactions."""

    def __init__(self) -> None:
        self.brokers: Mapping[int, Broker] = {}
        self.topics: dict[str, FakeTopic] = {}
        self.configs: dict[str, dict[str, str | None]] = defaultdict(dict)
        self.controller_id = 1
        self.users: list[tuple[str, int]] = []  # with mechanism, in order
        self.coordinator_id = 1
        self.groups: dict[str, FakeGroup] = {}
        self.next_member = 0
        self.next_producer_id = 1000
        self.transactions: dict[str, FakeTransaction] = {}

    def add_topic(self, name: str, partitions: int = 1) -> FakeTopic:
        nodes = sorted(self.brokers)
        logs = [FakePartition(leader=nodes[i % len(nodes)]) for i in range(partitions)]
        topic = self.topics[name] = FakeTopic(uuid.uuid4(), logs)
        return topic

    def group(self, name: str) -> FakeGroup:
        """The group, created on first use."""
        return self.groups.setdefault(name, FakeGroup(name))

    def topic_by(self, name: str, topic_id: uuid.UUID) -> tuple[str, FakeTopic | None]:
        """Look up a topic by name, or by id if the request has no name."""
        if name:
            return name, self.topics.get(name)
        for known, topic in self.topics.items():
            if topic.topic_id == topic_id:
                return known, topic
        return "", None

    def move(self, name: str, partition: int, leader: int) -> None:
        """Make another broker the leader."""
        state = self.topics[name].partitions[partition]
        state.leader = leader
        state.leader_epoch += 1


@dataclass
class ModernMember:
    """``assigned``: what it may read; ``revoking``: what it has not given back yet."""

    member_id: str
    instance_id: str | None
    names: list[str]
    pattern: str | None
    epoch: int = 0
    assigned: Parts = field(default_factory=set)
    revoking: Parts = field(default_factory=set)
    told: Parts | None = None


@dataclass
class ModernGroup:
    epoch: int = 0
    members: dict[str, ModernMember] = field(default_factory=dict)
    target: dict[str, Parts] = field(default_factory=dict)

    def rebalance(self, cluster: ClusterState) -> None:
        """Share out the partitions of all subscribed topics; everybody keeps what they can."""
        self.epoch += 1
        every = sorted(
            (topic.topic_id, index)
            for name, topic in cluster.topics.items()
            if any(_wants(member, name) for member in self.members.values())
            for index in range(len(topic.partitions))
        )
        most = -(-len(every) // max(1, len(self.members)))
        self.target = {
            m.member_id: set(sorted(m.assigned & {*every})[:most]) for m in self.members.values()
        }
        free = [part for part in every if not any(part in t for t in self.target.values())]
        for part in free:
            min(self.target.values(), key=len).add(part)

    def expel(self, member_id: str, cluster: ClusterState) -> None:
        """Remove a member as if its session had expired."""
        del self.members[member_id]
        self.rebalance(cluster)

    def reconcile(self, member: ModernMember, owned: Parts | None) -> None:
        target = self.target[member.member_id]
        gone = member.assigned - target
        member.assigned -= gone
        member.revoking |= gone
        if owned is not None:
            member.revoking &= owned
        if member.revoking:
            return
        taken = {
            part
            for other in self.members.values()
            if other is not member
            for part in other.assigned | other.revoking
        }
        member.assigned |= target - taken
        member.epoch = self.epoch


def _wants(member: ModernMember, name: str) -> bool:
    pattern = member.pattern
    return name in member.names or (pattern is not None and re.fullmatch(pattern, name) is not None)


@dataclass
class FakeMember:
    member_id: str
    instance_id: str | None
    protocols: dict[str, bytes] = field(default_factory=dict)
    joining: asyncio.Future[Message] | None = None
    syncing: asyncio.Future[Message] | None = None
    assignment: bytes = b""


@dataclass
class FakeGroup:
    """``rebalance_timeout``: seconds after which members that have not rejoined are removed.

    ``modern``: its members with the consumer protocol, instead of classic ones.
    """

    name: str
    generation: int = 0
    state: str = "Empty"
    leader: str = ""
    protocol: str = ""
    rebalance_timeout: float = 5.0
    members: dict[str, FakeMember] = field(default_factory=dict)
    promised: set[str] = field(default_factory=set)
    offsets: dict[TopicPartition, tuple[int, int, str]] = field(default_factory=dict)
    timer: asyncio.TimerHandle | None = None
    deadline: asyncio.TimerHandle | None = None
    modern: ModernGroup = field(default_factory=ModernGroup)

    def begin_rebalance(self) -> None:
        if self.state == "PreparingRebalance":
            return
        for member in self.members.values():
            resolve(
                member.syncing, sync.SyncGroupResponse(error_code=ErrorCode.REBALANCE_IN_PROGRESS)
            )
        self.state = "PreparingRebalance"
        loop = asyncio.get_running_loop()
        self.deadline = loop.call_later(self.rebalance_timeout, self._drop_absent)

    def _drop_absent(self) -> None:
        for member_id in [m for m, f in self.members.items() if f.joining is None]:
            del self.members[member_id]
        self.complete_if_all_joined()

    def expel(self, member_id: str) -> None:
        """Remove a member as if its session had expired."""
        del self.members[member_id]
        self.begin_rebalance()
        self.complete_if_all_joined()

    def complete_if_all_joined(self) -> None:
        if self.state != "PreparingRebalance" or any(
            m.joining is None for m in self.members.values()
        ):
            return
        if self.timer is not None:
            self.timer.cancel()
        self.timer = asyncio.get_running_loop().call_later(_JOIN_WINDOW, self._complete)

    def _complete(self) -> None:
        if any(m.joining is None for m in self.members.values()):
            return
        if self.deadline is not None:
            self.deadline.cancel()
        if not self.members:
            self.state = "Empty"
            return
        self.generation += 1
        self.state = "CompletingRebalance"
        self.leader = self.leader if self.leader in self.members else next(iter(self.members))
        names = [set(m.protocols) for m in self.members.values()]
        self.protocol = sorted(set.intersection(*names))[0]
        for member in self.members.values():
            leads = member.member_id == self.leader
            resolve(
                member.joining,
                join.JoinGroupResponse(
                    generation_id=self.generation,
                    protocol_type="consumer",
                    protocol_name=self.protocol,
                    leader=self.leader,
                    member_id=member.member_id,
                    members=[
                        join.JoinGroupResponseMember(
                            member_id=m.member_id,
                            group_instance_id=m.instance_id,
                            metadata=m.protocols[self.protocol],
                        )
                        for m in self.members.values()
                    ]
                    if leads
                    else [],
                ),
            )
            member.joining = None

    def stop(self) -> None:
        for handle in (self.timer, self.deadline):
            if handle is not None:
                handle.cancel()


def resolve(future: asyncio.Future[Message] | None, message: Message) -> None:
    if future is not None and not future.done():
        future.set_result(message)


@dataclass
class FakeTransaction:
    """The state of one transactional id; ``ended`` lists the outcomes of its transactions."""

    producer_id: int
    epoch: int = 0
    partitions: set[tuple[str, int]] = field(default_factory=set)
    groups: set[str] = field(default_factory=set)
    offsets: dict[tuple[str, TopicPartition], int] = field(default_factory=dict)
    ended: list[bool] = field(default_factory=list)

    @property
    def is_open(self) -> bool:
        return bool(self.partitions or self.groups)

    def finish(self, cluster: ClusterState, *, committed: bool) -> None:
        for topic, index in self.partitions:
            cluster.topics[topic].partitions[index].end_transaction(
                self.producer_id, committed=committed
            )
        for (group, tp), offset in self.offsets.items():
            if committed:
                cluster.group(group).offsets[tp] = (offset, -1, "")
        if self.is_open:
            self.ended.append(committed)
        self.partitions.clear()
        self.groups.clear()
        self.offsets.clear()
