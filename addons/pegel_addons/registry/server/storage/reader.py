"""Replays the registry's topic into a ``State``."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable

from pegel import (
    AsyncClient,
    AsyncConsumer,
    ConsumerBatch,
    LogTruncationError,
    OffsetOutOfRangeError,
    TopicPartition,
)
from pegel.runtime import Clock
from pegel_addons.registry.server.core.records import UnreadableRecordError, decode
from pegel_addons.registry.server.core.state import State

_log = logging.getLogger("pegel.registry")

# Seconds between looks at the consumer's position, which also moves without a batch: past the
# markers of transactions.
_LOOK_INTERVAL = 0.002
# A reader is trusted for at least this many seconds, or it could never finish on a topic that keeps
# no tombstones.
_TRUST_MIN = 5.0


class TopicReader:
    """Reads committed records when it is asked to. Calls raise PegelError, and can be cancelled.

    Attributes:
        state: never one that is only partly loaded.
        unreadable: records that were skipped, because they are not in Confluent's format.
    """

    def __init__(
        self,
        client: AsyncClient,
        topic: str,
        clock: Clock,
        tombstone_seconds: float,
        on_record: Callable[[int, bytes | None, bytes | None], None] | None = None,
    ) -> None:
        """``on_record`` gets the offset, key and value of each record, also of skipped ones."""
        self._on_record = on_record
        self.state = State()
        self.unreadable = 0
        self._client, self._clock = client, clock
        self._partition = TopicPartition(topic, 0)
        self._trust_seconds = max(_TRUST_MIN, tombstone_seconds / 2)
        self._turn = asyncio.Lock()
        self._consumer: AsyncConsumer[bytes, bytes] | None = None
        self._filling = self.state  # another one while the topic is read from its start
        self._read_at = clock.monotonic()  # when the last successful read began
        self._end_asked_at = float("-inf")  # when the last end that was reached had been asked for
        self._watched = -1
        self._has_seen_watched = False

    def watch(self, offset: int) -> None:
        """Find out whether the record at ``offset``, which is not readable yet, gets committed."""
        self._watched, self._has_seen_watched = offset, False

    @property
    def has_seen_watched(self) -> bool:
        return self._has_seen_watched

    async def read_to_end(self) -> None:
        """Read all that was committed before this call."""
        called_at = self._clock.monotonic()
        async with self._turn:
            if self._end_asked_at > called_at:
                return  # callers that have waited together share one request
            asked_at = self._clock.monotonic()
            consumer = await self._trusted_consumer()
            await self._read(consumer, (await consumer._readable_ends())[self._partition], asked_at)
            self._end_asked_at = asked_at

    async def read_to(self, end: int) -> None:
        """Read all records before the offset ``end``, which the log has just had."""
        asked_at = self._clock.monotonic()
        async with self._turn:
            await self._read(await self._trusted_consumer(), end, asked_at)

    async def _trusted_consumer(self) -> AsyncConsumer[bytes, bytes]:
        # A copy that was paused or cut off for long may have missed tombstones that are gone now.
        is_loaded = self._filling is self.state
        if is_loaded and self._clock.monotonic() - self._read_at > self._trust_seconds:
            await self.close()
        if self._consumer is None:
            self._filling = State()
            self._consumer = self._client.consumer(
                partitions=[self._partition],
                isolation="read_committed",
                offset_reset="none",
                prefetch_bytes=1024 * 1024,
            )
            try:
                await self._consumer.seek_to_beginning()
            except BaseException:
                await self.close()
                raise
        return self._consumer

    async def _read(self, consumer: AsyncConsumer[bytes, bytes], end: int, asked_at: float) -> None:
        try:
            while await consumer.position(self._partition) < end:
                if batch := await consumer.next_batch(timeout=_LOOK_INTERVAL):
                    self._apply(batch)
        except (LogTruncationError, OffsetOutOfRangeError) as error:
            _log.error("%s has lost records, and is read again: %s", self._partition.topic, error)
            await self.close()
            raise
        # Even if the topic has lost an id, this copy does not give it out again.
        self._filling.highest_id = max(self._filling.highest_id, self.state.highest_id)
        self.state, self._read_at = self._filling, asked_at

    def _apply(self, batch: ConsumerBatch[bytes, bytes]) -> None:
        for offset, key, value in zip(batch.offsets, batch.keys, batch.values, strict=True):
            self._has_seen_watched |= offset == self._watched
            if self._on_record is not None:
                self._on_record(offset, key, value)
            try:
                change = decode(key, value)
            except UnreadableRecordError as error:
                self.unreadable += 1
                _log.warning("skipping offset %d of %s: %s", offset, batch.topic, error)
                continue
            if change is not None:
                self._filling.apply(change)

    async def close(self) -> None:
        """The next read begins at the start of the topic."""
        consumer, self._consumer = self._consumer, None
        if consumer is not None:
            await consumer.close()
