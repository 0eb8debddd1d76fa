"""Transactions on shared state, as in etcd: compare some entries, then do one thing or another.

This module is pure.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import field
from operator import attrgetter, eq, gt, lt, ne
from typing import Any, NamedTuple

from pegel.protocol.immutable import immutable
from pegel.protocol.shared_state import (
    EVERYTHING,
    CompareOperator,
    CompareTarget,
    OperationKind,
    Order,
)
from pegel_addons.locks.controller.shared_state import (
    KEY_COST,
    Draft,
    SharedState,
    StateChange,
    StateEntry,
)
from pegel_addons.locks.controller.sorted_map import SortedMap
from pegel_controller.metadata.wire import Wire

# Keys that change at once: each takes every node some time, in which it does nothing else.
CHANGES_MAX = 1_000

Sees = Callable[[str], bool]  # whether somebody may see a key

# Entries in all ranges of a transaction together: two ranges can have everything there is.
ENTRIES_MAX = 20_000

_MISSING = StateEntry("", b"", 0, 0, 0, 0)
_FIELDS: Mapping[int, Callable[[StateEntry], int]] = {
    CompareTarget.VERSION: attrgetter("version"),
    CompareTarget.CREATE_REVISION: attrgetter("create_revision"),
    CompareTarget.MOD_REVISION: attrgetter("mod_revision"),
    CompareTarget.SESSION: attrgetter("session_id"),
}
_OPERATORS: Mapping[int, Callable[[Any, Any], bool]] = {
    CompareOperator.EQUAL: eq,
    CompareOperator.GREATER: gt,
    CompareOperator.LESS: lt,
    CompareOperator.NOT_EQUAL: ne,
}


@immutable
class StateCompare(Wire):
    """A condition on one key. It compares ``value`` if that is the target, otherwise ``number``.

    The version, revisions and session of a missing entry are 0.
    """

    key: str
    target: int
    operator: int
    number: int = 0
    value: bytes | None = field(default=None, repr=False)

    def holds(self, entry: StateEntry | None) -> bool:
        """A missing entry has no value, so no comparison with that is true."""
        compare = _OPERATORS[self.operator]
        if self.target == CompareTarget.VALUE:
            return entry is not None and compare(entry.value, self.value or b"")
        return compare(_FIELDS[self.target](entry or _MISSING), self.number)


@immutable
class StateOperation(Wire):
    """A get, put or delete.

    ``range_end`` is None for one key, ``EVERYTHING`` for all from ``key`` on, else exclusive.

    ``created_before`` (if not 0) leaves out entries of this create revision and later ones. With
    1, a put does not return the entry that it replaces.
    """

    kind: int
    key: str
    range_end: str | None = None
    value: bytes = field(default=b"", repr=False)
    session_id: int = 0
    limit: int = 0
    keys_only: bool = False
    order: int = Order.BY_KEY
    created_before: int = 0


@immutable
class StateResult(Wire):
    """What one operation found: ``count`` entries, of which a limit may leave some out."""

    count: int = 0
    entries: tuple[tuple[str, bytes, int, int, int, int], ...] = field(default=(), repr=False)


class TransactionResult(NamedTuple):
    """What a transaction finds, and what it would change.

    Attributes:
        changes: only those that have an effect; at most one for each key.
        looked_at: the number of entries in all its ranges.
        size: bytes of the keys and values in the results and the changes.
        cost: what counts against the rate limit: ``size``, and an overhead for each key.
    """

    succeeded: bool
    results: tuple[StateResult, ...]
    changes: tuple[StateChange, ...]
    looked_at: int
    size: int
    cost: int


def _cost(keys: int, looked_at: int) -> int:
    """An entry that is only looked at takes about a hundredth of the time of one that is used."""
    return KEY_COST * (1 + keys) + looked_at


class TransactionError(ValueError):
    """A transaction is not allowed. ``cost`` is the work that was done until that was noticed."""

    def __init__(self, message: str, cost: int) -> None:
        super().__init__(message)
        self.cost = cost


class TooManyEntriesError(TransactionError):
    """The ranges of a transaction have more than ``ENTRIES_MAX`` entries."""


def evaluate(
    state: SharedState,
    compares: Iterable[StateCompare],
    success: Sequence[StateOperation],
    failure: Sequence[StateOperation],
    revision: int = 0,
    is_seen: Sees | None = None,
) -> TransactionResult:
    """What the transaction finds and changes.

    ``revision`` is that of its changes, if it has any. ``is_seen``: leaves out other entries.

    Raises:
        TransactionError: it changes a key twice, or more than ``CHANGES_MAX`` keys.
        TooManyEntriesError: its ranges are too large.
    """
    succeeded = all(compare.holds(state.entries.get(compare.key)) for compare in compares)
    draft, results = Draft(state, revision), []
    changes: dict[str, StateChange] = {}
    looked_at = returned = size = 0
    operations = success if succeeded else failure
    for number, operation in enumerate(operations, 1):
        found = _in_range(draft.entries, operation)
        looked_at += len(found)
        cost = _cost(len(changes), looked_at)
        if looked_at > ENTRIES_MAX:
            text = f"The ranges of a transaction can have at most {ENTRIES_MAX:,} entries."
            raise TooManyEntriesError(text, cost)
        found = _selected(found, operation, is_seen)
        results.append(result := _result(operation, found))
        returned += len(result.entries)
        for entry in result.entries:
            size += len(entry[0]) + len(entry[1])
        if operation.kind == OperationKind.GET:
            continue
        changed: list[StateChange] = (
            [(operation.key, operation.value, operation.session_id)]
            if operation.kind == OperationKind.PUT
            else [(one.key, None, 0) for one in found]
        )
        if len(changes) + len(changed) > CHANGES_MAX:
            text = f"A transaction can change at most {CHANGES_MAX:,} keys: delete them in parts."
            raise TransactionError(text, cost)
        for change in changed:
            if change[0] in changes:
                text = f"A transaction can change each key once, not {change[0]!r} twice."
                raise TransactionError(text, cost)
            changes[change[0]] = change
            size += len(change[0]) + len(change[1] or b"")
            if number < len(operations):  # the draft is only for those that follow
                draft.set(*change)
    cost = size + _cost(returned + len(changes), looked_at)
    return TransactionResult(
        succeeded, tuple(results), tuple(changes.values()), looked_at, size, cost
    )


def keys_in(key: str, range_end: str | None) -> tuple[str, str | None]:
    """The first key of a range, and the key that it ends before; None: it has no end."""
    if range_end is None:
        return key, f"{key}\0"
    return key, None if range_end == EVERYTHING else range_end


def _in_range(entries: SortedMap[str, StateEntry], operation: StateOperation) -> list[StateEntry]:
    """In the order of their keys."""
    if operation.range_end is None:
        entry = entries.get(operation.key)
        return [] if entry is None else [entry]
    return [e for _, e in entries.items(*keys_in(operation.key, operation.range_end))]


def _selected(
    found: list[StateEntry], operation: StateOperation, is_seen: Sees | None
) -> list[StateEntry]:
    before = operation.created_before
    if before:
        found = [e for e in found if e.create_revision < before]
    return found if is_seen is None else [e for e in found if is_seen(e.key)]


def _result(operation: StateOperation, found: list[StateEntry]) -> StateResult:
    count = len(found)
    if operation.order != Order.BY_KEY:
        newest_first = operation.order == Order.NEWEST_FIRST
        found = sorted(found, key=attrgetter("create_revision"), reverse=newest_first)
    if operation.limit > 0:
        found = found[: operation.limit]
    if operation.keys_only:
        return StateResult(count, tuple([(e[0], b"", e[2], e[3], e[4], e[5]) for e in found]))
    return StateResult(count, tuple([(*entry,) for entry in found]))
