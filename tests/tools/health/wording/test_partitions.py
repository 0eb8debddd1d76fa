"""The sentences of `pegel explain` and `pegel cluster health`."""

from __future__ import annotations

import uuid
from dataclasses import replace
from datetime import datetime

import pytest

from pegel.admin.events import ClusterEvent
from pegel.admin.types import (
    BrokerDescription,
    ClusterDescription,
    DamagedReplica,
    LogDir,
    NodeDescription,
    PartitionDescription,
    QuorumDescription,
    QuorumReplica,
    Reassignment,
    TopicDescription,
)
from pegel.monitoring.reasons import Election, Reason
from pegel.types import TopicPartition
from pegel_tools.cli.cluster.quorum import _print
from pegel_tools.cli.monitoring.explain import _sentence, clock_time
from pegel_tools.health.judging.checks.brokers import find_problems, under_replicated, without_moves
from pegel_tools.health.judging.checks.quorum import quorum_problems
from pegel_tools.health.judging.damage import ONLY_REPLICA
from pegel_tools.health.judging.problem import Health, worst
from pegel_tools.health.wording.partitions import (
    CAUSES,
    describe_event,
    explain_partition,
    failed_replicas,
    outlook,
)


def _partition(leader: int, isr: tuple[int, ...], number: int = 0) -> PartitionDescription:
    return PartitionDescription(number, leader, 5, (1, 2, 3), isr, ())


def _change(
    old: tuple[int, tuple[int, ...]], new: tuple[int, tuple[int, ...]], reason: str, **more: object
) -> ClusterEvent:
    values: dict[str, object] = {
        "sequence": 9,
        "metadata_index": 9,
        "at_ms": 1_000,
        "kind": "partition changed",
        "topic": "t",
        "partition": 0,
        "reason": reason,
        "leader": new[0],
        "old_leader": old[0],
        "leader_epoch": 5,
        "isr": new[1],
        "old_isr": old[1],
        "replicas": (1, 2, 3),
    }
    return ClusterEvent(**{**values, **more})  # type: ignore[arg-type]


KILLED = ClusterEvent(8, 9, 1_000, "broker fenced", broker=1, reason="killed")


def test_the_leader_is_named_even_without_a_history() -> None:
    found = explain_partition("t", _partition(2, (1, 2, 3)), 2, {1, 2, 3}, (), None)
    leads = "broker 2 leads t-0 in epoch 5"
    assert found.why == f"{leads}; this cluster keeps no history that shows why"
    assert found.outlook.sentences[0] == "every replica is in sync"


def test_a_leader_that_was_killed() -> None:
    elected = _change((1, (1, 2, 3)), (2, (2, 3)), "killed")
    config = ClusterEvent(3, 3, 3, "config changed", broker=2, detail="a=b")
    other = _change((1, (1,)), (2, (2,)), "killed", partition=1)
    found = explain_partition(
        "t", _partition(2, (2, 3)), 2, {2, 3}, (), [config, KILLED, elected, other]
    )
    assert found.why == (
        "broker 2 leads t-0 in epoch 5, because broker 1, the previous leader, was killed; "
        "of the replicas 1, 2, 3 it was the first one alive and in sync"
    )
    assert found.leader_since_ms == 1_000
    assert found.outlook.sentences == (
        "missing replicas: 1 (was killed)",
        (
            "one more failure stops writes with acks=all (they need 2 in sync); "
            "broker 3 would lead next"
        ),
    )
    assert [text for _, text in found.timeline] == [
        (
            "broker 1 was fenced "
            "(its process had exited: its connection closed and its port refused new ones)"
        ),
        (
            "t-0: broker 2 leads instead of 1, epoch 5, 1 left the in-sync replicas (its process "
            "had exited: its connection closed and its port refused new ones); in sync: 2, 3"
        ),
    ]


@pytest.mark.parametrize(
    ("made", "since"),
    [(True, "since the topic was created"), (False, "as far back as the history goes")],
)
def test_a_leader_that_never_changed(made: bool, since: str) -> None:
    history = [ClusterEvent(1, 1, 1, "topic created", topic="t")] if made else []
    found = explain_partition("t", _partition(1, (1, 2, 3)), 2, {1, 2, 3}, (), history)
    assert found.why == (
        f"broker 1 leads t-0 in epoch 5: it has led {since}, as the first replica of its list"
    )
    assert found.outlook.sentences == (
        "every replica is in sync",
        "writes survive one more failure; broker 2 would lead next",
    )


