"""Raft messages and their msgpack form: an array of the message type and its fields in order. Pure.

A newer peer may add trailing fields, which are ignored. Fields that an older peer does not send get
their defaults. Everything else about the format is checked.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import MISSING, field, fields
from operator import attrgetter, itemgetter
from typing import Any

import msgpack

from pegel.protocol.immutable import immutable
from pegel_controller.raft.errors import RaftError
from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.raft.packing import pack

ENTRIES_MAX = 100_000


@immutable
class VoteRequest:
    """A request for a vote.

    If ``pre_vote`` is true, the candidate only asks whether it would get the vote, and no server
    increases its term (Ongaro, 2014, section 9.6).

    ``transfer`` is set if the leader has told the candidate to take over. A voter that still hears
    from a leader grants its vote only if ``transfer`` is set. ``directory`` is the id of the
    recipient's data directory according to the candidate's voter set. It is empty if the recipient
    may vote whatever its directory id is. ``is_formed`` is true if the candidate knows of committed
    entries.
    """

    term: int
    last_index: int
    last_term: int
    pre_vote: bool
    transfer: bool
    directory: bytes = b""
    is_formed: bool = True


@immutable
class VoteResponse:
    """A voter's answer to a ``VoteRequest``.

    ``directory`` is the id of the voter's directory, and ``is_formed`` says that the voter knows of
    an existing cluster.

    ``commit_index`` and ``commit_term`` are the index and term of the latest entry that the voter
    knows to be committed.
    """

    term: int
    granted: bool
    pre_vote: bool
    directory: bytes = b""
    is_formed: bool = False
    commit_index: int = 0
    commit_term: int = 0


@immutable
class AppendRequest:
    """A request to append entries after ``previous_index``, or a heartbeat if there are none.

    ``directory`` is the id of the follower's data directory, as given in the follower's latest
    response. ``confirmed_index`` is the highest index that the follower has acknowledged to this
    leader under that id.
    """

    term: int
    previous_index: int
    previous_term: int
    commit_index: int
    read_sequence: int
    entries: tuple[Entry, ...]
    directory: bytes = b""
    confirmed_index: int = 0


@immutable
class AppendResponse:
    """A follower's answer.

    If ``success`` is true, ``index`` is the last entry that is known to match the leader's log.
    Otherwise ``index`` and ``conflict_term`` tell the leader where to retry (see
    ``LogView.conflict_hint``).

    ``directory`` is the id of the follower's directory.
    """

    term: int
    success: bool
    index: int
    conflict_term: int
    read_sequence: int
    directory: bytes = b""


@immutable
class SnapshotChunk:
    """One chunk of the snapshot at ``index``, starting at byte ``offset``.

    ``done`` is true in the last chunk.
    """

    term: int
    index: int
    index_term: int
    offset: int
    data: bytes = field(repr=False)
    done: bool


@immutable
class SnapshotResponse:
    """A follower's answer to a ``SnapshotChunk``.

    ``offset`` is the number of bytes that the follower has received. ``installed`` is true once the
    whole snapshot is durable. ``directory`` is the id of the follower's directory.
    """

    term: int
    index: int
    offset: int
    installed: bool
    directory: bytes = b""


@immutable
class TimeoutNow:
    """The leader asks its successor to campaign at once (Ongaro, 2014, section 3.10)."""

    term: int


Message = (
    VoteRequest
    | VoteResponse
    | AppendRequest
    | AppendResponse
    | SnapshotChunk
    | SnapshotResponse
    | TimeoutNow
)

# A type's position in this tuple is its number on the wire. So add new types only at the end.
_TYPES: tuple[type[Message], ...] = (
    VoteRequest,
    VoteResponse,
    AppendRequest,
    AppendResponse,
    SnapshotChunk,
    SnapshotResponse,
    TimeoutNow,
)
_NUMBERS = {message_type: number for number, message_type in enumerate(_TYPES)}
# The name and annotation of each field. Annotations are strings (PEP 563), such as "int".
_FIELDS = {t: [(field.name, str(field.type)) for field in fields(t)] for t in _TYPES}
_VALUES = {t: attrgetter("__class__", *(field.name for field in fields(t))) for t in _TYPES}
_DEFAULTS = {t: [f.default for f in fields(t) if f.default is not MISSING] for t in _TYPES}
_ENTRY_KINDS = {kind.value: kind for kind in EntryKind}
_ENTRIES = [field.name for field in fields(AppendRequest)].index("entries")


def _numbers_of(message_type: type[Message]) -> Callable[[list[Any]], tuple[Any, ...]]:
    """Return a function that extracts a message's numeric fields, for checking in one go."""
    declared = enumerate(_FIELDS[message_type], start=1)
    places = [place for place, (_, annotation) in declared if annotation == "int"]
    # Repeat the first position, because itemgetter returns a tuple only if it gets at least two
    # positions.
    return itemgetter(*places, places[0])


