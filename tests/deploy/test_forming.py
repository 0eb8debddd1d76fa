"""Brokers that were configured for ZooKeeper form one cluster, or say why they cannot."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

import pytest

from pegel_deploy.image.conventions import ContainerError
from pegel_deploy.image.forming import (
    HEAD_START,
    Candidate,
    Claim,
    Place,
    UnreachableError,
    follow,
    keep_claim,
    place_without_zookeeper,
    take_place,
)

ONE, TWO, UNNUMBERED = (Claim(n, f"kafka-{n}:9393", f"kafka-{n}:9092") for n in (1, 2, 1001))


@dataclass
class FakeZooKeeper:
    held: Claim | None = None
    is_up: bool = True
    has_mark: bool = False
    is_objected: bool = False
    numbers: Iterator[int] = field(default_factory=itertools.count)

    def read(self) -> Claim | None:
        if not self.is_up:
            raise UnreachableError
        return self.held

    def claim(self, claim: Claim) -> bool:
        self.held = self.held or claim
        return self.held is claim

    def is_marked(self) -> bool:
        return self.has_mark

    def mark(self) -> None:
        self.has_mark = True

    def has_objection(self) -> bool:
        return self.is_objected

    def set_objection(self, *, stands: bool) -> None:
        self.is_objected = stands

    def next_number(self) -> int:
        return next(self.numbers)


def _alive(_claim: Claim) -> bool:
    return True


def _dead(_claim: Claim) -> bool:
    return False


def _ticks(at: float = -1, event: Callable[[], object] = lambda: None) -> Iterator[float]:
    for second in range(60):
        if second == at:
            event()
        yield second


@pytest.mark.parametrize("order", [(ONE, TWO), (TWO, ONE)])
def test_the_first_broker_becomes_the_controller_of_all(order: tuple[Claim, Claim]) -> None:
    zookeeper = FakeZooKeeper()
    places = [take_place(Candidate(own), zookeeper, _alive, _ticks()) for own in order]
    assert places == [Place(own.node_id, order[0]) for own in order]
    assert [place.is_controller for place in places] == [True, False]


def test_broker_1_has_a_head_start() -> None:
    zookeeper = FakeZooKeeper()
    ticks = _ticks(HEAD_START - 1, lambda: zookeeper.claim(ONE))
    assert take_place(Candidate(TWO), zookeeper, _alive, ticks) == Place(2, ONE)


def test_brokers_without_ids_get_different_ones() -> None:
    zookeeper, own = FakeZooKeeper(), Candidate(UNNUMBERED, has_id=False)
    ids = [take_place(own, zookeeper, _alive, _ticks()).node_id for _ in range(3)]
    assert ids == [1001, 1002, 1003]


@pytest.mark.parametrize("emptied", [ONE, TWO])
def test_an_empty_broker_begins_no_cluster_while_another_one_has_records(emptied: Claim) -> None:
    zookeeper = FakeZooKeeper()
    for own in (Candidate(UNNUMBERED, was_broker=True), Candidate(emptied)):
        with pytest.raises(ContainerError, match="has not started"):
            take_place(own, zookeeper, _alive, _ticks())
    assert take_place(
        Candidate(ONE, was_controller=True), zookeeper, _alive, _ticks()
    ).is_controller


def test_an_emptied_broker_that_began_a_cluster_gives_way_when_the_controller_returns() -> None:
    zookeeper, emptied = FakeZooKeeper(), Candidate(TWO)
    assert take_place(emptied, zookeeper, _alive, _ticks()).is_controller

    def check_claim() -> None:
        keep_claim(Candidate(TWO, was_controller=True), zookeeper, _alive)  # with data, it stays
        with pytest.raises(ContainerError, match="an older one is back"):
            keep_claim(emptied, zookeeper, _alive)
        zookeeper.held = None

    returned = Candidate(ONE, was_controller=True)
    assert take_place(returned, zookeeper, _alive, _ticks(2, check_claim)) == Place(1, ONE)
    assert not zookeeper.is_objected


def test_a_broker_with_records_waits_for_its_controller() -> None:
    zookeeper = FakeZooKeeper()
    ticks = _ticks(50, lambda: zookeeper.claim(TWO))
    assert take_place(Candidate(ONE, was_broker=True), zookeeper, _alive, ticks) == Place(1, TWO)


def test_the_claim_of_a_killed_broker_is_waited_out() -> None:
    zookeeper = FakeZooKeeper(TWO)
    ticks = _ticks(6, lambda: setattr(zookeeper, "held", None))
    assert take_place(Candidate(ONE), zookeeper, _dead, ticks) == Place(1, ONE)


@pytest.mark.parametrize(
    ("own", "cause"),
    [(Candidate(ONE), "has the id 1 too"), (Candidate(TWO, was_controller=True), "separate")],
)
def test_a_broker_that_cannot_join_says_why(own: Candidate, cause: str) -> None:
    with pytest.raises(ContainerError, match=cause):
        take_place(own, FakeZooKeeper(ONE), _alive, _ticks())


@pytest.mark.parametrize("own", [Candidate(ONE), Candidate(TWO, was_controller=True)])
def test_a_single_broker_runs_without_zookeeper(
    own: Candidate, caplog: pytest.LogCaptureFixture
) -> None:
    assert place_without_zookeeper(own, "zookeeper:2181").is_controller
    assert "other brokers cannot find this one" in caplog.text


@pytest.mark.parametrize(
    "own", [Candidate(TWO), Candidate(ONE, expects_others=True), Candidate(ONE, was_broker=True)]
)
def test_one_of_several_refuses_without_zookeeper_and_prints_the_lines(own: Candidate) -> None:
    line = f"KAFKA_CONTROLLER_QUORUM_VOTERS: {own.claim.node_id}@{own.claim.controller},"
    with pytest.raises(ContainerError, match=line):
        place_without_zookeeper(own, "zookeeper:2181")


def test_two_that_began_alone_notice_it_when_zookeeper_comes() -> None:
    zookeeper = FakeZooKeeper(is_up=False)
    keep_claim(Candidate(ONE), zookeeper, _alive)
    zookeeper.is_up = True
    for _ in range(2):
        keep_claim(Candidate(ONE), zookeeper, _alive)
    keep_claim(Candidate(TWO), zookeeper, _dead)
    with pytest.raises(ContainerError, match="separate clusters"):
        keep_claim(Candidate(TWO), zookeeper, _alive)


def test_a_broker_follows_its_own_controller_to_another_address() -> None:
    moved, told = Claim(1, "10.0.0.7:9393", "10.0.0.7:9092"), []
    for held in None, moved, UNNUMBERED:
        follow(Place(2, ONE), FakeZooKeeper(held), told.append)
    follow(Place(2, ONE), FakeZooKeeper(moved, is_up=False), told.append)
    assert told == [moved]
