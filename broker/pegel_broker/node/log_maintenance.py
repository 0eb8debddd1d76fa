"""Retention and compaction of a broker's logs, as background tasks with the node's settings."""

from __future__ import annotations

import asyncio

from pegel_broker.handlers.context import Broker
from pegel_broker.log.compaction.cleaner import Cleaner
from pegel_broker.node.context import NodeContext


class LogMaintenance:
    """Deletes old segments and compacts logs. The cleaner follows changes of its settings."""

    def __init__(self, context: NodeContext, broker: Broker) -> None:
        self._context = context
        self._broker = broker
        replicas = broker.replicas
        self.cleaner = Cleaner(
            context.world,
            replicas.logs,
            replicas.are_all_in_sync,
            table_bytes=self.compaction_memory,
            interval=self.compaction_interval,
            bytes_per_second=self.compaction_limit,
            topic_stats=replicas.topic_stats,
            must_wait=broker.coordinators.is_loading,
        )

    def start(self, caught_up: asyncio.Event) -> None:
        """``caught_up`` is set once the broker has the current metadata."""
        self._context.spawn(self._apply_retention(caught_up), "retention")
        if self._context.config.value_at_start("log.cleaner.enable"):
            self._context.spawn(self.cleaner.run(), "compaction")

    async def _apply_retention(self, caught_up: asyncio.Event) -> None:
        # Until then, logs do not know their topics' configs, and the default retention could delete
        # everything.
        await caught_up.wait()
        interval = self._context.config.number_at_start("log.retention.check.interval.ms") / 1000
        while True:
            await asyncio.sleep(interval)
            self._broker.replicas.logs.retention(self._context.world.clock.wall_ms())

    def compaction_memory(self) -> int:
        return self._broker.number_now("log.cleaner.dedupe.buffer.size")

    def compaction_interval(self) -> float:
        return self._broker.number_now("log.cleaner.backoff.ms") / 1000

    def compaction_limit(self) -> float:
        value = self._broker.value_now("log.cleaner.io.max.bytes.per.second")
        assert isinstance(value, int | float)
        return value
