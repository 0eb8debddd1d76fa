"""When members of groups were last heard."""

from __future__ import annotations

import pytest

from dev.support.broker_session import HandClock
from pegel_broker.coordinator.group.sessions import MemberConnections, Session


@pytest.mark.parametrize(
    ("now", "deadline", "session"),
    [
        (10.0, 55.0, Session(0.0, 45.0, 5.0)),
        (22.0, 55.0, Session(12.0, 33.0, 5.0)),
        (60.0, 55.0, Session(45.0, 0.0, 5.0)),
        (10.0, 310.0, Session(0.0, 300.0, 5.0)),  # a new classic member has more time
        (10.0, None, Session(0.0, None, 5.0)),
    ],
)
def test_silence_follows_from_the_end_of_the_session(
    now: float, deadline: float | None, session: Session
) -> None:
    assert Session.of(now, deadline, 45_000, 5_000) == session


def test_a_member_is_lost_with_its_last_connection() -> None:
    clock = HandClock()
    connections = MemberConnections(clock)
    for member_id in ("one", "two"):
        connections.heard("g", member_id, "::1:1")
    connections.heard("g", "two", "::1:2")
    connections.on_disconnected("::1:1")
    assert [connections.is_lost("g", m) for m in ("one", "two", "none")] == [True, False, False]
    clock.now += 5.0
    assert [connections.age("g", m) for m in ("one", "two", "none")] == [5.0, 5.0, None]
    connections.heard("g", "one", "::1:3")
    assert not connections.is_lost("g", "one")
    assert connections.age("g", "one") == 5.0
    connections.on_disconnected("::1:3")
    assert connections.is_lost("g", "one")


def test_only_the_latest_members_are_remembered() -> None:
    connections = MemberConnections(HandClock())
    for number in range(10_001):
        connections.heard("g", str(number), str(number))
        connections.on_disconnected(str(number))
    assert not connections.is_lost("g", "0")
    assert connections.is_lost("g", "1")
    for number in range(1_001):  # of one connection
        connections.heard("h", str(number), "::1:1")
    assert [connections.age("h", m) for m in ("0", "1", "1000")] == [None, 0.0, 0.0]
    connections.on_disconnected("::1:1")
    assert [connections.is_lost("h", m) for m in ("0", "1", "1000")] == [False, True, True]
