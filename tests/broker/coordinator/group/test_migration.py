"""A running group moves between the classic protocol and that of KIP-848, member by member."""

from __future__ import annotations

from dataclasses import dataclass, field

from pegel.consumer.members.group_protocol import (
    MemberSubscription,
    decode_assignment,
    encode_assignment,
    encode_subscription,
)
from pegel.protocol.errors import ErrorCode
from pegel.types import TopicPartition
from pegel_broker.coordinator.group.consumer.options import ConsumerOptions
from tests.broker.coordinator.group.consumers import Cluster, Consumer, settle, topic_id
from tests.broker.coordinator.group.harness import GROUP


@dataclass
class Classic:
    """A member with the classic protocol and the assignor ``cooperative-sticky``.

    It gives partitions up only if its new assignment lacks them, and then rejoins.
    """

    cluster: Cluster
    instance_id: str | None = None
    member_id: str = ""
    generation: int = -1
    reading: set[tuple[object, int]] = field(default_factory=set)

    def join(self) -> ErrorCode:
        owned = tuple(TopicPartition("topic", p) for _, p in sorted(self.reading, key=str))
        subscription = encode_subscription(MemberSubscription(("topic",), owned, self.generation))
        joined = self.cluster.join(
            self.member_id,
            protocols={"cooperative-sticky": subscription},
            instance=self.instance_id,
        ).answer
        if joined is None:
            return ErrorCode.NONE  # it waits for the others
        if joined.error_code:
            return ErrorCode(joined.error_code)
        self.member_id, self.generation = joined.member_id, joined.generation_id
        shares = {}
        if joined.leader == self.member_id:  # the first member of a new group gets all partitions
            every = [TopicPartition("topic", p) for p in range(4)]
            shares = {self.member_id: encode_assignment(every)}
        synced = self.cluster.sync(joined, shares, instance=self.instance_id).answer
        if not synced.error_code:
            new = {(topic_id(t), p) for t, p in decode_assignment(synced.assignment)}
            lost, self.reading = self.reading - new, new
            if lost:
                return self.join()
        return ErrorCode(synced.error_code)

    def beat(self) -> ErrorCode:
        error = self.cluster.heartbeat(self.member_id, self.generation, self.instance_id)
        if error in (ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.ILLEGAL_GENERATION):
            self.reading, self.generation = set(), -1
        return self.join() if error else error

    @property
    def epoch(self) -> int:
        return self.generation


def classic_group(cluster: Cluster) -> Classic:
    member = Classic(cluster)
    member.join()
    assert cluster.state == "Stable"
    assert len(member.reading) == 4
    return member


def test_a_group_is_upgraded_by_its_first_new_member_and_downgraded_with_the_last() -> None:
    cluster = Cluster()
    old = classic_group(cluster)
    cluster.commit_offset(7, member_id=old.member_id, generation=old.generation)
    new = Consumer(cluster, "new")
    new.beat()
    assert cluster.group.group_type == "consumer"
    assert (len(old.reading), len(new.reading)) == (4, 0), "the old member goes on"
    settle(cluster, [old, new])
    assert (len(old.reading), len(new.reading)) == (2, 2)
    assert not old.reading & new.reading
    assert cluster.shard.offset(GROUP, "topic", 0).offset == 7

    over = cluster.fail_over()
    old.cluster = new.cluster = over
    settle(over, [old, new])
    kept = set(old.reading)
    new.leave()
    assert over.group.state.value == "PreparingRebalance"
    assert over.group.members[old.member_id].assignment
    assert old.reading == kept
    assert over.heartbeat(old.member_id, old.generation) is ErrorCode.REBALANCE_IN_PROGRESS
    old.join()
    assert over.state == "Stable"
    assert len(old.reading) == 4
    assert over.fail_over().state == "Stable"


def test_offset_commits_of_classic_and_new_members() -> None:
    cluster = Cluster()
    old = classic_group(cluster)
    new = Consumer(cluster, "new")
    settle(cluster, [old, new])

    def commit(member: Classic | Consumer, partition: int, epoch: int, version: int = 9) -> object:
        call = cluster.commit_offset(
            1,
            member_id=member.member_id,
            generation=epoch,
            partition=partition,
            version=version,
            topic_id=topic_id("topic"),
        )
        return call.answer[0]

    for member, outdated in (
        (old, ErrorCode.ILLEGAL_GENERATION),
        (new, ErrorCode.STALE_MEMBER_EPOCH),
    ):
        own = min(p for _, p in member.reading)
        other = next(p for p in range(4) if (topic_id("topic"), p) not in member.reading)
        assert commit(member, own, member.epoch) is ErrorCode.NONE
        assert commit(member, own, member.epoch + 1) is outdated
        assert commit(member, other, member.epoch - 1) is outdated
        assert commit(member, own, 0) is outdated
    assert commit(new, 0, new.epoch, version=8) is ErrorCode.UNSUPPORTED_VERSION
    assert commit(Consumer(cluster, "who"), 0, 1) is ErrorCode.UNKNOWN_MEMBER_ID
    # A rebalance does not interfere with partitions that stay.
    kept, epoch = min(p for _, p in new.reading), new.epoch
    cluster.set_topics(topic=5)
    new.beat()
    assert new.epoch > epoch
    assert commit(new, kept, epoch) is ErrorCode.NONE


