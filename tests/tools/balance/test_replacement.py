"""Which node `pegel cluster replace` removes, and which gets its vote."""

import pytest

from pegel.types import TopicPartition
from pegel_tools.balance.model import BrokerLoad, PartitionLoad, PlanError
from pegel_tools.balance.planner import plan
from pegel_tools.balance.replacement import (
    check_replaceable,
    check_successor,
    lost_node,
    next_voter,
)
from tests.tools.health.descriptions import cluster, quorum, voter

VOTERS = (1, 2, 9)  # node 9 is an arbiter


def brokers(*down):
    return [BrokerLoad(b, live=b not in down) for b in (1, 2, 3)]


def test_the_only_node_that_is_down_needs_no_name():
    assert lost_node(None, brokers(2), VOTERS, ()) == 2
    assert lost_node(None, brokers(), VOTERS, [9]) == 9
    assert lost_node(3, brokers(2, 3), VOTERS, [2]) == 3


@pytest.mark.parametrize(
    ("named", "down", "silent", "said"),
    [
        (None, (), (), "no node is down"),
        (None, (), (2,), "no node is down"),
        (None, (3,), (9,), "nodes 3, 9 are down"),
        (2, (1,), (1,), "node 2 is running.*down: 1"),
        (9, (1,), (1,), "node 9 is running"),
        (7, (1,), (), "there is no node 7"),
    ],
)
def test_a_bystander_is_never_chosen(named, down, silent, said):
    with pytest.raises(PlanError, match=said):
        lost_node(named, brokers(*down), VOTERS, silent)


def test_a_vote_is_passed_on_once():
    assert next_voter(2, VOTERS, ["4@h:1"]) == "4@h:1"
    assert next_voter(2, (*VOTERS, 4), ["4@h:1"]) is None
    assert next_voter(3, VOTERS, ["4@h:1"]) is None
    with pytest.raises(PlanError, match="add --controller"):
        next_voter(2, VOTERS, [])
    with pytest.raises(PlanError, match="--voter 4@h:1 or 5@h:2"):
        next_voter(2, VOTERS, ["4@h:1", "5@h:2"])


@pytest.mark.parametrize(
    ("node", "port", "said"),
    [
        (1, 50, "node 1 is a voter already"),
        (2, 2, "node 2 is a voter already"),
        (4, 9, "h:9 is the address of voter 9"),
        (4, 3, "h:3 is where clients reach broker 3"),
    ],
)
def test_a_successor_is_a_new_controller(node, port, said):
    state = cluster(2), quorum(*map(voter, VOTERS))
    check_successor(3, "h", 50, 2, *state)  # a broker that also has a controller
    check_successor(4, "h", 2, 2, *state)  # on the host of the lost node
    with pytest.raises(PlanError, match=said):
        check_successor(node, "h", port, 2, *state)


def test_a_fenced_broker_whose_node_runs_is_not_lost():
    with pytest.raises(PlanError, match="node 2 is running"):
        lost_node(2, brokers(2), VOTERS, (), running=VOTERS)
    assert lost_node(None, brokers(2, 3), VOTERS, (), running=VOTERS) == 3


@pytest.mark.parametrize(
    ("replicas", "has_leader", "said"),
    [
        ((3,), False, "only replica of partitions of t. To keep their records.*topics delete"),
        ((2, 3), False, "no leader to copy from for 1 partition of t"),
        ((1, 2, 3), True, "no spare broker for t: add a broker"),
    ],
)
def test_topics_that_cannot_be_rebuilt_are_named(replicas, has_leader, said):
    harmless = [
        PartitionLoad(TopicPartition("elsewhere", 0), (1,)),
        PartitionLoad(TopicPartition("copied", 0), (1, 3)),
    ]
    check_replaceable(3, brokers(3), harmless)
    stuck = PartitionLoad(TopicPartition("t", 0), replicas, has_leader=has_leader)
    with pytest.raises(PlanError, match=said):
        check_replaceable(3, brokers(3), [*harmless, stuck])


def _drained(brokers, *replicas, may_shrink=True):
    partitions = [
        PartitionLoad(TopicPartition("t", number), held, may_shrink=may_shrink)
        for number, held in enumerate(replicas)
    ]
    return [sorted(m.after) for m in plan(brokers, partitions, leaving=[1], balance=False).moves]


@pytest.mark.parametrize("down", [(), (1,)])
def test_a_default_number_shrinks_only_if_no_broker_is_left_for_the_replica(down):
    assert _drained(brokers(*down), (1, 2, 3), (1, 2)) == [[2, 3], [2, 3]]
    assert _drained([*brokers(*down), BrokerLoad(4)], (1, 2, 3)) == [[2, 3, 4]]


@pytest.mark.parametrize("live", [True, False])
def test_nothing_shrinks_beside_another_drained_broker(live):
    known = [BrokerLoad(1), BrokerLoad(2), BrokerLoad(3, live=live, is_cordoned=True)]
    with pytest.raises(PlanError, match="restart or remove the drained broker 3"):
        _drained(known, (1, 2, 3), (1, 2))


@pytest.mark.parametrize(
    ("known", "may_shrink"),
    [(brokers(), False), (brokers(3), True), ([*brokers(), BrokerLoad(4, live=False)], True)],
)
def test_neither_a_chosen_number_nor_a_failure_lets_a_topic_shrink(known, may_shrink):
    with pytest.raises(PlanError, match="cannot be emptied"):
        _drained(known, (1, 2, 3), may_shrink=may_shrink)
