from __future__ import annotations

import random

import pytest

from pegel.runtime.scheduling.ticks import EARLY_MAX, last_tick, next_tick


def test_two_timers_of_a_node_share_a_beat() -> None:
    rare, often = next_tick(1000.13, 0.4), next_tick(1000.27, 0.2)
    assert rare == pytest.approx(often, abs=1e-9)
    assert rare == pytest.approx(1000.4, abs=1e-9)


def test_the_next_beat_is_at_most_one_interval_ahead() -> None:
    draw = random.Random(1)
    for _ in range(2_000):
        interval = draw.choice([0.15, 0.2, 0.3, 0.4, 0.7])
        now = draw.uniform(0.0, 1e6)
        for _ in range(5):
            after = next_tick(now, interval)
            assert 0 < after - now <= interval + EARLY_MAX
            now = after  # due exactly now: rounding must not return the same beat again


def test_a_timer_that_fires_early_does_not_repeat_its_beat() -> None:
    beat = next_tick(0.7, 0.4)
    assert next_tick(beat - EARLY_MAX / 2, 0.4) == pytest.approx(beat + 0.4)


def test_long_waits_end_on_a_beat_and_short_ones_are_unchanged() -> None:
    draw = random.Random(2)
    for _ in range(200):
        now = draw.uniform(0.0, 1e6)
        wait = last_tick(now, 2.0, 0.4) - now
        assert 1.6 - 1e-6 <= wait <= 2.0
        assert (now + wait) / 0.4 == pytest.approx(round((now + wait) / 0.4), abs=1e-6)
    assert last_tick(0.1, 0.2, 0.4) == pytest.approx(0.3)
    assert last_tick(0.8, 0.0, 0.4) == pytest.approx(0.8)
