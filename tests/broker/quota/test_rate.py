"""The rate of a client over the last windows, compared with its definition."""

from __future__ import annotations

import sys
from random import Random

import pytest

from dev.support.tiers import quick_first
from pegel_broker.quota.rate import RateMeter, Windows, wait_until_within

TEN_AND_ONE = Windows(11, 1.0)


def test_a_new_client_is_measured_over_all_windows() -> None:
    meter = RateMeter(TEN_AND_ONE)
    assert meter.measure(5.0) == (0.0, 10.0)
    meter.record(5.0, 1000)
    assert meter.measure(5.0) == (100.0, 10.0)
    assert meter.measure(5.5) == (pytest.approx(1000 / 10.5), 10.5)


def test_expired_windows_do_not_count() -> None:
    meter = RateMeter(TEN_AND_ONE)
    meter.record(0.0, 1000)
    assert meter.measure(10.9)[0] > 0
    assert not meter.is_over(10.9)
    assert meter.measure(11.0) == (0.0, 10.0)
    assert meter.is_over(11.0)


def test_the_throttle_time_brings_the_rate_down_to_the_quota() -> None:
    meter = RateMeter(TEN_AND_ONE)
    meter.record(0.0, 2000)
    rate, elapsed = meter.measure(0.0)
    wait = wait_until_within(rate, 190, elapsed)
    assert 0 < wait < 1
    assert meter.measure(wait)[0] == pytest.approx(190)
    assert wait_until_within(150, 190, elapsed) == 0


@pytest.mark.parametrize("seed", quick_first(range(200), quick=4, ci=16))
def test_the_average_covers_exactly_its_windows(seed: int) -> None:
    """Whenever bytes arrive: everything in the period counts, and nothing that is a window
    older."""
    random = Random(seed)
    windows = Windows(random.randint(1, 12), random.choice([0.5, 1.0, 3.0]))
    meter, past, now = RateMeter(windows), [], 1000.0 * random.random()
    for _ in range(300):
        now += random.choice([0.0, 0.01, 0.3, 1.0, 2.5, windows.span * random.random()])
        amount = random.randint(1, 1000)
        meter.record(now, amount)
        past.append((now, amount))
        later = now + random.random()
        rate, elapsed = meter.measure(later)
        least = sum(a for at, a in past if later - at < windows.span - windows.seconds)
        most = sum(a for at, a in past if later - at < windows.span + windows.seconds)
        assert least <= round(rate * elapsed, 6) <= most
        limit = random.choice([0.5, 1.0, 2.0]) * rate
        assert rate <= limit or not meter.is_surely_within(limit)
        assert (windows.number - 1) * windows.seconds <= elapsed + 1e-9
        assert elapsed <= windows.span + windows.seconds + 1e-9 or windows.number == 1


@pytest.mark.parametrize("seed", quick_first(range(100), quick=4, ci=6))
def test_a_client_that_respects_throttle_times_stays_within_its_quota(seed: int) -> None:
    random = Random(seed)
    meter, limit, now, sent = RateMeter(TEN_AND_ONE), 1000.0, 0.0, 0
    for _ in range(2000):
        amount = random.randint(1, 3000)
        meter.record(now, amount)
        sent += amount
        now += wait_until_within(*_rate_limit(meter, now, limit)) + random.random() / 100
    assert 0.8 * limit < sent / now < 1.1 * limit


def _rate_limit(meter: RateMeter, now: float, limit: float) -> tuple[float, float, float]:
    rate, elapsed = meter.measure(now)
    return rate, limit, elapsed


def test_a_meter_uses_little_memory() -> None:
    meter = RateMeter(TEN_AND_ONE)
    for second in range(1000):
        meter.record(float(second), 1)
    assert sys.getsizeof(meter._numbers) < 600
