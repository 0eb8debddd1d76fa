"""A coordinator's state does not depend on how its log was read.

Real coordinators write the logs, from random requests. Each log is then replayed record by record,
and in random stretches with compaction in between; all tables must be equal.
"""

from __future__ import annotations

from dataclasses import replace
from random import Random
from uuid import UUID

import pytest

from dev.support.tiers import quick_first
from pegel.consumer.members.group_protocol import (
    MemberSubscription,
    encode_assignment,
    encode_subscription,
)
from pegel.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from pegel.types import TopicPartition
from pegel_addons.queues.broker.group.groups import ShareGroupMembers
from pegel_addons.queues.broker.state import shard as share_state
from pegel_addons.queues.broker.state.records import (
    SharePartitionKey,
    ShareUpdateValue,
    encoded_batches,
)
from pegel_addons.queues.broker.state.runs import DeliveryState, StateBatch
from pegel_broker.coordinator.group.caller import Caller
from pegel_broker.coordinator.group.classic.group import ClassicGroup
from pegel_broker.coordinator.group.consumer.options import ConsumerOptions
from pegel_broker.coordinator.group.counters import GroupCounters
from pegel_broker.coordinator.group.options import GroupOptions
from pegel_broker.coordinator.runtime.effects import Effects, Moment, Record
from pegel_broker.coordinator.runtime.loading import NO_TRANSACTION
from pegel_broker.coordinator.transaction.decisions import ProducerIdAndEpoch
from tests.broker.coordinator.group.consumers import Cluster, Consumer, settle, topic_id
from tests.broker.coordinator.group.harness import GROUP, Call
from tests.broker.coordinator.runtime.readings import replay_at_once, replay_somehow
from tests.broker.coordinator.transaction.harness import Coordinator as TransactionCoordinator

READINGS = 4  # of each log
NOW = Moment(0.0, 1_000)


class GroupHistory:
    """One group id that members of all kinds use, so that the group changes its kind often."""

    def __init__(self, random: Random) -> None:
        self.random = random
        self.cluster = Cluster(
            options=GroupOptions(offsets_retention_ms=300_000, offsets_retention_check_interval=60),
            consumers=ConsumerOptions(assignment_interval_ms=random.choice((0, 1_000))),
        )
        self.cluster.set_topics(topic=4, other=2)
        self.consumers = {name: Consumer(self.cluster, name) for name in "AB"}
        steps = [self.consumer, self.static, self.classic, self.share, self.offsets, self.clear]
        self.steps = random.choices(steps, [6, 1, 2, 2, 4, 2], k=8)

    def step(self) -> None:
        self.random.choice(self.steps)()
        self.cluster.advance(self.random.random())

    def consumer(self) -> None:
        name, chance = self.random.choice(sorted(self.consumers)), self.random.random()
        member = self.consumers[name]
        if chance < 0.15:
            member.leave()
            subscription = self.random.choice([("topic",), ("topic",), "to.*"])
            self.consumers[name] = Consumer(self.cluster, name, subscription)
            return
        if chance < 0.4:
            member.subscribe(*self.random.sample(["topic", "other"], self.random.randint(1, 2)))
        member.beat()
        member.beat()

    def static(self) -> None:
        name = self.random.choice("ST")
        self.cluster.join_with(name, instance_id="instance")
        self.cluster.answer(member_id=name, member_epoch=-2, instance_id="instance")

    def classic(self) -> None:
        protocols = {"range": encode_subscription(MemberSubscription(("topic",), (), -1))}
        joined = self.cluster.join(protocols=protocols, session_ms=6_000).answer
        if joined is not None and not joined.error_code:
            share = encode_assignment([TopicPartition("topic", 0)])
            self.cluster.sync(joined, {joined.member_id: share})

    def share(self) -> None:
        request = ShareGroupHeartbeatRequest(
            group_id=GROUP,
            member_id=self.random.choice("AB"),
            member_epoch=self.random.choice((0, 0, -1)),
            subscribed_topic_names=[self.random.choice(["topic", "other"])],
        )
        cluster, caller = self.cluster, Caller("client", "/127.0.0.1", 1)
        members = cluster.shard.of_kind(ShareGroupMembers)
        cluster.perform(members.heartbeat(cluster.moment, request, caller, Call()))

    def offsets(self) -> None:
        random, cluster = self.random, self.cluster
        offset, partition, producer_id = (random.randrange(2) for _ in range(3))
        match random.randrange(4):
            case 0:
                cluster.commit_offset(offset, partition=partition, topic_id=topic_id("topic"))
            case 1:
                cluster.commit_in_transaction(offset, producer_id, partition=partition)
            case 2:
                cluster.end(producer_id, committed=random.random() < 0.7)
            case _:
                cluster.perform(cluster.shard.delete_offsets(GROUP, [("topic", partition)], Call()))

    def clear(self) -> None:
        """All sessions time out. Then the group may be deleted, or expire."""
        self.cluster.advance(self.random.choice((100, 100, 500)))
        if self.random.random() < 0.5:
            self.cluster.perform(self.cluster.shard.delete_group(GROUP, Call()))


