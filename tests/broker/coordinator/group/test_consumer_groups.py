"""Consumer groups with the protocol of KIP-848: members, epochs, reconciliation, errors."""

from __future__ import annotations

from copy import deepcopy
from uuid import UUID

import pytest

from pegel.protocol.errors import ErrorCode
from pegel_broker.coordinator.group.consumer import groups, rebalance
from pegel_broker.coordinator.group.consumer.options import ConsumerOptions
from pegel_broker.coordinator.group.options import GroupOptions
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.image import BrokerState, PartitionState, TopicState
from tests.broker.coordinator.group.consumers import (
    Cluster,
    Consumer,
    check_owners,
    settle,
    topic_id,
)
from tests.broker.coordinator.group.harness import GROUP, Call


def consumers(cluster: Cluster, count: int) -> list[Consumer]:
    found = [Consumer(cluster, f"m{number}") for number in range(count)]
    settle(cluster, found)
    return found


def contents(cluster: Cluster) -> dict[str, object]:
    """A copy of everything but the offsets."""
    return deepcopy({**vars(cluster.group), "offsets": None})


def sizes(found: list[Consumer]) -> list[int]:
    return sorted(len(consumer.reading) for consumer in found)


def test_the_first_member_gets_all_partitions() -> None:
    cluster = Cluster()
    joined = cluster.join_with("a")
    assert joined.error_code == 0
    assert (joined.member_id, joined.member_epoch, joined.heartbeat_interval_ms) == ("a", 2, 5_000)
    (topic,) = joined.assignment.topic_partitions
    assert topic.partitions == [0, 1, 2, 3]
    assert cluster.group.state == "Stable"
    again = cluster.answer(member_id="a", member_epoch=2)
    assert (again.member_epoch, again.assignment) == (2, None)


def test_a_new_member_takes_only_its_share() -> None:
    cluster = Cluster()
    cluster.set_topics(topic=12)
    found = consumers(cluster, 3)
    before = [set(consumer.reading) for consumer in found]
    assert sizes(found) == [4, 4, 4]
    found.append(Consumer(cluster, "new"))
    settle(cluster, found)
    assert sizes(found) == [3, 3, 3, 3]
    for old, consumer in zip(before, found, strict=False):
        assert consumer.reading < old


def in_two_racks() -> Cluster:
    """The topic's partitions 0 and 2 are in rack a, 1 and 3 in rack b."""
    parts = tuple(PartitionState((n,), (n,), n) for n in (1, 2, 1, 2))
    topic = TopicState("topic", topic_id("topic"), parts)
    brokers = {
        n: BrokerState(n, "h", 1, rack, 1, UUID(int=n), "") for n, rack in ((1, "a"), (2, "b"))
    }
    return Cluster(
        image=MetadataImage(
            index=1,
            topics_by_name={"topic": topic},
            topics_by_id={topic.topic_id: topic},
            brokers=brokers,
        )
    )


@pytest.mark.parametrize("assignor", ["uniform", "range"])
def test_members_get_partitions_of_their_rack(assignor: str) -> None:
    cluster = in_two_racks()
    for rack in ("a", "b"):
        cluster.join_with(rack, rack_id=rack, server_assignor=assignor)
        cluster.advance(1.0)  # the time between two assignments
    assert cluster.group.target_of("a") == {topic_id("topic"): {0, 2}}


def test_a_static_member_that_returns_in_another_rack_gets_partitions_there() -> None:
    cluster = in_two_racks()
    for rack in ("a", "b"):
        cluster.join_with(rack, rack_id=rack, instance_id=rack)
        cluster.advance(1.0)
    for instance_id, rack in (("a", "b"), ("b", "a")):
        cluster.answer(member_id=instance_id, member_epoch=-2, instance_id=instance_id)
        cluster.join_with(f"new {instance_id}", rack_id=rack, instance_id=instance_id)
        cluster.advance(1.0)
    assert cluster.group.target_of("new a") == {topic_id("topic"): {1, 3}}


def test_a_partition_moves_after_its_owner_has_revoked_it() -> None:
    cluster = Cluster()
    (first,) = consumers(cluster, 1)
    second = Consumer(cluster, "b")
    second.beat()
    assert not second.reading
    assert cluster.group.members["b"].state.name == "UNRELEASED_PARTITIONS"
    first.beat()
    assert cluster.group.state == "Reconciling"
    second.beat()
    assert not second.reading, "the first one has not confirmed that it has stopped"
    first.beat()
    second.beat()
    assert sizes([first, second]) == [2, 2]
    assert cluster.group.state == "Stable"


