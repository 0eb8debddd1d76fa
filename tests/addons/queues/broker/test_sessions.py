"""Share sessions: their epochs, and how they end."""

from __future__ import annotations

from uuid import UUID

import pytest

from pegel.protocol.errors import ErrorCode
from pegel_addons.queues.broker.leader.sessions import FINAL, ShareSessionError, ShareSessions

TOPIC = UUID(int=1)
ONE, TWO = ("workers", "one"), ("workers", "two")


def refusal(sessions: ShareSessions, epoch: int, peer: str = "a:1") -> ErrorCode:
    with pytest.raises(ShareSessionError) as refused:
        sessions.follow(ONE, epoch, peer)
    return refused.value.code


def test_epochs_follow_each_other() -> None:
    sessions = ShareSessions()
    assert refusal(sessions, 1) is ErrorCode.SHARE_SESSION_NOT_FOUND
    sessions.open(ONE, "a:1", 10)
    sessions.follow(ONE, 1, "a:1")
    assert refusal(sessions, 1) is ErrorCode.INVALID_SHARE_SESSION_EPOCH
    assert refusal(sessions, 2, "b:1") is ErrorCode.SHARE_SESSION_NOT_FOUND
    sessions.follow(ONE, 2, "a:1")
    sessions.follow(ONE, FINAL, "a:1")


def test_partitions_come_and_go() -> None:
    sessions = ShareSessions()
    sessions.open(ONE, "a:1", 10)
    sessions.change(ONE, [(TOPIC, 0), (TOPIC, 1)], [])
    sessions.change(ONE, [(TOPIC, 0), (TOPIC, 2)], [(TOPIC, 0)])
    assert sessions.places(ONE) == ((TOPIC, 1), (TOPIC, 2))


def test_no_partition_is_always_the_first() -> None:
    sessions = ShareSessions()
    sessions.open(ONE, "a:1", 10)
    sessions.change(ONE, [(TOPIC, number) for number in range(3)], [])
    orders = []
    for epoch in range(1, 4):
        orders.append([number for _, number in sessions.places(ONE)])
        sessions.follow(ONE, epoch, "a:1")
    assert orders == [[0, 1, 2], [1, 2, 0], [2, 0, 1]]


def test_records_of_forgotten_partitions_are_released_in_the_end() -> None:
    sessions = ShareSessions()
    sessions.open(ONE, "a:1", 10)
    sessions.change(ONE, [(TOPIC, 0)], [])
    sessions.change(ONE, [(TOPIC, 1)], [(TOPIC, 0)])
    assert sessions.places(ONE) == ((TOPIC, 1),)
    assert sessions.close(ONE) == (ONE, ((TOPIC, 0), (TOPIC, 1)))


def test_a_session_ends_with_its_connection_or_the_next_one() -> None:
    sessions = ShareSessions()
    assert sessions.open(ONE, "a:1", 2) is None
    sessions.change(ONE, [(TOPIC, 0)], [])
    assert sessions.open(ONE, "a:2", 2) == (ONE, ((TOPIC, 0),))
    sessions.open(TWO, "a:2", 2)
    assert sessions.on_disconnected("a:1") == []
    assert [ended.owner for ended in sessions.on_disconnected("a:2")] == [ONE, TWO]
    assert len(sessions) == 0


def test_there_is_a_limit() -> None:
    sessions = ShareSessions()
    sessions.open(ONE, "a:1", 1)
    with pytest.raises(ShareSessionError) as refused:
        sessions.open(TWO, "a:1", 1)
    assert refused.value.code is ErrorCode.SHARE_SESSION_LIMIT_REACHED
