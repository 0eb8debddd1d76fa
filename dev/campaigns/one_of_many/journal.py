"""What the copies write, and what must be true of it. Pure."""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import NamedTuple

TOPIC, LOCK = "runs", "cron"
# Of each run.
STEPS = 5


class Entry(NamedTuple):
    """One record: a step of a run; -1 when an owner begins, and does not know yet what is next."""

    token: int
    worker: str
    run: int
    step: int

    def to_bytes(self) -> bytes:
        return json.dumps(self).encode()

    @staticmethod
    def from_bytes(value: bytes | None) -> Entry:
        assert value is not None
        return Entry(*json.loads(value))


class Journal:
    """The topic up to ``end``; ``next`` is the first step that nobody has done."""

    def __init__(self) -> None:
        self.end = 0
        self.next = (0, 0)

    def add(self, entry: Entry) -> None:
        self.end += 1
        if entry.step >= 0:
            self.next = after(entry.run, entry.step)


def after(run: int, step: int) -> tuple[int, int]:
    return (run, step + 1) if step + 1 < STEPS else (run + 1, 0)


class Verdict(NamedTuple):
    """``taken_up``: runs that were cut short and went on with another owner."""

    owners: int
    runs: int
    taken_up: int


def judge(entries: Iterable[Entry]) -> Verdict:
    """Raises AssertionError: two were at it at once, or a step is missing, late or done twice."""
    workers: dict[int, str] = {}
    token, expected, taken_up, last_step_by = 0, (0, 0), 0, 0
    for entry in entries:
        assert entry.token >= token, f"written after the next owner had begun: {entry}"
        assert workers.setdefault(entry.token, entry.worker) == entry.worker, f"two owners: {entry}"
        token = entry.token
        if entry.step < 0:
            continue
        assert (entry.run, entry.step) == expected, f"expected {expected}: {entry}"
        taken_up += entry.step > 0 and last_step_by != token
        last_step_by = token
        expected = after(*expected)
    return Verdict(len(workers), expected[0], taken_up)
