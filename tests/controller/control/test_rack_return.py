"""Replicas that a replacement put on one rack move apart again; those of operators stay."""

from __future__ import annotations

from pegel_controller.metadata.snapshot import decode_snapshot, encode_snapshot
from tests.controller.control.harness import Harness, take_over
from tests.controller.control.racks import TIMEOUT, cluster, loads, wait


def _racks(h: Harness) -> list[int]:
    """For each partition, on how many racks it is."""
    brokers, partitions = h.image.brokers, h.image.topics_by_name["t"].partitions
    return [len({brokers[r].rack for r in state.replicas}) for state in partitions]


def _without_rack_c(partitions: int = 1) -> Harness:
    h = cluster("aabbcc")
    h.create("t", partitions, 3)
    h.kill(5)
    h.kill(6)
    wait(h, TIMEOUT + 20)
    assert _racks(h) == [2] * partitions
    return h


def test_replicas_return_evenly_to_a_rack_that_is_back() -> None:
    h = _without_rack_c(24)
    assert decode_snapshot(encode_snapshot(h.image)) == h.image
    take_over(h)
    h.start(5, 6, rack="c")
    wait(h, 20)
    assert _racks(h) == [3] * 24
    assert set(loads(h).values()) == {12}
    assert not any(state.stand_ins for state in h.image.topics_by_name["t"].partitions)


def test_they_move_no_faster_than_replacements_may() -> None:
    h = _without_rack_c(24)
    h.configure("replica.replacement.moves.max", "2")
    h.start(5, 6, rack="c")
    wait(h, 5, catch_up=False)
    assert len(h.controller.proposed.moving) == 2


def test_they_stay_if_automatic_replacement_is_turned_off() -> None:
    h = _without_rack_c()
    h.configure("replica.replacement.timeout.ms", "-1")
    h.start(5, rack="c")
    wait(h, 10)
    assert _racks(h) == [2]


def test_an_assignment_of_an_operator_keeps_its_racks_when_a_broker_is_replaced() -> None:
    h = cluster("aabbcc")
    h.create("t", 1, 3)
    assert not h.move((1, 2, 3))
    wait(h, 10)
    assert h.partition().replicas == (1, 2, 3)
    h.kill(3)
    wait(h, TIMEOUT + 20)
    h.start(3, rack="b")
    wait(h, 10)
    assert h.partition().replicas[:2] == (1, 2)


def test_an_operator_who_confirms_the_replicas_keeps_them() -> None:
    h = _without_rack_c()
    replicas = h.partition().replicas
    assert not h.move(replicas)
    h.start(5, rack="c")
    wait(h, 10)
    assert h.partition().replicas == replicas


def test_a_cancelled_return_does_not_begin_again() -> None:
    h = _without_rack_c()
    replicas = h.partition().replicas
    h.start(5, rack="c")
    wait(h, 2, catch_up=False)
    assert h.partition().adding == (5,)
    assert not h.cancel()
    wait(h, 10)
    assert h.partition().replicas == replicas


def test_a_broker_with_a_full_disk_gets_no_replica_until_it_has_room() -> None:
    h = _without_rack_c()
    assert not h.register(5, rack="c").error
    h.heartbeat(5, disk_full=True)
    h.now += 1.0
    h.commit(h.controller.tick(h.now))
    assert not h.partition().reassigning
    wait(h, 10)
    assert _racks(h) == [3]
