"""The summary of a cluster: whether producers can write, and otherwise why not."""

from __future__ import annotations

from dataclasses import replace

import pytest

from pegel.admin.types import (
    ClusterDescription,
    LogDir,
    LogDirReplica,
    NodeDescription,
    PartitionLag,
    QuorumDescription,
    TopicDescription,
)
from pegel_tools.health.judging.checks.groups import GroupState
from pegel_tools.health.judging.problem import Health, Problem
from pegel_tools.health.judging.verdict import ClusterFacts, judge
from tests.tools.health.descriptions import NOW, cluster, quorum, topic, voter


def _judge(*topics: TopicDescription, of: ClusterDescription | None = None, **more: object):
    minimum = {one.name: 2 for one in topics}
    facts = ClusterFacts(of or cluster(), topics, minimum, **more)  # type: ignore[arg-type]
    return judge(facts)


@pytest.mark.parametrize(
    ("leader", "isr", "more", "nothing", "without_all", "cause"),
    [
        (1, (1, 2, 3), {}, 0, 0, ""),
        (1, (1, 2), {"of": cluster(3)}, 0, 0, "broker 3 is down"),
        (1, (1,), {"of": cluster(2, 3)}, 0, 1, "brokers 2 and 3 are down"),
        (-1, (1,), {"of": cluster(1)}, 1, 0, "broker 1 is down"),
        (1, (1, 2, 3), {"silent": {1}}, 1, 0, "broker 1 does not respond"),
        (1, (1, 2, 3), {"silent": {2}}, 0, 1, "broker 2 does not respond"),
        (1, (1, 2, 3), {"stuck": {1}}, 1, 0, "broker 1 has a disk that does not respond"),
        (1, (1, 2, 3), {"waiting": {("t", 0): 3}}, 0, 1, "broker 3 is catching up or too slow"),
        (1, (1, 2, 3), {"waiting": {("t", 0): 1}}, 1, 0, "broker 1 has a slow disk"),
        (1, (1, 2), {"stalled": {(1, 3)}}, 0, 0, "copies nothing from broker 1"),
        (1, (1, 2), {"stalled": {(1, 3)}, "slow": {3}}, 0, 0, "broker 3 has a slow disk"),
    ],
)
def test_whether_producers_can_write(
    leader: int,
    isr: tuple[int, ...],
    more: dict[str, object],
    nothing: int,
    without_all: int,
    cause: str,
) -> None:
    verdict = _judge(topic(leader, isr), **more)  # type: ignore[arg-type]
    assert (verdict.writes.nothing, verdict.writes.without_all) == (nothing, without_all)
    assert (verdict.headline.health is Health.HEALTHY) is (not nothing and not without_all)
    assert cause in " ".join(problem.text for problem in verdict.problems)


def test_eighty_topics_with_a_lost_replica_are_one_line_with_one_cause() -> None:
    topics = [topic(1, (1, 2), name=f"t{n}") for n in range(80)]
    verdict = _judge(*topics, of=cluster(3))
    dead, consequence = [problem.text for problem in verdict.problems]
    assert dead == "broker 3 (h:3) is fenced: it is down, hung or cut off"
    assert consequence == (
        "80 partitions of t0, t1 and 78 more topics are under-replicated, and one more failure "
        "stops writes (broker 3 is down)"
    )


def test_a_link_to_a_dead_node_is_not_reported_as_cut() -> None:
    """Other nodes lose contact before the failure is certain."""
    nodes = [NodeDescription(1), NodeDescription(2, unreachable=(3,)), NodeDescription(3)]
    for silence, links in ((100, 1), (1_200, 0)):
        known: QuorumDescription = quorum(voter(1), voter(2), voter(3, heard=NOW - silence))
        problems = _judge(quorum=known, nodes=nodes).problems
        assert sum(problem.kind == "link cut" for problem in problems) == links


def test_a_follower_that_copies_nothing_has_one_cause() -> None:
    cut = [NodeDescription(1, unreachable=(3,)), NodeDescription(2), NodeDescription(3)]
    for more, kinds in (
        ({}, ["link suspected"]),
        ({"nodes": cut}, ["link cut"]),
        ({"slow": {3}}, ["disk slow"]),
    ):
        found = _judge(topic(1, (1, 2, 3)), stalled={(1, 3)}, **more).problems
        assert [problem.kind for problem in found] == kinds


def test_a_broker_with_a_damaged_replica_is_not_said_to_copy_nothing() -> None:
    damaged = topic(1, (1, 2))
    partition = replace(damaged.partitions[0], offline_replicas=(3,))
    verdict = _judge(replace(damaged, partitions=(partition,)), stalled={(1, 3)})
    assert [problem.kind for problem in verdict.problems] == ["at the minimum"]


