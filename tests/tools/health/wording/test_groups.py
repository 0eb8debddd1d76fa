"""The sentences of ``pegel explain --group``."""

from __future__ import annotations

from dataclasses import replace

import pytest

from pegel.admin.types import (
    GroupActivity,
    GroupDescription,
    GroupMember,
    HeldBack,
    MemberActivity,
    PartitionLag,
    ProducerDescription,
)
from pegel.types import CommittedOffset, TopicPartition
from pegel_tools.health.wording.groups import explain_group

T = [TopicPartition("t", i) for i in range(3)]


def member(name: str, *owned: int, target: tuple[int, ...] | None = None) -> GroupMember:
    wanted = None if target is None else tuple(T[i] for i in target)
    return GroupMember(f"{name}-1", None, name, "::1", tuple(T[i] for i in owned), target=wanted)


def group(*members: GroupMember, state: str = "Stable") -> GroupDescription:
    return GroupDescription("g", state, "consumer", "uniform", 1, members, "consumer", 4)


def lag(partition: int, records: int | None, seconds: float | None = 0.0) -> PartitionLag:
    end = None if records is None else 10
    return PartitionLag("t", partition, CommittedOffset(5), 0, end, records, seconds)


@pytest.mark.parametrize(
    ("described", "lags", "says"),
    [
        (group(), [lag(0, 5)], "no consumer is running"),
        (group(member("a", 0, 1, target=(0,)), member("b", target=(1,))), [lag(0, 0)],
         "a at ::1 still has to give back t-1"),
        (group(member("a", 0, target=()), member("b")), [], "a at ::1 still has to give back t-0"),
        (group(member("a", 0), state="PreparingRebalance"), [], "waits until every member"),
        (group(member("a", 0)), [lag(0, None)], "t-0 cannot be read without a leader"),
        (group(member("a", 0)), [lag(0, 0), lag(1, 5)],
         "no member reads t-1, though there are unread records; another consumer that sub"),
        (group(member("a")), [lag(1, 5)], "is about to take over; if not, start one that subscr"),
        (group(member("a", 0, 1), member("b", 2)), [lag(0, 5, 60), lag(1, 2, 90), lag(2, 1, 1)],
         "a at ::1 is 7 records behind in t-0, t-1, the oldest 90 s old"),
    ],
)  # fmt: skip
def test_causes_of_lag(described: GroupDescription, lags: list[PartitionLag], says: str) -> None:
    found = [one for one in explain_group(described, lags) if one.is_problem]
    assert [says in one.text for one in found] == [True]


@pytest.mark.parametrize(
    ("described", "lost", "is_offered"),
    [
        (group(member("a")), 0, True),
        (group(), 3, True),
        (group(), 0, False),
        (group(member("a", 1)), 3, False),
        (group(member("a", target=(0,))), 3, False),
        (group(member("a"), state="PreparingRebalance"), 3, False),
    ],
)
def test_deleting_offsets_is_offered_only_for_a_topic_that_nobody_reads(
    described: GroupDescription, lost: int, is_offered: bool
) -> None:
    said = " ".join(one.text for one in explain_group(described, [replace(lag(0, 5), lost=lost)]))
    assert ("`pegel groups delete-offsets g --topic t --execute`" in said) is is_offered


def test_a_group_without_lag() -> None:
    [found] = explain_group(group(member("a", 0)), [lag(0, 3, 0.1)])
    assert (found.text, found.is_problem) == ("nothing holds the group up; 3 records behind", False)


ALIVE = MemberActivity(2.0, 43.0, 5.0, is_connected=True)
KILLED = MemberActivity(3.0, 42.0, 5.0, is_connected=False)


def test_a_killed_consumer_keeps_its_partitions_until_its_session_ends() -> None:
    described, lags = group(member("a", 0, 1), member("b", 2)), [lag(0, 5, 60), lag(2, 0)]
    activity = GroupActivity({"a-1": KILLED, "b-1": ALIVE}, {})
    [found] = explain_group(described, lags, activity)
    assert found.text == (
        "consumer a at ::1 was killed or is cut off (connection closed, no heartbeat for 3 s); "
        "nobody reads t-0, t-1 until its session ends, in 42 s at most. Then other consumers take "
        "over"
    )
    [found] = explain_group(group(member("a", 0)), lags[:1], activity)
    assert found.text.startswith("no consumer is alive: consumer a at ::1 was killed")
    assert "start another one, and it gets t-0 once its session ends, in 42 s at" in found.text
    static = replace(member("a", 0), instance_id="a")
    [found] = explain_group(group(static), lags[:1], activity)
    assert "was stopped, killed or is cut off" in found.text
    assert found.text.endswith("restarts with the same group.instance.id resumes at once")


