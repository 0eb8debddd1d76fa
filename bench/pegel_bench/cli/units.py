"""Types for options whose numbers may have a unit."""

from __future__ import annotations

from typing import Any

import click

from pegel.text.parsing.sizes import parse_size
from pegel.text.parsing.times import parse_duration
from pegel_tools.cli.shared.value_types import Number, Typed, WholeNumber, is_bare_number


class Seconds(Number):
    """``0.5``, ``500ms`` or ``2m``."""

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        if not is_bare_number(value):
            value = Typed("seconds", parse_duration).convert(value, param, ctx)
        return super().convert(value, param, ctx)


class Share(Number):
    """``10%``, as 0.1. The sign is required, because a bare 0.1 could mean either."""

    name = "percentage"

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        if not (text := str(value).strip()).endswith("%"):
            self.fail(f"{value!r} is not a percentage such as 10%", param, ctx)
        return super().convert(text.removesuffix("%").strip(), param, ctx) / 100


class Bytes(WholeNumber):
    """``16384``, ``16KiB`` or ``1MB``."""

    name = "bytes"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        if not is_bare_number(value):  # without a unit, 16.384 must not become 16 bytes
            value = Typed("size", parse_size).convert(value, param, ctx)
        return super().convert(value, param, ctx)
