"""How to say what a panel has to show."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass

from dev.dashboards.drawing import Drawn
from grafana.panels import UNKNOWN_COLOUR

_ZERO_LINES = {"no errors", "no topics", "none", "none reported"}  # drawn, but in no legend
Value = float | tuple[float, float]  # exactly, or from and to
POSITIVE, ANY = (1e-12, math.inf), (0.0, math.inf)


def about(value: float, share: float = 0.2) -> Value:
    return value * (1 - share), value * (1 + share)


def fits(found: float, wanted: Value) -> bool:
    low, high = wanted if isinstance(wanted, tuple) else (wanted, wanted)
    return low <= found <= high


@dataclass(frozen=True)
class Series:
    """Lines, bars or rows by name. There are no more, unless ``others`` says what they may be."""

    named: Mapping[str, Value]
    others: Value | None = None
    total: Value = (-math.inf, math.inf)

    def matches(self, drawn: Drawn) -> bool:
        wanted = {} if self.others is None else dict.fromkeys(drawn.values, self.others)
        wanted |= self.named
        listed = self.named.keys() - _ZERO_LINES
        return (
            wanted.keys() == drawn.values.keys()
            and all(fits(drawn.values[name], value) for name, value in wanted.items())
            and (not listed or any(name in drawn.text for name in listed))  # tables scroll
            and not any(name in drawn.text for name in self.named.keys() & _ZERO_LINES)
            and fits(sum(drawn.values.values()), self.total)
        )


@dataclass(frozen=True)
class Tile:
    value: Value | None
    colour: str

    def matches(self, drawn: Drawn) -> bool:
        if self.value is None:
            return (drawn.text, drawn.colour) == ("unknown", self.colour)
        return drawn.colour == self.colour and fits(drawn.values.get("", math.nan), self.value)


@dataclass(frozen=True)
class Either:
    """For what depends on the machine."""

    options: tuple[Tile, ...]

    def matches(self, drawn: Drawn) -> bool:
        return any(option.matches(drawn) for option in self.options)


Expectation = Series | Tile | Either
NOTHING, UNKNOWN, FINE = Series({}), Tile(None, UNKNOWN_COLOUR), Tile(0, "green")
