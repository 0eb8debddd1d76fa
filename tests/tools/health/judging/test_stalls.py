"""What has stopped moving is noticed before the cluster reacts to it."""

from __future__ import annotations

from dataclasses import replace

from pegel.admin.types import PartitionLag
from pegel.types import CommittedOffset
from pegel_tools.health.judging.checks.groups import GroupState
from pegel_tools.health.judging.stalls import Majority, Rebalances, Replication
from pegel_tools.health.judging.view import BrokerSeen, Row, View
from tests.tools.health.descriptions import NOW, quorum, voter


def _view(high_watermark: int, *ends: int, isr: tuple[int, ...] = (1, 2, 3)) -> View:
    row = Row(0, 1, 5, (1, 2, 3), isr, 0, high_watermark, ends)
    brokers = tuple(BrokerSeen(n, "h", 1, "", fenced=False, answers=True) for n in (1, 2, 3))
    return View(brokers=brokers, topics={"t": {0: row}})


def test_a_partition_waits_for_the_replica_that_does_not_confirm() -> None:
    seen = Replication(0.55)
    assert seen.look(_view(5, 9, 9, 5), 0.0).waiting == {}
    assert seen.look(_view(7, 9, 9, 7), 0.8).waiting == {}, "it moves"
    assert seen.look(_view(7, 9, 9, 7), 1.8).waiting == {("t", 0): 3}
    on_disk = seen.look(_view(7, 9, 9, 9), 1.9).waiting
    assert on_disk == {("t", 0): 1}, "the leader's own disk is missing"
    assert seen.look(_view(9, 9, 9, 9), 2.0).waiting == {}


def test_a_follower_that_stops_copying_is_told_from_one_that_catches_up() -> None:
    seen = Replication(0.55)
    seen.look(_view(5, 9, 9, 5), 0.0)
    assert seen.look(_view(5, 9, 9, 5), 1.0).stalled == {(1, 3)}
    behind = {"isr": (1, 2)}
    assert seen.look(_view(9, 9, 9, 5, **behind), 2.0).stalled == {(1, 3)}, "out of sync by now"
    for now, end in ((3.0, 6), (4.0, 7), (6.0, 7)):
        assert not seen.look(_view(9, 9, 9, end, **behind), now).stalled


def test_a_single_replica_that_stands_still_does_not_mean_that_its_broker_copies_nothing() -> None:
    seen = Replication(0.55)

    def look(now: float, *ends: tuple[int, int]) -> frozenset[tuple[int, int]]:
        rows = {
            n: Row(n, 1, 5, (1, 3), (1, 3), 0, own, (end, own)) for n, (end, own) in enumerate(ends)
        }
        return seen.look(replace(_view(0), topics={"t": rows}), now).stalled

    look(0.0, (9, 5), (10, 10))
    assert not look(1.0, (9, 5), (20, 20))
    assert not look(2.0, (9, 5), (20, 20)), "nothing new to copy"
    assert not look(3.0, (9, 5), (30, 25))
    assert look(4.0, (9, 5), (30, 25)) == {(1, 3)}


def test_a_group_rebalances_for_as_long_as_it_is_seen_to() -> None:
    seen = Rebalances()

    def look(state: str, now: float) -> float:
        (found,) = seen.look([GroupState("g", 2, (), state)], now)
        return found.rebalancing

    assert [look("PreparingRebalance", now) for now in (1.0, 3.0)] == [0.0, 2.0]
    assert look("CompletingRebalance", 4.0) == 3.0
    assert look("Stable", 5.0) == 0.0
    assert look("PreparingRebalance", 6.0) == 0.0


def test_a_group_that_reads_between_two_rebalances_is_not_stuck() -> None:
    seen = Rebalances()
    for now, offset in ((1.0, 5), (9.0, 6), (17.0, 6)):
        lag = PartitionLag("t", 0, CommittedOffset(offset), 0, 9, 9 - offset, None)
        (found,) = seen.look([GroupState("g", 2, [lag], "PreparingRebalance")], now)
        assert found.rebalancing == (8.0 if now == 17.0 else 0.0)


def test_a_leader_that_has_lost_the_other_controllers_is_none() -> None:
    majority = Majority(0.0)

    def ask(now: float, heard: float) -> None:
        heard_ms = NOW + int(heard * 1000)
        voters = quorum(voter(1), voter(2, heard=heard_ms), voter(3, heard=heard_ms))
        majority.on_quorum(voters, now)

    for now in (0.4, 0.8, 1.2, 1.6):
        ask(now, now)
    assert not majority.is_lost(2.0)
    for now in (2.0, 2.4, 2.8):
        ask(now, 1.6)  # it still responds, but has heard nothing since
    assert majority.is_lost(3.0)


def test_a_single_controller_is_a_majority() -> None:
    majority = Majority(0.0)
    majority.on_quorum(quorum(voter(1)), 5.0)
    assert not majority.is_lost(6.0)