def test_a_leaderless_partition() -> None:
    lost = _change((3, (3,)), (-1, ()), "hung", eligible_leader_replicas=(2,))
    found = explain_partition("t", _partition(-1, ()), 2, {1}, (2,), [lost])
    assert found.why == (
        "t-0 has no leader, because broker 3, the previous leader, hung; "
        "no replica with all acknowledged records is alive"
    )
    assert found.outlook.sentences == (
        "missing replicas: 1 (alive, but it may lack records), 2 (down), 3 (down)",
        "nothing can be written or read until broker 2 is back",
        (
            "if broker 2 is lost for good, `pegel cluster elect --unclean t 0` elects the most "
            "complete live replica; that LOSES the acknowledged records that only broker 2 has"
        ),
    )
    assert found.timeline[0][1] == (
        "t-0: no leader any more, epoch 5, 3 left the in-sync replicas (it was silent for "
        "longer than the session timeout); in sync: none, also eligible to lead: 2"
    )


@pytest.mark.parametrize(
    ("isr", "live", "eligible", "minimum", "expected"),
    [
        # failures until writes stop, and until there is no leader; the next leader
        ((1, 2, 3), {1, 2, 3}, (), 2, (2, 3, 2)),
        ((1, 2, 3), {1, 2, 3}, (), 1, (3, 3, 2)),
        ((1, 2, 3), {1, 2, 3}, (), 9, (1, 3, 2)),  # as many as there are replicas, like brokers do
        ((1, 3), {1, 2, 3}, (), 2, (1, 2, 3)),
        ((1,), {1}, (), 2, (0, 1, -1)),
        ((1,), {1, 3}, (3,), 2, (0, 2, 3)),
        ((1, 2), {1}, (), 2, (0, 1, -1)),  # broker 2 is dead; the controller will report it soon
    ],
)
def test_the_outlook_counts_tolerated_failures(
    isr: tuple[int, ...],
    live: set[int],
    eligible: tuple[int, ...],
    minimum: int,
    expected: tuple[int, int, int],
) -> None:
    found = outlook(_partition(1, isr), minimum, live, eligible)
    told = (found.failures_to_no_writes, found.failures_to_offline, found.next_leader)
    assert told == expected
    if expected[0] == 0:
        assert "writes with acks=all are refused" in found.sentences[-1]


def test_an_only_replica_that_returns_without_its_disk_has_lost_the_records() -> None:
    detail = "broker 1 has lost its disk; log ends are compared when a replica with records is back"
    history = [
        _change((-1, ()), (-1, ()), "page cache lost", detail=detail, sequence=8),
        _change((-1, ()), (1, (1,)), "returned"),
    ]
    alone = replace(_partition(1, (1,)), replicas=(1,))
    assert "earlier records are lost" in explain_partition("t", alone, 1, {1}, (), history).why


def test_a_slow_replica_is_reported_with_its_lag() -> None:
    event = _change(
        (1, (1, 2, 3)), (1, (1, 2)), "too slow", detail="3 was 1,204 records and 31.0 s behind"
    )
    assert describe_event(event) == (
        "t-0: 3 left the in-sync replicas "
        "(it fell behind: broker 3 was 1,204 records and 31.0 s behind); in sync: 1, 2"
    )
    held = _change((1, (1, 2, 3)), (1, (1, 2)), "too slow", detail="3 held up writes 6 times")
    assert "(it fell behind: broker 3 held up writes 6 times)" in describe_event(held)
    back = _change((1, (1, 2)), (1, (1, 2, 3)), "caught up")
    assert describe_event(back) == (
        "t-0: 3 joined the in-sync replicas (it has caught up); in sync: 1, 2, 3"
    )


def test_moved_replicas_and_unknown_causes() -> None:
    moved = _change((1, (1, 2)), (1, (1, 2)), "moved", replicas=(1, 2))
    assert "replicas are now 1, 2 (the move of its replicas has finished)" in describe_event(moved)
    strange = _change((1, (1, 2)), (2, (1, 2)), "sunspots")
    assert "(sunspots)" in describe_event(strange)
    config = ClusterEvent(1, 1, 1, "config changed", detail="a=b")
    assert describe_event(config) == "cluster: config changed (a=b)"


def test_a_sentence_keeps_the_name_of_a_topic_as_it_is() -> None:
    assert _sentence("orders-0 has no leader") == "orders-0 has no leader"
    assert _sentence("broker 1 leads") == "Broker 1 leads"


