"""What is said about the replicas of a dead broker, and that its death is reported once."""

import math
import uuid
from dataclasses import replace
from unittest.mock import Mock

import pytest

from pegel.admin.types import (
    BrokerDescription,
    ClusterDescription,
    LogDir,
    LogDirReplica,
    NodeDescription,
    PartitionDescription,
    Reassignment,
    TopicDescription,
)
from pegel.types import TopicPartition
from pegel_tools.health.judging.causes import NoActiveController, SilentVoters, restart
from pegel_tools.health.judging.incidents import find_incidents
from pegel_tools.health.judging.problem import Health, Problem
from pegel_tools.health.judging.unchecked import Unchecked
from pegel_tools.health.judging.verdict import ClusterFacts, judge

DRAIN = "pegel cluster drain 3"


def facts(*replicas, brokers=4, dead=(3,), **more):
    """One partition for each list of replicas. Its live replicas among 1 to 3 are in sync."""
    cluster = ClusterDescription(
        "c", 1, tuple(BrokerDescription(b, "h", b, None, b in dead) for b in range(1, brokers + 1))
    )
    partitions = []
    for number, ids in enumerate(replicas):
        isr = tuple(b for b in ids if b not in dead and b <= 3)
        partitions.append(PartitionDescription(number, isr[0] if isr else -1, 0, ids, isr, ()))
    topic = TopicDescription("orders", uuid.UUID(int=1), False, tuple(partitions))
    return ClusterFacts(cluster, [topic], **more)


def steps(found):
    return [(step.text, step.command) for step in judge(found).rebuilds[3].steps()]


def incidents(found):
    verdict = judge(found)
    return find_incidents(verdict.problems, verdict.rebuilds)


@pytest.mark.parametrize(
    ("countdowns", "told"),
    [
        ({3: 599.2}, "will be rebuilt on other brokers in 10 min"),
        ({3: 116.0}, "will be rebuilt on other brokers in 2 min"),
        ({3: 0.3}, "will be rebuilt on other brokers in 5 s"),
        ({3: math.inf}, "will not be rebuilt, as replica.replacement.timeout.ms is -1"),
        ({}, "can be rebuilt on other brokers"),  # Apache Kafka, or an earlier release
    ],
)
def test_only_a_time_that_the_controller_reports_is_promised(countdowns, told):
    found = facts((1, 2, 3), (3, 1), (1, 2), countdowns=countdowns)
    assert steps(found) == [(f"its 2 replicas {told}", DRAIN)]


def test_replicas_that_cannot_be_rebuilt_are_counted_with_their_reasons():
    found = steps(facts((1, 3), (1, 2, 3), (3,), brokers=3, countdowns={3: 60.0}))
    assert found[0] == ("1 of its 3 replicas will be rebuilt on other brokers in 60 s", DRAIN)
    assert "no spare broker" in found[1][0]
    assert "no leader to copy from" in found[2][0]
    hopeless = steps(facts((1, 2, 3), brokers=3, countdowns={3: 0.0}))
    assert [command for _, command in hopeless] == [""]


def test_progress_counts_the_replicas_and_bytes_that_are_left():
    def log_dir(broker, *sizes):
        replicas = tuple(LogDirReplica("orders", n, size, 0) for n, size in enumerate(sizes))
        return LogDir(broker, "/", replicas=replicas, total_bytes=-1, usable_bytes=-1, error=None)

    found = facts(
        (1, 4, 3),
        (1, 3),
        moves=[Reassignment(TopicPartition("orders", 0), (1, 4, 3), (4,), (3,))],
        log_dirs=[log_dir(1, 5_000_000, 2_000_000), log_dir(4, 1_000_000)],
        countdowns={3: 0.0},
    )
    ((text, _),) = steps(found)
    assert text.endswith("being rebuilt on other brokers: 2 to go, with 6.0 MB left to copy")


def test_the_end_is_reported_only_if_all_topics_were_seen():
    assert steps(facts((1, 2))) == [
        ("it has no replicas left to rebuild", "pegel cluster remove 3")
    ]
    assert not judge(facts((1, 2), unchecked=[Unchecked("topics", "denied")])).rebuilds


