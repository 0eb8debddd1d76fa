"""Leaders are even in each topic, and then in total."""

import random
from dataclasses import replace

import pytest

from pegel.types import TopicPartition
from pegel_tools.balance.model import BrokerLoad, PartitionLoad
from pegel_tools.balance.planner import plan
from tests.tools.balance.plans import applied, rack_count


def topic(name, placed, size=0):
    return [PartitionLoad(TopicPartition(name, n), tuple(r), size) for n, r in enumerate(placed)]


def striped(count, brokers, factor=3):
    return [[brokers[(n + i) % len(brokers)] for i in range(factor)] for n in range(count)]


def leads(brokers, partitions, name=None):
    leaders = [p.replicas[0] for p in partitions if name in {None, p.partition.topic}]
    return [leaders.count(broker.node_id) for broker in brokers]


@pytest.mark.parametrize("size", [0, 10 << 20, 10 << 30])
@pytest.mark.parametrize("idle_on", [[1, 2, 3], [2, 3, 4]])
def test_an_idle_topic_does_not_keep_a_busy_one_off_a_new_broker(size, idle_on):
    brokers = [BrokerLoad(b) for b in (1, 2, 3, 4)]
    before = topic("idle", striped(50, idle_on)) + topic("busy", striped(12, [1, 2, 3]), size)
    after = applied(plan(brokers, before), before)
    assert leads(brokers, after, "busy") == [3, 3, 3, 3]
    assert sorted(leads(brokers, after)) == [15, 15, 16, 16]
    assert not plan(brokers, after).moves


def test_both_brokers_of_a_rack_that_has_returned_lead_their_share():
    brokers = [BrokerLoad(b, rack) for b, rack in enumerate("aabbcc", 1)]
    before = topic("busy", striped(12, [1, 3, 5]) + striped(12, [2, 4, 5]), 1 << 30)
    before += topic("idle", striped(12, [1, 3, 6]) + striped(12, [2, 4, 6]))
    after = applied(plan(brokers, before), before)
    assert leads(brokers, after, "busy") == leads(brokers, after, "idle") == [4] * 6
    assert {rack_count(p, brokers) for p in after} == {3}


def test_nothing_is_copied_if_another_order_of_the_replicas_will_do():
    brokers = [BrokerLoad(b) for b in (1, 2, 3, 4)]
    before = topic("a", [[1, 2], [1, 2]]) + topic("b", [[3, 4], [3, 4]])
    found = plan(brokers, before)
    assert [move.added for move in found.moves] == [(), ()]
    assert leads(brokers, applied(found, before)) == [1, 1, 1, 1]


@pytest.mark.parametrize("has_racks", [False, True])
def test_any_topics_get_even_leaders_with_one_plan(has_racks):
    for seed in range(150):
        rng = random.Random(seed)
        count = rng.choice([3, 6, 9]) if has_racks else rng.randint(3, 8)
        brokers = [BrokerLoad(b, f"r{b % 3}" if has_racks else None) for b in range(count)]
        names, before = "abcdef"[: rng.randint(2, 6)], []
        for name in names:
            used = rng.sample(range(count), rng.randint(3, count))
            placed = [rng.sample(used, 3) for _ in range(rng.choice([1, 2, 5, 12, 20]))]
            before += topic(name, placed, rng.choice([0, 1 << 30]))
        after = applied(plan(brokers, before), before)
        for name in [*names, None]:
            counts = leads(brokers, after, name)
            assert max(counts) - min(counts) <= 1, (seed, name)
        assert not plan(brokers, after).moves, seed


def test_an_asynchronous_broker_gets_no_leaderships():
    brokers = [BrokerLoad(b) for b in (1, 2, 3)]

    def planned(placed):
        far = frozenset({3})
        return plan(brokers, [replace(p, async_brokers=far) for p in topic("t", placed)])

    assert not planned([[1, 2, 3], [3, 2, 1]] * 3).moves
    assert [share.leaders for share in planned([[3, 1, 2]] * 6).after.values()] == [3, 3, 0]


def test_no_partition_loses_its_near_follower_to_an_asynchronous_broker():
    brokers = [BrokerLoad(b) for b in (1, 2, 3, 4)]
    before = [replace(p, async_brokers=frozenset({3, 4})) for p in topic("t", [[1, 2, 3]] * 8)]
    after = applied(plan(brokers, before), before)
    assert all({1, 2} <= set(p.replicas) for p in after)
    assert sum(4 in p.replicas for p in after) == 4
