"""A broker in a crash loop does not take leaders along each time."""

from __future__ import annotations

from tests.controller.control.harness import Harness, three


def _live(h: Harness, seconds: float) -> None:
    """Rebalancing goes on, every broker resigns as requested, and replicas get in sync."""
    until = h.now + seconds
    while h.now < until:
        h.now += 0.5
        for broker in (1, 2, 3):
            if asked := h.heartbeat(broker).hand_over:
                h.resign(broker, asked)
        h.commit(h.controller.tick(h.now))


def _crash(h: Harness, broker: int) -> None:
    h.kill(broker)
    h.start(broker)
    assert h.alter(h.partition().replicas) == 0


def test_a_broker_that_crashes_again_soon_leads_only_after_it_has_stayed_up() -> None:
    h = three()
    preferred = h.partition().leader
    _live(h, 100)
    _crash(h, preferred)
    _live(h, 8)
    assert h.partition().leader == preferred, "one crash is an accident"
    _crash(h, preferred)
    _live(h, 8)
    assert h.partition().leader == preferred, "so is the first one that comes soon"
    for _ in range(5):
        _crash(h, preferred)
        _live(h, 8)
        assert h.partition().leader != preferred
    _live(h, 20)
    assert h.partition().leader == preferred


def test_restarts_on_purpose_are_no_crash_loop() -> None:
    h = three()
    preferred = h.partition().leader
    for _ in range(4):
        while not h.heartbeat(preferred, wants_shutdown=True).should_shut_down:
            for broker in {1, 2, 3} - {preferred}:
                h.heartbeat(broker)
        h.kill(preferred)  # it has exited
        h.start(preferred, clean=True)
        assert h.alter(h.partition().replicas) == 0
        _live(h, 8)
        assert h.partition().leader == preferred
