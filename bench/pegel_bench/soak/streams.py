"""Checks records as they are read: a long test cannot keep a history.

Record n of a partition contains the number n, and one idempotent producer writes them in order. So
each must be read at offset n, which proves that nothing was lost, duplicated or reordered, however
long the test runs.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

PADDING = 500  # bytes in each value, besides its number
SHOWN_MAX = 20  # findings that are kept; the first ones say what is wrong


def value_of(number: int) -> bytes:
    return b"%d " % number + b"." * PADDING


def number_of(value: bytes | None) -> int:
    """The number in a value; -1 if ``value_of`` did not create it."""
    digits = (value or b"").partition(b" ")[0]
    return int(digits) if digits.isdigit() else -1


@dataclass(slots=True)
class Findings:
    """Descriptions of violated guarantees; only the first few are kept."""

    lines: list[str] = field(default_factory=list)
    count: int = 0

    def add(self, text: str) -> None:
        self.count += 1
        if len(self.lines) < SHOWN_MAX:
            self.lines.append(text)


class Follower:
    """Checks a consumer that reads from the beginning: each record once, at the right offset."""

    def __init__(self, partitions: int, findings: Findings) -> None:
        self.next = [0] * partitions
        self._findings = findings

    def take(self, partition: int, offsets: Sequence[int], values: Sequence[bytes | None]) -> None:
        expected = self.next[partition]
        for offset, value in zip(offsets, values, strict=True):
            if offset != expected:
                kind = "skipped" if offset > expected else "went back"
                self._findings.add(f"{kind}: partition {partition}, {expected} to {offset}")
            found = number_of(value)
            if found != offset:
                self._findings.add(f"wrong record: partition {partition}@{offset} holds {found}")
            expected = offset + 1
        self.next[partition] = expected

    def deleted(self, partition: int, start: int) -> None:
        """The log now starts at ``start``, beyond what was read."""
        self._findings.add(
            f"too slow: partition {partition}, {self.next[partition]} to {start} were deleted "
            "before they were read"
        )
        self.next[partition] = start


class Member:
    """Checks a group's consumer: it may repeat uncommitted records, but must not skip any."""

    def __init__(self, partitions: int, findings: Findings) -> None:
        self.reached = [0] * partitions
        self._findings = findings

    def take(self, partition: int, offsets: Sequence[int], log_start: int = 0) -> None:
        """``log_start``: the current log start offset; records before it were deleted unread."""
        reached, first = self.reached[partition], offsets[0]
        if first > reached:
            kind = "too slow" if first <= log_start else "left out"
            self._findings.add(
                f"{kind}: partition {partition}, the group goes {reached} to {first}"
            )
        self.reached[partition] = max(reached, offsets[-1] + 1)


class Copies:
    """Checks the copies made by transactions: each record exactly once, whoever copied it."""

    def __init__(self, partitions: int, findings: Findings) -> None:
        self.next = [0] * partitions
        self._findings = findings

    def take(self, partition: int, values: Sequence[bytes | None]) -> None:
        expected = self.next[partition]
        for found in map(number_of, values):
            if found != expected:
                kind = "left out of the copies" if found > expected else "copied twice"
                self._findings.add(f"{kind}: partition {partition}, {expected} to {found}")
            expected = found + 1
        self.next[partition] = expected


def compare_newest(
    written: Mapping[bytes, int], found: Mapping[bytes, int], findings: Findings
) -> None:
    """Check that compaction kept the latest value of each key."""
    for key in sorted(written.keys() | found.keys()):
        if written.get(key) != found.get(key):
            findings.add(
                f"compacted away: key {key.decode()} is {found.get(key)}, not {written.get(key)}"
            )
