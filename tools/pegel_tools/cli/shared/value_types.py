"""Types for options, based on the parsers in ``pegel.text.parsing``."""

from __future__ import annotations

import math
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any, Generic, TypeVar

import click

from pegel.text.parsing.ack_modes import parse_acks
from pegel.text.parsing.addresses import Address, parse_address
from pegel.text.parsing.sizes import parse_rate
from pegel.text.parsing.times import parse_duration, parse_time
from pegel_tools.rates import parse_load_rate

T = TypeVar("T")


# Before Click 8.4, ParamType takes no type argument.
class Typed(click.ParamType, Generic[T]):  # type: ignore[type-arg]
    """Converts text with ``parse``, whose ValueError says what to write instead."""

    def __init__(self, name: str, parse: Callable[[str], T]) -> None:
        self.name = name
        self._parse = parse

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> T:
        if not isinstance(value, str):  # a default value, which needs no conversion
            return value  # type: ignore[return-value]
        try:
            return self._parse(value)
        except ValueError as error:
            self.fail(str(error), param, ctx)


def is_bare_number(value: Any) -> bool:
    """Whether an option's value is a number without a unit."""
    try:
        float(value)
    except ValueError:
        return False
    return True


class Number(click.FloatRange):
    """A number as people mean it: ``float`` also accepts nan and inf, and nan is in every range."""

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        number: float = super().convert(value, param, ctx)
        if not math.isfinite(number):
            self.fail(f"{value!r} is not a number", param, ctx)
        return number

    def _describe_range(self) -> str:
        """For the help text, where Click writes ``x<=None`` if there are no limits."""
        return "" if self.min is None and self.max is None else super()._describe_range()


class WholeNumber(click.IntRange):
    """Says plainly that a word is no number, where Click calls it "not a valid integer range"."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        try:
            int(value)
        except ValueError:
            self.fail(f"{value!r} is not a whole number", param, ctx)
        number: int = super().convert(value, param, ctx)
        return number


class AckChoice(click.Choice):  # type: ignore[type-arg]
    """Some of the ack modes "0", "1" and "all"; "leader" stands for "1", and "-1" for "all"."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        try:
            mode = str(parse_acks(value))
        except ValueError as error:
            self.fail(str(error), param, ctx)
        return super().convert(mode, param, ctx)


class Directory(click.Path):
    """A directory, created if it does not exist.

    An empty name, as of an unset shell variable, would mean the current directory.
    """

    def __init__(self, path_type: type | None = None) -> None:
        super().__init__(file_okay=False, path_type=path_type)

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        if value == "":
            self.fail("the name is empty: write . for the current directory", param, ctx)
        return super().convert(value, param, ctx)


# Limits of protocol fields: larger numbers could not be sent.
_INT64, _INT32, _INT16 = 2**63 - 1, 2**31 - 1, 2**15 - 1
PARTITION = NODE = WholeNumber(0, _INT32)
PARTITIONS = WholeNumber(1, _INT32)
REPLICAS = WholeNumber(1, _INT16)
REVISION = WholeNumber(1, _INT64)
# Bytes per second: 20MB/s.
RATE = Typed("rate", parse_rate)
# Records or bytes per second: 10k, 5MB/s.
LOAD_RATE = Typed("load rate", parse_load_rate)

# Milliseconds since 1970: 10m (ago), 2026-11-23T20:05, or the output of `date +%s`.
TIME = Typed("time", lambda text: parse_time(text, datetime.now(UTC)))
# The same for commands that continue or delete from there: a future time would mean the end.
PAST_TIME = Typed("time", lambda text: parse_time(text, datetime.now(UTC), past=True))

# Requests contain their timeout as milliseconds in an int32.
_SECONDS_MIN, _SECONDS_MAX = 0.1, 2_000_000.0


def _seconds(text: str) -> float:
    seconds = parse_duration(text)
    if not _SECONDS_MIN <= seconds <= _SECONDS_MAX:
        raise ValueError(f"{text!r:.80} is not between {_SECONDS_MIN:g} and {_SECONDS_MAX:.0f} s")
    return seconds


# A duration in seconds: 10, 500ms, 2m.
SECONDS = Typed("seconds", _seconds)
# The same, or 0 for not at all.
WAIT = Typed("seconds or 0", lambda text: 0.0 if text.strip() == "0" else _seconds(text))


def _listening(text: str) -> Address:
    host = "127.0.0.1" * text.strip().startswith(":")
    return parse_address(host + text.strip(), any_port=True)


# Where to serve a page: host:port, or :port for this machine only.
LISTENING = Typed("address", _listening)