def test_every_cause_from_the_controller_has_a_sentence() -> None:
    assert set(CAUSES) == set(Reason)


def test_a_leader_chosen_by_its_log() -> None:
    ends = "broker 1 is not known, broker 2 ends at 41 in epoch 3, broker 3 ends at 0"
    elected = _change((-1, ()), (2, (2,)), "log ends compared", detail=ends)
    found = explain_partition("t", _partition(2, (2,)), 2, {2, 3}, (), [elected])
    words = CAUSES["log ends compared"]
    assert found.why == f"broker 2 leads t-0 in epoch 5: {words} ({ends})"
    assert found.timeline[-1][1] == (
        f"t-0: broker 2 leads, epoch 5, 2 joined the in-sync replicas ({words}: {ends}); in sync: 2"
    )


@pytest.mark.parametrize(
    ("reason", "election", "warns"),
    [
        (Reason.LOG_ENDS_COMPARED, Election.UNCLEAN, True),
        (Reason.SYNCED_REPLICA_RETURNED, Election.ELIGIBLE, False),
    ],
)
def test_the_first_line_after_a_power_cut_says_whether_records_may_be_lost(reason, election, warns):
    elected = _change((-1, ()), (2, (2,)), reason, detail="broker 2 ends at 0", election=election)
    found = explain_partition("t", _partition(2, (2,)), 2, {2, 3}, (), [elected])
    assert found.why.endswith("so acknowledged records may be lost") == warns


@pytest.mark.parametrize("reason", [Reason.DISK_STALLED, Reason.LOG_DIRECTORY_FAILED])
def test_a_bad_disk_is_not_blamed_on_the_new_leader(reason) -> None:
    elected = _change((1, (1, 2, 3)), (2, (2, 3)), reason)
    found = explain_partition("t", _partition(2, (2, 3)), 2, {2, 3}, (), [elected])
    assert f"because broker 1, the previous leader, dropped out: {CAUSES[reason]};" in found.why


def test_the_brokers_needed_to_elect_a_leader_are_named() -> None:
    killed = _change((3, (3,)), (-1, ()), "hung")
    lost = _change(
        (-1, ()), (-1, ()), "page cache lost", detail="log ends are compared once broker 3 is back"
    )
    found = explain_partition("t", _partition(-1, ()), 2, {1, 2}, (), [killed, lost])
    assert found.why == (
        "t-0 has no leader: all complete replicas lost their page cache; "
        "log ends are compared once broker 3 is back"
    )
    not_all = _change((-1, ()), (-1, ()), "page cache lost")
    found = explain_partition("t", _partition(-1, ()), 2, {1, 2}, (2,), [killed, not_all])
    assert found.why.endswith("no replica with all acknowledged records is alive")


def test_times_on_other_days_include_the_date() -> None:
    at = datetime(2026, 3, 4, 5, 6, 7).astimezone()
    at_ms = int(at.timestamp()) * 1000 + 89
    assert clock_time(at_ms, at) == "05:06:07.089"
    assert clock_time(at_ms, datetime(2026, 3, 5).astimezone()) == "2026-03-04 05:06:07.089"
    assert clock_time(-1) == "?"


def _cluster(*fenced: int) -> ClusterDescription:
    brokers = tuple(BrokerDescription(n, "h", 9000 + n, None, n in fenced) for n in (1, 2, 3))
    return ClusterDescription("c", 1, brokers)


def _topic(*partitions: PartitionDescription) -> TopicDescription:
    return TopicDescription("t", uuid.UUID(int=1), False, partitions)


def test_a_healthy_cluster_has_no_problems() -> None:
    problems = find_problems(_cluster(), [_topic(_partition(1, (1, 2, 3)))], {"t": 3})
    assert (problems, worst(problems)) == ([], Health.HEALTHY)


def test_a_move_is_no_problem_and_needs_no_more_in_sync_replicas() -> None:
    """One original replica, two for now, and a minimum of two that one replica cannot meet."""
    moving = PartitionDescription(0, 1, 5, (2, 1), (1,), ())
    move = Reassignment(TopicPartition("t", 0), (2, 1), (2,), (1,))
    topics = [_topic(moving)]
    assert find_problems(_cluster(), topics, {"t": 2}) != []
    assert find_problems(_cluster(), without_moves(topics, [move]), {"t": 2}) == []
    assert without_moves(topics, []) == topics
    assert under_replicated(topics, []) == {TopicPartition("t", 0)}
    assert under_replicated(topics, [move]) == set()


