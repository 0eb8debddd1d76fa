"""Writes the jobs that a worker gives up to a topic."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from typing import Protocol

from pegel.addons.queues.job import Headers, Job
from pegel.errors import RecordTooLargeError
from pegel.protocol import dead_letters as names
from pegel.types import RecordMetadata

_log = logging.getLogger("pegel.consumer")

# Maximum length of the error in a dead letter, in characters.
ERROR_MAX = 1_000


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


class DeadLetters:
    """The dead-letter topic of one group; ``new_producer`` is called for the first letter."""

    def __init__(self, topic: str, group: str, new_producer: Callable[[], LetterProducer]) -> None:
        self.topic = topic
        self._group = group
        self._new_producer = new_producer
        self._producer: LetterProducer | None = None

    async def write(self, job: Job, error: str, attempts: int) -> None:
        """Write a copy of the job or, if that is too large, a letter with only its position.

        Raises:
            PegelError: the letter may not have been written.
        """
        if self._producer is None:
            self._producer = self._new_producer()
        send = self._producer.send
        headers = letter_headers(job, self._group, error, attempts)
        try:
            await send(self.topic, job.value, key=job.key, headers=(*job.headers, *headers))
        except RecordTooLargeError:
            await send(self.topic, None, key=None, headers=headers)
            _log.warning(
                "the job %s is too large for %r, so its dead letter only says where it is. Raise "
                "max.message.bytes of that topic to get copies of such jobs",
                job.origin,
                self.topic,
            )

    async def close(self, timeout: float) -> None:
        if self._producer is not None:
            await self._producer.close(timeout)
