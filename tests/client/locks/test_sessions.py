"""How a session begins when the process stands still, with the time and the responses passed in."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

from pegel.errors import broker_error
from pegel.locks.session import Session, Sessions
from pegel.locks.session_clock import SessionClock
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.state_session import StateSessionRequest, StateSessionResponse
from pegel.protocol.shared_state import SessionRequestKind


class Controllers:
    """``pauses``: how long the process stands still after each request, in turn."""

    def __init__(self, *pauses: float) -> None:
        self.now = 0.0
        self.requests: list[StateSessionRequest] = []
        self._pauses = iter(pauses)
        self._opened = 0
        self._renewed_at = 0.0

    async def session(
        self, request: StateSessionRequest, what: str, timeout: float | None = None
    ) -> StateSessionResponse:
        if request.kind == SessionRequestKind.RENEW and self.now > self._renewed_at + 10:
            raise broker_error(ErrorCode.UNKNOWN_MEMBER_ID, what)
        self.requests.append(request)
        self._opened += request.kind == SessionRequestKind.OPEN
        self._renewed_at = self.now
        self.now += next(self._pauses, 0.0)
        return StateSessionResponse(session_id=self._opened)


def sessions_at(controllers: Controllers) -> Sessions:
    cluster = SimpleNamespace(
        clock=SimpleNamespace(monotonic=lambda: controllers.now),
        pool=SimpleNamespace(check_process=lambda: None, check_loop=lambda: None),
    )
    hearts = SimpleNamespace(keep=lambda *_: None, remove=lambda _: None)
    return Sessions(cluster, controllers, lambda: hearts)  # type: ignore[arg-type]


def opened(controllers: Controllers) -> tuple[int, float]:
    """The session that is used, and until when it is trusted."""

    async def main() -> tuple[int, float]:
        session = await sessions_at(controllers).get(10)
        return session.session_id, session.clock.trusted_until

    return asyncio.run(main())


def test_a_session_that_took_long_to_open_is_renewed_at_once() -> None:
    assert opened(Controllers()) == (1, 8)
    assert opened(Controllers(5)) == (1, 5 + 8)


def test_one_that_ended_meanwhile_is_replaced() -> None:
    assert opened(Controllers(60)) == (2, 60 + 8)


async def test_unused_sessions_are_closed_before_there_are_many() -> None:
    controllers = Controllers()
    sessions = sessions_at(controllers)
    used = await sessions.get(10)
    used.kept["locks/x/1"] = "the lock 'x'"
    for ttl in range(11, 31):
        await sessions.get(ttl)
    await asyncio.sleep(0)
    closed = [r.session_id for r in controllers.requests if r.kind == SessionRequestKind.CLOSE]
    assert closed == [*range(2, 15)]
    assert not used.is_over
    await sessions.close()
    closed = [r.session_id for r in controllers.requests if r.kind == SessionRequestKind.CLOSE]
    assert sorted(closed) == [*range(1, 22)]


def test_it_is_not_renewed_for_an_event_loop_that_has_ended() -> None:
    """Nobody can release its locks any more."""
    asked: list[float] = []

    async def ask_any(*_: object, **__: object) -> StateSessionResponse:
        asked.append(controllers.now)
        controllers.now += 10
        return StateSessionResponse()

    async def begin() -> Session:
        return Session(cluster, 1, SessionClock(10, sent_at=0))  # type: ignore[arg-type]

    controllers = Controllers()
    cluster = SimpleNamespace(
        ask_any=ask_any,
        clock=SimpleNamespace(monotonic=lambda: controllers.now),
        metadata=SimpleNamespace(view=SimpleNamespace(brokers={1: None})),
        pool=SimpleNamespace(check_process=lambda: None),
    )
    session = asyncio.run(begin())
    controllers.now = 5
    asyncio.run(session.keep_alive(cluster))  # type: ignore[arg-type]
    assert asked == []