def test_a_group_that_makes_no_progress_is_named_but_the_cluster_is_healthy() -> None:
    def group(name: str, members: int, seconds: float) -> GroupState:
        return GroupState(name, members, [PartitionLag("t", 0, None, 0, 9, 9, 1e6, waited=seconds)])

    verdict = _judge(groups=[group("fine", 1, 20), group("stuck", 2, 600), group("gone", 0, 6_000)])
    assert verdict.health is Health.HEALTHY
    gone, stuck = [problem.text for problem in verdict.problems]
    assert gone == (
        "group gone does not keep up with t: its oldest unread record has waited for 100 min (no "
        "consumer is running)"
    )
    assert stuck.endswith("for 10 min (2 members, stuck or too slow)")


def _in_racks(*racks: str, fenced: tuple[int, ...] = ()) -> ClusterDescription:
    found = cluster(*fenced, brokers=len(racks))
    brokers = (replace(b, rack=rack) for b, rack in zip(found.brokers, racks, strict=True))
    return replace(found, brokers=tuple(brokers))


@pytest.mark.parametrize(
    ("racks", "replicas", "is_reported"),
    [
        ("abcabc", (1, 2, 3), False),
        ("abcabc", (1, 2, 4), True),
        ("abcabc", (1, 4), True),
        ("abcabc", (1, 2, 3, 4), False),
        ("abab", (1, 2, 3), False),
        ("aaa", (1, 2, 3), False),
    ],
)
def test_replicas_that_share_a_rack_needlessly_degrade_the_cluster(
    racks: str, replicas: tuple[int, ...], is_reported: bool
) -> None:
    verdict = _judge(topic(1, replicas, replicas), of=_in_racks(*racks))
    told = "t-0 has several replicas in one rack (a) and none in another"
    assert [problem.text for problem in verdict.problems] == [told] * is_reported
    assert (verdict.health is Health.DEGRADED) is is_reported


def test_a_rack_can_be_lost_only_if_enough_replicas_and_voters_are_elsewhere() -> None:
    def safe(of: ClusterDescription, *topics: TopicDescription) -> list[str]:
        losses = ClusterFacts(of, topics, {"t": 2}, quorum=quorum()).losses(by_rack=True)
        return [loss.rack for loss in losses if not loss.stops_something]

    assert safe(_in_racks(*"abcabc"), topic(1, (1, 2, 3))) == ["a", "b", "c"]
    assert safe(_in_racks(*"abcabc"), topic(1, (1, 2, 4), (1, 2, 4))) == ["b", "c"]
    assert safe(_in_racks(*"abcabc", fenced=(6,)), topic(1, (1, 2), (1, 2, 6))) == ["c"]
    assert safe(_in_racks(*"aabc")) == ["b", "c"], "two of three voters are in a"


def test_the_only_voter_of_several_brokers_is_named() -> None:
    verdict = _judge(quorum=quorum(voter(1)))
    assert [problem.kind for problem in verdict.problems] == ["one voter"]
    assert verdict.health is Health.HEALTHY
    assert not _judge(of=cluster(brokers=1), quorum=quorum(voter(1))).problems


def test_brokers_are_compared_by_the_settings_in_effect() -> None:
    week = {"log.retention.ms": None, "log.retention.hours": "168", "min.insync.replicas": "2"}
    assert not _judge(settings={1: week, 2: week | {"log.retention.ms": "604800000"}}).problems
    forever = week | {"log.retention.hours": "-1"}
    assert not _judge(settings={1: forever, 2: week | {"log.retention.ms": "-1"}}).problems
    assert not _judge(settings={1: week, 2: {}}).problems, "not told is not different"
    verdict = _judge(settings={1: forever, 2: forever, 3: week})
    assert verdict.health is Health.DEGRADED
    assert verdict.problems[0].text.endswith(
        "(log.retention.hours=-1 on brokers 1 and 2; log.retention.hours=168 on broker 3)"
    )
    verdict = _judge(settings={1: week, 2: week | {"min.insync.replicas": "1"}})
    assert [problem.kind for problem in verdict.problems] == ["durability differs"]
    assert verdict.health is Health.HEALTHY, "a rolling restart may go on"


def test_one_side_of_a_broken_network_does_not_speak_for_the_other() -> None:
    undecided = Problem(Health.UNAVAILABLE, "no controller leads", "", "undecided")
    headline = _judge(undecided=undecided, silent={1, 2}).headline
    assert "as far as broker 3 can tell" in headline.text


@pytest.mark.parametrize(("records", "deletes"), [(900, True), (10, False)])
def test_deleting_records_is_advised_only_if_they_fill_the_disk(
    records: int, deletes: bool
) -> None:
    disk = LogDir(1, "/d", None, 1000 << 20, 0, (LogDirReplica("t", 0, records << 20, 0),))
    (problem,) = _judge(log_dirs=[disk]).problems
    assert ("retention.bytes" in problem.command) is deletes


def test_a_count_that_includes_internal_partitions_says_so() -> None:
    offsets = replace(topic(1, (1, 2), name="__consumer_offsets"), is_internal=True)
    verdict = _judge(offsets, topic(1, (1, 2)), of=cluster(3))
    assert verdict.writes.partitions == 1
    assert verdict.problems[-1].text.startswith(
        "2 partitions of t and __consumer_offsets, including 1 internal partition, are under-"
    )
