"""Small values that all programs of a cluster see, and conditions on them. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from pegel.protocol.messages.state_transaction import (
    StateComparison,
    StateEntryData,
    StateOperation,
    StateTransactionRequest,
)
from pegel.protocol.messages.watch_state import StateEventData
from pegel.protocol.shared_state import (
    ELECTIONS,
    LOCKS,
    CompareOperator,
    CompareTarget,
    OperationKind,
    prefix_end,
)


class StateEntry(NamedTuple):
    """A key and its value.

    Attributes:
        revision: the revision of the key's last change. Revisions count the changes of the whole
            state.
        created: the revision at which the key was created.
        version: 1 for a new key; each change adds 1.
    """

    key: str
    value: bytes
    revision: int
    created: int
    version: int


class StateChange(NamedTuple):
    """A change of a key: its entry now and before, each ``None`` if the key did not exist then."""

    revision: int
    key: str
    entry: StateEntry | None
    previous: StateEntry | None


class StateSnapshot(NamedTuple):
    """The entries with a prefix, by key, as of ``revision``; ``watch`` can continue after it."""

    revision: int
    entries: Mapping[str, StateEntry]


# A condition on a key: it has this value, is unchanged since this entry was read, or is absent.
Expected = bytes | StateEntry | None


def entry_of(data: StateEntryData) -> StateEntry:
    return StateEntry(data.key, data.value, data.mod_revision, data.create_revision, data.version)


def change_of(data: StateEventData) -> StateChange:
    return StateChange(
        data.revision,
        data.key,
        None if data.entry is None else entry_of(data.entry),
        None if data.previous is None else entry_of(data.previous),
    )


def range_of(prefix: str) -> tuple[str, str]:
    """The first key with this prefix, and the end of the range."""
    return prefix, prefix_end(prefix)


def transaction(
    expect: Mapping[str, Expected],
    put: Mapping[str, bytes],
    delete: Iterable[str],
    owner: tuple[str, int] | None = None,
) -> StateTransactionRequest:
    """Build a request that makes all the changes, or none if ``expect`` does not hold.

    Args:
        owner: the key of a lock's owner and its token. If that owner has lost the lock, the
            response has no entry.

    Raises:
        TypeError, ValueError: an invalid key or value.
    """
    deleted = list(dict.fromkeys(delete))
    for key in (*put, *deleted):
        check_key(key)
        if key.startswith((LOCKS, ELECTIONS)):
            raise ValueError(
                f"{key!r} belongs to a lock or an election; `pegel locks end` takes it from its "
                "owner, and other keys do not begin with locks/ or elections/"
            )
    for value in put.values():
        _check_value(value)
    twice = next((key for key in deleted if key in put), None)
    if twice is not None:
        raise ValueError(f"{twice!r} is both put and deleted")
    compares = [_comparison(key, expected) for key, expected in expect.items()]
    failure = []
    if owner is not None:
        compares.append(created_at(*owner))
        failure.append(StateOperation(kind=OperationKind.GET, key=owner[0], keys_only=True))
    return StateTransactionRequest(
        compares=compares,
        failure=failure,
        success=[
            *(
                # No entry is this old, so the response omits the replaced entry.
                StateOperation(kind=OperationKind.PUT, key=key, value=value, created_before=1)
                for key, value in put.items()
            ),
            *(
                StateOperation(kind=OperationKind.DELETE, key=key, keys_only=True)
                for key in deleted
            ),
        ],
    )


def created_at(key: str, revision: int) -> StateComparison:
    """Require that the entry is still the one created at ``revision``; 0 requires no entry."""
    return StateComparison(
        key=key,
        target=CompareTarget.CREATE_REVISION,
        operator=CompareOperator.EQUAL,
        number=revision,
    )


def check_key(key: object) -> None:
    """Raise TypeError or ValueError unless the key is a non-empty str."""
    if not isinstance(key, str):
        raise TypeError(f"a key must be text, not {type(key).__name__}: {key!r:.200}")
    if not key:
        raise ValueError("a key cannot be empty")


def _check_value(value: object) -> None:
    if not isinstance(value, bytes | bytearray | memoryview):
        advice = "; encode() it" if isinstance(value, str) else ""
        raise TypeError(
            f"a value must be bytes, not {type(value).__name__}: {value!r:.200}{advice}"
        )


def _comparison(key: str, expected: Expected) -> StateComparison:
    check_key(key)
    if expected is None or isinstance(expected, StateEntry):
        return StateComparison(
            key=key,
            target=CompareTarget.MOD_REVISION,
            operator=CompareOperator.EQUAL,
            number=0 if expected is None else expected.revision,
        )
    _check_value(expected)
    return StateComparison(
        key=key, target=CompareTarget.VALUE, operator=CompareOperator.EQUAL, value=expected
    )
