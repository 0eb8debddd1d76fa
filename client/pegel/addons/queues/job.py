"""One record of a queue, and what is to become of it."""

from __future__ import annotations

import logging
import uuid
from dataclasses import dataclass, field
from enum import IntEnum
from typing import Generic

from pegel.types import V

_log = logging.getLogger("pegel.consumer")

Headers = tuple[tuple[str, bytes | None], ...]


class Outcome(IntEnum):
    """What a worker tells the broker about a job; the numbers are those of the protocol.

    ``GAP``: there is no record at this offset.
    """

    GAP = 0
    ACCEPT = 1
    RELEASE = 2
    REJECT = 3
    RENEW = 4


@dataclass(slots=True, eq=False)
class Job(Generic[V]):
    """A record that nobody else works on.

    Attributes:
        deliveries: how often it has been delivered, including this time.
        outcome: what the broker is told when the loop comes back for the next job.
        is_settled: that has happened, and the outcome cannot be changed any more.
    """

    topic: str
    topic_id: uuid.UUID = field(repr=False)
    partition: int
    offset: int
    timestamp: int
    key: bytes | None
    value: V | None
    headers: Headers
    deliveries: int
    outcome: Outcome = field(default=Outcome.ACCEPT, repr=False)
    is_settled: bool = field(default=False, repr=False)

    @property
    def origin(self) -> str:
        """Where it is, such as ``jobs-0@17``: the same for each delivery, and for no other job."""
        return f"{self.topic}-{self.partition}@{self.offset}"

    def release(self) -> None:
        """Give it back: another worker, or this one, gets it again."""
        self._choose(Outcome.RELEASE)

    def reject(self) -> None:
        """Nobody gets it again. If the queue has a topic for dead letters, it goes there."""
        self._choose(Outcome.REJECT)

    def _choose(self, outcome: Outcome) -> None:
        if not self.is_settled:
            self.outcome = outcome
        elif outcome is not self.outcome:
            _log.error(
                "%s() comes too late for the job %s, and has no effect: the worker has gone on, "
                "and told the broker to %s it. Do not hand jobs to other tasks or threads; "
                "client.work(…, concurrency=8) runs several at a time",
                outcome.name.lower(),
                self.origin,
                self.outcome.name.lower(),
            )
