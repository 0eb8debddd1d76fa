"""Finds the highest rate that holds a limit on latency, from the steps measured so far.

The rate grows until a step misses. Then the search halves the distance between the highest rate
that held and the lowest that missed.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum

STEPS_MAX = 12
_GROWTH = 4
# The search ends when a rate that missed is at most this many times one that held.
PRECISION = 1.1
# If the first rate misses, the search goes down to this share of it.
_LOWEST_SHARE = 1 / 16


class Outcome(Enum):
    """How a step ended."""

    HELD = "held"
    # The cluster kept up with the rate, but the latency exceeded the limit.
    SLOW = "slow"
    # Records piled up, so the latency would have grown with the length of the step.
    BEHIND = "behind"


@dataclass(frozen=True, slots=True)
class Step:
    """One measurement at a fixed rate."""

    rate: float
    outcome: Outcome


def highest_held(steps: Sequence[Step]) -> float:
    """0 if no rate held."""
    return max((step.rate for step in steps if step.outcome is Outcome.HELD), default=0.0)


def lowest_missed(steps: Sequence[Step]) -> float:
    """The lowest rate above all that held; infinite if no such rate was tried."""
    held = highest_held(steps)
    return min((step.rate for step in steps if step.rate > held), default=math.inf)


def next_rate(steps: Sequence[Step], first: float) -> float | None:
    """Return the rate to measure next, or None if the search has ended."""
    if not steps:
        return first
    if len(steps) >= STEPS_MAX:
        return None
    held, missed = highest_held(steps), lowest_missed(steps)
    if missed == math.inf:
        return held * _GROWTH
    # One stall of the machine makes a step slow. That must not cost most of the result, so such a
    # step is repeated while the gap is still wide.
    at_missed = [step.outcome for step in steps if step.rate == missed]
    if at_missed == [Outcome.SLOW] and missed >= 2 * held:
        return missed
    if not held:
        return missed / _GROWTH if missed > first * _LOWEST_SHARE else None
    if missed <= held * PRECISION:
        return None
    return float(f"{math.sqrt(held * missed):.3g}")
