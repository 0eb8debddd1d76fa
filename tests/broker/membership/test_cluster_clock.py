"""Which time a broker stamps with and deletes by, when clocks jump or disagree."""

from __future__ import annotations

from statistics import median_high, median_low

import pytest

from dev.support.memory_disk import MemoryDisk
from pegel_broker.membership.cluster_clock import ClusterClock, SavedTime
from pegel_broker.node.last_time import LastTime
from pegel_controller.rpc.node_messages import ClusterTime

START, HOUR = 1_800_000_000_000, 3_600_000
YEAR = 365 * 24 * HOUR


class Host:
    """A host whose clock is ``ahead`` of the right time, which is ``now``."""

    def __init__(self, ahead: int = 0, saved: SavedTime | None = None) -> None:
        self.now, self.ahead = START, ahead
        self.clock = ClusterClock(self, lambda: HOUR, saved)

    def monotonic(self) -> float:
        return (self.now - START) / 1000

    def wall_ms(self) -> int:
        return self.now + self.ahead

    def beat(self, *others_ahead: int, after: int = 1000) -> int:
        """Compare the clocks, and return how far the time for deletions is ahead."""
        self.now += after
        times = [self.now + ahead for ahead in (self.ahead, *others_ahead)]
        self.clock.on_cluster_time(ClusterTime(median_low(times), median_high(times), len(times)))
        return self.clock.expiry_ms() - self.now


def test_nothing_expires_before_the_first_comparison() -> None:
    assert Host(YEAR).clock.expiry_ms() == 0


@pytest.mark.parametrize("ahead", [YEAR, -YEAR])
def test_a_majority_overrules_a_clock_for_any_length_of_time(ahead: int) -> None:
    host = Host(ahead)
    assert host.beat(0, 0) == host.beat(0, 0, after=100 * HOUR) == 0
    assert host.clock.wall_ms() >= host.now


@pytest.mark.parametrize("ahead", [YEAR, -YEAR])
def test_a_jump_does_no_harm_between_two_heartbeats(ahead: int) -> None:
    host = Host()
    host.beat()
    host.ahead = ahead
    assert host.clock.expiry_ms() == host.now <= host.clock.wall_ms()


@pytest.mark.parametrize(("own", "other"), [(YEAR, 0), (0, YEAR), (-YEAR, 0), (0, -YEAR)])
def test_after_a_start_the_earlier_of_two_clocks_deletes(own: int, other: int) -> None:
    host = Host(own)
    assert host.beat(other) == host.beat(other, after=100 * HOUR) == min(own, other)
    assert host.clock.wall_ms() == host.now + max(own, other)
    assert host.clock.held_back_ms() == YEAR
    assert host.beat(other, 0) == host.clock.held_back_ms() == 0


@pytest.mark.parametrize("others", [(0,), (0, 0)])
def test_a_clock_stays_overruled_without_a_controller(others: tuple[int, ...]) -> None:
    host = Host(YEAR)
    host.beat(*others)
    for _ in range(3):
        host.now += HOUR
        assert host.clock.expiry_ms() == host.now


def test_a_broker_whose_peers_are_down_notices_a_jump_across_a_restart() -> None:
    host = Host(YEAR, SavedTime(START, START))
    host.now += 60_000
    assert host.clock.expiry_ms() == START


def test_a_clock_that_falls_behind_counts_for_a_limited_time() -> None:
    host = Host()
    host.beat(0)
    assert host.beat(-YEAR) == -YEAR
    assert host.clock.wall_ms() == host.now
    assert host.beat(-YEAR, after=HOUR) == 0


def test_of_two_clocks_the_one_that_has_jumped_never_counts() -> None:
    host = Host()
    host.beat(0)
    host.ahead = YEAR
    assert host.beat(0) == host.beat(0, after=100 * HOUR) == 0


def test_each_jump_is_doubted_for_the_whole_time() -> None:
    host = Host()
    host.beat()
    host.ahead = YEAR
    assert host.beat() == 0
    host.ahead = 2 * YEAR
    assert host.beat(after=HOUR - 1000) == 0
    assert host.beat() == YEAR
    assert host.beat(after=HOUR) == 2 * YEAR


def test_correcting_the_clock_ends_the_doubt() -> None:
    host = Host()
    host.beat()
    host.ahead = YEAR
    host.beat()
    assert host.clock.held_back_ms() == YEAR
    host.ahead = 0
    assert host.beat() == host.clock.held_back_ms() == 0


def test_a_restart_neither_ends_the_doubt_nor_prolongs_it_for_ever() -> None:
    host = Host(YEAR, SavedTime(START, START))
    assert host.beat() <= 0
    saved = host.clock.to_save()
    assert Host(YEAR + HOUR // 2, saved).beat() <= 0
    assert Host(YEAR + 2 * HOUR, saved).beat() == YEAR + 2 * HOUR


def test_under_a_controller_of_an_earlier_release_the_own_clock_counts() -> None:
    host = Host()
    host.now += 60_000
    assert host.clock.expiry_ms() == host.now
    host.ahead = YEAR
    assert host.clock.expiry_ms() == host.now


@pytest.mark.parametrize("content", [b"", b"12", b"\0\0 \0"])
def test_a_damaged_file_has_no_time(content: bytes) -> None:
    disk = MemoryDisk()
    disk.write_file("/last-time", content)
    assert LastTime(disk, "").saved is None
