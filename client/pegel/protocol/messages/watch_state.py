"""WatchState (API 20010), versions 0 to 2: Pegel's own, waits for changes of shared state.

Version 1 adds reads that are done with the first change, version 2 ``at_controller``.
"""

from __future__ import annotations

from pegel.protocol.messages.state_transaction import StateEntryData, StateOperation, StateResult
from pegel.protocol.schema import (
    Message,
    Struct,
    array,
    boolean,
    int16,
    int32,
    int64,
    nested,
    string,
)


class StateRange(Struct):
    """``range_end``: as in StateTransaction."""

    key: str = string("0+")
    range_end: str | None = string("0+", None, nullable="0+")


class WatchStateRequest(Message):
    """Changes of ``from_revision`` and later ones (0: from now on).

    Responds at the first one, or after ``max_wait_ms``. ``reads``: what to get when there is one.

    ``at_controller``: unused; it keeps its place in version 2.
    """

    ranges: list[StateRange] = array(StateRange, "0+")
    from_revision: int = int64("0+")
    max_wait_ms: int = int32("0+")
    reads: list[StateOperation] = array(StateOperation, "1+")
    at_controller: bool = boolean("2+")


class StateEventData(Struct):
    """``entry`` and ``previous``: the entry after and before the change; null if there is none."""

    revision: int = int64("0+")
    key: str = string("0+")
    entry: StateEntryData | None = nested(StateEntryData, "0+", None, nullable="0+")
    previous: StateEntryData | None = nested(StateEntryData, "0+", None, nullable="0+")


class WatchStateResponse(Message):
    """All events up to ``revision`` are in the response; go on with the one after it.

    OFFSET_OUT_OF_RANGE: earlier events are no longer known. Read the state, and go on from there.

    ``results``: one for each of ``reads``, at this revision or a later one. None without an event,
    if they are large, or if a topic demands the token of a lock that they are about: ask
    StateTransaction then.
    """

    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    revision: int = int64("0+")
    events: list[StateEventData] = array(StateEventData, "0+")
    results: list[StateResult] = array(StateResult, "1+")
