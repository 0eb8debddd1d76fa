"""The log cleaner: compacts logs in the background, in turns.

In each round, every log that needs it gets one pass, the dirtiest first. A pass over a large log
takes minutes or hours, so it pauses once per interval to let small logs have a pass, such as those
of ``__consumer_offsets``. A part of the memory for keys is reserved for these small logs.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import pairwise
from types import MappingProxyType
from typing import TypeVar

from pegel.runtime import World
from pegel.runtime.disks.disk import DiskQueue
from pegel.runtime.disks.retry import is_temporary
from pegel.runtime.scheduling.timeouts import time_limit
from pegel_broker.log.checking.segment_check import SegmentCheck
from pegel_broker.log.compaction import decisions
from pegel_broker.log.compaction.compaction_pass import CompactionPass, GivenUpError, Step
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.expiry import Jumps
from pegel_broker.log.manager.log_manager import LogManager
from pegel_broker.log.partition_log import PartitionLog
from pegel_broker.log.producers.aborted_transactions import entries_from
from pegel_broker.log.segments.segment import Segment
from pegel_broker.log.stats import TopicStats

_log = logging.getLogger("pegel.broker")
T = TypeVar("T")

# A compaction pass collects a log's keys in a limited amount of memory. An eighth of that memory is
# reserved for compacting small logs.
RESERVED_SHARE = 8
# A log counts as small only if its size is below this multiple of the memory for keys. Such a log
# needs few passes, even if all its keys differ.
SMALL_MULTIPLE = 2
# Seconds until a log is tried again after an unexpected error.
RETRY_AFTER = 600.0
# Compaction counts as behind once it has used this many seconds of processor time without running
# out of work.
BEHIND_AFTER = 1.0
# While compaction waits for other work, it checks this often (in seconds) whether it may continue.
WAIT_CHECK = 0.25


def _always(_topic: str, _partition: int) -> bool:
    return True


class Cleaner:
    """Compacts logs with the policy ``compact``.

    ``all_in_sync(topic, partition)`` returns whether no replica lacks a tombstone. ``table_bytes``
    returns the current limit on the memory for keys, ``bytes_per_second`` returns the limit for
    reading and writing, and ``interval`` returns the seconds between two checks for work.
    ``topic_stats`` has the counters of each topic; topics without an entry are not counted.
    ``expiry_ms`` returns the time that decides which records are old enough to be removed,
    and ``jumps`` the jumps of the clock that this time leaves out.

    Compaction pauses while ``must_wait()`` is true. That is the case when clients are waiting for
    other work, which would be slowed down by sharing the GIL with compaction.
    """

    def __init__(
        self,
        world: World,
        logs: LogManager,
        all_in_sync: Callable[[str, int], bool] = _always,
        *,
        table_bytes: Callable[[], int] = lambda: decisions.TABLE_BYTES,
        interval: Callable[[], float] = lambda: math.inf,
        bytes_per_second: Callable[[], float] = lambda: math.inf,
        topic_stats: Mapping[str, TopicStats] = MappingProxyType({}),
        must_wait: Callable[[], bool] = lambda: False,
        expiry_ms: Callable[[], int] | None = None,
        jumps: Callable[[], Jumps] = Jumps,
    ) -> None:
        self._world = world
        self._logs = logs
        self._configs_changed = asyncio.Event()
        self._all_in_sync = all_in_sync
        self._table_bytes = table_bytes
        self._interval = interval
        self._bytes_per_second = bytes_per_second
        self._topic_stats = topic_stats
        self._must_wait = must_wait
        self._jumps = jumps
        self._expiry_ms = expiry_ms or world.clock.wall_ms
        self._queue: DiskQueue | None = None
        self._began_ms = world.clock.wall_ms()
        # In each round, every log that needs compaction gets one pass. This queue holds the logs
        # that are still waiting for their pass in the current round.
        self._round: deque[PartitionLog] = deque()
        # A long pass is interrupted once per interval, so that smaller logs can be compacted. This
        # is the time from which that interval is counted. It is set when a round begins, and after
        # each interruption.
        self._turn_at = 0.0
        # This maps each log whose compaction failed unexpectedly to the time of the failure.
        self._failed_at: dict[PartitionLog, float] = {}
        # Processor time that compaction has used since it last had nothing to do.
        self._used = 0.0
        # The processor time that the event loop's thread had used when the previous step ended.
        self._loop_time = 0.0

    async def run(self) -> None:
        """Runs until cancelled."""
        while True:
            await self._pause(self._interval)
            self.roll_overdue()
            self._used = 0.0
            while await self.clean_dirtiest():
                pass

    async def _pause(self, interval: Callable[[], float]) -> None:
        now = self._world.clock.monotonic
        began = now()
        while (left := began + interval() - now()) > 0:
            self._configs_changed.clear()
            with suppress(TimeoutError):
                async with time_limit(left):
                    await self._configs_changed.wait()

    def on_configs_changed(self) -> None:
        """Wake the cleaner from any pause, so that it reads its interval and limits again."""
        self._configs_changed.set()

    def close(self) -> None:
        if self._queue is not None:
            self._queue.close()

    def roll_overdue(self) -> None:
        """Close active segments whose first record is older than ``max.compaction.lag.ms``.

        Apache Kafka closes such a segment only at the next append. Under that rule, a log without
        appends would forever keep records that compaction should have removed.
        """
        now_ms = self._world.clock.wall_ms()
        for log in filter(_may_compact, self._logs.logs()):
            active = log.segments[-1]
            if (
                active.size
                and now_ms - self._first_write(active) > log.config.max_compaction_lag_ms
            ):
                log.roll(now_ms)

    def _first_write(self, active: Segment) -> int:
        """Return when the first record was written to the segment, in ms.

        If the segment was created since this process started, the result is never earlier than the
        segment's creation time, even if the record's timestamp is older. Otherwise a log that is
        receiving records with old timestamps would get a new segment at every check.
        """
        stamp, made = active.first_timestamp, active.created_ms
        if not 0 <= stamp <= self._world.clock.wall_ms():
            return made
        return max(stamp, made) if made > self._began_ms else stamp

    async def clean_dirtiest(self) -> bool:
        """Compact the dirtiest log that has not had a pass in this round.

        Returns False if no log needs compaction, or if the pass lacked disk space, memory or file
        descriptors. Whenever the result is False, the cleaner waits for one interval before it
        continues with the next log.
        """
        while self._round and self._dirty_ratio_if_due(self._round[0]) is None:
            self._round.popleft()
        if not self._round:
            self._round.extend(self._due())
            self._turn_at = self._world.clock.monotonic()
        return bool(self._round) and await self.clean(self._round.popleft())

    async def clean(self, log: PartitionLog) -> bool:
        """Run one pass over this log, even if none is due.

        Returns False if the pass lacked disk space, memory or file descriptors.
        """
        table_bytes = self._table_bytes()
        reserved = table_bytes // RESERVED_SHARE
        return await self._run_pass(log, table_bytes - reserved, self._giving_way(log, table_bytes))

    def _giving_way(self, log: PartitionLog, table_bytes: int) -> Step:
        """Return a ``Step`` for a pass over ``log``. Between steps, small logs may be compacted."""
        clock = self._world.clock

        async def step(call: Callable[[], T], size: int = 0) -> T:
            began = clock.monotonic()
            if began - self._turn_at >= self._interval():
                self.roll_overdue()
                small_bytes = min(SMALL_MULTIPLE * table_bytes, _closed_bytes(log))
                for other in self._due():
                    if other is not log and _closed_bytes(other) < small_bytes:
                        await self._run_pass(other, table_bytes // RESERVED_SHARE, self._step)
                # Postpone the next interruption by the time that this interruption took. That way,
                # the small logs together never get more than half of the time.
                self._turn_at = clock.monotonic() + (clock.monotonic() - began)
            return await self._step(call, size)

        return step

    def _due(self) -> list[PartitionLog]:
        """The logs that need compaction, the dirtiest first."""
        now = self._world.clock.monotonic()
        self._failed_at = {log: at for log, at in self._failed_at.items() if now < at + RETRY_AFTER}
        ratios = {
            log: ratio
            for log in self._logs.logs()
            if (ratio := self._dirty_ratio_if_due(log)) is not None
        }
        return sorted(ratios, key=lambda log: -ratios[log])

    def _dirty_ratio_if_due(self, log: PartitionLog) -> float | None:
        if (
            not _may_compact(log)
            or log.segments[-1].base_offset <= log.cleaned_offset
            or log in self._failed_at
        ):
            return None
        now_ms, config = self._expiry_ms(), log.config
        spans = _cleanable(log, now_ms, self._jumps())
        is_due = decisions.is_due(
            spans,
            log.cleaned_offset,
            min_ratio=config.min_cleanable_dirty_ratio,
            now_ms=now_ms,
            max_lag_ms=config.max_compaction_lag_ms,
        )
        return decisions.dirty_ratio(spans, log.cleaned_offset) if is_due else None

    async def _run_pass(self, log: PartitionLog, table_bytes: int, step: Step) -> bool:
        """Collect as many keys as fit in memory, then compact the log up to the last key read.

        Returns False if there is not enough disk space for the new segments, which are written next
        to the old ones, or if the process lacks memory or file descriptors.
        """
        spans = await self._old_enough(log)
        if spans is None:
            return False
        if not spans or not _may_compact(log):
            return True
        start, state = max(log.cleaned_offset, log.log_start_offset), log.state
        known_from = state.transactions_known_from
        transactions = decisions.Transactions(
            entries_from(state.aborted, start),
            log.log_end_offset if known_from is None else known_from,
        )
        keys = decisions.KeyMap(start, table_bytes, transactions, spans[-1].next_base - start)
        stats = self._topic_stats.get(log.topic) or TopicStats(log.topic)
        work = CompactionPass(log, spans, keys, step, partial(self._rules, log), stats)
        try:
            log.cleaned_offset = await work.run()
        except GivenUpError:
            return True
        except Exception as error:
            # If truncation or retention has changed the files during the pass, that explains the
            # error.
            if not work.is_current():
                return True
            if is_temporary(error):
                _log.warning("cannot compact %s-%d now: %s", log.topic, log.partition, error)
                return False
            if isinstance(error, CorruptLogError):
                log.on_damage(error)
            elif isinstance(error, OSError):
                log.checkpoints.directory.fail(f"{type(error).__name__}: {error}")
            else:
                # Skip this log for a while, so that the other logs are still compacted.
                self._failed_at[log] = self._world.clock.monotonic()
                _log.exception("compacting %s-%d failed", log.topic, log.partition)
            return True
        finally:
            keys.release()
        _log.info(
            "compacted %s-%d up to offset %d: %d bytes have become %d",
            log.topic,
            log.partition,
            log.cleaned_offset,
            work.bytes_before,
            work.bytes_after,
        )
        return True

    async def _old_enough(self, log: PartitionLog) -> Sequence[decisions.SegmentSpan] | None:
        """Return the segments that may be compacted, or None if their age cannot be confirmed now.

        For ``min.compaction.lag.ms``, the age of a segment has to come from its batches.
        """
        while True:
            spans = _cleanable(log, self._expiry_ms(), self._jumps())
            doubtful = (
                segment
                for segment, span in zip(log.segments, spans, strict=False)
                if segment.doubtful and span.next_base > log.cleaned_offset
            )
            segment = next(doubtful, None) if log.config.min_compaction_lag_ms > 0 else None
            if segment is None:
                return spans
            directory = log.checkpoints.directory
            await SegmentCheck(log.state, directory, segment, log.roll).confirm_age()
            if segment.doubtful:
                return None

    def _rules(self, log: PartitionLog) -> decisions.Rules:
        return decisions.Rules(
            now_ms=self._world.clock.wall_ms(),
            delete_retention_ms=log.config.delete_retention_ms,
            expiry_ms=self._expiry_ms(),
            jumps=self._jumps(),
            producer_ends={},
            epoch_starts=frozenset(start for _, start in log.epochs.entries()),
            all_in_sync=self._all_in_sync(log.topic, log.partition),
        )

    async def _step(self, call: Callable[[], T], size: int = 0) -> T:
        """Run ``call`` off the event loop, then pause; see ``pause_after``.

        ``size`` is the number of bytes processed. The pause is extended if that is necessary to
        stay within ``bytes_per_second``.
        """
        while self._must_wait():  # noqa: ASYNC110 (the other work knows nothing of the cleaner)
            await asyncio.sleep(WAIT_CHECK)
        if self._queue is None:
            self._queue = self._logs.new_queue("log-cleaner")
        result, used = await self._queue.submit(partial(_timed, call, self._world.thread_time))
        self._used += used
        before, self._loop_time = self._loop_time, self._world.thread_time()
        is_behind = self._used > BEHIND_AFTER
        await asyncio.sleep(pause_after(used, self._loop_time - before, is_behind=is_behind))
        if size:
            await self._pause(lambda: size / max(self._bytes_per_second(), 1.0))
        return result


def pause_after(used: float, loop_used: float, *, is_behind: bool) -> float:
    """Return the seconds to pause after a step that took ``used`` seconds of processor time.

    Compaction shares the interpreter with the event loop, so it takes no more than half of the
    time. If compaction is behind, the pause depends on the time that the event loop has used since
    the previous step (``loop_used``). As a result, compaction gets nearly a whole core on an idle
    broker, and falls back to half a core once the event loop is busy for a sixteenth of the time.
    That threshold is low because the event loop waits for the interpreter after every system call
    while a step runs.

    Time spent waiting for the disk, the GIL or a core does not lengthen the pause. Otherwise
    compaction would be slowed down twice: by the waits and by the longer pauses. That would happen
    on busy brokers, which need compaction most.
    """
    return min(used, 8 * loop_used) if is_behind else used


def _timed(call: Callable[[], T], thread_time: Callable[[], float]) -> tuple[T, float]:
    began = thread_time()
    return call(), thread_time() - began


def _may_compact(log: PartitionLog) -> bool:
    return (
        log.config.compact_policy
        and log.finding is None
        and not log.deleted
        and log.truncation is None
        and not log.state.awaits_gap_marker
    )


def _closed_bytes(log: PartitionLog) -> int:
    return log.size_bytes - log.segments[-1].size


def _cleanable(log: PartitionLog, now_ms: int, jumps: Jumps) -> Sequence[decisions.SegmentSpan]:
    """Return the oldest segments that are closed, synced and ready for compaction."""
    spans = []
    for segment, following in pairwise(log.segments):
        if segment.index is not None or following.base_offset > log.recovery_point:
            break
        oldest_ms, newest_ms = decisions.written_between(
            segment.first_timestamp, segment.largest_timestamp, following.created_ms
        )
        spans.append(
            decisions.SegmentSpan(
                segment.base_offset,
                following.base_offset,
                segment.size,
                jumps.undo(newest_ms),
                jumps.undo(oldest_ms),
            )
        )
    unstable = log.producers.unstable.first_offset
    return decisions.cleanable(
        spans,
        log.cleaned_offset,
        safe_offset=log.high_watermark if unstable is None else min(unstable, log.high_watermark),
        now_ms=now_ms,
        min_lag_ms=log.config.min_compaction_lag_ms,
    )
