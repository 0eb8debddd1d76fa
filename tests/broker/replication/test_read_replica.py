"""Readers that name a rack are spread over its in-sync replicas."""

from collections import Counter
from types import SimpleNamespace

import pytest

from pegel_broker.replication.leader.read_replica import STAYS_WITH_LEADER, choose_read_replica
from pegel_broker.replication.partition.partition import Partition
from pegel_controller.metadata import PartitionState

READERS = [f"10.0.0.1:{port}" for port in range(40_000, 40_300)]


def served_by(racks, rack, isr=(1, 2, 3), async_replicas=()):
    """Return the broker of each reader. Broker 1 leads, and the readers are at the end."""
    core = Partition("t", 0, 1, lambda *_: True)
    core.async_brokers = frozenset(async_replicas)
    core.update(0.0, PartitionState((1, 2, 3), isr, 1, async_replicas=async_replicas), 10, 10)
    for follower in (2, 3):
        core.on_fetch(0.0, follower, -1, 10 if follower in isr else 8, 0, 10)
    brokers = {n: SimpleNamespace(rack=one, fenced=False) for n, one in enumerate(racks, 1)}
    chosen = [choose_read_replica(core, brokers, rack, reader, 10) for reader in READERS]
    return [1 if broker == STAYS_WITH_LEADER else broker for broker in chosen]


@pytest.mark.parametrize(
    ("racks", "rack", "expected"),
    [
        ("aaa", "a", {1, 2, 3}),
        ("abb", "b", {2, 3}),
        ("abc", "c", {3}),
        ("abc", "d", {1}),
        ([None] * 3, "a", {1, 2, 3}),
        ([None, None, "c"], "a", {1}),
    ],
)
def test_the_replicas_of_the_rack_get_equal_shares(racks, rack, expected):
    shares = Counter(served_by(racks, rack))
    assert shares.keys() == expected
    assert min(shares.values()) > 0.8 * len(READERS) / len(expected)


def test_only_the_readers_of_a_replica_that_leaves_move():
    before, after = served_by("aaa", "a"), served_by("aaa", "a", isr=(1, 2))
    assert 3 not in after
    assert all(old in {new, 3} for old, new in zip(before, after, strict=True))


def test_an_asynchronous_replica_serves_only_a_rack_that_has_no_other():
    assert set(served_by("aab", "b", (1, 2), (3,))) == {3}
    assert set(served_by([None] * 3, "a", (1, 2), (3,))) == {1, 2}
