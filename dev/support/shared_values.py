"""Checks that one order explains all reads and writes of shared values, real or simulated. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from dev.support.linearizability import NEVER, UNKNOWN, Model, Operation, Verdict, check


def _step(value: bytes | None, one: Operation) -> Iterable[bytes | None]:
    """``input``: None to read, the new value, or (expected, new). Values are written only once."""
    is_known = one.output is not UNKNOWN
    if one.input is None:
        return [value] if not is_known or one.output == value else []
    if isinstance(one.input, bytes):
        return [one.input]
    expected, new = one.input
    swaps = value == expected
    return [new if swaps else value] if not is_known or one.output == swaps else []


MODEL: Model[bytes | None] = Model(None, _step, key=lambda one: one.name)


def _written(one: Operation) -> bytes | None:
    written: bytes | None = one.input[1] if isinstance(one.input, tuple) else one.input
    return written


def judge(history: Sequence[Operation]) -> Verdict:
    """Raises UndecidedError."""
    found = {one.output for one in history if one.input is None}
    found |= {one.input[0] for one in history if isinstance(one.input, tuple)}
    # What nobody found may as well never have taken effect; without it, the search is faster.
    return check(
        MODEL,
        [
            one
            for one in history
            if one.returned < NEVER or (one.input is not None and _written(one) in found)
        ],
    )