def test_a_killed_consumer_matters_only_if_it_has_partitions() -> None:
    activity = GroupActivity({"a-1": ALIVE, "b-1": KILLED}, {})
    [found] = explain_group(group(member("a", 0), member("b")), [lag(0, 0)], activity)
    assert found.text == "nothing holds the group up; it has read everything"
    described = group(member("a", 0, target=(0,)), member("b", target=(1,)))
    [found] = explain_group(described, [lag(0, 0), lag(1, 5, 60)], activity)
    assert "b at ::1 was killed" in found.text
    assert "nobody reads t-1 until its session ends" in found.text
    described = group(member("a"), member("b"), state="PreparingRebalance")
    found, _ = explain_group(described, [], activity)
    assert "a rebalance waits for it until its session ends" in found.text


def test_a_rebalance_names_whom_it_waits_for() -> None:
    rejoined = MemberActivity(0.0, None, 0.0, is_connected=True)
    described = group(member("a", 0), member("b"), member("c"), state="PreparingRebalance")
    for one, says in (ALIVE, "until consumer a at ::1 has finished"), (KILLED, "a at ::1 was kill"):
        activity = GroupActivity({"a-1": one, "b-1": rejoined, "c-1": rejoined}, {})
        [found] = explain_group(described, [], activity)
        assert says in found.text


@pytest.mark.parametrize(
    ("silence", "left", "interval", "is_lost"),
    [
        (7.0, 38.0, 5.0, False),
        (8.0, 37.0, 5.0, True),
        (8.0, 37.0, 0.0, False),
        (11.0, 34.0, 0.0, True),
        (4.0, 6.0, 0.0, False),
        (6.0, 4.0, 0.0, True),
        (0.0, None, 0.0, False),
    ],
)
def test_silence_means_that_a_member_is_lost(
    silence: float, left: float | None, interval: float, is_lost: bool
) -> None:
    assert MemberActivity(silence, left, interval, is_connected=True).is_lost is is_lost


@pytest.mark.parametrize(
    ("committed", "unchanged", "says"),
    [
        (None, {}, "has committed nothing yet: it is busy with one batch, stuck"),
        (5, {T[0]: 60.0}, "has committed nothing new for 60 s"),
        (5, {T[0]: 1.0}, "it last made progress 1 s ago, but is slow; make it faster"),
        (5, {}, "it is slow, stuck, does not commit, or was killed"),
        (8, {T[0]: 60.0}, "read_committed consumers wait at offset 8, 2 records before the end"),
    ],
)
def test_why_a_living_consumer_is_behind(
    committed: int | None, unchanged: dict[TopicPartition, float], says: str
) -> None:
    offset = None if committed is None else CommittedOffset(committed)
    held = {T[0]: HeldBack(T[0], ProducerDescription(1, 0, 0, 0, 0, 8), None, 2)}
    activity = GroupActivity({"a-1": ALIVE}, unchanged)
    late = replace(lag(0, 5, 60), committed=offset)
    [found] = explain_group(group(member("a", 0)), [late], activity, held)
    assert says in found.text


NONE_YET = replace(lag(0, 10, 70), committed=None)


@pytest.mark.parametrize(
    ("age", "says"),
    [
        (8.0, "it joined 8 s ago, and has committed nothing yet; ask again in a few seconds"),
        (70.0, "it is alive, but has committed nothing new for 70 s: it is busy with one batch"),
        (70.0, "if it started at the beginning, at its next record: `pegel consume t --partition"),
    ],
)
def test_a_consumer_that_has_not_committed_anything_yet(age: float, says: str) -> None:
    activity = GroupActivity({"a-1": replace(ALIVE, age=age)}, {})
    [found] = explain_group(group(member("a", 0)), [NONE_YET], activity)
    assert says in found.text


def test_a_consumer_that_has_just_replaced_another_is_not_said_to_be_stuck() -> None:
    activity = GroupActivity({"a-1": replace(ALIVE, age=8.0)}, {T[0]: 5000.0})
    [found] = explain_group(group(member("a", 0)), [lag(0, 5, 5000)], activity)
    assert "it joined 8 s ago" in found.text


@pytest.mark.parametrize(
    ("unchanged", "says"),
    [
        (2.0, "progress 2 s ago, but is slow; start another one, which gets some of its 2 part"),
        (60.0, "nothing new for 60 s"),
        (60.0, "; if it is only slow, start another one"),
        (60.0, "and at its next record: `pegel consume t --partition 1 --offset 5"),
    ],
)
def test_a_consumer_that_has_not_reached_some_of_its_partitions(
    unchanged: float, says: str
) -> None:
    activity = GroupActivity({"a-1": replace(ALIVE, age=90.0)}, {T[1]: unchanged})
    [found] = explain_group(group(member("a", 0, 1)), [NONE_YET, lag(1, 5, 60)], activity)
    assert "a at ::1 is 15 records behind in t-0, t-1, the oldest 70 s old" in found.text
    assert says in found.text
