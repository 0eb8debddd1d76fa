"""A follower whose disk is full keeps learning the log start offset, and does not ask too often."""

from __future__ import annotations

import asyncio
import time

import pytest

from dev.support.replicas import TOPIC, Replicas, turns, until
from pegel.protocol.errors import ErrorCode
from pegel_broker.handlers import fetch
from pegel_broker.replication.follower import fetcher
from pegel_broker.replication.leader import reading
from pegel_broker.replication.leader.fetch_session import SessionError
from pegel_broker.replication.results import DeleteRecordsResult, FetchPlan


@pytest.fixture(params=["leader of this release", "leader of 0.2.0"])
def _either_leader(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """A leader of 0.2.0 answers a fetch for no bytes at once, and always sends one batch."""

    def plan(**fields) -> FetchPlan:
        return FetchPlan(**fields | {"min_bytes": min(fields["min_bytes"], fields["max_bytes"])})

    if request.param == "leader of 0.2.0":
        monkeypatch.setattr(fetch, "FetchPlan", plan)
        monkeypatch.setattr(reading, "NO_ROOM_BYTES", -1)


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
    manager, began, asked = replicas.members[1].manager, time.monotonic(), []
    on_request = manager.on_follower_request
    manager.on_follower_request = lambda *request: asked.append(request) or on_request(*request)
    await turns(100)
    return len(asked) - 3 - 5 * (time.monotonic() - began)


@pytest.mark.usefixtures("_either_leader")
@pytest.mark.parametrize("offset", [2, 5], ids=["within its log", "beyond its log"])
def test_a_full_follower_deletes_records_too(offset: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fetcher, "NO_ROOM_BACK_OFF", 0.01)
    monkeypatch.setattr(fetcher, "NO_ROOM_FETCH_INTERVAL", 0.01)

    async def main() -> None:
        async with Replicas(2) as replicas:
            await _with_full_follower(replicas, behind=3)
            deleted = await replicas.members[1].manager.delete_records(TOPIC, 0, offset, 10_000)
            assert deleted == DeleteRecordsResult(ErrorCode.NONE, offset)
            assert replicas.members[2].log.log_start_offset == offset
            _set_room(replicas, 1 << 39)
            await replicas.until_identical()

    asyncio.run(main())


@pytest.mark.usefixtures("_either_leader")
def test_a_full_follower_of_an_idle_leader_is_quiet() -> None:
    async def main() -> None:
        async with Replicas(2, fetch_wait_max_ms=300) as replicas:
            await _with_full_follower(replicas, behind=0)
            await until(lambda: 2 in replicas.members[1].manager._isr._links.full)
            assert await _fetches_beyond_a_few_a_second(replicas) <= 0

    asyncio.run(main())


def test_a_leader_delays_a_full_follower_that_does_not_pause(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Followers of 0.2.0 do not."""
    monkeypatch.setattr(fetcher, "NO_ROOM_FETCH_INTERVAL", 0.0)
    test_a_full_follower_of_an_idle_leader_is_quiet()


def test_a_full_follower_is_not_sent_the_same_records_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(fetcher, "NO_ROOM_BACK_OFF", 0.001)

    async def main() -> None:
        async with Replicas(2) as replicas:
            await _with_full_follower(replicas, behind=3)
            stats = replicas.members[1].manager.stats
            sent = stats.sent_bytes
            await turns()
            assert stats.sent_bytes == sent

    asyncio.run(main())


def test_a_follower_whose_whole_fetch_is_refused_pauses() -> None:
    def refuse(*_: object, **__: object) -> None:
        raise SessionError(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)

    async def main() -> None:
        async with Replicas(2) as replicas:
            replicas.members[1].listener.broker.fetch_sessions.resolve = refuse
            replicas.create(1, 2)
            replicas.tell()
            assert await _fetches_beyond_a_few_a_second(replicas) <= 0

    asyncio.run(main())
