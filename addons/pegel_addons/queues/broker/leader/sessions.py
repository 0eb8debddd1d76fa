"""Share sessions: which partitions a member fetches from this broker (KIP-932). Pure.

The first request of a session has epoch 0 and names all partitions; later ones have the next epoch
and only what has changed. Epoch -1 ends the session.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple
from uuid import UUID

from pegel.protocol.errors import ErrorCode

FIRST, FINAL = 0, -1
_HIGHEST = 2**31 - 1

# A partition, by the id of its topic.
Place = tuple[UUID, int]
Owner = tuple[str, str]


class ShareSessionError(Exception):
    """A request does not fit the member's share session."""

    def __init__(self, code: ErrorCode) -> None:
        super().__init__(code.message)
        self.code = code


class ShareSession:
    """The partitions that one member fetches from this broker.

    ``peer`` is the connection that it belongs to; ``next_epoch`` that of the next request.

    ``used`` has all ``places`` since it began: the member may still hold records of any.
    """

    __slots__ = ("next_epoch", "peer", "places", "used")

    def __init__(self, peer: str) -> None:
        self.peer = peer
        self.next_epoch = 1
        self.places: dict[Place, None] = {}
        self.used: dict[Place, None] = {}


class ClosedSession(NamedTuple):
    """A session that is over: what the member has acquired there is to be released."""

    owner: Owner
    places: tuple[Place, ...]


class ShareSessions:
    """All share sessions of a broker, by group and member."""

    def __init__(self) -> None:
        self._sessions: dict[Owner, ShareSession] = {}
        self._by_peer: dict[str, set[Owner]] = {}

    def __len__(self) -> int:
        return len(self._sessions)

    def get(self, owner: Owner) -> ShareSession | None:
        return self._sessions.get(owner)

    def open(self, owner: Owner, peer: str, most: int) -> ClosedSession | None:
        """A request with epoch 0. Returns the member's earlier session, if there is one.

        Raises:
            ShareSessionError: there are ``most`` sessions already.
        """
        ended = self.close(owner)
        if len(self._sessions) >= most:
            raise ShareSessionError(ErrorCode.SHARE_SESSION_LIMIT_REACHED)
        self._sessions[owner] = ShareSession(peer)
        self._by_peer.setdefault(peer, set()).add(owner)
        return ended

    def follow(self, owner: Owner, epoch: int, peer: str) -> ShareSession:
        """A later request.

        Raises:
            ShareSessionError: there is no such session, or this is not its next epoch.
        """
        session = self._sessions.get(owner)
        if session is None or session.peer != peer:
            raise ShareSessionError(ErrorCode.SHARE_SESSION_NOT_FOUND)
        if epoch != FINAL:
            if epoch != session.next_epoch:
                raise ShareSessionError(ErrorCode.INVALID_SHARE_SESSION_EPOCH)
            session.next_epoch = 1 if epoch == _HIGHEST else epoch + 1
        return session

    def change(self, owner: Owner, added: Iterable[Place], forgotten: Iterable[Place]) -> None:
        """``added`` may also name partitions that the request only acknowledges records of."""
        session = self._sessions[owner]
        new = dict.fromkeys(added)
        session.places.update(new)
        session.used.update(new)
        for place in forgotten:
            session.places.pop(place, None)

    def places(self, owner: Owner) -> tuple[Place, ...]:
        """What to fetch from. Each request begins with the next one, so that none has to wait until
        the others are empty.
        """
        session = self._sessions[owner]
        places = tuple(session.places)
        begin = (session.next_epoch - 1) % max(1, len(places))
        return places[begin:] + places[:begin]

    def close(self, owner: Owner) -> ClosedSession | None:
        session = self._sessions.pop(owner, None)
        if session is None:
            return None
        owners = self._by_peer[session.peer]
        owners.discard(owner)
        if not owners:
            del self._by_peer[session.peer]
        return ClosedSession(owner, tuple(session.used))

    def on_disconnected(self, peer: str) -> list[ClosedSession]:
        """The client is gone, and its sessions with it."""
        owners = sorted(self._by_peer.get(peer, ()))
        return [ended for owner in owners if (ended := self.close(owner)) is not None]
