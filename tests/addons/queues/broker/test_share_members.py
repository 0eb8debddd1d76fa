"""The members of a share group, and the partitions that they get."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from random import Random
from uuid import UUID

import pytest

from dev.support.tiers import quick_first
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.share_group_heartbeat import (
    ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
)
from pegel_addons.queues.broker.group import groups
from pegel_addons.queues.broker.group.assignor import assign_shared, place_for_one_more
from pegel_addons.queues.broker.group.groups import ShareGroupMembers
from pegel_addons.queues.broker.group.options import ShareGroupOptions
from pegel_broker.coordinator.group.assignors.spec import Numbered, Subscriber
from pegel_broker.coordinator.group.caller import Caller
from tests.broker.coordinator.group.consumers import Cluster, topic_id
from tests.broker.coordinator.group.harness import GROUP, Call

TOPICS = [1, 2, 3]


def assigned(
    names: list[str], counts: dict[int, int], before: dict[str, Numbered] | None = None
) -> dict[str, Numbered]:
    topics = frozenset(counts)
    members = [Subscriber(name, None, topics, (before or {}).get(name, {})) for name in names]
    return assign_shared(members, counts)


def test_many_members_share_one_partition() -> None:
    found = assigned(["a", "b", "c"], {TOPICS[0]: 1})
    assert found == {name: {TOPICS[0]: frozenset({0})} for name in "abc"}


def test_a_new_member_takes_only_its_part() -> None:
    counts = {TOPICS[0]: 12}
    before = assigned(["a", "b", "c"], counts)
    after = assigned(["a", "aa", "b", "c"], counts, before)
    assert [len(part[TOPICS[0]]) for part in after.values()] == [3, 3, 3, 3]
    assert all(after[name][TOPICS[0]] <= before[name][TOPICS[0]] for name in "abc")


@pytest.mark.parametrize("seed", quick_first(range(30), quick=6))
def test_everybody_has_work_and_every_partition_a_member(seed: int) -> None:
    random = Random(seed)
    counts = {topic: random.randint(0, 6) for topic in TOPICS}
    before: dict[str, Numbered] = {}
    for _ in range(5):
        members = [
            Subscriber(
                f"m{number}",
                None,
                frozenset(random.sample(TOPICS, random.randint(1, 3))),
                before.get(f"m{number}", {}),
            )
            for number in random.sample(range(20), random.randint(1, 15))
        ]
        before = assign_shared(members, counts)
        places = Counter(
            (topic, n)
            for part in before.values()
            for topic, numbers in part.items()
            for n in numbers
        )
        for member in members:
            part = before[member.member_id]
            assert set(part) <= member.topics
            assert part or not sum(counts[topic] for topic in member.topics)
        read = frozenset[int]().union(*(member.topics for member in members))
        assert set(places) == {(topic, n) for topic in read for n in range(counts[topic])}


def beat(
    cluster: Cluster,
    member: str,
    epoch: int,
    topics: list[str] | None = None,
    initialized: Sequence[tuple[UUID, int]] = (),
) -> ShareGroupHeartbeatResponse:
    call = Call()
    request = ShareGroupHeartbeatRequest(
        group_id=GROUP, member_id=member, member_epoch=epoch, subscribed_topic_names=topics
    )
    caller = Caller("client", "/127.0.0.1", 1)
    shares = cluster.shard.of_kind(ShareGroupMembers)
    cluster.perform(shares.heartbeat(cluster.moment, request, caller, call, initialized))
    assert isinstance(call.answer, ShareGroupHeartbeatResponse)
    return call.answer


def given(response: ShareGroupHeartbeatResponse) -> list[int]:
    assert response.error_code == 0, response.error_message
    assert response.assignment is not None
    return [p for topic in response.assignment.topic_partitions for p in topic.partitions]


def test_a_new_coordinator_knows_the_members_and_where_they_work() -> None:
    cluster = Cluster()
    assert given(beat(cluster, "a", 0, ["topic"])) == [0, 1, 2, 3]
    assert len(given(beat(cluster, "b", 0, ["topic"]))) == 2
    after = cluster.fail_over()
    assert isinstance(after, Cluster)
    group = after.shard.of_kind(ShareGroupMembers).get(GROUP)
    assert group is not None
    assert (sorted(group.members), group.state) == (["a", "b"], "Stable")
    assert group.state_partitions == {topic_id("topic"): ("topic", frozenset(range(4)))}
    epoch = group.members["a"].epoch
    assert len(given(beat(after, "a", epoch))) == 2


def test_a_silent_member_is_removed_and_its_partitions_go_to_others() -> None:
    cluster = Cluster()
    beat(cluster, "silent", 0, ["topic"])
    epoch = beat(cluster, "a", 0, ["topic"]).member_epoch
    cluster.advance(40)
    assert beat(cluster, "a", epoch).assignment is None
    cluster.advance(10)
    assert given(beat(cluster, "a", epoch)) == [0, 1, 2, 3]
    assert beat(cluster, "silent", epoch).error_code == ErrorCode.UNKNOWN_MEMBER_ID
    assert cluster.counters.heartbeat_expirations == 1


def test_when_a_member_leaves_the_next_heartbeats_of_the_others_bring_its_partitions() -> None:
    cluster = Cluster()
    beat(cluster, "leaves", 0, ["topic"])
    epochs = {name: beat(cluster, name, 0, ["topic"]).member_epoch for name in "ab"}
    beat(cluster, "leaves", -1)
    found = [given(beat(cluster, name, epoch, ["topic"])) for name, epoch in epochs.items()]
    assert sorted(number for part in found for number in part) == [0, 1, 2, 3]


def test_new_partitions_find_their_members() -> None:
    cluster = Cluster()
    epoch = beat(cluster, "a", 0, ["topic", "later"]).member_epoch
    cluster.set_topics(topic=5, later=1)
    response = beat(cluster, "a", epoch)
    assert len(given(response)) == 5  # without the one that was added
    shares = cluster.shard.of_kind(ShareGroupMembers)
    added = shares.added_partitions(shares.get(GROUP))  # type: ignore[arg-type]
    assert added == [(topic_id("topic"), 4)]
    assert len(given(beat(cluster, "a", response.member_epoch, initialized=added))) == 6


def test_a_group_is_of_one_kind() -> None:
    cluster = Cluster()
    cluster.join_with("consumer")
    refused = beat(cluster, "a", 0, ["topic"])
    assert refused.error_code == ErrorCode.GROUP_ID_NOT_FOUND
    assert refused.error_message == f"Group {GROUP} is not a share group."


def test_a_classic_consumer_leaves_a_share_group_alone() -> None:
    cluster = Cluster()
    epoch = beat(cluster, "a", 0, ["topic"]).member_epoch
    assert cluster.join().answer.error_code == ErrorCode.INCONSISTENT_GROUP_PROTOCOL
    assert cluster.commit_offset(1).answer == (ErrorCode.GROUP_ID_NOT_FOUND,)
    assert cluster.commit_in_transaction(1) == (ErrorCode.GROUP_ID_NOT_FOUND,)
    assert beat(cluster, "a", epoch).error_code == 0


def test_a_name_that_does_not_fit_into_a_record_leaves_nothing_behind() -> None:
    cluster = Cluster()
    call, place = Call(), (topic_id("topic"), 0)
    cluster.perform(
        cluster.shard.of_kind(ShareGroupMembers).change_states("x" * 40_000, call, added=[place])
    )
    assert call.answer is ErrorCode.INVALID_GROUP_ID
    assert not cluster.shard.groups


@pytest.mark.parametrize("leaves", [True, False])
def test_a_member_that_the_log_could_not_remove_is_removed_later(leaves: bool) -> None:
    """Otherwise, nobody would work on its partitions."""
    cluster = Cluster()
    beat(cluster, "a", 0, ["topic"])
    cluster.hold = True
    if leaves:
        request = ShareGroupHeartbeatRequest(group_id=GROUP, member_id="a", member_epoch=-1)
        caller = Caller("client", "/127.0.0.1", 1)
        cluster.perform(
            cluster.shard.of_kind(ShareGroupMembers).heartbeat(
                cluster.moment, request, caller, Call()
            )
        )
    else:
        cluster.advance(45)
    cluster.refuse()
    cluster.hold = False
    assert cluster.group.members
    cluster.advance(45)
    assert not cluster.group.members


def test_one_more_worker_leaves_the_others_where_they_are(monkeypatch: pytest.MonkeyPatch) -> None:
    """Thousands may join at the same time, and each of them must cost little."""
    cluster = Cluster()
    cluster.set_topics(topic=3, other=1)
    for name in "abc":
        beat(cluster, name, 0, ["topic"])
    monkeypatch.setattr(groups, "next_target", None)
    joined = [given(beat(cluster, f"{number}", 0, ["topic"])) for number in range(9)]
    assert Counter(p for part in joined for p in part) == {0: 3, 1: 3, 2: 3}
    monkeypatch.undo()
    assert given(beat(cluster, "new", 0, ["topic", "other"])) == [0]
    group = cluster.shard.of_kind(ShareGroupMembers).get(GROUP)
    assert group is not None
    assert group.state_partitions == {
        topic_id("topic"): ("topic", frozenset({0, 1, 2})),
        topic_id("other"): ("other", frozenset({0})),
    }


def test_a_partition_that_nobody_has_is_no_place_for_one_more() -> None:
    """The others might have to take some of those too."""
    (a, b), taken = ((topic_id("topic"), number) for number in range(2)), {topic_id("topic"): {0}}
    parts = [{topic: frozenset(numbers) for topic, numbers in taken.items()}]
    assert place_for_one_more(parts, [a]) == a
    assert place_for_one_more(parts, [a, b]) is None
    assert place_for_one_more(parts, []) is None


def test_a_full_group_refuses_new_members() -> None:
    cluster = Cluster()
    limit = ShareGroupOptions().max_size
    for number in range(limit):
        assert beat(cluster, f"{number}", 0, ["topic"]).error_code == 0
    refused = beat(cluster, "late", 0, ["topic"])
    assert refused.error_code == ErrorCode.GROUP_MAX_SIZE_REACHED
    assert f"full with {limit} members" in (refused.error_message or "")
    assert beat(cluster, "0", 0, ["topic"]).error_code == 0


@pytest.mark.parametrize(
    ("member", "epoch", "topics"),
    [("", 0, ["topic"]), ("a", 0, None), ("a", 0, []), ("a", -2, None)],
)
def test_wrong_heartbeats_are_refused(member: str, epoch: int, topics: list[str] | None) -> None:
    cluster = Cluster()
    assert beat(cluster, member, epoch, topics).error_code == ErrorCode.INVALID_REQUEST
    assert not cluster.shard.groups