_INTS = {t: _numbers_of(t) for t in _TYPES}
_OTHERS = {
    t: [(i, f"{t.__name__}.{name}", of) for i, (name, of) in enumerate(_FIELDS[t]) if of != "int"]
    for t in _TYPES
}


def encode(message: Message) -> bytes:
    kind, *values = _VALUES[type(message)](message)
    if isinstance(message, AppendRequest):
        values[_ENTRIES] = [(e.index, e.term, e.kind, e.data) for e in message.entries]
    return pack([_NUMBERS[kind], *values])


def decode(payload: bytes) -> Message:
    """The message in ``payload``.

    Raises:
        RaftError: the payload is not a valid message.
    """
    try:
        raw: object = msgpack.unpackb(payload, strict_map_key=True)
    except Exception as error:  # On bad input, msgpack raises many unrelated types of exceptions.
        raise RaftError(f"a Raft message cannot be decoded: {error!r}") from error
    if not isinstance(raw, list) or not raw or type(raw[0]) is not int:
        raise RaftError("a Raft message is not an array that starts with its type")
    if not 0 <= raw[0] < len(_TYPES):
        raise RaftError(f"Raft message type {raw[0]} is unknown")
    kind = _TYPES[raw[0]]
    declared, defaults = _FIELDS[kind], _DEFAULTS[kind]
    if lacking := max(0, len(declared) + 1 - len(raw)):
        if lacking > len(defaults):
            raise RaftError(f"{kind.__name__} has {len(raw) - 1} of {len(declared)} fields")
        raw += defaults[-lacking:]
    values = raw[1 : len(declared) + 1]
    numbers = _INTS[kind](raw)
    if {*map(type, numbers)} != {int} or min(numbers) < 0 or max(numbers) >= 1 << 63:
        for (name, annotation), value in zip(declared, values, strict=True):
            # This raises an error that names the first invalid field.
            _check(value, annotation, f"{kind.__name__}.{name}")
    for place, where, annotation in _OTHERS[kind]:
        values[place] = _check(values[place], annotation, where)
    message = kind(*values)
    if isinstance(message, AppendRequest):
        _check_contiguous(message)
    return message


def _check(value: object, annotation: str, where: str) -> object:
    if annotation == "int":
        if type(value) is int and 0 <= value < 1 << 63:
            return value
    elif annotation == "bool":
        if type(value) is bool:
            return value
    elif annotation == "bytes":
        if type(value) is bytes:
            return value
    elif isinstance(value, list) and len(value) <= ENTRIES_MAX:
        return tuple(_entry(item, where) for item in value)
    raise RaftError(f"{where} is not a valid {annotation}")


def _entry(item: object, where: str) -> Entry:
    if not isinstance(item, list) or len(item) < 4:
        raise RaftError(f"{where} contains something that is not an entry")
    index, term, kind, data = item[:4]
    _check(index, "int", where)
    _check(term, "int", where)
    _check(data, "bytes", where)
    if type(kind) is not int or kind not in _ENTRY_KINDS:
        raise RaftError(f"{where} contains an entry of unknown kind {kind!r}")
    return Entry(index, term, _ENTRY_KINDS[kind], data)


def _check_contiguous(message: AppendRequest) -> None:
    term = message.previous_term
    for index, entry in enumerate(message.entries, message.previous_index + 1):
        if entry.index != index or not term <= entry.term <= message.term:
            raise RaftError(f"AppendRequest entry {entry.index} does not follow the one before")
        term = entry.term
