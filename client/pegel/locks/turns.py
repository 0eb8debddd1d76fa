"""Waits in the queues of locks and elections, and leaves them."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Coroutine
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from pegel.arguments.checks import as_timeout, check_number
from pegel.cluster.cluster import Cluster
from pegel.cluster.keep_alive import HeartbeatRunner
from pegel.errors import ClosedError, LockError, LockTimeoutError, OffsetOutOfRangeError, PegelError
from pegel.locks import places
from pegel.locks.ownership import Ownership
from pegel.locks.places import Kind, Place
from pegel.locks.requests import StateRequests
from pegel.locks.session import Session, Sessions
from pegel.locks.watching import Watch, Watches
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.state_transaction import (
    StateTransactionRequest,
    StateTransactionResponse,
)
from pegel.protocol.messages.watch_state import StateRange, WatchStateResponse
from pegel.runtime.processes.caller import calling_task, calling_thread
from pegel.runtime.scheduling.timeouts import end_tasks, shielded, time_limit
from pegel.text.plurals import span

_log = logging.getLogger("pegel.state")

# How long the end of a block waits for the controllers before it leaves the rest to the background.
_LEAVE_WAIT = 2.0
# Seconds after which an owner that had to wait records when it got the lock.
_RECORD_OWNER_AFTER = 1.0


class Contest:
    """The arguments of one ``client.lock`` or ``client.election``. Compared by identity."""

    def __init__(
        self, kind: Kind, name: str, ttl: float, timeout: float | None, value: bytes = b""
    ) -> None:
        self.kind, self.name, self.ttl, self.timeout = kind, name, ttl, timeout
        self.value = value

    def __str__(self) -> str:
        return f"the {'lock' if self.kind is Kind.LOCK else 'election'} {self.name!r:.100}"


class _Block(NamedTuple):
    """A ``with`` block that is running. ``owner`` is the thread or task that has entered it."""

    contest: Contest
    owner: object
    ownership: Ownership


class Contender:
    """Competes for locks and elections on behalf of one client, and owns its sessions."""

    def __init__(self, cluster: Cluster, hearts: Callable[[], HeartbeatRunner]) -> None:
        self.requests, self.watches = StateRequests(cluster), Watches(cluster)
        self._cluster = cluster
        self._sessions = Sessions(cluster, self.requests, hearts)
        self._blocks: list[_Block] = []
        self._background: set[asyncio.Task[None]] = set()
        self._last_joined_ms = 0
        self._is_closed = False

    @property
    def has_places(self) -> bool:
        """Whether the client is in the queue of any lock or election."""
        return self._sessions.keep_anything

    async def close(self) -> None:
        """Give up everything, by closing the sessions."""
        self._is_closed = True
        await self._sessions.close()
        await end_tasks(self._background)

    # -- blocks

    async def enter(self, contest: Contest) -> Ownership:
        """Wait to become the owner, at the start of a ``with`` block."""
        thread, task = calling_thread.get(), calling_task()
        owner, entering = thread or task, asyncio.current_task()
        for block in self._blocks:
            other = block.contest
            if (
                block.owner is owner
                and (other.kind, other.name) == (contest.kind, contest.name)
                and not block.ownership.is_released
            ):
                raise LockError(
                    f"this {'thread' if thread else 'task'} already holds {contest}, and would "
                    "deadlock: reuse the object that the outer `with` returned"
                )
        ownership = await self.take(contest)
        self._blocks.append(_Block(contest, owner, ownership))
        if thread is None and task is not None and entering is not None:
            # A thread cannot be interrupted. ``wait_for`` may have run only this in a task.
            ownership._cancel_when_lost(entering, task)
        return ownership

    async def exit(self, contest: Contest, error: BaseException | None) -> None:
        """Leave the block. Raises LockLostError if the lock was lost meanwhile."""
        owner = calling_thread.get() or calling_task()
        mine = [block for block in self._blocks if block.contest is contest]
        # Test fixtures, for example, may leave a block in another task than that which entered it.
        block = next((block for block in reversed(mine) if block.owner is owner), mine[-1])
        self._blocks.remove(block)
        await block.ownership._leave_block(error)

    async def abandon(self, ownership: Ownership) -> None:
        """Release the lock of a thread that was interrupted before its block could begin."""
        self._blocks = [block for block in self._blocks if block.ownership is not ownership]
        await ownership.release()

    # -- the queue

    async def take(self, contest: Contest, timeout: float | None = None) -> Ownership:
        """Wait to become the owner; by default, for the timeout of ``contest``.

        Raises:
            LockTimeoutError: others held the lock for ``timeout`` seconds.
            PegelError: the cluster refuses, or has not responded for ``request_timeout``.
        """
        if timeout is None:
            timeout = contest.timeout
        else:
            timeout = as_timeout(timeout)
            check_number("timeout", timeout)
        now = self._cluster.clock.monotonic
        ends = None if timeout is None else now() + timeout
        while True:
            session = await self._sessions.get(contest.ttl)
            key = self._new_key(contest, session)
            session.kept[key] = str(contest)
            joining = asyncio.create_task(self._join(contest, session, key), name="join a queue")
            place: Place | None = None
            try:
                place = await shielded(joining)
                if place is not None and place.before:
                    left = None if ends is None else ends - now()
                    if left is not None and left <= 0:
                        raise TimeoutError
                    async with time_limit(left):
                        place = await self._wait(contest, session, place)
                    if place is not None and contest.kind is Kind.LOCK:
                        self._start(self._record_owner_since(contest, session, place))
                if place is not None and not session.is_over:
                    leave = partial(self._leave_soon, contest, session, key)
                    return Ownership(str(contest), contest.name, place, session, leave)
            except TimeoutError:
                self._start(self._leave(contest, session, key, joining))
                raise LockTimeoutError(
                    f"{contest} still has another owner after {span(timeout or 0)}: "
                    "`pegel locks list` shows who that is"
                ) from None
            except BaseException:
                self._start(self._leave(contest, session, key, joining))
                raise
            self._start(self._leave(contest, session, key, joining))
            _log.info("%s: the session ended while waiting; joining the queue again", contest)

    def _new_key(self, contest: Contest, session: Session) -> str:
        joined_ms = max(self._cluster.clock.wall_ms(), self._last_joined_ms + 1)
        self._last_joined_ms = joined_ms
        return places.place_key(contest.kind, contest.name, session.session_id, joined_ms)

    async def _join(self, contest: Contest, session: Session, key: str) -> Place | None:
        """Join the queue and return the place in it, or None if the session has ended."""
        request = places.join(contest.kind, contest.name, key, contest.value, session.session_id)
        try:
            response = await self.requests.transact(request, str(contest))
        except PegelError as error:
            if error.code is ErrorCode.UNKNOWN_MEMBER_ID:
                session.end("the controllers have ended its session")
            elif not (error.retriable and session.is_over):
                raise
            return None
        return places.after_joining(key, response)

    async def _wait(self, contest: Contest, session: Session, place: Place) -> Place | None:
        """Wait until this client is first in the queue. Returns None if it has lost its place."""
        current: Place | None = place
        while current is not None and current.before and not session.is_over:
            place = current
            try:
                current = await self._look_again(contest, place)
            except PegelError as error:
                if not error.retriable:
                    raise
                _log.info(
                    "%s: still waiting, but cannot find out who is next in the queue: %s",
                    contest,
                    error,
                )
        return None if session.is_over else current

    async def _look_again(self, contest: Contest, place: Place) -> Place | None:
        """Wait for some seconds, or until the key ahead changes. Returns the place, unless lost."""
        look = places.look(contest.kind, contest.name, place)
        found: WatchStateResponse | StateTransactionResponse | None = None
        with (
            Watch(self.watches, StateRange(key=place.before), reads=look) as watch,
            suppress(OffsetOutOfRangeError),
        ):
            found = await watch.poll(place.seen + 1)
        if found is None or not found.results:
            request = StateTransactionRequest(success=look, everywhere=True)
            found = await self.requests.transact(request, str(contest))
        return places.after_looking(place, found)

    async def _record_owner_since(self, contest: Contest, session: Session, place: Place) -> None:
        """Record that the wait has ended now, so that ``pegel locks list`` can show it.

        That is a further write, and would delay the next owner of a lock that is held only briefly.
        So it is made later, and only if this client still has the lock.
        """
        since_ms = self._cluster.clock.wall_ms()
        await asyncio.sleep(_RECORD_OWNER_AFTER)
        if place.key not in session.kept:
            return
        request = places.record_owner_since(place, session.session_id, since_ms)
        try:
            await self.requests.transact(request, str(contest))
        except PegelError as error:
            _log.debug("%s: cannot record when it was acquired: %s", contest, error)

    # -- leaving

    async def _leave_soon(self, contest: Contest, session: Session, key: str) -> None:
        leaving = self._start(self._leave(contest, session, key))
        if not session.is_over:  # otherwise, the code around the block must hear of it at once
            await asyncio.wait([leaving], timeout=_LEAVE_WAIT)

    async def _leave(
        self,
        contest: Contest,
        session: Session,
        key: str,
        joining: asyncio.Task[Place | None] | None = None,
    ) -> None:
        """Delete the key, even if the session seems lost: others may still be waiting behind it."""
        is_refused = False
        if joining is not None:  # a request to join must not arrive after this one
            (joined,) = await asyncio.gather(joining, return_exceptions=True)
            is_refused = isinstance(joined, PegelError) and not joined.retriable
        while not self._is_closed:  # closed sessions have no keys
            try:
                await self.requests.transact(places.leave(key), str(contest))
                break
            except ClosedError:
                break
            except PegelError as error:
                if is_refused and not error.retriable:  # the join was refused too: there is no key
                    break
                if session.is_over or not error.retriable:
                    _log.warning(
                        "%s is not released: %s. Others get it when session %x ends: that takes "
                        "%s, or `pegel locks end %x --execute`",
                        contest,
                        error,
                        session.session_id,
                        span(session.clock.ttl),
                        session.session_id,
                    )
                    break
        session.kept.pop(key, None)

    def _start(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = asyncio.create_task(work)
        self._background.add(task)
        task.add_done_callback(self._background.discard)
        return task
