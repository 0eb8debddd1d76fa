"""Puts together the locks, elections and shared values of one client."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AsyncExitStack

from pegel.arguments.checks import check_number, check_text
from pegel.cluster.cluster import Cluster
from pegel.cluster.keep_alive import HeartbeatRunner
from pegel.locks.election import Election
from pegel.locks.lock import Lock
from pegel.locks.places import Kind
from pegel.locks.session import TTL_MAX, TTL_MIN, own_name
from pegel.locks.state import State
from pegel.locks.turns import Contender, Contest


class Locks:
    """A client's locks and elections; closing ``on_close`` passes them to the next waiters."""

    def __init__(
        self, cluster: Cluster, heartbeats: Callable[[], HeartbeatRunner], on_close: AsyncExitStack
    ) -> None:
        self._contender = Contender(cluster, heartbeats)
        self.state = State(self._contender.requests, self._contender.watches)
        on_close.push_async_callback(self._contender.close)

    @property
    def are_held(self) -> bool:
        """Whether the client holds a lock or leads an election, or is still giving one up."""
        return self._contender.has_places

    def lock(self, name: str, *, ttl: float, timeout: float | None) -> Lock:
        """See ``AsyncClient.lock``."""
        return Lock(self._contender, _contest(Kind.LOCK, name, ttl, timeout))

    def election(self, name: str, *, me: str | None, ttl: float, timeout: float | None) -> Election:
        """See ``AsyncClient.election``."""
        contest = _contest(Kind.ELECTION, name, ttl, timeout)
        if me is not None:
            check_text("me", me)
        contest.value = (own_name() if me is None else me).encode()
        return Election(self._contender, contest)


def _contest(kind: Kind, name: str, ttl: float, timeout: float | None) -> Contest:
    check_text("name", name)
    if not name:
        raise ValueError("a lock or election needs a name")
    check_number("ttl", ttl, least=TTL_MIN, most=TTL_MAX)
    if timeout is not None:
        check_number("timeout", timeout)
    return Contest(kind, name, ttl, timeout)