def test_the_partitions_of_a_leaving_member_go_to_the_others() -> None:
    cluster = Cluster()
    first, second = consumers(cluster, 2)
    second.leave()
    settle(cluster, [first])
    assert sizes([first]) == [4]
    first.leave()
    assert cluster.group.state == "Empty"


def test_silent_members_are_removed() -> None:
    cluster = Cluster()
    first, second = consumers(cluster, 2)
    cluster.advance(30)
    first.beat()
    cluster.advance(30)
    assert list(cluster.group.members) == [first.member_id]
    assert cluster.counters.heartbeat_expirations == 1
    assert second.beat() is ErrorCode.UNKNOWN_MEMBER_ID
    settle(cluster, [first, second])
    assert sizes([first, second]) == [2, 2]


def test_a_member_that_does_not_revoke_partitions_is_removed() -> None:
    cluster = Cluster()
    (first,) = consumers(cluster, 1)
    second = Consumer(cluster, "b")
    second.beat()
    first.beat()
    for _ in range(4):  # it sends heartbeats, but goes on reading
        cluster.advance(10)
        second.beat()
        answer = cluster.answer(member_id=first.member_id, member_epoch=first.epoch)
    assert answer.error_code == ErrorCode.UNKNOWN_MEMBER_ID
    settle(cluster, [second])
    assert sizes([second]) == [4]


def test_topics_that_are_created_extended_and_deleted() -> None:
    cluster = Cluster()
    found = consumers(cluster, 2)
    cluster.set_topics(topic=6)
    settle(cluster, found)
    assert sizes(found) == [3, 3]
    found[0].subscribe("topic", "later")
    settle(cluster, found)
    cluster.set_topics(topic=6, later=2)
    settle(cluster, found)
    assert sum(sizes(found)) == 8
    cluster.set_topics(later=2)
    settle(cluster, found)
    assert sizes(found) == [0, 2]


def test_a_regex_subscription_finds_new_topics() -> None:
    cluster = Cluster()
    cluster.set_topics(logs_a=2, other=2)
    member = Consumer(cluster, "a", "logs_.*")
    settle(cluster, [member])
    assert sizes([member]) == [2]
    cluster.set_topics(logs_a=2, other=2, logs_b=3)
    settle(cluster, [member])
    assert sizes([member]) == [5]
    cluster.set_topics(logs_b=3)
    settle(cluster, [member])
    assert sizes([member]) == [3]


def test_an_invalid_regex_is_rejected_and_changes_nothing() -> None:
    cluster = Cluster()
    refused = cluster.join_with("a", subscribed_topic_names=None, subscribed_topic_regex="logs_(.*")
    assert refused.error_code == ErrorCode.INVALID_REGULAR_EXPRESSION
    assert "the pattern `logs_(.*`" in refused.error_message
    assert cluster.shard.groups == {}
    assert cluster.log == []


@pytest.mark.parametrize(
    ("fields", "error", "text"),
    [
        ({"member_id": ""}, ErrorCode.INVALID_REQUEST, "MemberId can't be empty."),
        ({"group_id": " "}, ErrorCode.INVALID_REQUEST, "GroupId can't be empty."),
        ({"instance_id": ""}, ErrorCode.INVALID_REQUEST, "InstanceId can't be empty."),
        ({"rebalance_timeout_ms": -1}, ErrorCode.INVALID_REQUEST, "give its rebalance timeout"),
        (
            {"topic_partitions": None},
            ErrorCode.INVALID_REQUEST,
            "an empty list of owned partitions",
        ),
        ({"subscribed_topic_names": None}, ErrorCode.INVALID_REQUEST, "must name its topics"),
        ({"member_epoch": -3}, ErrorCode.INVALID_REQUEST, "The member epoch is invalid."),
        ({"member_epoch": -2}, ErrorCode.INVALID_REQUEST, "must give its instance id"),
        ({"server_assignor": "x"}, ErrorCode.UNSUPPORTED_ASSIGNOR, "There is no assignor x"),
        ({"member_epoch": 1}, ErrorCode.GROUP_ID_NOT_FOUND, "Consumer group group not found."),
        ({"member_epoch": -1}, ErrorCode.GROUP_ID_NOT_FOUND, "Consumer group group not found."),
    ],
)
def test_invalid_heartbeats_are_rejected(
    fields: dict[str, object], error: ErrorCode, text: str
) -> None:
    cluster = Cluster()
    refused = cluster.join_with(**{"member_id": "a", **fields})
    assert refused.error_code == error
    assert text in refused.error_message
    assert cluster.shard.groups == {}


