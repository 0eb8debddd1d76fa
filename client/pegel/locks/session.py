"""The sessions that keep a client's locks: opened on first use, renewed in the background."""

from __future__ import annotations

import asyncio
import logging
import os
import platform
from collections.abc import Callable
from contextlib import suppress

from pegel.cluster.cancelled_tasks import cancelled_request
from pegel.cluster.cluster import Cluster
from pegel.cluster.ending import within_deadline
from pegel.cluster.keep_alive import HeartbeatRunner
from pegel.errors import ClosedError, PegelError, to_error_code
from pegel.locks.requests import ATTEMPT_TIMEOUT, StateRequests, learn_brokers
from pegel.locks.session_clock import SessionClock
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.state_session import StateSessionRequest, StateSessionResponse
from pegel.protocol.shared_state import SessionRequestKind
from pegel.runtime.scheduling.alarm import Alarm
from pegel.text.plurals import span

_log = logging.getLogger("pegel.state")

_PURPOSE = "state session"
# Fractions of the time to live: the timeout of a whole renewal, and of an attempt at one broker.
_ATTEMPT = 1 / 4
_ATTEMPT_SHARE = 1 / 10
# Seconds to wait after a failed attempt.
_PAUSE = 0.1
# How long closing a client waits for the controllers. After that, its sessions expire.
_CLOSE_TIMEOUT = 3.0
_CLOSED = "the client was closed"
# Sessions beyond this number are closed when they keep nothing.
_UNUSED_MAX = 8
# The range of the time to live that the controllers accept, in seconds.
TTL_MIN, TTL_MAX = 1, 24 * 60 * 60


def own_name() -> str:
    """What people see as the owner: the host and the process."""
    return f"{platform.node() or 'unknown host'}, process {os.getpid()}"


class Session:
    """One session. Any thread may read its clock; only the heartbeat thread renews it.

    Attributes:
        kept: a description of each lock or election that the session keeps, by key.
    """

    def __init__(self, cluster: Cluster, session_id: int, clock: SessionClock) -> None:
        self.session_id, self.clock = session_id, clock
        self.kept: dict[str, str] = {}
        self.check_process = cluster.pool.check_process
        self._process = os.getpid()
        self._now = cluster.clock.monotonic
        self._loop = asyncio.get_running_loop()
        self._on_end: list[Callable[[], None]] = []
        self._expiry = Alarm(self._now)
        self._is_known = False  # whether the end of the session has been noticed
        self._check_expiry()

    @property
    def is_over(self) -> bool:
        """Always true in a forked child, which cannot know when its parent gives up a lock."""
        return self.clock.is_over(self._now()) or self._process != os.getpid()

    @property
    def time_left(self) -> float:
        """See ``SessionClock``."""
        return self.clock.time_left(self._now())

    @property
    def reason(self) -> str:
        """Why the session is over."""
        clock = self.clock
        unconfirmed = span(clock.trusted_until - clock.confirmed)
        return clock.reason or f"no controller has confirmed it for {unconfirmed}"

    def on_end(self, callback: Callable[[], None]) -> None:
        """Call ``callback`` in this event loop as soon as the session is over."""
        if self.is_over:
            callback()
        else:
            self._on_end.append(callback)

    def forget(self, callback: Callable[[], None]) -> None:
        """Remove a callback of ``on_end``."""
        if callback in self._on_end:
            self._on_end.remove(callback)

    def end(self, reason: str) -> None:
        """End the session now. The callbacks of ``on_end`` run before this returns."""
        self.clock.end(reason)
        self._check_expiry()

    def _check_expiry(self) -> None:
        """Run the callbacks if the session is over; otherwise, check again when it would expire."""
        if not self.is_over:
            self._expiry.set(self.clock.trusted_until, self._check_expiry)
            return
        self._expiry.cancel()
        if self.kept and not self._is_known:
            _log.warning("%s is over: %s", self, self.reason)
        self._is_known = True
        callbacks, self._on_end = self._on_end, []
        for callback in callbacks:
            callback()

    # -- in the heartbeat thread

    async def keep_alive(self, cluster: Cluster) -> None:
        """Renew the session until it is over, or nobody can use it any more."""
        request = StateSessionRequest(kind=SessionRequestKind.RENEW, session_id=self.session_id)
        clock, failing_since = self.clock, 0.0
        learn_brokers(cluster)
        while not self.is_over:
            await asyncio.sleep(max(_PAUSE if failing_since else 0.0, clock.renew_at - self._now()))
            sent_at = self._now()
            # The process stood still, or its event loop has ended without closing the client:
            # if this renewed the session, others would wait longer for its locks, perhaps forever.
            if clock.is_over(sent_at) or self._loop.is_closed():
                break
            try:
                response = await cluster.ask_any(
                    request,
                    StateSessionResponse,
                    purpose=_PURPOSE,
                    timeout=clock.ttl * _ATTEMPT,
                    attempt_timeout=min(clock.ttl * _ATTEMPT_SHARE, ATTEMPT_TIMEOUT),
                )
                problem = response.error_message or to_error_code(response.error_code).message
            except PegelError as error:
                response, problem = None, str(error)
            if response is not None and response.error_code == ErrorCode.UNKNOWN_MEMBER_ID:
                clock.end("the controllers have ended its session")
                break
            if response is not None and not response.error_code:
                clock.on_renewed(sent_at, self._now())
                if failing_since:
                    _log.warning("%s: renewed again, after %s", self, span(sent_at - failing_since))
                failing_since = 0.0
            elif not failing_since:
                failing_since = sent_at
                left = max(0.0, clock.trusted_until - self._now())
                _log.warning(
                    "%s: not renewed, and lost in %s unless the controllers confirm it: %s",
                    self,
                    span(left),
                    problem,
                )
        with suppress(RuntimeError):  # that loop is closed, and the client with it
            self._loop.call_soon_threadsafe(self._check_expiry)

    def __str__(self) -> str:
        names = list(dict.fromkeys(list(self.kept.values())))
        more = f" and {len(names) - 3} more" if len(names) > 3 else ""
        kept = f" of {', '.join(names[:3])}{more}" if names else ""
        return f"session {self.session_id:x}{kept}"


