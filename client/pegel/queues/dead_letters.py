"""Writes the jobs that a worker gives up to a topic."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable
from typing import Protocol

from pegel.admin.admin import Admin
from pegel.config import MAX_BATCH_BYTES
from pegel.errors import AuthorizationError, PegelError, TopicNotFoundError
from pegel.protocol import dead_letters as names
from pegel.queues.job import Headers, Job
from pegel.types import RecordMetadata

# Maximum length of the error in a dead letter, in characters.
ERROR_MAX = 1_000
_TOPIC_NAME_MAX = 249
# A group's own topic keeps each letter until somebody deletes it, and takes any job.
_OWN_TOPIC_SETTINGS = {"retention.ms": -1, "max.message.bytes": MAX_BATCH_BYTES}


class LetterProducer(Protocol):
    """What is needed of a producer."""

    def send(
        self, topic: str, value: bytes | None, *, key: bytes | None, headers: Headers
    ) -> Awaitable[RecordMetadata]: ...

    async def close(self, timeout: float) -> None: ...


def describe_error(error: BaseException) -> str:
    """Format an error like the last line of a traceback."""
    try:
        return f"{type(error).__name__}: {error}".removesuffix(": ")
    except BaseException:  # its ``__str__`` is the user's code
        return type(error).__name__


def describe_failed_send(error: Exception) -> str:
    return f"a record that was sent for the job has failed: {describe_error(error)}"


def letter_headers(job: Job, group: str, error: str, attempts: int) -> Headers:
    """Return Pegel's headers and those that brokers write (KIP-1191), for readers of either."""
    texts = {
        names.ORIGIN: job.origin,
        names.ATTEMPTS: attempts,
        names.TOPIC: job.topic,
        names.PARTITION: job.partition,
        names.OFFSET: job.offset,
        names.GROUP: group,
        names.DELIVERY_COUNT: job.deliveries,
        names.MESSAGE: error[:ERROR_MAX],
        names.ID: job.id,
    }
    return tuple((name, str(text).encode(errors="replace")) for name, text in texts.items())


def default_topic(group: str) -> str:
    """Return the name of a group's own dead-letter topic."""
    return re.sub(r"[^a-zA-Z0-9._-]", "-", f"dlq.{group}")[:_TOPIC_NAME_MAX]


class DeadLetters:
    """The dead-letter topic of one group.

    Args:
        topic: an existing topic; ``None``: the group's own, which the first letter creates.
        new_producer: is called for the first letter.

    Attributes:
        are_left_to_brokers: the group's settings make brokers write a letter for each rejected job.
    """

    def __init__(
        self,
        topic: str | None,
        group: str,
        admin: Admin,
        new_producer: Callable[[], LetterProducer],
    ) -> None:
        self.topic = default_topic(group) if topic is None else topic
        self.is_default = topic is None
        self.are_left_to_brokers = False
        self._group, self._admin = group, admin
        self._new_producer = new_producer
        self._producer: LetterProducer | None = None

    async def write(self, job: Job, error: str, attempts: int) -> None:
        """Write a copy of the job.

        Raises:
            PegelError: the letter may not have been written.
        """
        if self.are_left_to_brokers:
            return
        if self._producer is None:
            self._producer = self._new_producer()
        headers = (*job.headers, *letter_headers(job, self._group, error, attempts))
        try:
            if self.is_default:  # each time, because people delete the topic to clear it
                await self._create_topic()
            await self._producer.send(self.topic, job.value, key=job.key, headers=headers)
        except PegelError as failure:
            failure.add_note(
                f"the job {job.origin} stays in the queue until its dead letter can be written to "
                f"{self.topic!r}; fix that, or name another topic for dead letters"
            )
            raise

    async def _create_topic(self) -> None:
        try:  # first, because the worker may lack the right to create a topic that exists
            await self._admin.describe_topic(self.topic)
        except AuthorizationError:
            pass  # the send fails too, and names the right that the worker needs
        except TopicNotFoundError:
            await self._admin.create_topic(
                self.topic, partitions=1, config=_OWN_TOPIC_SETTINGS, exist_ok=True
            )

    async def close(self, timeout: float) -> None:
        if self._producer is not None:
            await self._producer.close(timeout)
