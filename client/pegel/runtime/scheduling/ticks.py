"""Aligns a node's periodic tasks, so that they wake it up together. Pure."""

from __future__ import annotations

# Seconds. The default heartbeat interval of a broker, and of other tasks of an idle node.
TICK = 0.400
# Seconds. uvloop rounds timers to the nearest millisecond. A timer set for the exact deadline may
# fire before it, find nothing due, and be set again and again until it is.
EARLY_MAX = 0.0005


def next_tick(now: float, interval: float) -> float:
    """The next multiple of ``interval`` after ``now``, in seconds of the same clock.

    If a node's timers fire at the same instants, it wakes up once for all of them. Waking up is
    what an idle node spends its time on: about 0.2 ms of cache misses each time, whatever the
    reason. If the next tick is closer than a timer may fire early, it counts as the current one.
    """
    return ((now + EARLY_MAX) // interval + 1) * interval


def last_tick(now: float, longest: float, interval: float = TICK) -> float:
    """When to end a wait of at most ``longest`` seconds: at its last tick, if it has one."""
    latest = now + longest
    tick = latest // interval * interval
    return tick if tick > now else latest
