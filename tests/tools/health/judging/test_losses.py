"""The consequences of losing each node, for clusters with all kinds of problems."""

from __future__ import annotations

from dataclasses import replace

from pegel.admin.types import (
    NodeDescription,
)
from pegel.monitoring.cut_links import cut_links
from pegel_tools.health.judging.checks.brokers import clock_problems, link_problems
from pegel_tools.health.judging.checks.quorum import loss_problems, quorum_problems
from pegel_tools.health.judging.losses import Loss, foresee, lagging_voters
from tests.tools.health.descriptions import NOW, cluster, quorum, topic, voter


def safe(losses):
    return [loss.node_id for loss in losses if not loss.stops_something]


def test_a_healthy_cluster_of_three_can_lose_any_node():
    losses = foresee(cluster(), quorum(), [topic(1, (1, 2, 3))], {"t": 2})
    assert safe(losses) == [1, 2, 3]
    assert loss_problems(losses) == []


def test_while_a_node_is_down_no_other_can_be_lost():
    away = quorum(voter(1), voter(2), voter(3, heard=NOW - 10_000, caught_up=NOW - 10_000))
    losses = foresee(cluster(3), away, [topic(1, (1, 2))], {"t": 2})
    assert losses == [Loss(1, quorum=True, topics=["t"]), Loss(2, quorum=True, topics=["t"])]


def test_a_controller_that_a_new_leader_has_not_heard_is_not_said_to_lack_entries():
    """The former leader may have nearly all entries, and only be frozen."""
    elected = quorum(voter(1), voter(2), voter(3, end=1, heard=NOW - 2_000, caught_up=-1))
    (problem,) = quorum_problems(elected)
    assert "it has not confirmed 99 of 100 entries" in problem.text


def test_a_controller_that_lags_does_not_count_as_a_vote():
    """Although it responds; one that has yet to store the newest entries does count."""
    empty = quorum(voter(1), voter(2, end=99, caught_up=NOW - 100), voter(3, end=0, caught_up=-1))
    assert lagging_voters(empty) == {3: 100}
    losses = foresee(cluster(), empty, [], {})
    assert [loss.quorum for loss in losses] == [True, True, False]
    (problem,) = quorum_problems(empty)
    assert "controller 3 does not catch up" in problem.text


def test_a_new_directory_does_not_count_as_a_vote_yet():
    """The node responds, so restarting it would not help."""
    replaced = replace(
        quorum(voter(1), voter(2), voter(3, end=-1, heard=-1, caught_up=-1)), observers=(voter(3),)
    )
    (problem,) = quorum_problems(replaced)
    assert "controller 3 has a new data directory and no vote yet" in problem.text
    assert safe(foresee(cluster(), replaced, [], {})) == [3]


def test_a_cut_link_matters_if_only_its_two_nodes_remain():
    nodes = [NodeDescription(1), NodeDescription(2, unreachable=(3,)), NodeDescription(3)]
    assert cut_links(nodes) == {(2, 3)}
    losses = foresee(cluster(), quorum(), [topic(1, (1, 2, 3))], {"t": 2}, nodes)
    assert losses == [Loss(1, quorum=True, topics=["t"]), Loss(2), Loss(3)]
    assert "nodes 2 and 3" in link_problems(nodes)[0].text
    assert [p.text for p in loss_problems(losses)] == [
        "the loss of node 1 would stop the controllers"
    ]


def test_two_of_five_controllers_without_a_link_are_no_problem():
    voters = quorum(*map(voter, range(1, 6)))
    losses = foresee(cluster(brokers=5), voters, [], {}, [NodeDescription(4, unreachable=(5,))])
    assert safe(losses) == [1, 2, 3, 4, 5]


def test_a_leader_needs_only_its_own_links():
    """After losing 4 the leader continues; after losing the leader, a node without a link may
    lead."""
    nodes = [NodeDescription(2, unreachable=(3,))]
    topics = [topic(1, (1, 2, 3, 4), (1, 2, 3, 4))]
    losses = foresee(cluster(brokers=4), None, topics, {"t": 3}, nodes)
    assert safe(losses) == [2, 3, 4]


def test_a_broker_has_to_reach_the_next_active_controller():
    """Otherwise it is fenced, although it reaches all other brokers."""
    nodes = [NodeDescription(4, unreachable=(2,))]
    topics = [topic(4, (1, 4, 5), (1, 4, 5)), topic(5, (3, 4, 5), (3, 4, 5), "other")]
    losses = foresee(cluster(brokers=5), quorum(), topics, {"t": 2, "other": 2}, nodes)
    assert losses[0] == Loss(1, topics=["t"])
    assert safe(losses) == [2, 3, 4, 5]


def test_losses_caused_by_settings_are_listed_separately():
    topics = [topic(1, (1,), (1,), "single"), topic(2, (2, 3), (2, 3), "strict")]
    losses = foresee(cluster(), quorum(), topics, {"strict": 2})
    assert [loss.by_design for loss in losses] == [["single"], ["strict"], ["strict"]]
    assert not any(loss.is_avoidable for loss in losses)
    alone = foresee(cluster(brokers=1), quorum(voter(1)), [], {})
    assert alone == [Loss(1, quorum_by_design=True)]
    assert loss_problems([*losses, *alone]) == []


def test_the_last_replica_with_free_disk_space_cannot_be_lost():
    """It was on the list, but brokers with a full disk reject records."""
    topics = [topic(1, (1, 2, 3))]
    losses = foresee(cluster(), quorum(), topics, {"t": 2}, full={2, 3})
    assert losses == [Loss(1, topics=["t"]), Loss(2), Loss(3)]
    assert safe(foresee(cluster(), quorum(), topics, {"t": 2}, full={3})) == [1, 2, 3]


def test_partitions_that_are_already_unavailable_are_not_listed():
    assert safe(foresee(cluster(), quorum(), [topic(-1, (1,))], {"t": 2})) == [1, 2, 3]


def test_a_partition_that_cannot_be_written_still_needs_a_replica_to_read_from():
    assert safe(foresee(cluster(), quorum(), [topic(1, (1,))], {"t": 2})) == [2, 3]
    assert safe(foresee(cluster(), quorum(), [topic(1, (1,))], {}, full={1})) == [2, 3]
    assert safe(foresee(cluster(), quorum(), [topic(1, (1, 2))], {}, full={1, 2})) == [1, 2, 3]


def test_the_clock_that_differs_from_most_is_reported_whoever_leads():
    def off(*ahead):
        nodes = [NodeDescription(i, clock_ahead_ms=ms) for i, ms in enumerate(ahead, 1)]
        return [problem.text.partition(":")[0] for problem in clock_problems(nodes)]

    assert off() == off(0) == off(0, 900, -900) == []
    assert off(0, 0, 600_000) == ["the clock of node 3 is 600 s ahead"]
    assert off(0, 600_000, 600_000) == ["the clock of node 1 is 600 s behind"]


def test_a_site_of_asynchronous_replicas_cannot_take_over():
    four = cluster(brokers=4)
    sites = replace(four, brokers=tuple(replace(b, rack="ab"[b.node_id > 2]) for b in four.brokers))
    t = topic(1, (1, 2, 3, 4), (1, 2, 3, 4))
    semi = replace(t, partitions=(replace(t.partitions[0], async_replicas=(3, 4)),))
    assert safe(foresee(sites, None, [t], {"t": 2}, by_rack=True)) == [1, 3]
    assert safe(foresee(sites, None, [semi], {"t": 2}, by_rack=True)) == [3]
    assert safe(foresee(sites, None, [semi], {"t": 2})) == [1, 2, 3, 4]
