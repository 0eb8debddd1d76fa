"""Detects growth in quantities that should stay constant."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median
from typing import NamedTuple

# The minimum number of samples in each part that is compared.
PART_MIN = 3


class Sample(NamedTuple):
    """One measured value; ``at``: seconds since the process started."""

    at: float
    value: float


@dataclass(frozen=True, slots=True)
class Trend:
    """The change from the first third of the samples to the last."""

    first: float
    last: float
    seconds: float  # between the middles of both thirds

    def grows(self, share: float, allowance: float) -> bool:
        """Whether it has grown by more than this share of the initial value plus ``allowance``."""
        return self.last > self.first * (1 + share) + allowance


def trend(samples: Sequence[Sample], warm_up: float) -> Trend | None:
    """Compares medians, which a single peak does not affect; ``None``: too few samples.

    Args:
        warm_up: seconds at the start to ignore, while caches fill up.
    """
    settled = [sample for sample in samples if sample.at >= warm_up]
    part = len(settled) // 3
    if part < PART_MIN:
        return None
    first, last = settled[:part], settled[-part:]
    return Trend(
        median(sample.value for sample in first),
        median(sample.value for sample in last),
        median(sample.at for sample in last) - median(sample.at for sample in first),
    )