def test_member_epochs_that_are_too_old_or_too_new() -> None:
    cluster = Cluster()
    (member,) = consumers(cluster, 1)
    epoch = member.epoch
    for wrong in (epoch + 1, epoch - 1):
        refused = cluster.answer(member_id=member.member_id, member_epoch=wrong)
        assert refused.error_code == ErrorCode.FENCED_MEMBER_EPOCH
        assert f"sent epoch {wrong}," in refused.error_message
    cluster.set_topics(topic=5)
    lost = cluster.answer(**member.request())
    assert lost.member_epoch == epoch + 1
    repeated = cluster.answer(**member.request(), topic_partitions=[])
    assert repeated.member_epoch == epoch + 1, "the response was lost, so it sends the old epoch"


def test_a_full_group_rejects_new_members() -> None:
    cluster = Cluster(consumers=ConsumerOptions(max_size=2))
    first, _ = consumers(cluster, 2)
    assert cluster.join_with("c").error_code == ErrorCode.GROUP_MAX_SIZE_REACHED
    assert first.beat() is ErrorCode.NONE


def test_the_first_member_of_an_emptied_group_does_not_wait_for_the_interval() -> None:
    cluster = Cluster()
    first, second = Consumer(cluster, "a"), Consumer(cluster, "b")
    first.beat()
    first.leave()
    assert cluster.group.assignment_epoch == cluster.group.epoch
    second.beat()
    assert len(second.reading) == 4


# -- static members


def test_a_static_member_returns_to_a_full_group() -> None:
    cluster = Cluster(consumers=ConsumerOptions(max_size=1))
    cluster.join_with("s1", instance_id="s")
    cluster.answer(member_id="s1", member_epoch=-2, instance_id="s")
    assert cluster.join_with("t1", instance_id="t").error_code == ErrorCode.GROUP_MAX_SIZE_REACHED
    assert cluster.join_with("s2", instance_id="s").error_code == ErrorCode.NONE
    assert set(cluster.group.members) == {"s2"}


def test_a_static_member_gets_its_partitions_back() -> None:
    cluster = Cluster()
    other = Consumer(cluster, "other")
    static = Consumer(cluster, "s1", instance_id="s")
    settle(cluster, [other, static])
    had, epoch = set(static.reading), cluster.group.epoch
    taken = cluster.join_with("s2", instance_id="s")
    assert taken.error_code == ErrorCode.UNRELEASED_INSTANCE_ID
    away = cluster.answer(member_id="s1", member_epoch=-2, instance_id="s")
    assert (away.error_code, away.member_epoch) == (0, -2)
    other.beat()
    back = Consumer(cluster, "s2", instance_id="s")
    back.beat()
    assert back.reading == had
    assert cluster.group.epoch == epoch, "nobody else has to do anything"
    assert static.beat() is ErrorCode.FENCED_INSTANCE_ID
    check_owners([other, back])


@pytest.mark.parametrize("elsewhere", [False, True])
def test_a_static_member_that_restarts_during_a_rebalance_keeps_its_partitions(
    elsewhere: bool,
) -> None:
    cluster = Cluster()
    static = Consumer(cluster, "s", instance_id="x")
    settle(cluster, [static])
    other = Consumer(cluster, "other")
    other.beat()
    static.beat()
    assert cluster.group.members["s"].revoking
    cluster.answer(member_id="s", member_epoch=-2, instance_id="x")
    if elsewhere:  # another broker is the coordinator now
        other.cluster = cluster = cluster.fail_over()
    for _ in range(4):  # longer than the rebalance timeout, shorter than the session
        cluster.advance(10)
        other.beat()
    assert set(cluster.group.members) == {"s", "other"}
    assert len(cluster.join_with("again", instance_id="x").assignment.topic_partitions) == 1


def test_a_static_member_that_stays_away_loses_its_partitions() -> None:
    cluster = Cluster()
    other = Consumer(cluster, "other")
    static = Consumer(cluster, "s1", instance_id="s")
    settle(cluster, [other, static])
    cluster.answer(member_id="s1", member_epoch=-2, instance_id="s")
    for _ in range(5):
        cluster.advance(10)
        other.beat()
    settle(cluster, [other])
    assert sizes([other]) == [4]
    unknown = cluster.answer(member_id="s1", member_epoch=-1, instance_id="s")
    assert unknown.error_code == ErrorCode.UNKNOWN_MEMBER_ID


# -- the log


def test_members_learn_only_committed_assignments() -> None:
    cluster = Cluster(hold=True)
    first = cluster.ask(
        member_id="a",
        member_epoch=0,
        rebalance_timeout_ms=1_000,
        topic_partitions=[],
        subscribed_topic_names=["topic"],
    )
    again = cluster.ask(member_id="a", member_epoch=2)
    assert (first.answer, again.answer) == (None, None)
    cluster.commit()
    assert (first.answer.member_epoch, again.answer.member_epoch) == (2, 2)


