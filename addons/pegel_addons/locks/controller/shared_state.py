"""What programs keep in the cluster: small values, sessions, and from both locks and elections.

The data model is that of etcd v3. Each change that has an effect raises the revision. An entry that
belongs to a session is deleted with it. Part of the metadata image: immutable, and a change copies
little of it, however many keys there are. This module is pure.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

import msgpack

from pegel.protocol.immutable import immutable
from pegel.protocol.shared_state import ELECTIONS, LOCKS, resource_of
from pegel.text.plurals import counted
from pegel_addons.locks.controller.sorted_map import SortedMap
from pegel_addons.locks.controller.window import Window
from pegel_controller.metadata.extension import ExtensionState
from pegel_controller.metadata.image import MetadataImage
from pegel_controller.metadata.pieces import array_parts

# What watchers can still get: this many revisions, and this many bytes of events.
HISTORY_MAX = 10_000
HISTORY_BYTES_MAX = 4 * 1024 * 1024
# What a key costs besides its own bytes and those of its value, in memory and in processor time.
KEY_COST = 128


class StateEntry(NamedTuple):
    """A key and its value.

    ``version`` counts its changes since it was created. ``session_id`` is 0 if it has no session.
    """

    key: str
    value: bytes
    create_revision: int
    mod_revision: int
    version: int
    session_id: int = 0


class StateSession(NamedTuple):
    """A client's session, which ends ``ttl_ms`` after its last renewal (a lease in etcd)."""

    session_id: int
    ttl_ms: int
    name: str
    principal: str
    opened_at_ms: int


class StateEvent(NamedTuple):
    """One key that changed: the entry after and before, None if there is none."""

    key: str
    entry: StateEntry | None
    previous: StateEntry | None


# Key, value (None: delete), session id.
StateChange = tuple[str, bytes | None, int]

_Owned = SortedMap[tuple[int, str], None]


@immutable
class SharedState:
    """All entries and sessions at one revision, and the recent changes for watches.

    Attributes:
        owned: the keys that belong to sessions, as (session id, key).
        size: bytes of all keys and values.
        history: the events by revision. It has all of them from ``history_from`` on.
        complete: no event was ever dropped, so a watch may also start before ``history_from``.
    """

    revision: int = 0
    entries: SortedMap[str, StateEntry] = SortedMap()
    sessions: SortedMap[int, StateSession] = SortedMap()
    owned: _Owned = SortedMap()
    size: int = 0
    history: Window[tuple[StateEvent, ...]] = Window()
    history_size: int = 0
    history_from: int = 1
    complete: bool = True

    def change(self, revision: int, changes: Iterable[StateChange]) -> SharedState:
        """The state after one transaction."""
        draft = Draft(self, revision)
        for key, value, session_id in changes:
            draft.set(key, value, session_id)
        return draft.build()

    def open_session(self, session: StateSession) -> SharedState:
        return replace(self, sessions=self.sessions.with_item(session.session_id, session))

    def end_sessions(self, revision: int, session_ids: Sequence[int]) -> SharedState:
        """Their keys are deleted with them, as one change."""
        draft, sessions = Draft(self, revision), self.sessions
        for session_id in session_ids:
            sessions = sessions.without(session_id)
            for key in self.keys_of(session_id):
                draft.set(key, None)
        return replace(draft.build(), sessions=sessions)

    def cleared(self) -> SharedState | None:
        """Without any entry or session.

        Revisions go on, so tokens of locks stay unique. This one has no events: whoever watches has
        to read again.
        """
        if not self.revision:
            return None
        revision = self.revision + 1
        return SharedState(revision, history_from=revision + 1, complete=False)

    def contents(self) -> str:
        """How many entries there are, such as "2 locks, 1 election and 12 values"."""
        if not self.entries:
            return ""
        queues: dict[str, set[str]] = {LOCKS: set(), ELECTIONS: set()}
        values = 0
        for key in self.entries.keys():  # noqa: SIM118 (not a dict)
            kind = next((kind for kind in queues if key.startswith(kind)), None)
            if kind is None:
                values += 1
            else:
                queues[kind].add(resource_of(key))
        counts = {"lock": len(queues[LOCKS]), "election": len(queues[ELECTIONS]), "value": values}
        *most, last = [counted(count, what) for what, count in counts.items() if count]
        return f"{', '.join(most)} and {last}" if most else last

    def snapshot_parts(self) -> Iterator[bytes]:
        """A msgpack array, an entry at a time. ``snapshot.decode_state`` reads it."""
        packer = msgpack.Packer()
        yield packer.pack_array_header(6)
        yield packer.pack(self.revision)
        yield from array_parts(packer, self.entries.values(), len(self.entries))
        yield from array_parts(packer, self.sessions.values(), len(self.sessions))
        yield from array_parts(packer, self.history.items(), len(self.history))
        yield packer.pack(self.history_from)
        yield packer.pack(self.complete)

    def keys_of(self, session_id: int) -> list[str]:
        return [key for (_, key), _ in self.owned.items((session_id, ""), (session_id + 1, ""))]

    def covers(self, from_revision: int) -> bool:
        """Whether every event from this revision on is known."""
        return (
            from_revision > self.revision
            or from_revision >= self.history_from
            or (self.complete and from_revision <= 1)
        )

    def events(self, from_revision: int) -> Iterator[tuple[int, tuple[StateEvent, ...]]]:
        """Events by revision, from this one on."""
        return self.history.items(from_revision)


