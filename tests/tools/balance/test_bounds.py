"""No plan gives a broker more replicas than its bound, and only what fits nowhere is refused."""

from collections import Counter
from itertools import product
from random import Random

import pytest

from pegel.types import TopicPartition
from pegel_tools.balance.model import BrokerLoad, PartitionLoad, PlanError
from pegel_tools.balance.planner import plan
from pegel_tools.balance.replication import plan_replication

IDS = range(1, 6)


def site(seed):
    """Returns the brokers, the partitions, and each broker's room."""
    random = Random(seed)
    partitions = [
        PartitionLoad(
            TopicPartition("t", n), tuple(random.sample(IDS, 2)), random.randrange(1 << 32)
        )
        for n in range(6)
    ]
    held = Counter(broker for p in partitions for broker in p.replicas)
    room = {broker: random.choice((0, 0, 1, 2, 3)) for broker in IDS}
    brokers = [BrokerLoad(b, random.choice("ab"), replicas_max=held[b] + room[b]) for b in IDS]
    return brokers, partitions, room


def is_within(added, room):
    return all(count <= room[broker] for broker, count in Counter(added).items())


def added_by(planned):
    return [broker for move in planned.moves for broker in move.added]


@pytest.mark.parametrize("seed", range(60))
def test_plans_stay_within_the_bounds(seed):
    brokers, partitions, room = site(seed)
    assert is_within(added_by(plan(brokers, partitions)), room)
    drained = [p for p in partitions if 1 in p.replicas]
    for make, needy in (
        (lambda: plan(brokers, partitions, leaving=[1], balance=False), drained),
        (lambda: plan_replication(brokers, partitions, "t", 3), partitions),
    ):
        choices = product(*(set(IDS).difference(p.replicas) for p in needy))
        if any(is_within(choice, room) for choice in choices):
            added = added_by(make())
            assert len(added) == len(needy)
            assert is_within(added, room)
        else:
            with pytest.raises(PlanError, match="no broker has room for a replica of t-"):
                make()
