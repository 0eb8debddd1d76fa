"""Formats numbers and names for messages."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

_NAMES_SHOWN = 5


def counted(number: int, what: str) -> str:
    """``1 record``, ``1,200 records``."""
    return f"{number:,} {what}{'' if number == 1 else 's'}"


def joined(names: Sequence[str | int]) -> str:
    """``a``, ``a and b``, ``a, b and c``; there is at least one."""
    *most, last = map(str, names)
    return f"{', '.join(most)} and {last}" if most else last


def some(names: Sequence[str]) -> str:
    """List the first few names and count the rest, as in ``a, b, c, d, e and 3 more``."""
    more = len(names) - _NAMES_SHOWN
    return ", ".join(names[:_NAMES_SHOWN]) + (f" and {more:,} more" if more > 0 else "")


def ordinal(number: int) -> str:
    """``1st``, ``2nd``, ``11th``."""
    ending = {1: "st", 2: "nd", 3: "rd"}.get(number % 10, "th")
    return f"{number}{'th' if number % 100 in {11, 12, 13} else ending}"


def span(seconds: float) -> str:
    """``0.25 s``, ``30 s``, ``3600 s``: as configured, without rounding errors of the clock."""
    return f"{seconds:.3g} s" if seconds < 100 else f"{seconds:.0f} s"


def disambiguate(names: Mapping[str, str]) -> dict[str, str]:
    """A unique name for each id: duplicates get as much of their id as distinguishes them.

    A group member's id starts with its name: ``rdkafka-4f`` and ``rdkafka-41``.
    """
    alike: dict[str, dict[str, str]] = {}
    for identity, name in names.items():
        alike.setdefault(name, {})[identity] = identity.removeprefix(f"{name}-")
    found = {}
    for name, ends in alike.items():
        longest = max(map(len, ends.values()))
        lengths = (n for n in range(1, longest) if len({e[:n] for e in ends.values()}) == len(ends))
        length = next(lengths, longest)
        for identity, end in ends.items():
            found[identity] = name if len(ends) == 1 else f"{name}-{end[:length]}"
    return found


# Advice for Python programs about a missing topic; the command line has its own.
CREATE_TOPIC = "create it with create_topic() or `pegel topics create`"


def no_partition(topic: str, count: int, wanted: object) -> str:
    """A message saying which partitions exist, for a request for another one."""
    there = "only partition 0" if count == 1 else f"partitions 0 to {count - 1}"
    return f"topic {topic!r} has {there}, not {wanted}"
