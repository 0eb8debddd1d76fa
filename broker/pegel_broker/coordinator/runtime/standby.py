"""Keeps a state machine ready on every replica, so that a new coordinator answers at once.

A standby replays what is committed in the local log, about once a second. It takes no requests and
has no timers. When its broker becomes the leader, only the records since the latest catch-up are
left to replay, however large the state is.

A whole log is replayed only when a standby starts or starts over, as after a restart of the broker.
To keep the logs short, their active segments are rolled early, because the log cleaner compacts
only closed segments.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from typing import Generic, Protocol, TypeVar

from pegel.runtime import Clock
from pegel.runtime.scheduling.ticks import TICK, next_tick
from pegel_broker.coordinator.runtime import replaying
from pegel_broker.coordinator.runtime.effects import StateMachine

_log = logging.getLogger("pegel.broker")

# All standbys catch up with their logs at this interval, in seconds.
INTERVAL = 2 * TICK
# Seconds until a standby tries again if its log could not be replayed.
RETRY = 60.0
# A standby that is at most this many records behind does not count as loading. A new coordinator
# can replay that many records without a noticeable wait.
FEW_RECORDS = 1_000

S = TypeVar("S", bound=StateMachine)


class LocalLog(Protocol):
    """This broker's replica of one partition of an internal topic, as leader or as follower."""

    @property
    def start_offset(self) -> int: ...

    @property
    def high_watermark(self) -> int: ...

    async def read(self, offset: int, max_bytes: int) -> tuple[list[memoryview], int]:
        """See ``CoordinatorLog.read``."""
        ...

    def epoch_at(self, offset: int) -> int | None:
        """Return the leader epoch of the record at ``offset``.

        Returns None if the offset is not in the log, or is being truncated.
        """
        ...

    def may_have_lost_tombstones(self, offset: int, seconds: float) -> bool:
        """Whether compaction may have dropped tombstones at or after ``offset``.

        Only recent compactions count; the argument ``seconds`` says how far to look back.
        """
        ...

    def roll_if_large(self, now_ms: int) -> None:
        """Close the active segment if it is large enough to be worth compacting."""
        ...


class Standby(Generic[S]):
    """A state machine that has replayed ``log`` up to ``offset``.

    Attributes:
        is_preferred: whether this broker is the preferred leader of the partition.
        is_taken: whether the standby has handed its state machine to the coordinator.
        retry_at: if replaying has failed, the earliest time at which to try again; otherwise None.
    """

    def __init__(self, log: LocalLog, clock: Clock, make: Callable[[], S]) -> None:
        self.log = log
        self.is_preferred = False
        self.is_taken = False
        self.retry_at: float | None = None
        self._clock = clock
        self._make = make
        self._replaying = asyncio.Lock()
        self._start_over()

    def _start_over(self) -> None:
        self.machine = self._make()
        self.offset = self.log.start_offset
        # ``_epoch`` is the leader epoch of the most recently replayed record. ``_caught_up_at`` is
        # the most recent time at which this standby had replayed all committed records.
        self._epoch: int | None = None
        self._caught_up_at: float | None = None

    @property
    def is_loading(self) -> bool:
        """Whether the standby is still loading.

        A standby that has not yet caught up for the first time counts as loading if it is far
        behind or if its replay has failed.
        """
        if self.is_taken or self._caught_up_at is not None:
            return False
        return self.retry_at is not None or self.log.high_watermark - self.offset > FEW_RECORDS

    def _is_outdated(self) -> bool:
        """Whether the log no longer matches what this standby has replayed.

        Even committed records can be truncated after an unclean election, or when the only in-sync
        replica has lost its page cache. The standby detects such a truncation by comparing leader
        epochs, just as replicas do (KIP-101).
        """
        if self._epoch is None:
            return self.offset != self.log.start_offset
        if self.log.epoch_at(self.offset - 1) != self._epoch:
            return True
        return self._caught_up_at is not None and self.log.may_have_lost_tombstones(
            self.offset, self._clock.monotonic() - self._caught_up_at
        )

    async def step(self, end_offset: int) -> bool:
        """Replay the next chunk below ``end_offset``, and return whether one was replayed.

        Returns False if the standby has caught up, if the coordinator has taken the state machine,
        or if the log was truncated during the read.

        Raises:
            Exception: the log cannot be read or replayed. The standby starts over.
        """
        if self.is_taken:
            return False
        if self._is_outdated():
            self._start_over()
        if self.offset >= min(end_offset, self.log.high_watermark):
            self._caught_up_at, self.retry_at = self._clock.monotonic(), None
            return False
        async with self._replaying:
            try:
                # The coordinator may have got the lock first.
                return not self.is_taken and await self._replay_chunk()
            except Exception:
                was_truncated = self._is_outdated() or self.offset >= self.log.high_watermark
                self._start_over()
                if was_truncated:
                    return False
                raise

    async def _replay_chunk(self) -> bool:
        """Replay the next chunk; return False if the log was truncated during the read."""
        pieces, offset = await self.log.read(self.offset, replaying.LOAD_CHUNK_BYTES)
        epoch = self.log.epoch_at(offset - 1)
        if epoch is None or self._is_outdated():
            return False
        await replaying.replay_batches(self.machine, pieces)
        self.offset, self._epoch = offset, epoch
        return True

    async def take(self) -> tuple[S, int]:
        """Hand the state machine to the coordinator, with the offset at which replay continues."""
        async with self._replaying:
            if self._is_outdated():
                self._start_over()
            self.is_taken = True
            return self.machine, self.offset

    def resume(self) -> None:
        """Become a standby again, because this broker is no longer the coordinator.

        The coordinator's state machine cannot be reused, because it may have changes that are not
        committed.
        """
        if self.is_taken:
            self.is_taken = False
            self._start_over()


