"""Shared state in metadata snapshots: tuples that msgpack writes as they are."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

import msgpack

from pegel_controller.addons.locks.shared_state import (
    NO_STATE,
    SharedState,
    StateEntry,
    StateEvent,
    StateSession,
    size_of,
    size_of_events,
)
from pegel_controller.addons.locks.sorted_map import SortedMap
from pegel_controller.addons.locks.window import Window
from pegel_controller.metadata.pieces import array_parts

_ENTRY = (str, bytes, int, int, int, int)
_SESSION = (int, int, str, str, int)


def state_parts(state: SharedState) -> Iterator[bytes]:
    """The encoded state, an entry at a time; nothing if there never was any."""
    if state == NO_STATE:
        return
    packer = msgpack.Packer()
    yield packer.pack_array_header(6)
    yield packer.pack(state.revision)
    yield from array_parts(packer, state.entries.values(), len(state.entries))
    yield from array_parts(packer, state.sessions.values(), len(state.sessions))
    yield from array_parts(packer, state.history.items(), len(state.history))
    yield packer.pack(state.history_from)
    yield packer.pack(state.complete)


def decode_state(data: bytes) -> SharedState:
    """Inverse of `state_parts`. Raises `ValueError`."""
    if not data:
        return NO_STATE
    try:
        revision, entries, sessions, history, history_from, complete, *_ = msgpack.unpackb(data)
        _check((revision, history_from, complete), (int, int, bool))
        found = [StateEntry(*_check(entry, _ENTRY)) for entry in entries]
        opened = [StateSession(*_check(session, _SESSION)) for session in sessions]
        events = [(_number(at), tuple([_event(*event) for event in made])) for at, made in history]
    except (TypeError, ValueError, msgpack.UnpackException) as error:
        raise ValueError(f"invalid shared state in a metadata snapshot: {error}") from None
    return SharedState(
        revision,
        SortedMap((entry.key, entry) for entry in found),
        SortedMap((session.session_id, session) for session in opened),
        SortedMap(((entry.session_id, entry.key), None) for entry in found if entry.session_id),
        size_of(found),
        Window(events),
        sum(size_of_events(made) for _, made in events),
        history_from,
        complete,
    )


def _event(key: object, entry: object, previous: object) -> StateEvent:
    _check((key,), (str,))
    return StateEvent(str(key), _optional(entry), _optional(previous))


def _optional(entry: object) -> StateEntry | None:
    return None if entry is None else StateEntry(*_check(entry, _ENTRY))


def _number(value: object) -> int:
    number: int = _check((value,), (int,))[0]
    return number


def _check(values: Any, expected: Sequence[type]) -> Sequence[Any]:
    """The first values, if they have these types; a newer release may have added more."""
    if [*map(type, values)][: len(expected)] != [*expected]:
        raise ValueError(f"expected {', '.join(t.__name__ for t in expected)}")
    found: Sequence[Any] = values[: len(expected)]
    return found
