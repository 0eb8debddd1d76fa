"""Retention, compaction and checks of a broker's logs, as tasks with the node's settings."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterator
from contextlib import suppress
from functools import partial

from pegel.runtime.logging.log_events import Event
from pegel.runtime.scheduling.timeouts import BroadcastEvent
from pegel.runtime.scheduling.turns import completed
from pegel_broker.handlers.context import Broker
from pegel_broker.log.compaction.cleaner import Cleaner
from pegel_broker.log.expiry import time_that_frees
from pegel_broker.log.partition_log import PartitionLog
from pegel_broker.node.context import NodeContext
from pegel_broker.node.storage_part import StoragePart
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.standing import SERVE
from pegel_broker.replication.repair.background_pass import BackgroundPass

_log = logging.getLogger("pegel.broker")

# Seconds between checks of logs that have grown, and from the end of a segment to its check. By
# then, the segment is usually written and committed.
SIZE_CHECK_DELAY = 0.1
# A disk that is nearly full does not wait for log.retention.check.interval.ms, only these seconds.
RETENTION_PAUSE_MIN = 2.0
# The share of the records that one check deletes by a doubtful time, if a disk needs room.
GIVEN_WAY_SHARE = 0.2


class LogMaintenance:
    """Deletes old segments and compacts logs. The cleaner follows changes of its settings."""

    def __init__(self, context: NodeContext, broker: Broker, storage: StoragePart) -> None:
        self._context = context
        self._broker = broker
        self._clock = storage.clock
        self._last_time = storage.last_time
        self._storage = storage
        self._logs = storage.logs
        # The logs whose size is about to be checked, by topic and partition.
        self._grown: dict[tuple[str, int], None] = {}
        self._has_grown = asyncio.Event()
        self._needs_room = False  # whether a disk was found nearly full since the last retention
        self._room_wanted = BroadcastEvent()
        replicas = broker.replicas
        self.cleaner = Cleaner(
            broker.world,
            replicas.logs,
            replicas.tombstones.may_expire,
            table_bytes=self.compaction_memory,
            interval=self.compaction_interval,
            bytes_per_second=self.compaction_limit,
            topic_stats=replicas.topic_stats,
            must_wait=broker.coordinators.is_loading,
            expiry_ms=self._clock.expiry_ms,
            jumps=self._clock.jumps,
        )
        self._background_pass = BackgroundPass(
            broker.world.clock,
            storage.logs,
            replicas.repairs.journal,
            partial(broker.number_now, "log.check.interval.ms"),
        )

    def start(self, caught_up: asyncio.Event) -> None:
        """``caught_up`` is set once the broker has the current metadata."""
        self._context.spawn(self._apply_retention(caught_up), "retention")
        self._context.spawn(self._limit_sizes(caught_up), "retention-by-size")
        self._context.spawn(self._find_damage(caught_up), "log-check")
        if self._context.config.value_at_start("log.cleaner.enable"):
            self._context.spawn(self.cleaner.run(), "compaction")

    async def _find_damage(self, caught_up: asyncio.Event) -> None:
        await caught_up.wait()
        replicas = self._broker.replicas
        if replicas.pending_replicas:
            are_open = asyncio.Event()
            replicas.pending_replicas.afterwards(are_open.set)
            await are_open.wait()
        replicas.repairs.start(is_moved=self._storage.is_moved)
        await self._background_pass.run()

    async def _apply_retention(self, caught_up: asyncio.Event) -> None:
        # Until then, logs do not know their topics' configs, and the default retention could delete
        # everything.
        await caught_up.wait()
        interval = self._context.config.number_at_start("log.retention.check.interval.ms") / 1000
        pause = min(interval, RETENTION_PAUSE_MIN)
        while True:
            self._save_time()
            await asyncio.sleep(pause)
            with suppress(TimeoutError):
                await self._room_wanted.wait(interval - pause)
            now_ms, jumps = self._clock.expiry_ms(), self._clock.jumps()
            if held_back_ms := self._clock.held_back_ms():
                _log.warning(Event("expiry_held_back", by_ms=held_back_ms))
            await completed(self._logs.retention(now_ms, self._leads, jumps))
            if jumps.ahead_ms:
                self._give_way(now_ms + jumps.ahead_ms)
            self._needs_room = False
            self._relieve_full_followers()

    def _give_way(self, doubtful_ms: int) -> None:
        """Delete some records that have expired by a doubtful time, if writes would stop otherwise.

        The time may still be wrong, so only the records that are the nearest to their expiry go.
        """
        is_short = self._needs_room and any(d.room.is_nearly_full for d in self._logs.directories)
        logs = [
            log
            for log in self._logs.logs()
            if (is_short or self._has_full_follower(log)) and self._leads(log)
        ]
        segments = [segment for log in logs for segment in _expiring_segments(log)]
        wanted_bytes = int(GIVEN_WAY_SHARE * sum(size for _, size in segments))
        now_ms = time_that_frees(wanted_bytes, segments, doubtful_ms)
        for log in logs if segments else ():
            log.retention(now_ms)

    def _make_room(self) -> None:
        self._needs_room = True
        self._room_wanted.notify_all()
        self._check_all_soon()

    def on_configs_changed(self) -> None:
        self.cleaner.on_configs_changed()
        self._background_pass.on_configs_changed()
        self._relieve_full_followers()

    def _relieve_full_followers(self) -> None:
        if self._broker.replicas.follower_links.full:
            self._check_all_soon()

    def _has_full_follower(self, log: PartitionLog) -> bool:
        state = self._broker.image.partition(log.topic, log.partition)
        full = self._broker.replicas.follower_links.full
        return state is not None and not full.isdisjoint(state.replicas)

    def _leads(self, log: PartitionLog) -> bool:
        """Only a leader applies retention. Its followers remove what is below its log start."""
        replica = self._broker.replicas.replica(log.topic, log.partition)
        if replica is None or not isinstance(replica.core.state, Leader):
            return False
        return self._broker.replicas.standing(replica).timers is SERVE

    def _save_time(self) -> None:
        time = self._clock.to_save()
        if time.trusted_ms and self._last_time.is_outdated(time):
            self._logs.directories[0].run("background", partial(self._last_time.save, time))

    async def _limit_sizes(self, caught_up: asyncio.Event) -> None:
        """Apply ``retention.bytes`` early, because a small disk fills up between two checks."""
        await caught_up.wait()
        for directory in self._logs.directories:
            directory.on_rolled = self._check_soon
            directory.space.on_nearly_full = self._make_room
        while True:
            await self._has_grown.wait()
            await asyncio.sleep(SIZE_CHECK_DELAY)
            self._has_grown.clear()
            grown, self._grown = self._grown, {}
            for key in grown:
                if (log := self._logs.get(*key)) is not None:
                    log.remove_excess(leads=self._leads(log))
                    if self._has_full_follower(log) and self._leads(log):
                        log.hide_excess()

    def _check_soon(self, topic: str, partition: int) -> None:
        log = self._logs.get(topic, partition)
        if log is not None and log.has_excess:
            self._grown[topic, partition] = None
            self._has_grown.set()

    def _check_all_soon(self) -> None:
        for log in self._logs.logs():
            self._check_soon(log.topic, log.partition)

    def compaction_memory(self) -> int:
        return self._broker.number_now("log.cleaner.dedupe.buffer.size")

    def compaction_interval(self) -> float:
        return self._broker.number_now("log.cleaner.backoff.ms") / 1000

    def compaction_limit(self) -> float:
        value = self._broker.value_now("log.cleaner.io.max.bytes.per.second")
        assert isinstance(value, int | float)
        return value


def _expiring_segments(log: PartitionLog) -> Iterator[tuple[int, int]]:
    """Yield the time at which ``retention.ms`` removes each segment, and the segment's size."""
    if log.config.delete_policy and log.config.retention_ms >= 0:
        newest_ms = 0  # A segment is removed only after all earlier ones.
        for segment in log.segments:
            newest_ms = max(newest_ms, segment.largest_timestamp)
            yield newest_ms + log.config.retention_ms + 1, segment.size