class Sessions:
    """One session for each time to live that the client's locks have, usually one in all."""

    def __init__(
        self, cluster: Cluster, requests: StateRequests, hearts: Callable[[], HeartbeatRunner]
    ) -> None:
        self._cluster, self._requests, self._hearts = cluster, requests, hearts
        self._open: dict[int, Session] = {}
        self._opening: dict[int, asyncio.Task[Session]] = {}
        self._closing: set[asyncio.Task[None]] = set()
        self._is_closed = False

    @property
    def keep_anything(self) -> bool:
        return any(session.kept and not session.is_over for session in self._open.values())

    async def get(self, ttl: float) -> Session:
        """The session with this time to live, in seconds; a new one if the last is over.

        Raises:
            PegelError: the session could not be opened.
        """
        ttl_ms = round(ttl * 1000)
        session = self._open.get(ttl_ms)
        if session is not None and not session.is_over:
            return session
        self._cluster.pool.check_process()
        self._cluster.pool.check_loop()
        if self._is_closed:
            raise ClosedError("the client is closed")
        opening = self._opening.get(ttl_ms)
        if opening is None:
            opening = asyncio.create_task(self._begin(ttl_ms), name="open a session")
            opening.add_done_callback(lambda task: self._on_opened(ttl_ms, task))
            self._opening[ttl_ms] = opening
        await asyncio.wait([opening])
        if opening.cancelled():
            raise ClosedError("the client is closed") if self._is_closed else cancelled_request()
        return opening.result()

    def _on_opened(self, ttl_ms: int, task: asyncio.Task[Session]) -> None:
        del self._opening[ttl_ms]
        if not task.cancelled():
            task.exception()  # all who waited may have given up

    async def _begin(self, ttl_ms: int) -> Session:
        clock: SessionClock | None = None
        while clock is None:
            sent_at = self._cluster.clock.monotonic()
            request = StateSessionRequest(
                kind=SessionRequestKind.OPEN, ttl_ms=ttl_ms, name=own_name()
            )
            response = await self._requests.session(request, "opening a session")
            session_id = response.session_id
            clock = SessionClock(ttl_ms / 1000, sent_at)
            if self._cluster.clock.monotonic() >= clock.renew_at:
                clock = await self._renewed(session_id, clock.ttl)
        session = Session(self._cluster, session_id, clock)
        self._close_unused()
        self._open.pop(ttl_ms, None)
        self._open[ttl_ms] = session
        hearts = self._hearts()
        hearts.keep(session, session.keep_alive)
        session.on_end(lambda: hearts.remove(session))
        return session

    async def _renewed(self, session_id: int, ttl: float) -> SessionClock | None:
        """Renew a session that was slow to open, since it is unknown when its time began.

        Returns ``None`` if the session has already ended, as when this process was paused.
        """
        sent_at = self._cluster.clock.monotonic()
        request = StateSessionRequest(kind=SessionRequestKind.RENEW, session_id=session_id)
        try:
            await self._requests.session(request, "renewing a session")
        except PegelError as error:
            if error.code is not ErrorCode.UNKNOWN_MEMBER_ID:
                raise
            return None
        return SessionClock(ttl, sent_at)

    def _close_unused(self) -> None:
        """Close surplus unused sessions; a program may choose a new time to live for each lock."""
        unused = [ttl_ms for ttl_ms, session in self._open.items() if not session.kept]
        for ttl_ms in unused[: max(0, len(self._open) - _UNUSED_MAX + 1)]:
            session = self._open.pop(ttl_ms)
            if not session.is_over:
                session.end("it was no longer in use")
                task = asyncio.create_task(self._end(session), name="close a session")
                self._closing.add(task)
                task.add_done_callback(self._closing.discard)

    async def close(self) -> None:
        """End all sessions, and with them everything that they keep."""
        self._is_closed = True
        opening = [*self._opening.values()]
        for task in opening:
            task.cancel()
        sessions = [session for session in self._open.values() if not session.is_over]
        for session in self._open.values():
            session.kept.clear()  # given up on purpose: nothing to warn of
            session.end(_CLOSED)
        self._open.clear()
        await asyncio.gather(*opening, return_exceptions=True)
        await asyncio.gather(*map(self._end, sessions), *self._closing)

    async def _end(self, session: Session) -> None:
        request = StateSessionRequest(kind=SessionRequestKind.CLOSE, session_id=session.session_id)
        timeout = within_deadline(_CLOSE_TIMEOUT)
        try:
            await self._requests.session(request, "closing a session", timeout)
        except PegelError as error:
            _log.info("%s expires in %s: %s", session, span(session.clock.ttl), error)