class Standbys(Generic[S]):
    """The standbys of one internal topic, keyed by partition.

    The standbys pause while ``is_busy()`` is true.
    """

    def __init__(
        self, topic: str, clock: Clock, make: Callable[[int], S], is_busy: Callable[[], bool]
    ) -> None:
        self._topic = topic
        self._clock = clock
        self._make = make
        self._is_busy = is_busy
        self._standbys: dict[int, Standby[S]] = {}
        self._task: asyncio.Task[None] | None = None

    def get(self, partition: int) -> Standby[S] | None:
        return self._standbys.get(partition)

    def partitions(self) -> list[int]:
        return sorted(self._standbys)

    def loading(self) -> list[int]:
        """Return the partitions whose clients would have to wait if this broker took over now."""
        return [partition for partition, one in self._standbys.items() if one.is_loading]

    def add(self, partition: int, log: LocalLog) -> Standby[S]:
        """Start a standby for a partition of which this broker has a replica."""
        standby = Standby(log, self._clock, lambda: self._make(partition))
        self._standbys[partition] = standby
        if self._task is None:
            self._task = asyncio.create_task(self._run(), name=f"standbys of {self._topic}")
        return standby

    def remove(self, partition: int) -> None:
        del self._standbys[partition]

    async def close(self) -> None:
        self._standbys.clear()
        if self._task is not None:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)

    async def _run(self) -> None:
        while True:
            now = self._clock.monotonic()
            await asyncio.sleep(next_tick(now, INTERVAL) - now)
            # Begin with the partitions for which this broker is the preferred leader. After a
            # restart, the broker becomes their leader again only once their standbys have loaded.
            for partition in sorted(self._standbys, key=self._priority):
                await self._catch_up(partition)

    def _priority(self, partition: int) -> tuple[bool, int]:
        return not self._standbys[partition].is_preferred, partition

    async def _catch_up(self, partition: int) -> None:
        standby = self._standbys.get(partition)
        if standby is None or self._is_busy():
            return
        if standby.retry_at is not None and self._clock.monotonic() < standby.retry_at:
            return
        end_offset = standby.log.high_watermark
        try:
            while await standby.step(end_offset):
                await asyncio.sleep(0)
                if self._is_busy() or self.get(partition) is not standby:
                    return
            standby.log.roll_if_large(self._clock.wall_ms())
        except Exception as error:
            standby.retry_at = self._clock.monotonic() + RETRY
            if self.get(partition) is standby:
                _log.warning(
                    "cannot replay %s-%d as a standby coordinator: %s",
                    self._topic,
                    partition,
                    error,
                )
