"""A follower whose disk is full keeps learning the log start offset, and does not ask too often."""

from __future__ import annotations

from unittest.mock import patch

import pytest

from dev.support.replicas import TOPIC, Replicas, turns
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.runtime.clock import RealClock
from pegel_broker.replication.follower import copying
from pegel_broker.replication.leader.fetch_session import SessionError
from pegel_broker.replication.results import DeleteRecordsResult


async def _with_full_follower(replicas: Replicas, *, behind: int) -> None:
    """Follower 2 has three records, and no room for the ``behind`` that follow them."""
    replicas.create(1, 2)
    replicas.tell()
    for _ in range(3):
        await replicas.produce(1, b"stored")
    _set_room(replicas, 0)
    for _ in range(behind):
        assert not (await replicas.produce(1, b"refused")).error


def _set_room(replicas: Replicas, free: int) -> None:
    directory = replicas.members[2].log.checkpoints.directory
    replicas.members[2].disk.usage = lambda _path: (1 << 40, free)
    directory.room.look(1 << 40, free, 0)


async def _fetches_beyond_a_few_a_second(replicas: Replicas) -> float:
    now = RealClock().monotonic
    manager, began, asked = replicas.members[1].manager, now(), []
    on_request = manager.on_follower_request
    manager.on_follower_request = lambda *request: asked.append(request) or on_request(*request)
    await turns(100)
    return len(asked) - 3 - 5 * (now() - began)


async def test_a_full_follower_deletes_records_too() -> None:
    with patch.object(copying, "NO_ROOM_BACK_OFF", 0.01):
        async with Replicas(2) as replicas:
            await _with_full_follower(replicas, behind=3)
            leader, follower = replicas.members.values()
            for offset in (2, 5):  # within the follower's log, and beyond it
                deletion = leader.manager.delete_records(TOPIC, 0, offset, 60_000)
                await until(deletion.done)
                assert deletion.result() == DeleteRecordsResult(ErrorCode.NONE, offset)
                assert follower.log.log_start_offset == offset
            _set_room(replicas, 1 << 39)
            await replicas.until_identical()


async def test_a_full_follower_of_an_idle_leader_is_quiet() -> None:
    async with Replicas(2, fetch_wait_max_ms=300) as replicas:
        await _with_full_follower(replicas, behind=0)
        await until(lambda: 2 in replicas.members[1].manager._isr._links.full)
        assert await _fetches_beyond_a_few_a_second(replicas) <= 0


async def test_a_full_follower_that_is_behind_is_quiet(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(copying, "NO_ROOM_BACK_OFF", 0.001)
    async with Replicas(2, fetch_wait_max_ms=300) as replicas:
        await _with_full_follower(replicas, behind=3)
        await turns()
        assert await _fetches_beyond_a_few_a_second(replicas) <= 0


async def test_a_full_follower_is_not_sent_the_same_records_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(copying, "NO_ROOM_BACK_OFF", 0.001)
    async with Replicas(2) as replicas:
        await _with_full_follower(replicas, behind=3)
        stats = replicas.members[1].manager.stats
        sent = stats.sent_bytes
        await turns()
        assert stats.sent_bytes == sent


@pytest.mark.interpreted
async def test_a_follower_whose_whole_fetch_is_refused_pauses() -> None:
    def refuse(*_: object, **__: object) -> None:
        raise SessionError(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)

    async with Replicas(2) as replicas:
        replicas.members[1].listener.broker.fetch_sessions.resolve = refuse
        replicas.create(1, 2)
        replicas.tell()
        assert await _fetches_beyond_a_few_a_second(replicas) <= 0
