"""Reads shared state from a metadata snapshot, and checks the type of every value. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import msgpack

from pegel_addons.locks.controller.shared_state import (
    SharedState,
    StateEntry,
    StateEvent,
    StateSession,
    size_of,
    size_of_events,
)
from pegel_addons.locks.controller.sorted_map import SortedMap
from pegel_addons.locks.controller.window import Window

_ENTRY = (str, bytes, int, int, int, int)
_SESSION = (int, int, str, str, int)


def decode_state(data: bytes) -> SharedState:
    """Inverse of `SharedState.snapshot_parts`. Raises `ValueError`."""
    try:
        revision, entries, sessions, history, history_from, complete, *_ = msgpack.unpackb(data)
        _check((revision, history_from, complete), (int, int, bool))
        found = [StateEntry(*_check(entry, _ENTRY)) for entry in entries]
        opened = [StateSession(*_check(session, _SESSION)) for session in sessions]
        events = [(_number(at), tuple([_event(*event) for event in made])) for at, made in history]
    except (TypeError, ValueError, msgpack.UnpackException) as error:
        raise ValueError(f"invalid shared state in a metadata snapshot: {error}") from None
    return SharedState(
        revision=revision,
        entries=SortedMap((entry.key, entry) for entry in found),
        sessions=SortedMap((session.session_id, session) for session in opened),
        owned=SortedMap(
            ((entry.session_id, entry.key), None) for entry in found if entry.session_id
        ),
        size=size_of(found),
        history=Window(events),
        history_size=sum(size_of_events(made) for _, made in events),
        history_from=history_from,
        complete=complete,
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
