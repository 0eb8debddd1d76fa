"""The partitions that a consumer reads: the position of each, and what it needs next. Pure.

A partition first needs an offset (found by time), then, after each leader change, a check that the
new leader's log still contains what was read (KIP-320). Only then is it fetched.
"""

from __future__ import annotations

import itertools
import uuid
from collections.abc import Iterable, Mapping

from pegel.errors import PegelError
from pegel.types import TopicPartition

UNKNOWN = -1
# Never reused, even if a partition is revoked and assigned again: responses still on their way must
# not be mistaken for current ones.
_generations = itertools.count(1)


class PartitionState:
    """The position and fetch state of one partition that the consumer reads.

    Attributes:
        fetch_offset: next offset to request from the broker; ``UNKNOWN`` until a reset is done.
        position: next offset to return to the reader; lags ``fetch_offset`` by what is buffered.
        reset_time: time whose offset must be looked up; ``None`` if none is needed.
        reset_from: the position that the log no longer has, during the look-up of a new one.
        fetched_turn: increases with each response with data, over all partitions.
        fetched_epoch: leader epoch of the last batch fetched.
        checked_epoch: leader epoch in which the position was last known to be valid.
        position_epoch: leader epoch of the last batch returned to the reader.
        generation: changes with each seek.
        fetch_generation: changes when the data fetched so far is of no use any more: with each
            seek, and when the data of a paused partition is dropped to save memory.
        max_bytes: of one response; grows when a batch is larger.
        known_leader_epoch: newest epoch whose leader is known; a newer one ends the back-off, once.
        stopped: why it is not fetched until a seek or resume; ``None`` if it is.
        read_replica: node to fetch from instead of the leader (KIP-392), for a limited time.
    """

    __slots__ = (
        "attempts",
        "buffered_bytes",
        "checked_epoch",
        "fetch_generation",
        "fetch_offset",
        "fetched_epoch",
        "fetched_turn",
        "generation",
        "high_watermark",
        "known_leader_epoch",
        "last_stable_offset",
        "log_start_offset",
        "looking_up",
        "max_bytes",
        "paused",
        "position",
        "position_epoch",
        "read_replica",
        "read_replica_until",
        "reset_from",
        "reset_time",
        "retry_at",
        "stopped",
        "topic_partition",
    )

    def __init__(
        self, topic_partition: TopicPartition, reset_time: int | None, max_bytes: int
    ) -> None:
        self.topic_partition = topic_partition
        self.fetch_offset = UNKNOWN
        self.position = UNKNOWN
        self.position_epoch = UNKNOWN
        self.reset_time = reset_time
        self.reset_from = UNKNOWN
        self.looking_up = False
        self.fetched_turn = 0
        self.fetched_epoch = UNKNOWN
        self.checked_epoch = UNKNOWN
        self.known_leader_epoch = UNKNOWN
        self.generation = self.fetch_generation = next(_generations)
        self.buffered_bytes = 0
        self.max_bytes = max_bytes
        self.paused = False
        self.stopped: PegelError | None = None
        self.high_watermark = UNKNOWN
        self.last_stable_offset = UNKNOWN
        self.log_start_offset = UNKNOWN
        self.attempts = 0
        self.retry_at = 0.0
        self.read_replica = UNKNOWN
        self.read_replica_until = 0.0

    @property
    def needs_start(self) -> bool:
        """Whether neither the group nor the program has said yet where reading starts."""
        return self.position == UNKNOWN and self.reset_time is None and self.stopped is None

    @property
    def has_unread(self) -> bool:
        """Whether fetched records wait for the reader, or the reader is still processing some."""
        return self.buffered_bytes > 0

    @property
    def is_held_up(self) -> bool:
        """Whether the reader has come to the first record of an open transaction."""
        return 0 <= self.last_stable_offset <= self.position < self.high_watermark

    @property
    def readable(self) -> int:
        """How many fetched offsets wait for the reader; some of them may have no record."""
        return 0 if self.paused else self.fetch_offset - self.position

    def seek(self, offset: int, epoch: int = UNKNOWN) -> None:
        """Continue reading from ``offset``; ``epoch``: that of the record before it, if known."""
        assert offset >= 0
        self.generation = self.fetch_generation = next(_generations)
        self.fetch_offset = self.position = offset
        self.fetched_epoch = self.position_epoch = epoch
        self.reset_time = None
        self.stopped = None
        self.retry_at = 0.0
        self.attempts = 0

    def request_reset(self, time: int, reset_from: int = UNKNOWN) -> None:
        """Look up the offset for ``time``, which is ``EARLIEST`` or ``LATEST``."""
        self.generation = self.fetch_generation = next(_generations)
        self.fetch_offset = self.position = UNKNOWN
        self.fetched_epoch = self.position_epoch = UNKNOWN
        self.reset_time, self.reset_from = time, reset_from
        self.stopped = None
        self.retry_at = 0.0

    def fetch_again(self) -> None:
        """Forget what was fetched but not returned; the position stays the same."""
        assert self.position != UNKNOWN
        self.fetch_generation = next(_generations)
        self.fetch_offset, self.fetched_epoch = self.position, self.position_epoch

    def needs_check(self, leader_epoch: int) -> bool:
        """Whether the leader has changed since the position was last known to be in its log.

        If the epoch of the record before the position is unknown, there is nothing to check.
        """
        if leader_epoch <= self.checked_epoch:
            return False
        if self.fetched_epoch in {UNKNOWN, leader_epoch}:
            self.checked_epoch = leader_epoch
            return False
        return True

    def on_fetched(self, next_offset: int, epoch: int, size: int) -> None:
        assert next_offset >= self.fetch_offset
        self.fetch_offset = next_offset
        self.fetched_epoch = epoch
        self.fetched_turn = next(_generations)
        self.checked_epoch = max(self.checked_epoch, epoch)
        self.buffered_bytes += size
        self.attempts = 0

    def on_trouble(self, now: float, pause: float) -> None:
        self.attempts += 1
        self.retry_at = now + pause
        self.read_replica = UNKNOWN

    def truncation(self, end_epoch: int, end_offset: int) -> int | None:
        """What a leader's response about ``fetched_epoch`` means.

        Returns ``None`` if the position is valid, otherwise the offset at which the logs diverge
        (``UNKNOWN`` if the leader cannot tell).
        """
        if UNKNOWN in {end_epoch, end_offset}:
            return UNKNOWN
        if end_offset < self.fetch_offset:
            return end_offset
        return None