def test_one_dead_broker_is_one_incident_with_one_remedy():
    gaps = [Unchecked("groups", "cannot connect to h:3: refused"), Unchecked("disks", "h:33 hangs")]
    found = facts((1, 2, 3), (1, 3), (3,), unchecked=gaps)
    dead, unrelated = incidents(found)
    assert [cause.kind for cause in dead.causes] == ["broker down"]
    kinds = ["no leader", "at the minimum", "under-replicated", "unchecked"]
    assert [effect.kind for effect in dead.effects] == kinds
    assert not any(effect.command or "is down" in effect.text for effect in dead.effects)
    assert dead.health is Health.UNAVAILABLE
    assert (unrelated.causes[0].about["what"], unrelated.effects) == ("disks", [])


def test_an_effect_with_a_second_cause_keeps_naming_it():
    (incident,) = incidents(facts((1, 2, 3, 4)))
    assert incident.effects[0].text.endswith("broker 4 is catching up or too slow)")


def test_brokers_are_in_one_incident_only_if_they_share_an_effect():
    shared = incidents(facts((1, 2, 3), dead=(2, 3)))
    assert [len(one.causes) for one in shared] == [2]
    assert [len(one.causes) for one in incidents(facts((1, 3), dead=(2, 3)))] == [1, 1]


@pytest.mark.parametrize(("controllers", "count"), [([3], 1), ([9], 2), ([3, 9], 2)])
def test_a_dead_dedicated_controller_keeps_its_own_remedy(controllers, count):
    silent = Problem(Health.DEGRADED, "…", "start", cause=SilentVoters(frozenset(controllers)))
    assert len(incidents(facts((1, 2), others=[silent]))) == count


@pytest.mark.parametrize(("nodes", "count"), [([3], 1), ([3, 9], 2), ([], 2)])
def test_a_lost_majority_is_an_effect_only_if_the_brokers_have_its_whole_remedy(nodes, count):
    here = Mock(way_back="start {}".format)
    remedy = restart(nodes, here.way_back) or "read the logs"
    undecided = Problem(Health.UNAVAILABLE, "…", remedy, cause=NoActiveController())
    assert len(incidents(facts((1, 2), undecided=undecided, here=here))) == count


def test_the_words_of_problems_do_not_decide_how_they_are_grouped():
    verdict = judge(facts((1, 2, 3), unchecked=[Unchecked("groups", "h:3 hangs")]))
    reworded = [replace(one, summary="a (b)", kind="", about={}) for one in verdict.problems]
    (incident,) = find_incidents(reworded, verdict.rebuilds)
    assert [effect.text for effect in incident.effects] == ["a (b)"] * 2
    assert incident.outlook_of(incident.causes[0])


@pytest.mark.parametrize(
    ("most", "told"),
    [(-1, ""), (25, ""), (24, "new ones are refused"), (20, "gets no more"), (5, "gets no more")],
)
def test_a_note_comes_before_the_bound_on_replicas(most, told):
    nodes = [NodeDescription(1, replicas_max=most), NodeDescription(2), NodeDescription(3)]
    verdict = judge(facts(*[(1, 2, 3)] * 20, brokers=3, dead=(), nodes=nodes))
    notes = [problem for problem in verdict.problems if problem.kind == "many replicas"]
    assert [note.health for note in notes] == [Health.HEALTHY] * bool(told)
    start = f"broker 1 has 20 replicas, and its bound is {most}: "
    assert all(note.text.startswith(start) for note in notes)
    assert all("broker.replicas.max" in note.remedy for note in notes)
    assert all(note.text.endswith(told) for note in notes)


@pytest.mark.parametrize(("most", "told"), [(1, "no spare broker"), (2, "are being rebuilt")])
def test_no_rebuild_is_promised_on_a_full_broker(most, told):
    nodes = [NodeDescription(2, replicas_max=most)]
    ((text, _),) = steps(facts((1, 3), (1, 2), brokers=3, countdowns={3: 0.0}, nodes=nodes))
    assert told in text
