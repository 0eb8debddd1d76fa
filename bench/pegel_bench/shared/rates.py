"""Options that take a rate: ``500`` or ``10k`` a second, or ``5MB/s``."""

from __future__ import annotations

import math
from typing import Any

import click

from pegel_tools.cli.shared.value_types import LOAD_RATE, Number, is_bare_number


class BytesPerSecond(float):
    """A rate that ``per_second`` has yet to turn into records or requests."""


class Rate(Number):
    """The limits apply to records or requests. ``without_bytes`` says why bytes are refused."""

    name = "load rate"

    def __init__(self, *, without_bytes: str = "", **limits: Any) -> None:
        super().__init__(**limits)
        self._without_bytes = without_bytes

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        if not is_bare_number(value):
            value, is_bytes = LOAD_RATE.convert(value, param, ctx)
            if is_bytes and self._without_bytes:
                self.fail(f"this rate cannot be in bytes: {self._without_bytes}", param, ctx)
            if is_bytes:
                return BytesPerSecond(value)
        return super().convert(value, param, ctx)


def per_second(rate: float, size: int) -> float:
    """Return the rate in records or requests, each of which has ``size`` bytes of values."""
    if not isinstance(rate, BytesPerSecond):
        return rate
    return float(f"{rate / size:.5g}")  # short enough for a label


def check_rate(rate: float, size: int, *, least: float, most: float = math.inf) -> float:
    """Return ``per_second``. Raises click.BadParameter if that is beyond the limits."""
    found = per_second(rate, size)
    if not least <= found <= most:
        limit = f"at least {least:,g}" if found < least else f"at most {most:,g}"
        raise click.BadParameter(
            f"that is {found:,.10g} records of {size:,} bytes a second, but must be {limit}",
            param_hint="--rate",
        )
    return found
