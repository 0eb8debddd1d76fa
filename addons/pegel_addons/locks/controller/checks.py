"""Refuses changes of shared state that make no sense, or for which there is no room. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from math import floor

from pegel.protocol.errors import ErrorCode
from pegel.protocol.shared_state import (
    ELECTIONS,
    LOCKS,
    CompareOperator,
    CompareTarget,
    OperationKind,
    Order,
)
from pegel_addons.locks.controller.limits import StateLimits
from pegel_addons.locks.controller.shared_state import SharedState
from pegel_addons.locks.controller.transaction import (
    StateCompare,
    StateOperation,
    TransactionResult,
)
from pegel_controller.control.mutations import TokenBucket
from pegel_controller.metadata.extension import SHARED_STATE
from pegel_controller.metadata.features import level_of
from pegel_controller.metadata.image import MetadataImage

_TARGETS, _OPERATORS = frozenset(CompareTarget), frozenset(CompareOperator)
_KINDS, _ORDERS = frozenset(OperationKind), frozenset(Order)


class StateError(Exception):
    """A refusal: Kafka's error code, a sentence, and when to try again."""

    def __init__(self, code: ErrorCode, message: str, throttle_ms: int = 0) -> None:
        super().__init__(message)
        self.code, self.message, self.throttle_ms = code, message, throttle_ms


def check_offered(image: MetadataImage) -> None:
    """Raises StateError: not every node knows shared state, or an operator has disabled it."""
    if level_of(image, SHARED_STATE) <= 0:
        raise StateError(
            ErrorCode.UNSUPPORTED_VERSION,
            "This cluster does not offer locks and shared state. It does so automatically once all "
            "nodes support them; after a downgrade, use `pegel cluster features upgrade "
            f"{SHARED_STATE}`.",
        )


def no_session() -> StateError:
    return StateError(ErrorCode.UNKNOWN_MEMBER_ID, "The session has ended, or never existed.")


def check_transaction(
    limits: StateLimits,
    compares: Sequence[StateCompare],
    operations: Sequence[StateOperation],
) -> None:
    """Whether the request makes sense and is small enough, whatever the state is.

    Raises:
        StateError: INVALID_REQUEST or MESSAGE_TOO_LARGE.
    """
    if len(compares) + len(operations) > limits.operations_max:
        raise StateError(
            ErrorCode.INVALID_REQUEST,
            f"A transaction can have at most {limits.operations_max} comparisons and operations.",
        )
    size = 0
    for compare in compares:
        size += len(compare.value or b"") + len(compare.key)
        _check_one_of(compare.target, _TARGETS, "target of a comparison")
        _check_one_of(compare.operator, _OPERATORS, "operator of a comparison")
        _check_key(limits, compare.key)
        if len(compare.value or b"") > limits.value_max:
            raise _too_large("A value", limits.value_max)
    for operation in operations:
        size += len(operation.value) + len(operation.key)
        _check_one_of(operation.kind, _KINDS, "kind of operation")
        _check_one_of(operation.order, _ORDERS, "order")
        _check_key(limits, operation.key, is_range=operation.range_end is not None)
        if operation.kind == OperationKind.PUT and operation.range_end is not None:
            raise StateError(ErrorCode.INVALID_REQUEST, "A put must name one key, not a range.")
        if operation.kind == OperationKind.DELETE and (operation.limit or operation.created_before):
            raise StateError(
                ErrorCode.INVALID_REQUEST, "A deletion must cover all entries in its range."
            )
        if len(operation.value) > limits.value_max:
            raise _too_large("A value", limits.value_max)
    if size > limits.transaction_max:
        raise _too_large("A transaction", limits.transaction_max)


def _check_one_of(number: int, known: frozenset[int], what: str) -> None:
    if number not in known:
        raise StateError(ErrorCode.INVALID_REQUEST, f"Unknown {what}: {number}")


def _check_key(limits: StateLimits, key: str, *, is_range: bool = False) -> None:
    if not key and not is_range:
        raise StateError(ErrorCode.INVALID_REQUEST, "A key cannot be empty.")
    if len(key.encode()) > limits.key_max:
        whose = ", which leaves about 40 fewer for the name of a lock or an election"
        more = whose if key.startswith((LOCKS, ELECTIONS)) else ""
        text = f"A key can have at most {limits.key_max:,} bytes{more}."
        raise StateError(ErrorCode.INVALID_REQUEST, text)


def _too_large(what: str, limit: int) -> StateError:
    return StateError(ErrorCode.MESSAGE_TOO_LARGE, f"{what} can have at most {limit:,} bytes.")


def check_read(limits: StateLimits, outcome: TransactionResult) -> None:
    """Whether the results fit into a response.

    Raises:
        StateError: MESSAGE_TOO_LARGE.
    """
    if outcome.size > 2 * limits.size_max:
        text = f"A transaction can read at most {2 * limits.size_max:,} bytes."
        raise StateError(ErrorCode.MESSAGE_TOO_LARGE, text)


def check_room(limits: StateLimits, state: SharedState, outcome: TransactionResult) -> None:
    """Whether there is room for the changes; what only deletes is always possible.

    Raises:
        StateError: POLICY_VIOLATION or MESSAGE_TOO_LARGE.
    """
    if not outcome.changes:
        return
    if outcome.size > 2 * limits.transaction_max:
        raise StateError(
            ErrorCode.MESSAGE_TOO_LARGE,
            f"A transaction that changes something can read and write at most "
            f"{2 * limits.transaction_max:,} bytes: read before it, or only the keys.",
        )
    keys = size = 0
    for key, value, _ in outcome.changes:
        old = state.entries.get(key)
        keys += (value is not None) - (old is not None)
        size += _size(key, value) - (0 if old is None else _size(key, old.value))
    if keys > 0 and len(state.entries) + keys > limits.keys_max:
        raise _full(f"{limits.keys_max:,} keys")
    if size > 0 and state.size + size > limits.size_max:
        raise _full(f"{limits.size_max:,} bytes of keys and values")


def _size(key: str, value: bytes | None) -> int:
    return 0 if value is None else len(key.encode()) + len(value)


def _full(limit: str) -> StateError:
    return StateError(
        ErrorCode.POLICY_VIOLATION, f"The cluster's shared state can have at most {limit}."
    )


class StateRates:
    """How many changes the cluster takes at a time, and how much they may cost."""

    def __init__(self, now: float, limits: StateLimits) -> None:
        self._changes = TokenBucket(now, limits.changes_per_second, limits.changes_saved)
        self._bytes = TokenBucket(now, limits.bytes_per_second, limits.bytes_saved)

    def check(self, now: float) -> None:
        """Raises StateError if changes have to wait."""
        for bucket, what in (self._changes, "changes"), (self._bytes, "bytes"):
            if bucket.tokens(now) < 0:
                raise StateError(
                    ErrorCode.THROTTLING_QUOTA_EXCEEDED,
                    f"The cluster's shared state accepts at most {bucket.rate:,.0f} {what} a "
                    "second.",
                    max(1, round(bucket.wait(now) * 1000)),
                )

    def changes_allowed(self, now: float) -> int:
        """How many would pass ``check`` at once, if they are small."""
        return max(0, floor(self._changes.tokens(now)) + 1)

    def take(self, now: float, cost: int, changes: int = 1) -> None:
        """Something that costs as much as a record and a response with this many bytes."""
        self._changes.take(now, changes)
        self._bytes.take(now, cost)