NO_STATE = SharedState()


def state_of(image: MetadataImage) -> SharedState:
    """The shared state in this metadata."""
    return as_state(image.extension)


def as_state(extension: ExtensionState | None) -> SharedState:
    if extension is None:
        return NO_STATE
    assert isinstance(extension, SharedState)
    return extension


class Draft:
    """The state in the middle of a transaction; later operations see what earlier ones changed."""

    def __init__(self, base: SharedState, revision: int) -> None:
        self._base = base
        self.revision = revision
        self.entries = base.entries
        self.size = base.size
        self._owned = base.owned
        self._events: list[StateEvent] = []

    def set(self, key: str, value: bytes | None, session_id: int = 0) -> None:
        """Put ``value``, or delete the entry if it is None."""
        old = self.entries.get(key)
        if value is None:
            if old is None:
                return
            new = None
            self.entries = self.entries.without(key)
        else:
            created = self.revision if old is None else old.create_revision
            version = 1 if old is None else old.version + 1
            new = StateEntry(key, value, created, self.revision, version, session_id)
            self.entries = self.entries.with_item(key, new)
        self.size += _size(new) - _size(old)
        before, after = old.session_id if old else 0, session_id if new else 0
        if before != after:
            if before:
                self._owned = self._owned.without((before, key))
            if after:
                self._owned = self._owned.with_item((after, key), None)
        self._events.append(StateEvent(key, new, old))

    def build(self) -> SharedState:
        """The new state; the same one if nothing has changed."""
        base = self._base
        if not self._events:
            return base
        first = base.complete and not base.history and not base.revision
        history = base.history.with_last(self.revision, tuple(self._events))
        history_size = base.history_size + size_of_events(self._events)
        history_from = self.revision if first else base.history_from
        complete = base.complete
        while len(history) > HISTORY_MAX or (history_size > HISTORY_BYTES_MAX and len(history) > 1):
            dropped, events = history.first()
            history = history.without_first()
            history_size -= size_of_events(events)
            history_from, complete = dropped + 1, False
        return SharedState(
            revision=self.revision,
            entries=self.entries,
            sessions=base.sessions,
            owned=self._owned,
            size=self.size,
            history=history,
            history_size=history_size,
            history_from=history_from,
            complete=complete,
        )


def _size(entry: StateEntry | None) -> int:
    return 0 if entry is None else len(entry.key.encode()) + len(entry.value)


def size_of_events(events: Iterable[StateEvent]) -> int:
    """Bytes of keys and values, before and after, and what each event costs besides."""
    size = 0
    for _, entry, previous in events:
        size += KEY_COST + _size(entry) + _size(previous)
    return size


def size_of(entries: Iterable[StateEntry]) -> int:
    """Bytes of keys and values."""
    return sum(map(_size, entries))
