"""Tells when the JVMs of Apache Kafka are warm for a load: when they have stopped compiling.

The rate of the load does not show that. On two cores, it stays low and nearly level for minutes
while the compilers work, and then doubles.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from pegel_bench.shared.processes import ThreadMeter

SECONDS_MAX = 600.0
# Compilers take almost half of a cold broker's processor time, and a few percent of a warm one's.
_COMPILING_SHARE_MAX = 0.1
# If the system does not report the time of each thread, this is the whole warm-up.
_QUIET_SECONDS = 20.0 if ThreadMeter.is_supported() else 90.0


@dataclass(frozen=True, slots=True)
class Step:
    """One repetition of a load: its length, and the processor time of the JVMs' threads."""

    seconds: float
    compiling_seconds: float
    other_seconds: float


def is_warm(steps: Sequence[Step]) -> bool:
    """Whether the compilers have been nearly idle for long enough."""
    seconds = compiling = total = 0.0
    for step in reversed(steps):
        seconds += step.seconds
        compiling += step.compiling_seconds
        total += step.compiling_seconds + step.other_seconds
        if seconds >= _QUIET_SECONDS:
            # Under a light load, the share is that of one core.
            return compiling < _COMPILING_SHARE_MAX * max(total, seconds)
    return False


class JvmWarmUp:
    """Repeat a load until ``is_over``, and call ``end_step`` after each repetition."""

    def __init__(self, pids: Iterable[int]) -> None:
        self.steps: list[Step] = []
        self._threads = ThreadMeter(pids)
        self._step_began = time.monotonic()

    def end_step(self) -> None:
        now = time.monotonic()
        self.steps.append(Step(now - self._step_began, *self._threads.lap()))
        self._step_began = now

    @property
    def seconds(self) -> float:
        return sum(step.seconds for step in self.steps)

    @property
    def is_over(self) -> bool:
        return is_warm(self.steps) or self.seconds > SECONDS_MAX