def test_changes_that_the_log_rejects_are_undone() -> None:
    cluster = Cluster()
    consumers(cluster, 2)
    before = contents(cluster)
    cluster.hold = True
    call = cluster.ask(
        member_id="c",
        member_epoch=0,
        rebalance_timeout_ms=1_000,
        topic_partitions=[],
        subscribed_topic_names=["topic"],
    )
    cluster.refuse()
    assert call.answer.error_code == ErrorCode.COORDINATOR_NOT_AVAILABLE
    assert contents(cluster) == before


def test_a_request_that_fails_halfway_changes_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster()
    consumers(cluster, 2)
    before = contents(cluster)
    monkeypatch.setitem(rebalance.ASSIGNORS, "uniform", None)  # type: ignore[arg-type]
    with pytest.raises(TypeError):
        cluster.join_with("c")
    assert contents(cluster) == before


@pytest.mark.parametrize("leaves", [True, False])
def test_removing_a_member_is_retried_if_the_log_rejects_it(leaves: bool) -> None:
    cluster = Cluster()
    consumers(cluster, 1)
    cluster.hold = True
    if leaves:
        cluster.ask(member_id="m0", member_epoch=-1)
    else:
        cluster.advance(45)
    cluster.refuse()
    cluster.hold = False
    assert cluster.group.members
    cluster.advance(45)
    assert not cluster.group.members


def test_offset_retention_starts_when_the_last_member_leaves() -> None:
    """However old the offsets are: the topic may not have been written to for a long time."""
    options = GroupOptions(offsets_retention_ms=60_000, offsets_retention_check_interval=10.0)
    cluster = Cluster(options)
    member = consumers(cluster, 1)[0]
    cluster.commit_offset(7, member_id="m0", generation=member.epoch, topic_id=topic_id("topic"))
    for _ in range(10):
        cluster.advance(10)
        member.beat()
    member.leave()
    cluster.advance(30)
    assert cluster.committed() == 7
    back = consumers(cluster, 1)[0]
    back.leave()
    cluster.advance(50)
    assert cluster.committed() == 7
    cluster.advance(30)
    assert cluster.committed() == -1
    assert GROUP not in cluster.shard.groups


def test_a_group_whose_deletion_timed_out_is_forgotten_later() -> None:
    cluster = Cluster()
    member = consumers(cluster, 1)[0]
    member.leave()
    cluster.hold = True
    call = Call()
    cluster.perform(cluster.shard.delete_group(GROUP, call))
    (write,) = cluster.held
    cluster.perform(
        cluster.shard.on_late(cluster.moment, write, ErrorCode.COORDINATOR_NOT_AVAILABLE)
    )
    assert call.answer == (ErrorCode.COORDINATOR_NOT_AVAILABLE,)
    for record in write.records:  # it is committed after all, but nobody waits for it
        cluster.shard.replay(record)
    cluster.advance(cluster.options.offsets_retention_check_interval)
    assert GROUP not in cluster.shard.groups


def test_thousands_of_expired_members_fit_into_the_log(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(groups, "MAX_REMOVED", 2)
    cluster = Cluster()
    consumers(cluster, 5)
    written = len(cluster.log)
    cluster.advance(60)
    assert not cluster.group.members
    removed = [record for record, _ in cluster.log[written:] if record.value is None]
    assert len(removed) == 5 * 3
    assert cluster.counters.heartbeat_expirations == 5
    assert cluster.group.epoch == 6 + 3, "one for each part"


def test_a_new_coordinator_continues_the_group() -> None:
    cluster = Cluster()
    found = consumers(cluster, 3)
    owned = [set(consumer.reading) for consumer in found]
    before = vars(cluster.group)
    new = cluster.fail_over()
    assert vars(new.group) == {**before, "checked_at": -1, "offsets": new.group.offsets}
    for consumer in found:
        consumer.cluster = new
    settle(new, found)
    assert [consumer.reading for consumer in found] == owned
    new.advance(60)
    assert not new.group.members
    assert GROUP in new.shard.groups


def test_a_group_too_large_for_a_batch_gets_an_error() -> None:
    cluster = Cluster()
    cluster.join_with("a")
    cluster.hold = True
    call = cluster.ask(
        member_id="b",
        member_epoch=0,
        rebalance_timeout_ms=30_000,
        topic_partitions=[],
        subscribed_topic_names=["topic"],
    )
    cluster.refuse(ErrorCode.MESSAGE_TOO_LARGE)
    assert call.answer.error_code == ErrorCode.GROUP_MAX_SIZE_REACHED
    assert "does not fit into a record batch" in call.answer.error_message
    assert list(cluster.group.members) == ["a"]
