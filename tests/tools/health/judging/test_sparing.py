"""Whether the cluster can spare a node: the answer of health, and what install.sh makes of it."""

from dataclasses import asdict, replace

import pytest

from pegel_deploy.install import Node, can_spare
from pegel_tools.health.judging.losses import foresee
from pegel_tools.health.judging.sparing import spare_nodes
from tests.tools.health.descriptions import cluster, quorum, topic, voter


@pytest.mark.parametrize(
    ("replicas", "isr", "minimum", "expected", "why"),
    [
        ((1, 2), (1, 2), 2, False, "requires all replicas"),
        ((1, 2), (1, 2), 1, True, ""),
        ((1, 2, 3), (1, 2), 2, False, "writes to t would stop"),
        ((1, 2, 3), (1, 2, 3), 2, True, ""),
        ((2, 3), (2, 3), 2, True, ""),
        ((1,), (1,), 2, True, "the only replica of t"),
        ((1, 2, 3), (1,), 2, False, "the last in-sync replica of t"),
        ((1, 2), (1,), 2, False, "the last in-sync replica of t"),
        ((2, 1, 3), (2,), 2, True, ""),
        ((1, 2, 3), (1, 2), 3, True, ""),
    ],
)
def test_a_node_is_needed_if_writes_would_stop(replicas, isr, minimum, expected, why):
    losses = foresee(cluster(), quorum(), [topic(isr[0], isr, replicas)], {"t": minimum})
    answers = spare_nodes(cluster(), quorum(), losses)
    assert (answers[0].can_spare, bool(answers[0].why)) == (expected, bool(why))
    assert why in answers[0].why
    health = {"health": "healthy", "spare": [asdict(answer) for answer in answers]}
    assert can_spare(Node("", {"node.id": "1"}), health) == expected


def test_the_last_majority_is_needed_and_a_node_that_is_down_is_not():
    state = cluster(3), quorum(voter(1), voter(2), voter(3, heard=0))
    health = {"spare": [asdict(one) for one in spare_nodes(*state, foresee(*state, [], {}))]}
    spared = [can_spare(Node("", {"node.id": node}), health) for node in "123"]
    assert spared == [False, False, True]
    assert not can_spare(Node("", {"node.id": "3"}), {"health": "healthy", "spare": None})


@pytest.mark.parametrize(("missing_entries", "is_spared"), [(1, False), (0, True)])
def test_a_voter_that_has_just_died_does_not_count_but_a_fenced_one_does(
    missing_entries, is_spared
):
    third = replace(voter(3), log_end_offset=quorum().high_watermark - missing_entries)
    for down, expected in ([3], is_spared), ([], True):
        state = cluster(*down), quorum(voter(1), voter(2), third)
        assert spare_nodes(*state, foresee(*state, [], {}))[0].can_spare == expected


def test_only_a_node_that_is_down_is_spared_while_a_check_fails():
    answers = spare_nodes(cluster(4, brokers=4), quorum(), None)
    assert [one.node for one in answers if one.can_spare] == [4]


def running_nodes(cluster, quorum, *fenced_but_running):
    return {one.node for one in spare_nodes(cluster, quorum, [], fenced_but_running) if one.running}


def test_a_node_runs_while_its_broker_or_its_controller_does():
    silent = quorum(voter(1), voter(2), voter(3, heard=0))
    assert running_nodes(cluster(3), quorum()) == {1, 2, 3}
    assert running_nodes(cluster(), silent) == {1, 2, 3}
    assert running_nodes(cluster(3), silent) == {1, 2}
    assert running_nodes(cluster(3, 4, brokers=4), silent, 4) == {1, 2, 4}
