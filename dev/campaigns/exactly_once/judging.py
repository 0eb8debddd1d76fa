"""Compares the expected output of an application with the actual one. Pure.

Both are the values of each key, in order: a skipped, duplicated or prematurely processed record is
visible at its position.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

Values = Mapping[str, Sequence[str]]  # by key
Lines = Iterable[tuple[str, str]]  # key and text


def by_key(records: Iterable[tuple[str, str]]) -> Values:
    found: dict[str, list[str]] = defaultdict(list)
    for key, value in records:
        found[key].append(value)
    return found


def copied(lines: Lines) -> Values:
    """The expected output of a loop that writes a record for each word."""
    return by_key((key, word) for key, line in lines for word in line.split())


def counted(lines: Lines) -> Values:
    """The expected output of a word count that writes each intermediate result."""
    words = by_key((word, "") for _, line in lines for word in line.split())
    return {word: [str(n + 1) for n in range(len(each))] for word, each in words.items()}


def joined(count: int) -> Values:
    """The expected output of a join of two topics that contain each number once."""
    return {str(n): [f"{n}+{n}"] for n in range(count)}


def missing(expected: Values, found: Values) -> int:
    """The number of missing records."""
    return sum(max(0, len(v) - len(found.get(key, ()))) for key, v in expected.items())


def size(all_values: Mapping[str, Values]) -> int:
    """The number of records in all topics together."""
    return sum(len(values) for by_key in all_values.values() for values in by_key.values())


def differences(topic: str, expected: Values, found: Values) -> list[str]:
    """A sentence for each key with wrong values."""
    told = [
        f"{topic}: {key!r} should not be there" for key in sorted(found.keys() - expected.keys())
    ]
    for key, wanted in sorted(expected.items()):
        got = found.get(key, ())
        if list(got) != list(wanted):
            place = next(
                (n for n, pair in enumerate(zip(wanted, got, strict=False)) if pair[0] != pair[1]),
                min(len(wanted), len(got)),
            )
            told.append(
                f"{topic}: {key!r} has {len(got)} values, not {len(wanted)}; from number {place} "
                f"on {list(got[place : place + 3])}, not {list(wanted[place : place + 3])}"
            )
    return told
