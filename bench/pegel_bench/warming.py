"""Warms up a cluster until it no longer gets faster, as JVMs do while they compile."""

from __future__ import annotations

from collections.abc import Callable, Sequence

STEP_SECONDS = 10.0
STEPS_MAX = 30
# A rate is still rising if one of the latest steps beats all earlier ones by this factor.
_LATEST_STEPS, _RISE = 3, 1.05


def is_rising(rates: Sequence[float]) -> bool:
    earlier, latest = rates[:-_LATEST_STEPS], rates[-_LATEST_STEPS:]
    return not earlier or max(latest) > _RISE * max(earlier)


def warm_until_steady(step: Callable[[], float], at_least: int = 0) -> bool:
    """Repeat ``step``, which returns a rate. Returns False if the rate still rises at the end."""
    rates: list[float] = []
    while len(rates) < STEPS_MAX and (len(rates) < at_least or is_rising(rates)):
        rates.append(step())
    return not is_rising(rates)
