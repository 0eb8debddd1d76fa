"""Goals: what a figure is compared with, and its bound."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum


class Against(Enum):
    """What a figure is divided by before it is compared with its bound."""

    NOTHING = "nothing"
    # The same case on the other target, compared round by round.
    TARGET = "target"
    # Another case on the same target, by medians: the rounds of two cases do not alternate.
    CASE = "case"


@dataclass(frozen=True, slots=True, kw_only=True)
class Goal:
    """One bound.

    Attributes:
        where: what the case of a row must contain, such as {"acks": "all"}.
        bound: the highest acceptable value if ``less`` is better, otherwise the lowest.
        over: with Against.CASE, how the case of the divisor differs.
        figure: name of the figure; it ends with the unit.
    """

    workload: str
    where: Mapping[str, object]
    figure: str
    bound: float
    less: bool
    against: Against = Against.TARGET
    over: Mapping[str, object] = field(default_factory=dict)
