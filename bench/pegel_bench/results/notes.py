"""Merges the notes of a run's rows, so that a reader sees each of them once."""

from __future__ import annotations

import re
from collections.abc import Iterable

# A number that is a word of its own, unlike those in "acks=1" and "99th".
_NUMBER = re.compile(r"(?<![^ (])([0-9]+(?:,[0-9]{3})*(?:\.[0-9]+)?)(?![^ )])")
_NAMED_MAX = 3


def merged(notes: Iterable[tuple[str, str]], row_count: int) -> list[str]:
    """Join the notes that differ only in their numbers, which become ranges.

    Args:
        notes: the name of a row, and one of its notes.
        row_count: how many rows with different names the run has.
    """
    alike: dict[tuple[str, ...], list[tuple[str, list[str]]]] = {}
    for name, note in notes:
        parts = _NUMBER.split(note)
        alike.setdefault(tuple(parts[::2]), []).append((name, parts[1::2]))
    found = []
    for words, cases in alike.items():
        ranges = [_range(column) for column in zip(*(numbers for _, numbers in cases), strict=True)]
        text = "".join(word + span for word, span in zip(words, [*ranges, ""], strict=True))
        found.append(f"{_rows(list(dict.fromkeys(name for name, _ in cases)), row_count)}: {text}")
    return found


def _range(numbers: Iterable[str]) -> str:
    ordered = sorted(numbers, key=lambda number: float(number.replace(",", "")))
    return ordered[0] if ordered[0] == ordered[-1] else f"{ordered[0]} to {ordered[-1]}"


def _rows(names: list[str], row_count: int) -> str:
    if len(names) == row_count > 1:
        return "all rows"
    if len(names) > _NAMED_MAX:
        return f"{len(names)} of {row_count} rows, such as {names[0]}"
    return "; ".join(names)