def _standby_of(cluster: Cluster) -> Cluster:
    return replace(cluster, counters=GroupCounters(), log=[], is_standby=True)


def _group_tables(loaded: Cluster) -> dict[str, object]:
    """Everything that a new coordinator knows, and what it would remove with the topics."""
    shard = loaded.shard
    removal = shard.forget_offsets(lambda _topic: None)
    tables: dict[str, object] = {
        "states": {state: n for state, n in loaded.counters.groups_by_state.items() if n},
        "removed": {record.key for write in removal.writes for record in write.records},
    }
    for group in shard.groups.values():
        if isinstance(group, ClassicGroup):
            tables |= {"stored": group.persisted, "members": sorted(group.members)}
        else:
            tables |= vars(group)
        tables["kind"] = type(group)
        # Since when an offset has been the same is not in the log; it is only an estimate.
        tables["offsets"] = [(t, p, o._replace(reached_timestamp=0)) for t, p, o in group.offsets]
        tables["open"] = {key: list(by.items()) for key, by in group.offsets._open.items()}
    return tables


@pytest.mark.parametrize("seed", quick_first(range(100), quick=1, ci=12))
def test_groups_of_all_kinds_and_their_offsets(seed: int) -> None:
    random = Random(seed)
    history = GroupHistory(random)
    for _ in range(8):
        for _ in range(10):
            history.step()
        cluster = history.cluster
        expected = _group_tables(replace(cluster, counters=GroupCounters()).fail_over())
        for _ in range(READINGS):
            standby = _standby_of(cluster)
            replay_somehow(standby.shard, cluster.log, random)
            standby.perform(standby.shard.on_loaded(standby.moment))
            assert _group_tables(standby) == expected


def test_a_member_that_changes_its_subscription_takes_no_partition_from_its_successor() -> None:
    """Its record comes before that of its assignment, when it still seems to have the old one."""
    cluster = Cluster(consumers=ConsumerOptions(assignment_interval_ms=0))
    a, b = Consumer(cluster, "A"), Consumer(cluster, "B")
    a.beat()
    standby, replayed = _standby_of(cluster), len(cluster.log)
    replay_at_once(standby.shard, cluster.log)
    a.subscribe("other")
    settle(cluster, [a, b])
    a.subscribe("topic")
    a.beat()
    replay_at_once(standby.shard, cluster.log, start=replayed)
    assert standby.group.owners == {(topic.int, number): "B" for topic, number in b.reading}
    assert len(b.reading) == 4


def test_a_standby_keeps_the_members_of_a_group_that_was_deleted_and_is_back() -> None:
    cluster = Cluster()
    cluster.commit_offset(1)
    a = Consumer(cluster, "A")
    a.beat()
    a.leave()
    standby, replayed = _standby_of(cluster), len(cluster.log)
    replay_at_once(standby.shard, cluster.log)
    cluster.join()  # a classic group takes over the offsets; compaction removes its record
    replay_at_once(standby.shard, cluster.log[:-1], start=replayed)
    replayed = len(cluster.log)
    cluster.advance(100)
    cluster.join_with("B", subscribed_topic_names=["other"])
    cluster.perform(cluster.shard.delete_offsets(GROUP, [("topic", 0)], Call()))
    cluster.join_with("C")
    replay_at_once(standby.shard, cluster.log, start=replayed)
    assert sorted(standby.group.members) == ["B", "C"]


