"""A job, which is one record of a queue, and its outcome."""

from __future__ import annotations

import logging
import uuid
from dataclasses import dataclass, field
from enum import IntEnum
from typing import Any, Generic

from pegel.protocol.dead_letters import JOB_ID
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
    """A record that a broker has locked for this worker.

    Attributes:
        deliveries: how often the job has been delivered, including this time.
        outcome: what the broker is told when the loop comes back for the next job.
        is_accepted: ``accept`` was called.
        is_settled: the outcome is final, and cannot be changed any more.
        reason: what was passed to ``reject``.
        id: a key for idempotence. No other job has the same id, even after the topic is created
            again. The id stays the same for each delivery, and when the job's dead letter is sent
            back.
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
    reason: str = field(default="", repr=False)
    id: str = field(default="", repr=False)
    is_accepted: bool = field(default=False, repr=False)

    def __post_init__(self) -> None:
        if self.id:
            return
        self.id = job_id(self.topic_id, self.partition, self.offset, self.headers)
        if self.headers:  # a handler that copies the headers must not give its id to another job
            self.headers = tuple(header for header in self.headers if header[0] != JOB_ID)

    @property
    def origin(self) -> str:
        """The job's position, such as ``jobs-0@17``. Use ``id`` to detect a job that runs twice."""
        return f"{self.topic}-{self.partition}@{self.offset}"

    def accept(self) -> None:
        """Mark the job as done; call this before you leave a loop over a queue with ``break``."""
        self._choose(Outcome.ACCEPT)
        self.is_accepted = self.outcome is Outcome.ACCEPT

    def release(self) -> None:
        """Return the job to the queue, so that this or another worker gets it again."""
        self._choose(Outcome.RELEASE)

    def reject(self, reason: str = "") -> None:
        """Give up on the job for good; it goes to the dead-letter topic.

        Args:
            reason: the error in the dead letter, in the log and in ``pegel groups describe``.
        """
        if not self.is_settled:
            self.reason = str(reason)
        self._choose(Outcome.REJECT)

    def _choose(self, outcome: Outcome) -> None:
        if not self.is_settled:
            self.outcome = outcome
        elif outcome is not self.outcome:
            _log.error(
                "%s() comes too late for the job %s, and has no effect: the worker has moved on, "
                "and told the broker to %s it. Do not hand jobs to other tasks or threads; "
                "client.work(…, concurrency=8) runs several at a time",
                outcome.name.lower(),
                self.origin,
                self.outcome.name.lower(),
            )


def job_id(topic_id: uuid.UUID | str, partition: int, offset: int, headers: Headers) -> str:
    """Return a record's ``Job.id``; a resent dead letter has the original id in a header."""
    for name, value in headers:
        if name == JOB_ID and value:
            return value.decode(errors="replace")
    return f"{topic_id}-{partition}-{offset}"


def describe_outcome(job: Job[Any]) -> str:
    """The error of a job that its worker has rejected or released."""
    if job.outcome is Outcome.REJECT:
        return job.reason or "the worker rejected it"
    return "the worker released it"
