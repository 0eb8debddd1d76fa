"""What ``pegel explain --group`` says about a share group."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from pegel.admin.types import (
    GroupActivity,
    GroupDescription,
    GroupMember,
    HeldBack,
    JobError,
    MemberActivity,
    PartitionLag,
    ProducerDescription,
    ShareProgress,
)
from pegel.types import CommittedOffset, TopicPartition
from pegel_addons.queues.cli.explain import explain_share_group

T = [TopicPartition("t", i) for i in range(2)]
A = GroupMember("1", None, "a", "::1", (T[0],), "share", 3)
B = GroupMember("2", None, "b", "::2", (T[1],), "share", 3)
NOWHERE = GroupMember("2", None, "idle", "::2", (), "share", 3)
ALIVE = MemberActivity(2.0, 43.0, 5.0, is_connected=True)
KILLED = MemberActivity(3.0, 42.0, 5.0, is_connected=False)
HANGS = MemberActivity(12.0, 33.0, 5.0, is_connected=True)


def lag(left: int, age: float = 0.0, partition: int = 0, **progress: Any) -> PartitionLag:
    """``held`` records by member 1; it took the last one ``idle`` seconds ago."""
    held = progress.pop("held", 0)
    found = ShareProgress({"1": held} if held else {}, held, 100, 0, -1, idle=0.1, max_deliveries=5)
    found = replace(found, **progress)
    return PartitionLag("t", partition, CommittedOffset(5), 0, 50, left, age, found)


def explain(
    members: tuple[GroupMember, ...], *lags: PartitionLag, **activity: MemberActivity
) -> list[str]:
    group = GroupDescription("g", "Stable", "share", "simple", 1, members, "share", 4)
    known = {name.removeprefix("m"): one for name, one in activity.items()}
    known = {m.member_id: ALIVE for m in members} | known
    found = explain_share_group(group, lags, GroupActivity(known, {}))
    assert all(one.is_problem for one in found)
    return [one.text for one in found]


@pytest.mark.parametrize(
    ("members", "partition", "says"),
    [
        ((), lag(5, 60), "no worker is running: the group has no members (5 jobs left); start one"),
        ((A,), PartitionLag("t", 0, None, None, None, None, None), "without a leader"),
        ((A,), lag(200, 60, held=100), "worker a at ::1 has 100 of them"),
        ((A,), lag(0, given_up=3, last_given_up=2), "3 jobs of t-0 given up, the last one at"),
        ((A,), lag(0, given_up=3, dead_letter_topic="dlq.t"), "`pegel topics dead-letters dlq.t`"),
        ((A,), lag(2, 60, archiving=2, archiving_problem="why"), "of t-0 cannot be written: why"),
        ((A,), lag(0, held=1, failing=7, failed_deliveries=2), "the job at offset 7 of t-0 was "),
        ((A,), lag(0, given_up=3, last_given_up=2, lock_timeouts=15),
         "Locks of 15 jobs have expired"),
        ((A,), lag(5, 60, held=1), "5 jobs left in t-0, the oldest 60 s old: its workers are busy"),
        ((A,), lag(5, 60, held=1, idle=50.0, longest={"1": (7, 50.0)}),
         "worker a at ::1 has had the one at offset 7 for 50 s"),
        ((A,), lag(5, 60, idle=40.0), "worker a at ::1 is alive, but has taken none for 40 s"),
        ((A,), lag(5, 60, idle=40.0, failing=5, failed_deliveries=1, lock_timeouts=5),
         "taken none for 40 s. Locks of 5 jobs have expired: workers that need longer"),
        ((A,), replace(lag(5, 60), progress=None), "its workers are slow, stuck, too few, or were"),
        ((NOWHERE,), lag(5, 60), "no worker has this partition; if a running one subscribes to t"),
    ],
)  # fmt: skip
def test_what_holds_it_up(
    members: tuple[GroupMember, ...], partition: PartitionLag, says: str
) -> None:
    found = explain(members, partition)
    assert says in found[0]
    assert len(found) == 1 + (NOWHERE in members)


def test_jobs_that_fail_are_the_reason_for_those_that_wait() -> None:
    partition = lag(5, 60, held=1, failing=7, failed_deliveries=1, given_up=3, last_given_up=6)
    given_up, late = explain((A,), partition)
    assert "`pegel consume t --partition 0 --offset 6 --max-records 1`" in given_up
    assert "busy with jobs that fail" in late


def test_a_killed_worker_keeps_its_partitions_until_its_session_ends() -> None:
    (found,) = explain((A, B), lag(5, 1), lag(0, partition=1), m1=KILLED, m2=ALIVE)[:1]
    assert found == (
        "worker a at ::1 was killed or is cut off (connection closed, no heartbeat for 3 s); "
        "5 jobs in t-0 wait until its session ends, in 42 s at most. Then other workers get them"
    )


def test_workers_are_idle_while_others_have_too_many_jobs() -> None:
    for activity in (KILLED, ALIVE):
        found = explain((A, B), lag(5, 60, held=1), lag(0, partition=1), m1=activity, m2=ALIVE)
        assert found[1].startswith("worker b at ::2 is idle: its partitions have no jobs.")


def test_the_session_of_a_killed_worker_has_just_ended() -> None:
    found = explain((A,), lag(0), lag(5, 60, partition=1))[0]
    assert found.endswith("another worker that subscribes to t is about to take over")


def test_the_only_worker_was_killed() -> None:
    (found,) = explain((A,), lag(5, 60), m1=KILLED)
    assert found.startswith("no worker is alive (5 jobs left): worker a at ::1 was killed or is")
    assert found.endswith("start another one, and it takes over at once")
    (found,) = explain((A, B), lag(5, 60), m1=KILLED, m2=HANGS)
    assert "was killed or is cut off (connection closed, no heartbeat for 3 s) and worker" in found
    assert "b at ::2 was killed, hangs or is cut off (no heartbeat for 12 s)" in found
    assert "and the others when their sessions end, in 42 s at most" in found


def test_a_worker_that_hangs_has_jobs_of_a_partition_that_others_have_too() -> None:
    other = replace(B, partitions=(T[0],))
    (found,) = explain((A, other), lag(5, 1, held=2), m1=HANGS, m2=ALIVE)
    assert "hangs or is cut off (no heartbeat for 12 s), and has 2 jobs of t-0" in found


def test_a_new_coordinator_does_not_know_yet_who_is_alive() -> None:
    unheard = replace(ALIVE, was_heard=False)
    (found,) = explain((A, B), lag(5, 60), m1=unheard, m2=ALIVE)[:1]
    assert "in charge for 2 s, and has not heard from worker a at ::1 yet; ask again" in found
    found = explain((A, B), lag(5, 60), m1=replace(HANGS, was_heard=False), m2=ALIVE)[0]
    assert found.startswith("worker a at ::1 was killed, hangs or is cut off")


def test_an_open_transaction() -> None:
    group = GroupDescription("g", "Stable", "share", "simple", 1, (A,), "share", 4)
    held = HeldBack(T[0], ProducerDescription(1, 0, 0, 0, 0, 5), None, 5)
    partition = lag(5, 60, idle=60.0, held_back=5)
    activity = GroupActivity({"1": ALIVE}, {})
    (found,) = explain_share_group(group, [partition], activity, {T[0]: held})
    assert "the group gets only committed records (share.isolation.level)" in found.text
    assert "`pegel transactions hanging t --abort` ends it" in found.text
    others = lag(1, 60, held=1, idle=0.1)  # it gets records of open transactions too
    (found,) = explain_share_group(group, [others], activity, {T[0]: held})
    assert "its workers are busy" in found.text


def test_nothing() -> None:
    group = GroupDescription("g", "Stable", "share", "simple", 1, (A,), "share", 4)
    [found] = explain_share_group(group, [lag(5, 0.1, held=2)])
    assert found.text == "nothing holds the group up; 5 jobs left, 2 in progress"
    assert not found.is_problem
    [found] = explain_share_group(group, [lag(0)])
    assert found.text == "nothing holds the group up; all jobs are done"
    [found] = explain_share_group(group, [lag(0, rejected=2)])
    assert "up; no jobs are left; workers have given up 2 jobs since the brokers" in found.text
    [found] = explain_share_group(group, [lag(0, idle=None)])
    assert "It gets those written since it began" in found.text


def test_jobs_that_were_given_up_are_named_beside_other_causes() -> None:
    group = GroupDescription("g", "Empty", "share", "simple", 1, (), "share", 4)
    failed = lag(0, rejected=6, workers_dead_letter_topic="failed")
    stopped, given_up = explain_share_group(group, [failed])
    assert stopped.text.startswith("no worker is running")
    assert given_up.text.startswith("workers have given up 6 jobs")
    assert "`pegel topics dead-letters failed`" in given_up.text
    failing = lag(1, held=1, retrying=1, rejected=1, last_error=JobError(7, "KeyError", 1.0))
    found = explain_share_group(replace(group, members=(A,)), [failing])
    assert ["KeyError" in one.text for one in found] == [True, False]


def test_brokers_that_tell_less() -> None:
    """Apache Kafka's, and those of earlier releases: nobody is said to be alive or idle."""
    group = GroupDescription("g", "Stable", "share", "simple", 1, (A, B), "share", 4)
    for progress in None, ShareProgress({}, 0, 100, 0, -1):
        lags = [replace(lag(5, 60), progress=progress), replace(lag(0, partition=1), progress=None)]
        (found,) = explain_share_group(group, lags)
        assert "slow, stuck, too few, or were killed a moment ago" in found.text