def test_a_deletion_of_an_offset_in_an_open_transaction_is_not_skipped() -> None:
    cluster = Cluster()
    cluster.commit_in_transaction(1)
    cluster.perform(cluster.shard.delete_offsets(GROUP, [("topic", 0)], Call()))
    cluster.commit_offset(2)
    standby = _standby_of(cluster)
    replay_at_once(standby.shard, cluster.log)
    assert not standby.shard.is_open(GROUP, "topic", 0)


@pytest.mark.parametrize("seed", quick_first(range(50), quick=2, ci=8))
def test_transactional_ids(seed: int) -> None:
    random = Random(seed)
    coordinator = TransactionCoordinator(hold_markers=True)
    for _ in range(150):
        name, chance = random.choice("abc"), random.random()
        known = coordinator.shard.known.get(name)
        if known is None or chance < 0.1:
            coordinator.init(name)
        elif chance < 0.7:
            producer = ProducerIdAndEpoch(known.producer_id, known.producer_epoch)
            coordinator.add(producer, random.choice(["a0", "a1"]), name=name)
            if random.random() < 0.5:
                coordinator.end(producer, commit=random.random() < 0.5, name=name)
        elif chance < 0.95:
            coordinator.mark()
        else:
            coordinator.advance(random.choice((100, 8 * 86_400)))  # timeouts, and expiration
    expected = TransactionCoordinator().shard
    for record in coordinator.log:
        expected.replay(record)
    for _ in range(READINGS):
        shard = TransactionCoordinator().shard
        replay_somehow(shard, [(record, NO_TRANSACTION) for record in coordinator.log], random)
        assert dict(shard.known) == dict(expected.known)
        assert shard.known.unfinished() == expected.known.unfinished()


def _share_tables(shard: share_state.ShareStateShard) -> list[object]:
    shard.on_loaded(NOW)
    known = {key: replace(state, runs=list(state.runs)) for key, state in shard._known.items()}
    starts = {key: state.runs.start for key, state in shard._known.items()}
    return [known, starts, shard._epochs, list(shard._snapshots.items()), shard._by_topic._keys]


@pytest.mark.parametrize("seed", quick_first(range(50), quick=2, ci=8))
def test_share_states(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """This log is not compacted: it is deleted up to the oldest record that is needed."""
    monkeypatch.setattr(share_state, "STALE_AFTER", 30)
    random, log = Random(seed), []
    live = share_state.ShareStateShard(lambda: 4)

    def commit(effects: Effects) -> None:
        for write in effects.writes:
            for record in write.records:
                live.replay_at(len(log), record)
                log.append((Record(record.key, record.value), NO_TRANSACTION))
            commit(live.on_committed(NOW, write))

    for step in range(150):
        key = SharePartitionKey("workers", UUID(int=random.randrange(2)), random.randrange(2))
        chance, start = random.random(), step // 4
        if chance < 0.2:
            commit(live.read(NOW, key, step, Call()))
        elif chance < 0.25:
            commit(live.delete(key, Call()))
        else:
            at = start + random.randrange(5)
            state = random.choice((DeliveryState.COMPLETE, DeliveryState.AVAILABLE))
            batches = encoded_batches([StateBatch(at, at, state, 1)])
            value = ShareUpdateValue(leader_epoch=step, start_offset=start, state_batches=batches)
            commit(live.write(NOW, key, 0, value, Call()))
    assert len(log) > 50
    for _ in range(READINGS):
        shard = share_state.ShareStateShard(lambda: 4)
        start = random.randint(0, live.needed_from)
        replay_somehow(shard, log, random, start=start, compacts=False)
        assert _share_tables(shard) == _share_tables(live)
