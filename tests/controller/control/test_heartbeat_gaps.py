"""How long the controller waits for brokers on busy machines."""

from __future__ import annotations

import random

import pytest

from pegel_controller.control.heartbeat_gaps import SILENCE_MAX
from tests.controller.control.harness import Harness

TIMEOUT = 2.0


def beat_for(h: Harness, seconds: float) -> None:
    """Let time pass, in which only broker 2 sends heartbeats."""
    for _ in range(4):
        h.now += seconds / 4
        h.heartbeat(2)


def busy(seed: int = 1) -> Harness:
    """A broker whose heartbeats are up to 1.9 s apart. Broker 2 is punctual."""
    h, rng = Harness(), random.Random(seed)
    h.register(1)
    h.register(2)
    for _ in range(40):
        beat_for(h, rng.uniform(0.4, 1.9))
        h.heartbeat(1)
    return h


def fenced_after(h: Harness, *, is_other_late: bool = False) -> float:
    """How long the controller waits for the next heartbeat of broker 1."""
    silent_since = h.now
    while not h.image.brokers[1].fenced:
        h.now += 0.01
        if not is_other_late:
            h.heartbeat(2)
        h.commit(h.controller.tick(h.now))
    return h.now - silent_since


@pytest.mark.parametrize("seed", range(5))
def test_a_broker_with_irregular_heartbeats_gets_more_time(seed: int) -> None:
    assert TIMEOUT + 0.1 < fenced_after(busy(seed)) < 4.0


def test_a_broker_with_regular_heartbeats_has_the_session_timeout() -> None:
    h = busy()
    h.let_pass(15.0, 1, 2)
    assert fenced_after(h) == pytest.approx(TIMEOUT, abs=0.02)


def test_quick_heartbeats_of_a_fenced_broker_do_not_make_it_regular() -> None:
    h = busy()
    fenced_after(h)
    h.now += 1.0
    for _ in range(50):
        h.heartbeat(1)
        h.now += 0.004
    assert fenced_after(h) > TIMEOUT + 0.1


def test_the_time_is_limited() -> None:
    h = busy()
    for _ in range(5):
        h.now += 8.0
        h.heartbeat(1)
    assert fenced_after(h) == pytest.approx(SILENCE_MAX, abs=0.02)


def test_a_broker_that_was_away_for_long_has_the_session_timeout() -> None:
    h = Harness()
    h.start(1, 2)
    h.let_pass(5.0, 1, 2)
    h.now += 60.0
    h.heartbeat(1)
    assert fenced_after(h) == pytest.approx(TIMEOUT, abs=0.02)


@pytest.mark.parametrize("seed", range(5))
def test_an_absence_does_not_make_a_broker_less_regular(seed: int) -> None:
    before, h = fenced_after(busy(seed)), busy(seed)
    h.now += 60.0
    h.heartbeat(1)
    assert fenced_after(h) == pytest.approx(before, abs=0.02)


def regular() -> Harness:
    h = Harness()
    h.start(1, 2)
    h.let_pass(5.0, 1, 2)
    return h


def test_if_every_broker_is_late_each_gets_the_longest_time() -> None:
    assert fenced_after(regular(), is_other_late=True) == pytest.approx(SILENCE_MAX, abs=0.02)


def test_the_first_broker_to_be_heard_again_does_not_get_the_others_fenced() -> None:
    h = regular()
    h.now += 1.9
    assert 1.9 + fenced_after(h) == pytest.approx(SILENCE_MAX, abs=0.02)


@pytest.mark.parametrize(("late_at", "waits"), [(0.1, SILENCE_MAX), (-0.1, TIMEOUT)])
def test_a_controller_that_is_late_during_a_silence_waits_longer(
    late_at: float, waits: float
) -> None:
    h = regular()
    h.controller.brokers.on_late(h.now + late_at)
    assert fenced_after(h) == pytest.approx(waits, abs=0.02)


def test_nothing_is_kept_about_an_unregistered_broker() -> None:
    h = busy()
    h.unregister(1)
    assert 1 not in h.controller.brokers._gaps


def test_a_new_controller_waits_longer_on_a_busy_machine() -> None:
    h = busy()
    h.controller.on_leadership_lost()
    h.controller.on_leadership(h.now, h.image, lull=0.9)
    assert fenced_after(h) == pytest.approx(1.4 + 0.9, abs=0.02)


def test_a_new_process_of_the_broker_starts_anew() -> None:
    h = busy()
    fenced_after(h)
    h.register(1)
    h.heartbeat(1)
    assert fenced_after(h) == pytest.approx(TIMEOUT, abs=0.02)