@pytest.mark.parametrize(
    "partition",
    [
        lag(3, 60, held=3, retrying=3),
        lag(500, 60, held=8, retrying=0, failed_in_a_row=40),
        lag(500, 60, held=100, retrying=99),
    ],
)
def test_jobs_that_fail_are_not_explained_with_too_few_workers(partition: PartitionLag) -> None:
    error = JobError(7, "ConnectionError: \x1b[2J", 2.0)
    (text,) = explain(
        (A,), replace(partition, progress=replace(partition.progress, last_error=error))
    )
    assert text.startswith("jobs of t-0 fail: ")
    assert r"2 s ago, in t-0@7: ConnectionError: \x1b[2J" in text
    assert "start" not in text


def test_one_job_that_fails_does_not_hide_that_workers_are_too_few() -> None:
    (text,) = explain((A,), lag(500, 60, held=2, retrying=1, failed_in_a_row=1))
    assert text.endswith("slow or too few; start more")


def test_earlier_failures_do_not_hide_a_job_that_hangs() -> None:
    failures = {"retrying": 5, "failed_in_a_row": 5, "last_error": JobError(6, "KeyError", 50.0)}
    (text,) = explain((A,), lag(9, 60, held=6, idle=50.0, longest={"1": (7, 50.0)}, **failures))
    assert "has had the one at offset 7 for 50 s" in text
