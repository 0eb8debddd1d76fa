"""Incremental fetch sessions (KIP-227): the leader remembers what each fetcher asked for.

This module is pure. A session stores the latest request and response for each partition. Later
requests and responses contain only what changed.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from random import Random
from typing import Final

from pegel.protocol.errors import ErrorCode
from pegel_broker.replication.results import FetchItem, Found, PartitionFetchResult

NO_SESSION: Final = 0
FINAL_EPOCH: Final = -1
INITIAL_EPOCH: Final = 0
MAX_SESSION_ID: Final = 0x7FFFFFFF
# Seconds until an unused session may be evicted (Kafka's
# min.incremental.fetch.session.eviction.ms).
STALE_AFTER = 120.0
# The memory for all sessions of clients, and what a partition takes beside its topic's name.
MAX_SESSION_BYTES, PARTITION_BYTES = 16 << 20, 400

# Identifies a partition by topic name, topic id and partition number. The topic id is stored as an
# integer, which is quicker to hash than a UUID.
Key = tuple[str, int, int]


class SessionError(Exception):
    """The request does not match a session; ``code`` is one of Kafka's FETCH_SESSION_… errors."""

    def __init__(self, code: ErrorCode) -> None:
        super().__init__(code.message)
        self.code = code


@dataclass(slots=True)
class SessionPartition:
    """The latest request for one partition of a session, and the latest response about it.

    ``number`` identifies the partition within the session, and stays the same while the partition
    is in the session. An offset of -2 means that no response has reported that offset yet.
    """

    number: int
    item: FetchItem
    high_watermark: int = -2
    log_start_offset: int = -2

    def is_news(self, result: PartitionFetchResult) -> bool:
        """Whether the result tells the client anything new."""
        return (
            result.size > 0
            or bool(result.error)
            or result.diverging is not None
            or result.preferred_read_replica >= 0
            or result.high_watermark != self.high_watermark
            or result.log_start_offset != self.log_start_offset
        )

    def note(self, result: PartitionFetchResult) -> bool:
        """Remember the result, and return whether it was news."""
        is_news = self.is_news(result)
        if result.error:
            # Make the first response after the error include the high watermark again.
            self.high_watermark = -2
        else:
            self.high_watermark = result.high_watermark
            self.log_start_offset = result.log_start_offset
        return is_news


@dataclass(slots=True)
class FetchSession:
    """The partitions that one client or follower fetches.

    ``epoch`` is the session epoch that the next request is expected to have. ``peer`` is the
    connection of the latest request, and ``size`` the bytes that the session takes in memory.
    """

    session_id: int
    epoch: int
    partitions: dict[Key, SessionPartition] = field(default_factory=dict)
    by_number: dict[int, SessionPartition] = field(default_factory=dict)
    next_number: int = 0
    privileged: bool = False
    by_id: bool = False
    used_at: float = 0.0
    peer: str = ""
    size: int = 0
    pushes: int = 0  # to a follower; see ``stream_frames.py``
    on_closed: Callable[[], None] | None = None

    def update(self, items: Sequence[FetchItem], forgotten: Iterable[Key]) -> SessionRequest:
        """Apply what an incremental request adds, changes and removes."""
        partitions = self.partitions
        named, gone = [], []
        for key in forgotten:
            if key in partitions:
                gone.append(partitions.pop(key).number)
                del self.by_number[gone[-1]]
                self.size -= PARTITION_BYTES + len(key[0])
        for item in items:
            key = (item.topic, item.topic_id.int, item.partition)
            known = partitions.get(key)
            if known is None:
                known = SessionPartition(self.next_number, item)
                partitions[key] = self.by_number[known.number] = known
                self.next_number += 1
                self.size += PARTITION_BYTES + len(item.topic)
            elif self.privileged and (
                item.fetch_offset <= known.item.fetch_offset
                or item.current_leader_epoch != known.item.current_leader_epoch
            ):
                # The follower may have discarded the previous response, so send the partition's
                # high watermark and other offsets again.
                known.high_watermark = -2
            known.item = item
            named.append(known.number)
        return SessionRequest(items, self, True, named, gone)


class SessionRequest:
    """A fetch request together with its session. ``session`` is None if there is no session.

    ``named`` holds the partitions that the request itself lists. In an incremental request, these
    are only the partitions that changed. ``named_numbers`` holds the numbers that the session has
    assigned to them, and ``forgotten_numbers`` holds the numbers of the partitions that the request
    removed.
    """

    __slots__ = (
        "forgotten_numbers",
        "incremental",
        "named",
        "named_numbers",
        "session",
        "session_id",
    )

    def __init__(
        self,
        named: Sequence[FetchItem],
        session: FetchSession | None,
        incremental: bool,
        named_numbers: Sequence[int] = (),
        forgotten_numbers: Sequence[int] = (),
    ) -> None:
        self.named = named
        self.session = session
        self.session_id = NO_SESSION if session is None else session.session_id
        self.incremental = incremental
        self.named_numbers = named_numbers
        self.forgotten_numbers = forgotten_numbers

    @property
    def items(self) -> Sequence[FetchItem]:
        """Every partition of the session.

        The time to build the list grows with the number of partitions. Followers may have thousands
        of partitions, so ``FollowerFetch`` serves them without this list.
        """
        if self.session is None or not self.incremental:
            return self.named
        return [known.item for known in self.session.partitions.values()]

    def visible(self, items: Iterable[FetchItem], results: Iterable[PartitionFetchResult]) -> Found:
        """Return the results to send. An incremental response has only the changed results."""
        pairs = zip(items, results, strict=True)
        if self.session is None:
            return list(pairs)
        partitions = self.session.partitions
        chosen: Found = []
        for item, result in pairs:
            if result is item.told:
                continue
            key = (item.topic, item.topic_id.int, item.partition)
            known = partitions.get(key)
            changed = known is not None and known.note(result)
            item.told = None if known is None or known.is_news(result) else result
            if changed or not self.incremental:
                chosen.append((item, result))
            if known is not None and result.size:
                # Move a partition that returned data to the end, so that the other partitions come
                # first in the next response.
                partitions[key] = partitions.pop(key)
        return chosen


