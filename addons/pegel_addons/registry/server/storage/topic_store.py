"""Keeps the registry in a topic that several copies write to, with Kafka's own means.

All copies use the same transactional id, and each write is one transaction:

1. Send a NOOP. A producer that is new to the id has fenced the one before, and the coordinator has
   finished that one's transaction. So the NOOP's offset is the end of all that others can commit.
2. Read up to this offset, and decide.
3. Send the records, and commit. That fails if another copy has taken the id in the meantime, for
   example while this one was paused. Then begin again.

So every committed record was decided on all records before it, and no id is given out twice. It
would not do to let all copies write and to ignore the losers on replay: a loser can have the key of
the winner, and compaction would keep the loser. Aborted records do not count in compaction.
"""

from __future__ import annotations

import asyncio
import logging
import random
from collections.abc import Callable
from contextlib import suppress
from typing import TypeVar

from pegel import (
    AsyncClient,
    AsyncProducer,
    AuthenticationError,
    AuthorizationError,
    PegelError,
    RecordTooLargeError,
    UnsupportedVersionError,
)
from pegel.runtime.scheduling.timeouts import time_limit
from pegel_addons.registry.server.core.decisions import Decision
from pegel_addons.registry.server.core.errors import Code, RegistryError
from pegel_addons.registry.server.core.records import NOOP, encode
from pegel_addons.registry.server.core.state import State
from pegel_addons.registry.server.storage.reader import TopicReader

T = TypeVar("T")

_log = logging.getLogger("pegel.registry")

# Seconds that a read waits for the cluster before it is answered from memory.
CATCH_UP_TIMEOUT = 2.0
_FOLLOW_INTERVAL = 1.0
# Seconds for a write with all of its attempts, and for one attempt. That is longer than the
# client's usual time-out, whose error says more.
WRITE_TIMEOUT = 30.0
_ATTEMPT_TIMEOUT = 12.0
# Seconds before the second attempt, at most; it doubles up to the maximum. Pauses are random, or
# copies would keep fencing each other.
_BACKOFF, _BACKOFF_MAX = 0.05, 1.0


class TopicStore:
    """A ``Store``.

    Attributes:
        is_current: whether the last attempt to catch up succeeded.
        retries: attempts to write that failed, mostly because another copy wrote.
    """

    def __init__(
        self, client: AsyncClient, topic: str, reader: TopicReader, rng: random.Random
    ) -> None:
        self.is_current = True
        self.retries = 0
        self._client, self._topic, self._reader, self._rng = client, topic, reader, rng
        self._turn = asyncio.Lock()
        self._producer: AsyncProducer[bytes, bytes] | None = None
        self._failure = "no answer"  # why the last attempt failed

    @property
    def state(self) -> State:
        return self._reader.state

    @property
    def unreadable(self) -> int:
        """Records that were skipped, because they are not in Confluent's format."""
        return self._reader.unreadable

    async def warm_up(self) -> None:
        """Make a new cluster create its topic for transactions now, instead of in the first write.

        Asking about the transactional id does that, and fences nobody.
        """
        with suppress(PegelError):
            await self._client.admin.describe_transactions([self._topic])

    async def follow(self) -> None:
        """Catch up regularly until cancelled, so that memory is recent when the cluster fails."""
        while True:
            await asyncio.sleep(_FOLLOW_INTERVAL)
            await self.catch_up()

    async def catch_up(self) -> bool:
        try:
            async with time_limit(CATCH_UP_TIMEOUT):
                await self._reader.read_to_end()
        except (PegelError, TimeoutError) as error:
            if self.is_current:
                _log.warning("cannot read %s: %s", self._topic, str(error) or "no answer")
            self.is_current = False
            return False
        if not self.is_current:
            _log.info("reading %s again", self._topic)
        self.is_current = True
        return True

    async def write(self, decide: Callable[[State], Decision[T]]) -> T:
        # Most requests register what is already there. These and refusals need no transaction, and
        # do not wait for those of others.
        is_caught_up = await self.catch_up()
        if is_caught_up and not (decision := decide(self.state)).changes:
            return decision.result
        try:
            async with time_limit(WRITE_TIMEOUT), self._turn:
                if is_caught_up and not (decision := decide(self.state)).changes:
                    return decision.result  # a request before it in the queue has done the same
                return await self._write(decide)
        except TimeoutError:
            raise RegistryError(
                Code.TIMEOUT,
                f"The change was not confirmed within {WRITE_TIMEOUT:.0f} s, and may or may not be "
                f"stored: try again. The last attempt to write {self._topic}: {self._failure}",
            ) from None

    async def _write(self, decide: Callable[[State], Decision[T]]) -> T:
        sent: Decision[T] | None = None  # by an earlier attempt, whose commit may have succeeded
        backoff = _BACKOFF
        while True:
            try:
                async with time_limit(_ATTEMPT_TIMEOUT):
                    producer = await self._begin()
                    if sent is not None and self._reader.has_seen_watched:
                        await producer.commit_transaction()
                        return sent.result
                    sent = None
                    try:
                        decision = decide(self.state)
                    except Exception:
                        await producer.commit_transaction()
                        raise
                    end = await self._send(producer, decision)
                    sent = decision
                    await producer.commit_transaction()
                    # Once this copy can read the records, every other one can too.
                    await self._reader.read_to(end)
                    return decision.result
            except (PegelError, TimeoutError) as error:
                await self.close()
                _raise_if_permanent(error, self._topic)
                self._failure = str(error) or "no answer"
                self.retries += 1
            except asyncio.CancelledError:
                await self.close()
                raise
            await asyncio.sleep(self._rng.uniform(0, backoff))
            backoff = min(2 * backoff, _BACKOFF_MAX)

    async def _begin(self) -> AsyncProducer[bytes, bytes]:
        """Begin a transaction, and read all that was committed before it."""
        if self._producer is None:
            self._producer = self._client.producer(
                transactional_id=self._topic, transaction_timeout=2 * _ATTEMPT_TIMEOUT
            )
        await self._producer.begin_transaction()
        noop = await self._producer.send(self._topic, NOOP.value, key=NOOP.key, partition=0)
        await self._reader.read_to(noop.offset)
        return self._producer

    async def _send(self, producer: AsyncProducer[bytes, bytes], decision: Decision[T]) -> int:
        """Returns the offset after the last record."""
        last = -1
        if decision.changes:
            keys, values = zip(*map(encode, decision.changes), strict=True)
            sent = await producer.send_many(self._topic, values, keys=keys, partition=0)
            last = max(each.first_offset + each.count for each in sent.ranges) - 1
        self._reader.watch(last)
        return last + 1

    async def close(self) -> None:
        """Drop the producer. The next one, here or in another copy, ends its transaction."""
        producer, self._producer = self._producer, None
        if producer is not None:
            with suppress(PegelError):
                await producer.close(timeout=0)


def _raise_if_permanent(error: Exception, topic: str) -> None:
    if isinstance(error, RecordTooLargeError):
        raise RegistryError(
            Code.TOO_LARGE, f"The schema is larger than max.message.bytes of {topic} allows."
        ) from None
    if isinstance(error, AuthorizationError | AuthenticationError | UnsupportedVersionError):
        raise RegistryError(Code.STORE_FAILED, f"The registry cannot write: {error}") from None
