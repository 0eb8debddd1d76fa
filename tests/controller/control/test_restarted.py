"""A broker that has restarted may have a new address, so it leads only after a whole interval."""

from __future__ import annotations

import pytest

from tests.controller.control.harness import Harness

INTERVAL = 35.0


def _cluster() -> Harness:
    h = Harness(balance_interval=INTERVAL)
    h.start(1, 2, 3)
    assert not h.create("t").error
    return h


def _live(h: Harness, seconds: float, full: int | None = None) -> None:
    until = h.now + seconds
    while h.now < until:
        h.now += 0.5
        h.commit(h.controller.tick(h.now))
        for broker in (1, 2, 3):
            if asked := h.heartbeat(broker, disk_full=broker == full).hand_over:
                h.resign(broker, asked)


def _restart(h: Harness, broker: int) -> None:
    h.kill(broker)
    h.start(broker)
    assert h.alter(h.partition().replicas) == 0


@pytest.mark.parametrize("before", [0.5, 20.0, INTERVAL - 0.5])
def test_partitions_return_one_interval_after_the_restart(before: float) -> None:
    h = _cluster()
    preferred = h.partition().leader
    _live(h, before)
    _restart(h, preferred)
    _live(h, INTERVAL - 0.5)
    assert h.partition().leader != preferred
    _live(h, 0.5)
    assert h.partition().leader == preferred


def test_the_next_active_controller_waits_too() -> None:
    h = _cluster()
    preferred = h.partition().leader
    _restart(h, preferred)
    _live(h, 10.0)
    h.fail_over()
    _live(h, INTERVAL - 0.5)
    assert h.partition().leader != preferred
    _live(h, 0.5)
    assert h.partition().leader == preferred


def test_a_restarted_broker_is_the_last_choice_as_a_successor() -> None:
    h = _cluster()
    first, second, third = h.partition().replicas
    _restart(h, second)
    h.kill(first)
    assert h.partition().leader == third
    h.kill(third)
    assert h.partition().leader == second


def test_an_operator_need_not_wait() -> None:
    h = _cluster()
    preferred = h.partition().leader
    _restart(h, preferred)
    h.elect_preferred()
    assert h.partition().leader == preferred


def test_a_leader_with_a_full_disk_does_not_wait_for_the_interval() -> None:
    h = _cluster()
    first = h.partition().leader
    _live(h, 5.0, full=first)
    assert h.partition().leader != first