def test_an_empty_group_changes_its_type_like_a_new_one() -> None:
    cluster = Cluster()
    cluster.commit_offset(3)
    new = Consumer(cluster, "new")
    settle(cluster, [new])
    assert cluster.shard.offset(GROUP, "topic", 0).offset == 3
    new.leave()
    old = classic_group(cluster)
    assert cluster.shard.offset(GROUP, "topic", 0).offset == 3
    old.cluster = cluster.fail_over()
    assert old.cluster.state == "Stable"
    assert old.beat() is ErrorCode.NONE


def test_the_migration_policy_can_forbid_conversions() -> None:
    cluster = Cluster(consumers=ConsumerOptions(may_upgrade=False, may_downgrade=False))
    old = classic_group(cluster)
    refused = cluster.join_with("new")
    assert refused.error_code == ErrorCode.GROUP_ID_NOT_FOUND
    assert "migration.policy forbids" in refused.error_message
    assert old.beat() is ErrorCode.NONE
    cluster.consumers = ConsumerOptions(may_downgrade=False)
    new = Consumer(cluster, "new")
    settle(cluster, [old, new])
    new.leave()
    settle(cluster, [old])
    assert cluster.group.group_type == "consumer"
    assert len(old.reading) == 4


def test_no_classic_member_joins_a_consumer_group_if_migration_is_disabled() -> None:
    cluster = Cluster(consumers=ConsumerOptions(may_upgrade=False, may_downgrade=False))
    Consumer(cluster, "new").beat()
    assert cluster.join().answer.error_code == ErrorCode.INCONSISTENT_GROUP_PROTOCOL
    cluster.consumers = ConsumerOptions(may_upgrade=False)
    Classic(cluster).join()
    assert len(cluster.group.members) == 2


def test_a_group_with_a_custom_assignor_is_not_upgraded() -> None:
    cluster = Cluster()
    joined = cluster.join().answer
    every = encode_assignment([TopicPartition("topic", 0)])[:-4] + b"\0\0\0\1x"
    cluster.sync(joined, {joined.member_id: every})
    refused = cluster.join_with("new")
    assert refused.error_code == ErrorCode.GROUP_ID_NOT_FOUND
    assert "sends custom user data" in refused.error_message
    assert cluster.heartbeat(joined.member_id, joined.generation_id) is ErrorCode.NONE


def test_a_static_member_changes_its_protocol_in_place() -> None:
    cluster = Cluster()
    old = Classic(cluster, "s")
    old.join()
    new = Consumer(cluster, "new", instance_id="s")
    new.beat()
    assert len(new.reading) == 4
    assert cluster.heartbeat(old.member_id, old.generation, "s") is ErrorCode.FENCED_INSTANCE_ID
    back = Classic(cluster, "s")
    back.join()
    assert cluster.state == "Stable"
    assert (cluster.group.protocol_name, len(back.reading)) == ("cooperative-sticky", 4)
    assert new.beat() is not ErrorCode.NONE


def test_classic_members_that_do_not_rejoin_are_removed() -> None:
    cluster = Cluster()
    old = classic_group(cluster)
    new = Consumer(cluster, "new")
    new.beat()
    for _ in range(8):
        cluster.advance(5)
        new.beat()
        error = cluster.heartbeat(old.member_id, old.generation)
    assert error is ErrorCode.UNKNOWN_MEMBER_ID
    settle(cluster, [new])
    assert len(new.reading) == 4


def test_the_oldest_clients_have_their_session_timeout_to_rebalance() -> None:
    cluster = Cluster()
    new = Consumer(cluster, "new")
    new.beat()
    joined = cluster.ask_join(version=0, rebalance_ms=-1).answer
    assert joined.error_code == 0
    cluster.advance(0.5)
    assert cluster.sync(joined).answer.error_code == 0


def test_a_group_converted_twice_before_anything_is_committed() -> None:
    cluster = Cluster()
    first = Consumer(cluster, "first")
    first.beat()
    first.leave()
    cluster.hold = True
    cluster.ask_join()
    assert cluster.state == "Empty"
    joined = cluster.ask(
        member_id="new",
        member_epoch=0,
        rebalance_timeout_ms=1_000,
        topic_partitions=[],
        subscribed_topic_names=["topic"],
    )
    moved = cluster.ask(
        member_id="new",
        member_epoch=0,
        rack_id="b",
        rebalance_timeout_ms=1_000,
        topic_partitions=[],
        subscribed_topic_names=["topic"],
    )
    last = cluster.held.pop()
    cluster.commit()
    assert (joined.answer.error_code, moved.answer) == (0, None)
    cluster.held = [last]
    cluster.refuse(ErrorCode.NOT_COORDINATOR)  # another broker takes over
    assert moved.answer.error_code == ErrorCode.NOT_COORDINATOR