def test_problems_are_grouped_with_the_worst_first() -> None:
    topic = _topic(
        _partition(1, (1, 2), 0),
        _partition(-1, (), 1),
        _partition(1, (1,), 2),
        *(_partition(2, (1, 2), n) for n in range(3, 10)),
    )
    problems = find_problems(_cluster(3), [topic], {"t": 2})
    told = [(p.health, p.text, p.command) for p in problems]
    assert told == [
        (
            Health.UNAVAILABLE,
            ("t-1 has no leader: nothing can be written or read (broker 3 is down)"),
            "pegel explain t 1",
        ),
        (
            Health.UNAVAILABLE,
            (
                "t-2 has fewer in-sync replicas than min.insync.replicas: writes "
                "with acks=all are refused (broker 3 is down, broker 2 is catching up or too slow)"
            ),
            "pegel explain t 2",
        ),
        (
            Health.DEGRADED,
            "broker 3 (h:9003) is fenced: it is down, hung or cut off",
            "pegel cluster events --last 20",
        ),
        (
            Health.DEGRADED,
            (
                "t-0, t-3, t-4, t-5, t-6 and 3 more are under-replicated, and one more "
                "failure stops writes (broker 3 is down)"
            ),
            "pegel explain t 0",
        ),
    ]
    assert worst(problems) is Health.UNAVAILABLE


def test_a_fenced_leader_does_not_count_and_a_failed_directory_is_named() -> None:
    directory = LogDir(2, "/d", "KAFKA_STORAGE_ERROR", 0, 0, ())
    problems = find_problems(_cluster(1), [_topic(_partition(1, (1, 2, 3)))], {"t": 1}, [directory])
    assert "has no leader" in problems[0].text
    assert any("log directory /d of broker 2 is offline" in p.text for p in problems)


DAMAGE = "/d/t-0/0.log: damaged at byte 61: crc"
DAMAGED = ClusterEvent(
    7, 9, 1_000, "replica failed", broker=1, topic="t", partition=0, detail=DAMAGE
)


def test_a_corrupt_replica_is_reported_with_its_file_and_what_to_do() -> None:
    """Not as "alive, and catching up or too slow", or as the only one "in sync"."""
    sole = PartitionDescription(0, -1, 5, (1,), (1,), (1,))
    found = explain_partition("t", sole, 1, {1}, (), [DAMAGED])
    assert found.why == (
        "t-0 has no leader, because none of its replicas can be used; "
        f"the one on broker 1 is damaged: {DAMAGE}"
    )
    missing, effect = found.outlook.sentences
    assert missing == (f"missing replicas: 1 (alive, but its files are damaged: {DAMAGE})")
    assert effect.startswith("nothing can be written or read: stop the broker and restore")
    assert found.timeline == ((1_000, f"t-0: the replica on broker 1 is damaged: {DAMAGE}"),)
    assert found.outlook.failures_to_offline == 0
    follower = explain_partition("t", _partition(2, (2, 3)), 2, {1, 2, 3}, (), [DAMAGED])
    assert follower.outlook.sentences[0] == missing


def test_a_restarted_broker_has_corrupt_replicas_only_if_it_reports_them_again() -> None:
    again = ClusterEvent(8, 9, 2_000, "broker registered", broker=1)
    assert failed_replicas([DAMAGED, again]) == {("t", 0): {}}
    assert failed_replicas([DAMAGED, again, DAMAGED]) == {("t", 0): {1: DAMAGE}}


def test_a_replica_that_is_in_sync_again_no_longer_counts_as_damaged() -> None:
    joined = ClusterEvent(8, 9, 2_000, "partition changed", topic="t", partition=0, isr=(1, 2))
    assert failed_replicas([DAMAGED, joined]) == {("t", 0): {}}


@pytest.mark.parametrize(("replicas", "advice"), [((1,), ONLY_REPLICA), ((1, 2), "start them")])
def test_advice_names_other_brokers_only_if_there_are_any(
    replicas: tuple[int, ...], advice: str
) -> None:
    partition = PartitionDescription(0, 1, 5, replicas, (1,), ())
    damaged = {1: DamagedReplica("t", 0, DAMAGE, "none is intact", "start them")}
    found = explain_partition("t", partition, 1, {1}, (), [], damaged=damaged)
    assert any(sentence.endswith(advice) for sentence in found.outlook.sentences)


