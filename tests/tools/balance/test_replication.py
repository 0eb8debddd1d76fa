"""Plans for a new replication factor, and for a dead broker that can only partly be emptied."""

import random
from collections import Counter

import pytest

from pegel.types import TopicPartition
from pegel_tools.balance.model import BrokerLoad, PartitionLoad, PlanError
from pegel_tools.balance.planner import beyond_repair, plan
from pegel_tools.balance.replication import plan_replication


def brokers(count, dead=(), racks=0):
    return [BrokerLoad(b, f"r{b % racks}" if racks else None, b not in dead) for b in range(count)]


def partition(number, *replicas, topic="t", **more):
    return PartitionLoad(TopicPartition(topic, number), replicas, 1, **more)


def targets(cluster, partitions, factor):
    return [move.after for move in plan_replication(cluster, partitions, "t", factor).moves]


@pytest.mark.parametrize("seed", range(40))
def test_replicas_are_only_added_or_only_dropped_and_other_topics_stay(seed):
    rng = random.Random(seed)
    count = rng.randint(1, 7)
    cluster, factor = brokers(count, racks=rng.randint(0, 3)), rng.randint(1, count)
    partitions = [
        partition(n, *rng.sample(range(count), rng.randint(1, count)), topic=rng.choice("tu"))
        for n in range(20)
    ]
    moves = plan_replication(cluster, partitions, "t", factor).moves
    wrong = {
        p.partition for p in partitions if p.partition.topic == "t" and len(p.replicas) != factor
    }
    assert {move.partition for move in moves} == wrong
    for move in moves:
        assert len(set(move.after)) == len(move.after) == factor
        assert not (move.added and move.removed)
        assert move.after[0] == move.before[0]


def test_new_replicas_are_spread_over_live_brokers_and_racks():
    single = [partition(n, n % 4) for n in range(12)]
    held = Counter(b for after in targets(brokers(5, dead=[4]), single, 3) for b in after)
    assert held.keys() == {0, 1, 2, 3}
    assert max(held.values()) - min(held.values()) <= 1
    for after in targets(brokers(6, racks=3), single, 3):
        assert {b % 3 for b in after} == {0, 1, 2}


def test_a_lower_factor_drops_dead_and_lagging_replicas_before_others():
    found = [partition(0, 0, 1, 2, 3, behind=(0, 1))]
    assert targets(brokers(4, dead=[1]), found, 3) == [(0, 2, 3)]
    assert targets(brokers(4, dead=[1]), found, 2) == [(2, 3)]
    assert targets(brokers(4, racks=2), [partition(0, 0, 2, 1)], 2) == [(0, 1)]


def test_an_unfinished_replica_on_a_dead_broker_goes_to_a_spare_one_if_there_is_one():
    found = [partition(0, 0, 1, 2, adding=(1, 2), behind=(1, 2))]
    assert targets(brokers(4, dead=[2]), found, 3) == [(0, 1, 3)]
    assert targets(brokers(3, dead=[2]), found, 3) == []


def test_what_cannot_finish_is_refused():
    with pytest.raises(PlanError, match="only 2 live brokers"):
        targets(brokers(3, dead=[2]), [partition(0, 0)], 3)
    with pytest.raises(PlanError, match="t-0 has no leader"):
        targets(brokers(3, dead=[0]), [partition(0, 0, has_leader=False)], 2)


def test_a_dead_broker_is_emptied_as_far_as_possible():
    cluster = brokers(3, dead=[2])
    found = [partition(0, 0, 2), partition(1, 0, 1, 2), partition(2, 2, has_leader=False)]
    stuck = beyond_repair(cluster, found, 2)
    moves = plan(cluster, found, leaving=[2], stuck=stuck, balance=False).moves
    assert [(move.partition.partition, set(move.after)) for move in moves] == [(0, {0, 1})]
