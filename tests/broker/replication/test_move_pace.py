"""A move pauses for the work that it causes, and fetches as much as its link carries quickly."""

from __future__ import annotations

import asyncio

import pytest

from dev.support.broker_session import HandClock
from pegel_broker.replication.follower.throttled import FetchThrottle, ThrottledFetchers
from pegel_broker.replication.partition.move_pace import (
    BUSY_ANSWERS,
    CACHED_FETCH_BYTES,
    FETCH_GROWTH,
    FIRST_FETCH_BYTES,
    LEAST_FETCH_BYTES,
    PAUSE_MAX,
    PRESENCE_SECONDS,
    QUICKEST_WINDOW_SECONDS,
    REVIEW_SECONDS,
    SHARE_MAX,
    SHARE_MIN,
    TRANSFER_SECONDS,
    TRANSFER_WAITS,
    ClientActivity,
    FollowerShare,
    MoveWork,
    ResponseDelays,
)
from pegel_broker.replication.partition.throttle import SMALL_FETCH_BYTES, RateLimit

MOST = 10 << 20


class Move:
    """A follower's throttle, with a link and a leader that the test describes."""

    def __init__(self, *, clients: bool = True, leaders: int = 1) -> None:
        self.clock, self.has_clients = HandClock(), clients
        activity = ClientActivity(self.clock)
        self.work, self.share = MoveWork(self.clock, activity), FollowerShare()
        shared = ThrottledFetchers(
            RateLimit(),
            asyncio.Lock(),
            self.share,
            activity,
            self.work,
            lambda: leaders,
            lambda: (0, 0),
        )
        self.throttle = FetchThrottle(shared, self.clock)
        self.pause = 0.0

    async def fetch(
        self, times=1, *, wait=0.0, rest=0.0, rate=1e9, work=0.0, available=MOST
    ) -> int:
        """Returns the size of the next fetch."""
        for _ in range(times):
            await self.throttle.begin_turn(lambda: True)
            size = min(self.throttle.fetch_bytes(MOST), available)
            arrivals = self.clock.now + wait, self.clock.now + wait + rest
            self.clock.now = answered_at = arrivals[-1] + size / rate
            self.throttle.on_response(size, arrivals, float(self.has_clients))
            self.throttle.end_turn()
            self.clock.now += work
            self.throttle.count_work(answered_at)
            self.pause = self.work.pause()
            self.clock.now += self.pause + 1e-9
        return self.throttle.fetch_bytes(MOST)


@pytest.mark.parametrize(
    ("link", "pause"),
    [
        ({}, 0.005),
        ({"wait": 0.002}, 0.003),
        ({"wait": 0.020}, 0),
        ({"rate": 1e5}, 0),
    ],
)
async def test_a_follower_pauses_for_its_own_work_and_the_network_counts_as_a_pause(link, pause):
    move = Move()
    await move.fetch(20, work=0.005, available=1000, **link)
    assert move.pause == pytest.approx(pause, abs=1e-5)


async def test_without_clients_a_move_neither_pauses_nor_yields_to_a_late_leader():
    move = Move(clients=False)
    await move.fetch(work=0.1)
    assert await move.fetch(20, wait=0.1, work=0.1) == MOST
    assert move.pause == 0


async def test_a_busy_leader_gets_small_fetches_and_long_pauses_until_it_recovers():
    move = Move()
    assert await move.fetch(5, wait=0.001) == CACHED_FETCH_BYTES
    assert await move.fetch(3 * BUSY_ANSWERS, wait=0.010, work=0.010) == SMALL_FETCH_BYTES
    assert move.pause == pytest.approx(0.010 / SHARE_MIN - 0.021, abs=1e-3)
    assert await move.fetch(30, wait=0.001) == CACHED_FETCH_BYTES
    assert move.share.value == SHARE_MAX


@pytest.mark.parametrize("wait", [0.0, 0.020, 0.600])
@pytest.mark.parametrize("rate", [1e5, 1.25e6, 1.25e7, 1.25e8, 1e10])
async def test_a_response_takes_little_longer_than_the_wait_for_it(rate, wait):
    fitting = rate * (TRANSFER_SECONDS + wait)
    useful = max(rate * TRANSFER_WAITS * wait, CACHED_FETCH_BYTES)
    expected = min(max(fitting, LEAST_FETCH_BYTES), useful, MOST)
    assert await Move().fetch(6, rate=rate, wait=wait) == pytest.approx(expected, rel=0.01)


