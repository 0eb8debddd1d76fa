"""The processor time of a request by stack, and the kind of work that each stack does."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from pegel_bench.probes.sampled import THREADS

# Directories of the source, or functions in them, and what they do.
PARTS = {
    "protocol/framing.py:write": "sending",
    "protocol": "requests, answers",
    "network": "connections",
    "handlers": "handlers",
    "record": "records",
    "log": "the log",
    "replication": "replicas",
    THREADS: "threads: files",
}
LOOP, OTHER = "event loop", "all else"


@dataclass(frozen=True, slots=True)
class Profile:
    """For one acks mode and one role: microseconds per request, by stack.

    ``least``: the minimum to move and store the same bytes, see ``bare``.
    """

    acks: str
    role: str
    stacks: dict[tuple[str, ...], float]
    least: float = 0.0

    def parts(self) -> dict[str, float]:
        """By type of work, the most expensive first."""
        found: Counter[str] = Counter()
        for stack, cost in self.stacks.items():
            found[part_of(stack)] += cost  # type: ignore[assignment]
        return dict(found.most_common())


def part_of(stack: Sequence[str]) -> str:
    """The work that a stack belongs to: decided by the innermost function that has a part."""
    if not stack:
        return LOOP
    for name in reversed(stack):
        part = PARTS.get(name) or PARTS.get(name.partition("/")[0])
        if part is not None:
            return part
    return OTHER
