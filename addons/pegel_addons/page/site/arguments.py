"""Validates and converts the arguments of a browser's request. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime

from pegel.text.parsing.times import parse_time

INT_MAX, LONG_MAX = 2**31 - 1, 2**63 - 1


class ArgumentError(ValueError):
    """The request is invalid; the text says why."""


class Arguments:
    def __init__(self, given: Mapping[str, object]) -> None:
        self._given = given

    def text(self, name: str, default: str | None = None) -> str:
        """Raises ArgumentError if it is missing or not a string."""
        found = self._given.get(name, default)
        if not isinstance(found, str):
            raise ArgumentError(f"{name} is {'missing' if found is None else 'no text'}")
        return found

    def number(
        self, name: str, default: int | None = None, *, least: int = -LONG_MAX, most: int = LONG_MAX
    ) -> int:
        """Raises ArgumentError if it is missing, not an integer, or out of bounds."""
        found = self._given.get(name, default)
        if isinstance(found, bool) or not isinstance(found, int | str):
            raise ArgumentError(f"{name} is {'missing' if found is None else 'no number'}")
        try:
            number = int(found)
        except ValueError:
            raise ArgumentError(f"{name} is not a number: {found!r:.80}") from None
        if not least <= number <= most:
            raise ArgumentError(f"{name} must be a number from {least} to {most}")
        return number

    def time(self, name: str, now: datetime, *, past: bool = False) -> int:
        """A time, parsed by ``parse_time``. Raises ArgumentError."""
        found = self._given.get(name)
        text = str(found) if type(found) is int else self.text(name)
        try:
            return parse_time(text, now, past=past)
        except ValueError as error:
            raise ArgumentError(str(error)) from None

    def partition(self) -> int:
        """Raises ArgumentError."""
        return self.number("partition", least=0, most=INT_MAX)

    def offsets(self, name: str) -> dict[int, int]:
        """Offsets by partition, from ``0:12,1:40``. Raises ArgumentError."""
        try:
            pairs = [pair.split(":") for pair in self.text(name).split(",")]
            return {int(partition): int(offset) for partition, offset in pairs}
        except ValueError:
            raise ArgumentError(f"{name} must be partition:offset,… with numbers") from None

    def pairs(self, name: str) -> list[tuple[str, str]]:
        """A list of pairs of strings; empty if missing. Raises ArgumentError."""
        found = self._given.get(name) or []
        if not isinstance(found, list) or not all(
            isinstance(pair, list) and [type(part) for part in pair] == [str, str] for pair in found
        ):
            raise ArgumentError(f"{name} must be a list of pairs of strings")
        return [(pair[0], pair[1]) for pair in found]

    def is_null(self, name: str) -> bool:
        return name in self._given and self._given[name] is None

    def has(self, name: str) -> bool:
        return self._given.get(name) not in (None, "", False)
