"""Advice on topics whose replication does not suit the cluster."""

import pytest

from pegel_tools.health.judging.problem import Health
from pegel_tools.health.judging.verdict import ClusterFacts, judge
from tests.tools.health.descriptions import cluster, quorum, topic

NAME = "__transaction_state"


@pytest.mark.parametrize(
    ("brokers", "replicas", "minimum", "configured", "options"),
    [
        (2, 2, 2, "32", ["--set min.insync.replicas=1"]),
        (2, 2, 1, "32", []),
        (3, 2, 1, "32", ["--replication 3", "--set min.insync.replicas=2"]),
        (3, 2, 2, "32", ["--replication 3"]),
        (3, 3, 1, "32", ["--set min.insync.replicas=2"]),
        (3, 3, 2, "32", []),
        (3, 3, 1, "31", []),
    ],
)
def test_the_advice_follows_brokers_and_settings(brokers, replicas, minimum, configured, options):
    ids = (1, 2, 3)[:replicas]
    keys = "transaction.state.log.replication.factor", "transaction.state.log.min.isr"
    facts = ClusterFacts(
        cluster(brokers=brokers),
        [topic(1, ids, ids, NAME)],
        {NAME: minimum},
        quorum=quorum(),
        settings={1: dict(zip(keys, configured, strict=True))},
    )
    verdict = judge(facts)
    assert verdict.health is Health.HEALTHY
    commands = [one for problem in verdict.problems for one in problem.command.split(" && ")]
    assert commands == [f"pegel topics alter {NAME} {option}" for option in options]
    stops = any("would stop transactions" in problem.text for problem in verdict.problems)
    assert stops == (replicas == minimum == 2)


@pytest.mark.parametrize(
    ("brokers", "internal", "minimum", "options"),
    [
        (2, (1, 2), 1, []),
        (2, (1, 2), 2, ["--set min.insync.replicas=1"]),
        (3, (1, 2), 1, ["--replication 3", "--set min.insync.replicas=2"]),
        (3, (1, 2), 2, ["--replication 3"]),
        (3, (1, 2, 3), 1, []),
    ],
)
def test_the_topics_of_a_small_or_grown_site_share_one_note(brokers, internal, minimum, options):
    facts = ClusterFacts(
        cluster(brokers=brokers),
        [topic(1, internal, internal, NAME), *(topic(1, (1, 2), (1, 2), name) for name in "cab")],
        {NAME: 1, **dict.fromkeys("abc", minimum)},
        quorum=quorum(),
        settings={1: {"transaction.state.log.replication.factor": "3"}},
    )
    verdict = judge(facts)
    assert verdict.health is Health.HEALTHY
    notes = [problem for problem in verdict.problems if NAME not in problem.text]
    commands = [one for note in notes for one in note.command.split(" && ")]
    assert commands == [f"pegel topics alter a {option}" for option in options]
    assert all("a and 2 other topics" in note.text for note in notes)


@pytest.mark.parametrize("brokers", [1, 2, 4])
def test_several_brokers_are_not_healthy_with_a_topic_of_one_replica(brokers):
    topics = [topic(1, (1,), (1,), name) for name in ("orders", NAME)]
    verdict = judge(ClusterFacts(cluster(brokers=brokers), topics, {"orders": 1, NAME: 1}))
    if brokers == 1:
        assert verdict.health is Health.HEALTHY
        return
    (problem,) = verdict.problems
    assert problem.health is Health.DEGRADED
    assert problem.text.startswith(f"{NAME}, orders have only one replica")
    assert problem.command == f"pegel topics alter {NAME} orders --replication {min(3, brokers)}"
