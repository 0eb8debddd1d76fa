"""Finds what an application has noticed, and what only today's source makes it notice. Pure.

An application prints ``written KEY``, ``read KEY OFFSET``, ``assigned`` and ``error STEP NAME``.
Other lines are its library's log.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

READ_AGAIN, WRITTEN_TWICE, REBALANCE = "read again", "written twice", "rebalance"
# librdkafka does not repeat a query that reaches the former leader. Apache Kafka refuses it too.
ASKED_FORMER_LEADER = "end offset NOT_LEADER_FOR_PARTITION"
# Once all brokers are down, librdkafka discards them and bootstraps again. A query that is under
# way fails with either name, depending on whether its connection or its broker goes first.
_SYNONYMS = {"end offset _DESTROY_BROKER": "end offset _TRANSPORT"}


class Symptom(NamedTuple):
    event: str
    client: str
    kind: str

    def __str__(self) -> str:
        return f"{self.event}, {self.client}: {self.kind}"


class Journal:
    """The keys that one application has ``written`` and ``read``, and what it has ``noticed``."""

    def __init__(self) -> None:
        self.written: set[str] = set()
        self.read: dict[str, set[str]] = {}  # with the offsets
        self.noticed: Counter[str] = Counter()
        self.expects_assignment = True
        self.expected_leader_moves = 0
        self._position = 0

    def follow(self, output: str) -> None:
        """Take the complete lines that are new in the application's whole output."""
        start, self._position = self._position, output.rfind("\n") + 1
        for line in output[start : self._position].splitlines():
            match line.split():
                case ["written", key]:
                    self.written.add(key)
                case ["read", key, offset]:
                    if offsets := self.read.setdefault(key, set()):
                        self.noticed[READ_AGAIN if offset in offsets else WRITTEN_TWICE] += 1
                    offsets.add(offset)
                case ["assigned"]:
                    if not self.expects_assignment:
                        self.noticed[REBALANCE] += 1
                    self.expects_assignment = False
                case ["error", *words]:
                    kind = " ".join(words)
                    self.noticed[_SYNONYMS.get(kind, kind)] += 1

    def end_event(self) -> Counter[str]:
        """Return what was noticed during an event, except one refused query for each move."""
        noticed = self.noticed - Counter({ASKED_FORMER_LEADER: self.expected_leader_moves})
        self.noticed, self.expected_leader_moves = Counter(), 0
        return noticed


def new_symptoms(
    days: Sequence[set[Symptom]], earlier_days: Sequence[set[Symptom]]
) -> dict[Symptom, int]:
    """The symptoms that the earlier release never had, each with its number of days."""
    known = set[Symptom]().union(*earlier_days)
    return dict(Counter(one for day in days for one in sorted(day - known)))
