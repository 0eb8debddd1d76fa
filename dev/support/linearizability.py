"""A linearizability checker (Wing and Gong, 1993; with the memoization of Lowe, 2017).

A history is linearizable if all operations can be put in one order that a sequential model allows,
each taking effect at some moment between its call and its return. An operation with an unknown
outcome (its caller timed out or crashed) may have taken effect at any moment after its call, or
never.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

S = TypeVar("S", bound=Hashable)
NEVER = float("inf")
STEPS_MAX = 1_000_000


class UndecidedError(Exception):
    """The search took more than ``STEPS_MAX`` steps."""


class _Unknown:
    def __repr__(self) -> str:
        return "?"


UNKNOWN = _Unknown()  # the output of an operation that was never answered


@dataclass(frozen=True, slots=True)
class Operation:
    """``called`` and ``returned`` are times on one clock; ``returned`` is NEVER if unanswered."""

    client: str
    name: str
    input: Any
    output: Any = UNKNOWN
    called: float = 0.0
    returned: float = NEVER

    def __str__(self) -> str:
        return f"{self.client} {self.name}({self.input!r}) -> {self.output!r}"


@dataclass(frozen=True, slots=True)
class Model(Generic[S]):
    """A sequential object.

    ``step(state, operation)`` returns the possible next states, none if the output is impossible in
    ``state``; for an operation with UNKNOWN output, those of all outputs that change the state.
    ``key`` splits a history into independent objects.
    """

    initial: S
    step: Callable[[S, Operation], Iterable[S]]
    key: Callable[[Operation], Hashable] = lambda _operation: None


@dataclass(frozen=True, slots=True)
class Verdict:
    """``order`` explains the history, or is the longest explanation that was found."""

    linearizable: bool
    order: tuple[Operation, ...] = ()
    stuck: tuple[Operation, ...] = ()  # operations that could not follow ``order``


def check(model: Model[S], history: Sequence[Operation]) -> Verdict:
    """Check whether ``history`` is linearizable.

    Raises:
        UndecidedError: the search would take too long.
    """
    parts: dict[Hashable, list[Operation]] = {}
    for operation in history:
        parts.setdefault(model.key(operation), []).append(operation)
    order: list[Operation] = []
    for part in parts.values():
        verdict = _check_one(model, part)
        if not verdict.linearizable:
            return verdict
        order += verdict.order
    return Verdict(True, tuple(order))


def _check_one(model: Model[S], history: list[Operation]) -> Verdict:
    """Depth-first: next is any operation called before the earliest return among the rest."""
    operations = sorted(history, key=lambda operation: (operation.called, operation.returned))
    answered = sum(1 << n for n, operation in enumerate(operations) if operation.returned < NEVER)
    seen: set[tuple[int, S]] = set()
    # (bit set of completed operations, state, operation that led here, index of the previous entry)
    stack: list[tuple[int, S, tuple[int, ...]]] = [(0, model.initial, ())]
    best: tuple[int, ...] = ()
    steps = 0
    while stack:
        done, state, order = stack.pop()
        if done & answered == answered:
            return Verdict(True, tuple(operations[n] for n in order))
        if (done, state) in seen:
            continue
        seen.add((done, state))
        if len(order) > len(best):
            best = order
        for n in reversed(_next(operations, done)):
            steps += 1
            if steps > STEPS_MAX:
                raise UndecidedError(f"{len(operations)} operations, {steps:,} steps")
            for after in model.step(state, operations[n]):
                stack.append((done | 1 << n, after, (*order, n)))
    done = sum(1 << n for n in best)
    stuck = tuple(operations[n] for n in _next(operations, done))
    return Verdict(False, tuple(operations[n] for n in best), stuck)


def _next(operations: list[Operation], done: int) -> list[int]:
    """Operations that may come next: called before any pending one returned."""
    candidates: list[int] = []
    first_return = NEVER
    for n, operation in enumerate(operations):
        if operation.called > first_return:
            break
        if not done >> n & 1:
            candidates.append(n)
            first_return = min(first_return, operation.returned)
    return [n for n in candidates if operations[n].called <= first_return]