class Subscription:
    """The partitions that are read, in a fixed order."""

    def __init__(self, max_bytes: int) -> None:
        self._max_bytes = max_bytes
        self.states: dict[TopicPartition, PartitionState] = {}
        # Those that the group has taken away. It may do so at any moment in which no batch is being
        # processed, so a program that still names one of them has made no mistake.
        self.revoked: set[TopicPartition] = set()
        # For each topic, the partitions that have been read at any time.
        self.topics: dict[str, set[TopicPartition]] = {}
        # The topics that the positions belong to. A commit keeps this mapping while it waits, so
        # the mapping is replaced and never changed.
        self.topic_ids: Mapping[str, uuid.UUID] = {}

    def add(self, partitions: Iterable[TopicPartition], reset_time: int | None) -> None:
        """Read these partitions as well, from ``reset_time``; ``None``: a seek will follow."""
        for tp in partitions:
            if tp not in self.states:
                self.states[tp] = PartitionState(tp, reset_time, self._max_bytes)
                self.revoked.discard(tp)
                self.topics.setdefault(tp.topic, set()).add(tp)

    def revoke(self, tp: TopicPartition) -> None:
        """As ``remove``, because the group decided so."""
        self.remove(tp)
        self.revoked.add(tp)

    def remove(self, tp: TopicPartition) -> None:
        state = self.states.pop(tp, None)
        if state is not None:
            state.generation = state.fetch_generation = next(_generations)
