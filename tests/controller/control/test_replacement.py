"""Lost brokers: which replicas are rebuilt, where, in which order, and when none are."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pegel_controller.control.replacement import MOVES_PER_RECEIVER_MAX
from pegel_controller.metadata.image import RESOURCE_BROKER
from pegel_controller.rpc import messages as m
from tests.controller.control.harness import take_over
from tests.controller.control.racks import TIMEOUT, cluster, loads, wait


def test_a_broker_that_returns_in_time_causes_no_moves() -> None:
    h = cluster()
    h.create("t", 20, 3)
    before = {n: p.replicas for n, p in enumerate(h.image.topics_by_name["t"].partitions)}
    h.kill(2)
    wait(h, TIMEOUT - 2)
    assert not h.controller.proposed.moving
    h.start(2)
    wait(h, TIMEOUT + 10)
    assert before == {n: p.replicas for n, p in enumerate(h.image.topics_by_name["t"].partitions)}


def test_replicas_of_a_lost_broker_are_rebuilt_evenly() -> None:
    h = cluster()
    h.create("t", 30, 3, min_insync_replicas="2")
    h.kill(2)
    wait(h, TIMEOUT + 40)
    partitions = h.image.topics_by_name["t"].partitions
    assert all(2 not in p.replicas and len(p.isr) == 3 for p in partitions)
    found = loads(h)
    assert max(found.values()) - min(found.values()) <= 1, found
    leaders = [p.replicas[0] for p in partitions]
    counts = [leaders.count(b) for b in (1, 3, 4, 5)]
    assert max(counts) - min(counts) <= 3


def test_a_late_replica_is_removed_only_when_its_replacement_is_in_sync() -> None:
    h = cluster()
    h.create("t", 1, 3)
    lost = h.partition().replicas[1]
    h.kill(lost)
    wait(h, TIMEOUT + 2, catch_up=False)
    assert h.partition().removing == (lost,)
    (added,) = h.partition().adding
    h.start(lost)
    wait(h, 10, catch_up=False)
    assert lost in h.partition().replicas
    h.alter((*h.partition().isr, added))
    assert lost not in h.partition().replicas
    assert not h.partition().reassigning


def test_the_most_endangered_partitions_come_first_a_few_at_a_time() -> None:
    h = cluster("-" * 6)
    h.configure("replica.replacement.moves.max", "3")
    h.create("t", 40, 3, min_insync_replicas="2")
    partitions = h.image.topics_by_name["t"].partitions
    single = [n for n, p in enumerate(partitions) if 2 in p.replicas][-3:]
    for number in single:
        state = h.partition("t", number)
        if state.leader == 2:
            h.elect_away(number)
        state = h.partition("t", number)
        h.alter((state.leader,), "t", number)
    h.kill(2)
    wait(h, TIMEOUT + 1, catch_up=False)
    moving = {number for _, number in h.controller.proposed.moving}
    assert moving == set(single)
    for _ in range(40):
        wait(h, 1)
        adding = [
            b
            for key in h.controller.proposed.moving
            for b in h.controller.proposed.partition(key).adding
        ]
        assert len(adding) <= 3
        assert all(adding.count(b) <= MOVES_PER_RECEIVER_MAX for b in adding)
    assert all(2 not in p.replicas for p in h.image.topics_by_name["t"].partitions)


def test_replicas_are_spread_over_racks_if_possible() -> None:
    h = cluster("aabbcc")
    h.create("t", 24, 3)
    h.kill(1)
    wait(h, TIMEOUT + 40)
    racks = {b: s.rack for b, s in h.image.brokers.items()}
    for state in h.image.topics_by_name["t"].partitions:
        assert len({racks[b] for b in state.replicas}) == 3


def test_without_a_spare_broker_nothing_moves_until_one_joins() -> None:
    h = cluster("---")
    h.create("t", 4, 3)
    h.kill(3)
    wait(h, TIMEOUT + 20)
    assert not h.controller.proposed.moving
    h.start(4)
    wait(h, 20)
    assert all(set(p.isr) == {1, 2, 4} for p in h.image.topics_by_name["t"].partitions)


def test_leaderless_partitions_wait_for_a_replica() -> None:
    h = cluster("----")
    h.create("t", 4, 1)
    h.kill(2)
    wait(h, TIMEOUT + 10)
    assert not h.controller.proposed.moving
    assert any(
        p.leader == -1 and p.replicas == (2,) for p in h.image.topics_by_name["t"].partitions
    )


def test_minus_one_means_never_and_an_unregistered_broker_is_lost_at_once() -> None:
    h = cluster(timeout_ms=-1)
    h.create("t", 10, 3)
    h.kill(2)
    wait(h, 3 * TIMEOUT)
    assert not h.controller.proposed.moving
    h.configure("replica.replacement.timeout.ms", "600000")
    h.commit(h.controller.unregister_broker(h.now, m.UnregisterBrokerRequest(2)))
    wait(h, 20)
    assert all(2 not in p.replicas for p in h.image.topics_by_name["t"].partitions)


def test_the_timeout_starts_again_for_a_broker_that_returned() -> None:
    h = cluster()
    h.create("t", 10, 3)
    h.kill(2)
    wait(h, TIMEOUT - 5)
    h.start(2)
    deadline = h.controller.next_deadline()
    assert deadline is not None
    assert deadline <= h.now + h.controller.options.reassignment_check_interval
    wait(h, 1)
    h.kill(2)
    wait(h, TIMEOUT - 5)
    assert not h.controller.proposed.moving


def test_a_broker_that_registers_again_has_time_to_start() -> None:
    h = cluster("---")
    h.create("t", 10, 3)
    h.commit(h.controller.unregister_broker(h.now, m.UnregisterBrokerRequest(2)))
    wait(h, 5)
    assert not h.register(2).error
    h.start(4)
    wait(h, 5)
    assert all(2 in p.replicas for p in h.image.topics_by_name["t"].partitions)


def test_a_target_that_dies_during_a_move_is_replaced_too() -> None:
    h = cluster()
    h.create("t", 1, 3)
    first, second, third = h.partition().replicas
    spare, other = (b for b in range(1, 6) if b not in (first, second, third))
    assert h.move((first, second, spare)) == 0
    h.kill(spare)
    wait(h, TIMEOUT + 10)
    assert h.partition().replicas == (first, second, other)
    assert not h.partition().reassigning


def test_a_new_active_controller_restarts_the_timeouts_and_continues() -> None:
    h = cluster()
    h.create("t", 10, 3)
    h.kill(2)
    wait(h, TIMEOUT - 5)
    take_over(h)
    wait(h, TIMEOUT - 5)
    assert not h.controller.proposed.moving
    wait(h, 5 + 2, catch_up=False)
    assert h.controller.proposed.moving
    take_over(h)
    wait(h, TIMEOUT + 30)
    assert all(2 not in p.replicas for p in h.image.topics_by_name["t"].partitions)


@settings(max_examples=25)
@given(
    seed=st.integers(0, 10_000),
    brokers=st.integers(4, 8),
    partitions=st.integers(1, 30),
    factor=st.integers(2, 3),
)
def test_any_cluster_heals_evenly(seed: int, brokers: int, partitions: int, factor: int) -> None:
    h = cluster("-" * brokers, timeout_ms=2000, seed=seed)
    h.create("t", partitions, factor)
    before = loads(h)
    h.kill(h.random.randint(1, brokers))
    wait(h, 40)
    assert all(len(p.isr) == factor for p in h.image.topics_by_name["t"].partitions)
    found = loads(h)
    spread = max(before.values()) - min(before.values())
    assert max(found.values()) - min(found.values()) <= max(1, spread)


@pytest.mark.parametrize("value", ["-2", "soon"])
def test_invalid_timeouts_are_rejected(value: str) -> None:
    h = cluster()
    change = m.ConfigOperation("replica.replacement.timeout.ms", 0, value)
    request = m.AlterConfigsRequest((m.ConfigResource(RESOURCE_BROKER, "", (change,)),))
    result = h.controller.alter_configs(h.now, request)
    assert not result.records