def test_health_lists_some_corrupt_replicas_and_counts_the_rest() -> None:
    sole = [PartitionDescription(n, -1, 5, (1,), (1,), (1,)) for n in range(7)]
    damaged = tuple(DamagedReplica("t", n, DAMAGE, "", "") for n in range(7))
    nodes = [NodeDescription(1, 0, (), damaged=damaged)]
    problems = find_problems(_cluster(), [_topic(*sole)], {"t": 1}, nodes=nodes)
    told = [p.text for p in problems if "damaged" in p.text]
    assert told[0].startswith(f"the replica of t-0 on broker 1 is damaged: {DAMAGE}")
    assert problems[0].command == "pegel explain t 0"
    assert (len(told), told[-1]) == (6, "2 more damaged replicas")


@pytest.mark.parametrize(
    ("usable_mib", "reserved", "health", "text"),
    [
        (5_000, {2: -1}, Health.HEALTHY, ""),
        (1_500, {2: -1}, Health.DEGRADED, "is nearly full (1500 MiB of 102400 are free)"),
        (400, {2: -1}, Health.UNAVAILABLE, "is full (400 MiB of 102400 are free): it refuses"),
        (400, {2: 0}, Health.DEGRADED, "is nearly full"),
        (3_000, {2: 4 << 30}, Health.UNAVAILABLE, "is full"),
        (400, {}, Health.DEGRADED, "is nearly full"),  # a broker of Apache Kafka
    ],
)
def test_a_disk_is_reported_long_before_it_is_full(
    usable_mib: int, reserved: dict[int, int], health: Health, text: str
) -> None:
    directory = LogDir(2, "/d", None, 100 << 30, usable_mib << 20, ())
    for leader in (1, 2):
        topics = [_topic(_partition(leader, (1, 2, 3)))]
        problems = find_problems(_cluster(), topics, {"t": 1}, [directory], reserved)
        assert text in "".join(p.text for p in problems)
        # If another broker leads, no client is rejected.
        assert worst(problems) is min(health, Health.UNAVAILABLE if leader == 2 else Health(1))
        assert all("retention" in p.command for p in problems)


def _quorum(*last_fetch_ms: int) -> QuorumDescription:
    """Controllers 1, 2, …; the first one leads."""
    voters = tuple(
        QuorumReplica(n, f"h:{n}", 9, fetched, fetched)
        for n, fetched in enumerate(last_fetch_ms, 1)
    )
    return QuorumDescription(1, 4, 9, voters, ())


def test_a_dead_controller_is_not_reported_as_slightly_behind(
    capsys: pytest.CaptureFixture[str],
) -> None:
    now = 1_700_000_000_000
    found = _quorum(now, now - 200, now - 1_500, -1, now - 2_000)
    # The last one had died before the first began to lead.
    voters = (*found.voters[:-1], replace(found.voters[-1], last_caught_up_ms=-1))
    _print(replace(found, voters=voters))
    _, _, *rows = capsys.readouterr().out.splitlines()
    assert [row.split(maxsplit=4)[1:] for row in rows] == [
        ["leads", "h:1", "0"],
        ["votes", "h:2", "0", "0.2 s ago"],
        ["votes", "h:3", "?", f"has not answered since {clock_time(now - 1_500)}"],
        ["votes", "h:4", "?", "does not answer"],
        ["votes", "h:5", "?", f"has not answered since {clock_time(now - 2_000)} at least"],
    ]


def test_a_dead_controller_is_reported_before_the_next_failure_stops_everything() -> None:
    now = 1_700_000_000_000
    assert quorum_problems(_quorum(now)) == quorum_problems(_quorum(now, now - 900, now)) == []
    (found,) = quorum_problems(_quorum(now, now - 10_000, now - 100))
    assert found.health is Health.DEGRADED
    assert found.text == (
        "controller 2 (h:2) does not respond: 2 of 3 voters are left, and one more failure stops "
        "the controllers"
    )
    (found,) = quorum_problems(_quorum(now, -1, now, now, now))
    assert found.text.endswith("4 of 5 voters are left, and 2 more failures stop the controllers")


def test_a_minimum_above_the_number_of_replicas_is_quoted_as_it_was_set() -> None:
    found = explain_partition("t", _partition(1, (1, 2)), 5, {1, 2}, (), None).outlook
    assert "min.insync.replicas is 5 (in effect 3, the number of replicas)" in found.sentences[-1]