async def test_fetches_grow_in_steps_and_shrink_at_once():
    move = Move()
    assert [await move.fetch(wait=0.02) // FIRST_FETCH_BYTES for _ in range(3)] == [4, 16, 40]
    assert await move.fetch(wait=0.02, available=100) == MOST, "the leader had no more"
    assert await move.fetch(rate=1e6) == LEAST_FETCH_BYTES
    move.throttle.on_disconnected()
    assert move.throttle.fetch_bytes(MOST) == FIRST_FETCH_BYTES


async def test_growth_loses_no_byte_to_rounding():
    """A fetch that is one byte short of its last batch comes without that batch."""
    for tenths_of_ms in range(1, 200):
        size = await Move().fetch(wait=tenths_of_ms / 10_000, available=200_202)
        assert size == 200_202 * FETCH_GROWTH


async def test_a_leader_that_pauses_is_taken_neither_for_busy_nor_for_a_slow_link():
    move = Move()
    await move.fetch(2)
    assert await move.fetch(20, rest=PAUSE_MAX) == CACHED_FETCH_BYTES


async def test_short_responses_do_not_prove_a_quick_link():
    assert await Move().fetch(20, available=1000) == FIRST_FETCH_BYTES


async def test_the_fetches_from_all_leaders_share_one_bound():
    assert await Move(leaders=4).fetch(5) == MOST // 4


def test_the_work_for_several_peers_adds_up_but_no_pause_is_long():
    clock = HandClock()
    clients = ClientActivity(clock)
    work = MoveWork(clock, clients)
    clients.on_records()
    for _ in range(3):
        clock.now += 0.010
        work.add(0.010, since=clock.now - 0.010)
    assert work.pause() == pytest.approx(0.030 / SHARE_MAX - 0.030)
    work.add(10.0, since=clock.now - 10.0)
    assert work.pause() == pytest.approx(PAUSE_MAX)


def test_a_leader_is_busy_if_several_responses_begin_much_later_than_its_quickest():
    delays = ResponseDelays()

    def busy(now: float, waited: float) -> bool:
        return [delays.is_busy(now, waited) for _ in range(BUSY_ANSWERS)][-1]

    assert not busy(0.0, 0.0003)
    assert not busy(1.0, 0.003), "an idle machine takes that long now and then"
    assert busy(2.0, 0.007)
    assert not delays.is_busy(2.0, 0.007), "one may have waited for anything"
    assert not busy(3.0, 0.001)
    assert busy(QUICKEST_WINDOW_SECONDS, 0.007)
    assert not busy(2 * QUICKEST_WINDOW_SECONDS, 0.008), "it is so for good"


def test_recent_clients_count_as_present_and_followers_are_told():
    clock = HandClock()
    leader, follower = ClientActivity(clock), ClientActivity(clock)
    assert not leader.present_for()
    leader.on_records()
    clock.now += PRESENCE_SECONDS / 4
    follower.on_leader_has_clients(leader.present_for())
    assert follower.present_for() == pytest.approx(PRESENCE_SECONDS * 3 / 4)
    follower.on_leader_has_clients(0.0)
    assert follower.present_for()
    clock.now += PRESENCE_SECONDS
    assert not follower.present_for()


def reviewed(came_in: int, copied: int, times: int = 20) -> FollowerShare:
    """The share beside a busy leader, after reviews with so many records between two of them."""
    share, position, lag = FollowerShare(), 0, 10**9
    for n in range(times):
        now = n * REVIEW_SECONDS
        assert share.review_due(now)
        share.review(now, position, lag)
        assert not share.review_due(now + REVIEW_SECONDS / 2)
        share.on_response(busy=True)
        position, lag = position + copied, lag + came_in - copied
    return share


def test_a_move_that_makes_progress_keeps_its_pace():
    assert reviewed(400, 1000, 10_000).value == SHARE_MIN


@pytest.mark.parametrize("came_in", [600, 1000, 5000])
def test_a_move_that_would_hardly_end_may_take_all_the_time(came_in):
    share = reviewed(came_in, 1000)
    assert share.value == 1
    share.on_change()
    assert share.value == SHARE_MIN, "the next move is judged by itself"


def test_a_lag_that_grows_with_the_partitions_does_not_speed_up_a_move():
    share = FollowerShare()
    for n in range(20):
        share.on_change()
        share.review(REVIEW_SECONDS * n, 1000 * n, 5000 * n)
    assert share.value == SHARE_MAX
