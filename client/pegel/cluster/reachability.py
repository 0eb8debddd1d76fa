"""Logs which brokers come and go, and which brokers and partitions a client cannot reach."""

from __future__ import annotations

import logging

from pegel.cluster.metadata_cache import ClusterView
from pegel.cluster.network.pool import ConnectionPool, Endpoint
from pegel.cluster.request_splitting import by_key
from pegel.runtime.clock import Clock
from pegel.runtime.logging.limited_log import LimitedLog, some
from pegel.types import TopicPartition

_log = logging.getLogger("pegel.cluster")
# Seconds before a warning. A failover takes less time, and needs nobody's attention.
_UNREACHABLE_FOR = 3.0
_LEADERLESS_FOR = 10.0
# Metadata is refreshed more often than this while a call waits for a broker or a leader.
_RECENTLY = 5.0


class Reachability:
    """Compares what the cluster says about itself with what this client can connect to."""

    def __init__(self, view: ClusterView, pool: ConnectionPool, clock: Clock) -> None:
        self._view, self._pool, self._clock = view, pool, clock
        self._log = LimitedLog(_log, clock)
        self._brokers: dict[int, Endpoint] = {}
        self._refreshed_at = float("-inf")
        # Since when refreshes, without a gap, have listed each broker. Failures from before that,
        # as during an outage, say nothing about the broker's address.
        self._listed_since: dict[int, float] = {}
        self._leaderless_since: dict[TopicPartition, float] = {}

    def on_refreshed(self) -> None:
        """The view has just been brought up to date."""
        now = self._clock.monotonic()
        self._report_changes()
        self._report_unreachable(now)
        self._report_leaderless(now)
        self._refreshed_at = now

    def on_refresh_failed(self) -> None:
        """No broker has responded."""
        self._listed_since = {}

    def _report_changes(self) -> None:
        before, self._brokers = self._brokers, dict(self._view.brokers)
        for node_id, broker in before.items():
            if node_id not in self._brokers:
                self._log.info("broker %d at %s has left the cluster", node_id, broker)
        for node_id, broker in self._brokers.items():
            if before and before.get(node_id) != broker:
                self._log.info("broker %d has joined the cluster at %s", node_id, broker)

    def _report_unreachable(self, now: float) -> None:
        self._listed_since = {node: self._listed_since.get(node, now) for node in self._brokers}
        for node_id, broker in self._brokers.items():
            failure = self._pool.failure(broker)
            if failure is None or now - failure.last > _RECENTLY:
                continue
            if failure.last - max(failure.since, self._listed_since[node_id]) >= _UNREACHABLE_FOR:
                led = self._led_by(node_id)
                self._log.warning(
                    "cannot reach broker %d%s at its advertised address %s (%s); still trying. If "
                    "the broker is running, check its advertised.listeners and the firewall",
                    node_id,
                    f", the leader of {some(led)}," if led else "",
                    broker,
                    failure.reason,
                )

    def _report_leaderless(self, now: float) -> None:
        known = self._leaderless_since if now - self._refreshed_at <= _RECENTLY else {}
        self._leaderless_since = {tp: known.get(tp, now) for tp in self._led_by(-1)}
        old = [tp for tp, since in self._leaderless_since.items() if now - since >= _LEADERLESS_FOR]
        for topic, partitions in by_key(old).items():
            self._log.warning(
                "topic %r has partitions without a leader: %s; `pegel cluster health` says why",
                topic,
                some(partitions),
            )

    def _led_by(self, node_id: int) -> list[TopicPartition]:
        return [
            TopicPartition(topic.name, partition.index)
            for topic in self._view.topics.values()
            for partition in topic.partitions
            if partition.leader == node_id
        ]
