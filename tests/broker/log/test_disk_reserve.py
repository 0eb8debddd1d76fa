"""Which writes a disk that is almost full still accepts."""

from __future__ import annotations

import random

import pytest

from dev.support.tiers import quick_first
from pegel.runtime.disks.reserved_space import reserve_of
from pegel_broker.log.directory.disk_reserve import DiskReserve

TOTAL = 10_000


def room(reserve: int = 1000) -> DiskReserve:
    found = DiskReserve(reserve)
    found.look(TOTAL, TOTAL, 0)
    return found


def test_clients_are_rejected_first_and_then_everybody() -> None:
    found = room()
    found.look(TOTAL, 1100, 0)
    assert found.admits(100, own=False)
    found.take(100)
    assert not found.admits(1, own=False)
    assert found.refuses_clients
    assert not found.refuses_all
    assert found.admits(500, own=True)
    found.take(500)
    assert not found.admits(1, own=True)
    assert found.refuses_all


def test_whoever_rejects_followers_rejects_clients() -> None:
    """Otherwise nobody would look whether there is room again."""
    found = room()
    found.look(TOTAL, 1100, 0)
    assert not found.admits(700, own=True), "one large batch"
    assert found.refuses_clients
    found.look(TOTAL, 1100, 0)
    assert not found.refuses_clients


def test_accepted_records_count_as_used_before_they_are_written() -> None:
    found = room()
    found.look(TOTAL, 1200, 150)
    assert found.admits(50, own=False)
    assert not found.admits(51, own=False)


def test_clients_are_admitted_again_only_with_enough_free_space() -> None:
    found = room()
    found.look(TOTAL, 900, 0)
    assert not found.admits(1, own=False)
    found.look(TOTAL, 1249, 0)
    assert not found.admits(1, own=False)
    found.look(TOTAL, 1250, 0)
    assert found.admits(1, own=False)


def test_a_failed_write_outweighs_the_reported_free_space() -> None:
    found = room()
    found.exhausted = True
    assert not found.admits(1, own=True)
    assert not found.admits(1, own=False)
    found.exhausted = False
    assert found.admits(1, own=False)


def test_a_reserve_of_zero_reserves_nothing() -> None:
    found = room(0)
    found.look(TOTAL, 10, 0)
    assert found.admits(10, own=False)
    assert not found.admits(11, own=False)


@pytest.mark.parametrize(
    ("total", "setting", "reserve"),
    [(80 << 20, -1, 80 << 20), (1 << 44, -1, 512 << 20), (80 << 20, 0, 0), (80 << 20, 7, 7)],
)
def test_the_reserve_depends_on_the_size_of_the_disk(
    total: int, setting: int, reserve: int
) -> None:
    found = reserve_of(total, setting)
    assert found == (reserve // 50 if reserve == total else reserve)


@pytest.mark.parametrize("seed", quick_first(range(20), quick=6))
def test_clients_never_take_the_reserve(seed: int) -> None:
    """Whatever other programs write and delete, at a check of the free space or between two."""
    r = random.Random(seed)
    found, free, unwritten = room(), TOTAL, 0
    for _ in range(500):
        match r.randrange(4):
            case 0:
                size = r.randrange(1, 400)
                if size <= found.spare or found.admits(size, own=False):
                    found.take(size)
                    unwritten += size
                    assert free - unwritten >= 1000
            case 1:
                written = r.randint(0, unwritten)
                free, unwritten = free - written, unwritten - written
            case 2:
                free = min(TOTAL, free + r.randrange(2000))  # something is deleted
            case _:
                found.look(TOTAL, free, unwritten)
