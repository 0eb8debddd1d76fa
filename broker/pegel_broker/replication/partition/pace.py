"""Measures how long producers wait for each replica, and reports the hold-ups to ``HoldUps``.

Timing each write would slow down every record. So a timer takes samples while producers are
waiting. The timer notes a log end offset that a broker has yet to reach, and checks again until the
broker has reached that offset.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from itertools import islice
from math import inf
from typing import NamedTuple

from pegel.runtime import Clock
from pegel.runtime.scheduling.pauses import paused_for
from pegel.runtime.scheduling.ticks import TICK
from pegel_broker.replication.partition.follower_links import FollowerLinks
from pegel_broker.replication.partition.hold_ups import HoldUps
from pegel_broker.replication.partition.isr import UNKNOWN_END
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica

THRESHOLD_KEY = "replica.slow.threshold.ms"
# The minimum number of seconds between two samples. The usual interval is half of
# ``replica.slow.threshold.ms``.
INTERVAL_MIN = 0.010
# The maximum number of partitions that are examined for one sample.
SAMPLED_MAX = 100


class _Sample(NamedTuple):
    """One measurement: since ``at``, a producer has waited for a broker to reach ``offset``."""

    replica: LocalReplica
    leader: Leader
    offset: int
    at: float


class ReplicaPace:
    """Finds slow brokers among the replicas of the partitions that this broker leads.

    Args:
        links: the state of the links to the followers. This class keeps ``links.slow`` up to date.
        round_trip: returns the shortest round trip to a follower so far, in seconds.
        on_found: called when a broker is to be blamed, or has become slow.

    Attributes:
        held_up_by: for how many seconds each slow broker has recently held up writes here. The
            dictionary is replaced and never changed, so other threads may read it.
    """

    def __init__(
        self,
        *,
        clock: Clock,
        metadata: MetadataCache,
        links: FollowerLinks,
        round_trip: Callable[[int], float],
        on_found: Callable[[], None],
    ) -> None:
        self._written: dict[LocalReplica, None] = {}  # since the last sample
        self.held_up_by: dict[int, float] = {}
        self._clock = clock
        self._metadata = metadata
        self._links = links
        self._round_trip = round_trip
        self._on_found = on_found
        self._hold_ups = HoldUps(metadata.node_id)
        self._samples: dict[int, _Sample] = {}  # The current sample of each broker.
        self._found: dict[int, str] = {}
        self._blamed: dict[int, str] = {}  # in the latest heartbeat
        self._verdict: dict[int, str] = {}
        self._timer: asyncio.TimerHandle | None = None

    def on_written(self, replica: LocalReplica) -> None:
        """Include this partition in the next sample."""
        self._written[replica] = None
        if self._timer is None:
            self._sample_soon()

    def _sample_soon(self) -> None:
        interval = min(max(self._threshold() / 2, INTERVAL_MIN), TICK)
        self._timer = asyncio.get_running_loop().call_later(
            interval, self._sample, interval, self._clock.monotonic()
        )

    def close(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def slow_brokers(self) -> dict[int, str]:
        """Return the brokers to blame in a heartbeat, each with a description of its delays."""
        self._update()
        self._blamed = self._found
        return self._found

    def on_verdict(self, slow: dict[int, str]) -> None:
        """Record the brokers that the controller has found slow, in response to that heartbeat.

        Only this verdict changes ISRs. A blame that the controller has not accepted is dropped, so
        that it does not outlast the load that has caused it.
        """
        for broker in self._blamed.keys() - slow.keys():
            self._hold_ups.excuse(broker)
        self._verdict = slow
        self._update()

    def on_gone(self, broker: int) -> None:
        """Forget a fenced or stopping broker's delays, because such delays are expected."""
        self._samples.pop(broker, None)
        self._hold_ups.on_gone(self._clock.monotonic(), broker)

    def _threshold(self) -> float:
        """Return ``replica.slow.threshold.ms`` in seconds; infinity if the setting is 0."""
        return self._metadata.number_now(THRESHOLD_KEY) / 1000 or inf

    def _update(self) -> None:
        now, own, before = self._clock.monotonic(), self._metadata.node_id, self._found
        self._found = self._hold_ups.slow(now)
        slow = self._verdict.copy()
        if (slow or self._found) and self._threshold() == inf:
            self._found, slow = {}, {}
        self.held_up_by = {broker: self._hold_ups.held_up_by(now, broker) for broker in slow}
        slow.pop(own, None)
        is_news = slow.keys() - self._links.slow.keys() or self._found.keys() - before.keys()
        self._links.slow = slow
        if is_news:
            self._on_found()

    def _sample(self, interval: float, began: float) -> None:
        now, threshold = self._clock.monotonic(), self._threshold()
        written, self._written = self._written, {}
        self._timer = None
        if written or self._samples:
            self._hold_ups.on_busy(now - began)
        if late := paused_for(now, began + interval, threshold):
            # Discard the samples. During the delay, followers may have sent fetches that this
            # process has not read yet.
            self._samples.clear()
            self._hold_ups.on_paused(now, late)
        else:
            self._check_samples(now, threshold)
            for replica in islice(written, SAMPLED_MAX):
                self._take_samples(now, replica)
        if self._samples or written:
            self._sample_soon()

    def _check_samples(self, now: float, threshold: float) -> None:
        for broker, sample in list(self._samples.items()):
            replica = sample.replica
            if (
                replica.core.state is not sample.leader
                or self._end_at(replica, broker) >= sample.offset
                or broker not in self._watched(replica, sample.leader)
            ):
                del self._samples[broker]
            # A record that is appended between a response and the next fetch needs two round trips.
            # Allow for both, so that network distance alone never makes a follower count as slow.
            elif now - sample.at > threshold + 2 * self._round_trip(broker):
                self._hold_ups.on_overdue(now, broker, sample.at)
                self._update()

    def _take_samples(self, now: float, replica: LocalReplica) -> None:
        leader, end = replica.core.state, replica.log.log_end_offset
        if not isinstance(leader, Leader) or not replica.is_last_write_awaited:
            return
        for broker in leader.async_replicas:
            # These hold nothing up, but it takes three brokers to tell which one is slow.
            self._hold_ups.on_watched(now, broker)
        for broker in self._watched(replica, leader):
            self._hold_ups.on_watched(now, broker)
            if broker not in self._samples and UNKNOWN_END < self._end_at(replica, broker) < end:
                self._samples[broker] = _Sample(replica, leader, end, now)

    def _watched(self, replica: LocalReplica, leader: Leader) -> tuple[int, ...]:
        """Return the brokers to measure: the ISR, and slow followers that may have recovered."""
        watched = leader.isr
        for broker in self._links.slow:
            is_outside = broker not in leader.isr and broker not in leader.async_replicas
            if broker in leader.followers and is_outside:
                known = self._metadata.image.partition(*replica.key)
                if known is not None and broker not in known.adding:
                    watched += (broker,)
        return watched

    def _end_at(self, replica: LocalReplica, broker: int) -> int:
        if broker == self._metadata.node_id:
            return replica.log.stored_offset
        return replica.core.follower_stored_offset(broker)