class FetchSessionCache:
    """Holds a broker's fetch sessions. A session ends with the connection that last used it.

    There are at most ``max_sessions``, and those of clients take at most ``max_bytes``. The size of
    followers' sessions follows from the number of replicas.

    If the cache is full, a session evicts those that were unused for ``STALE_AFTER`` seconds. If
    no session is that old, a follower's new session may evict the least recently used session of a
    client. A client that finds no room is served without a session.
    """

    def __init__(
        self, random: Random, max_sessions: int = 1_000, max_bytes: int = MAX_SESSION_BYTES
    ) -> None:
        self._random = random
        self._max_sessions = max_sessions
        self._room = max_bytes
        self._sessions: OrderedDict[int, FetchSession] = OrderedDict()
        self._by_peer: dict[str, set[int]] = {}

    def __len__(self) -> int:
        return len(self._sessions)

    def resolve(
        self,
        session_id: int,
        epoch: int,
        items: Sequence[FetchItem],
        forgotten: Iterable[Key],
        *,
        follower: bool,
        now: float,
        by_id: bool = False,
        peer: str = "",
    ) -> SessionRequest:
        """Find or create the session of a request.

        ``by_id`` is true if the request identifies topics by id (KIP-516).

        Raises:
            SessionError: the session is unknown, or the request does not match it.
        """
        if epoch in {FINAL_EPOCH, INITIAL_EPOCH}:
            if session_id in self._sessions:
                self._close(self._sessions[session_id])
            if epoch == FINAL_EPOCH:
                return SessionRequest(items, None, False)
            return SessionRequest(items, self._open(items, follower, by_id, now, peer), False)
        session = self._sessions.get(session_id)
        if session is None:
            raise SessionError(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
        if epoch != session.epoch:
            raise SessionError(ErrorCode.INVALID_FETCH_SESSION_EPOCH)
        if by_id != session.by_id:
            raise SessionError(ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR)
        self._sessions.move_to_end(session_id)
        session.used_at = now
        session.epoch = 1 if epoch == MAX_SESSION_ID else epoch + 1
        if peer != session.peer:
            self._detach(session)
            self._attach(session, peer)
        size = session.size
        request = session.update(items, forgotten)
        if session.size != size and not self._has_room(session, session.size - size):
            self._close(session)
            raise SessionError(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
        return request

    def of_follower(self, session_id: int, peer: str) -> FetchSession | None:
        """Return the session with this id, if a follower uses it on the connection ``peer``."""
        session = self._sessions.get(session_id)
        return session if session and session.privileged and session.peer == peer else None

    def on_disconnected(self, peer: str) -> None:
        for session_id in sorted(self._by_peer.get(peer, ())):
            self._close(self._sessions[session_id])

    def _open(
        self, items: Sequence[FetchItem], follower: bool, by_id: bool, now: float, peer: str
    ) -> FetchSession | None:
        """Create a session, or return None if there is no room.

        A fetch can also be served without a session.
        """
        if len(self._sessions) >= self._max_sessions and not self._evict(follower, now):
            return None
        session_id = self._random.randint(1, MAX_SESSION_ID)
        while session_id in self._sessions:
            session_id = self._random.randint(1, MAX_SESSION_ID)
        session = FetchSession(session_id, 1, privileged=follower, by_id=by_id, used_at=now)
        session.update(items, ())
        self._sessions[session_id] = session
        self._attach(session, peer)
        if self._has_room(session, session.size):
            return session
        self._close(session)
        return None

    def _has_room(self, session: FetchSession, grown: int) -> bool:
        """Count the bytes by which a session has grown, and evict stale ones if necessary."""
        if not session.privileged:
            self._room -= grown
        while self._room < 0:
            if not self._evict(False, session.used_at):
                return False
        return True

    def _attach(self, session: FetchSession, peer: str) -> None:
        session.peer = peer
        self._by_peer.setdefault(peer, set()).add(session.session_id)

    def _detach(self, session: FetchSession) -> None:
        self._by_peer[session.peer].remove(session.session_id)
        if not self._by_peer[session.peer]:
            del self._by_peer[session.peer]

    def _close(self, session: FetchSession) -> None:
        del self._sessions[session.session_id]
        self._detach(session)
        if not session.privileged:
            self._room += session.size
        on_closed, session.on_closed = session.on_closed, None
        if on_closed is not None:
            on_closed()

    def _evict(self, follower: bool, now: float) -> bool:
        oldest = next(iter(self._sessions.values()), None)
        if oldest is not None and now - oldest.used_at > STALE_AFTER:
            self._close(oldest)
            return True
        if not follower:
            return False
        for session in self._sessions.values():
            if not session.privileged:
                self._close(session)
                return True
        return False
