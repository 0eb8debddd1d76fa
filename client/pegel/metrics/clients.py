"""Metrics of all producers and consumers in this process, and a ``prometheus_client`` collector.

They are always collected, at the cost of a few additions per batch. To expose them, register the
collector::

    import prometheus_client
    from pegel.metrics.clients import ClientCollector

    prometheus_client.REGISTRY.register(ClientCollector())
    prometheus_client.start_http_server(9311)
"""

from __future__ import annotations

import threading
import weakref
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Protocol

from pegel.metrics.declaration import Catalogue, Reading
from pegel.metrics.histogram import SECONDS, Histogram

if TYPE_CHECKING:
    from prometheus_client.core import Metric as TheirMetric

    from pegel.errors import PegelError
    from pegel.types import TopicPartition

BYTES = (256.0, 1_024.0, 4_096.0, 16_384.0, 65_536.0, 262_144.0, 1_048_576.0)
# Partitions whose lag is shown individually.
MAX_LAG_SERIES = 1_000
# These counters start at 0, because Prometheus's increase() misses the first value of a series.
_ERRORS = (
    "CLUSTER_AUTHORIZATION_FAILED",
    "INVALID_PRODUCER_EPOCH",
    "INVALID_RECORD",
    "INVALID_TIMESTAMP",
    "INVALID_TOPIC_EXCEPTION",
    "INVALID_TXN_STATE",
    "MESSAGE_TOO_LARGE",
    "NETWORK_EXCEPTION",
    "OTHER",
    "PRODUCER_FENCED",
    "RECORD_LIST_TOO_LARGE",
    "REQUEST_TIMED_OUT",
    "SASL_AUTHENTICATION_FAILED",
    "TOPIC_AUTHORIZATION_FAILED",
    "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
    "TRANSACTION_ABORTABLE",
    "UNKNOWN_SERVER_ERROR",
    "UNKNOWN_TOPIC_OR_PARTITION",
    "UNSUPPORTED_VERSION",
)

CLIENTS = Catalogue("pegel_")
CLIENTS.begin("producers")
producer_records = CLIENTS.counter("producer_records_total", "Records acknowledged.")
producer_errors = CLIENTS.counter(
    "producer_errors_total",
    "Records that failed, by the error's name; OTHER for rare ones.",
    "error",
)
producer_ack = CLIENTS.histogram(
    "producer_ack_duration_seconds",
    "Time from a batch's first record to the batch's acknowledgement, including linger.",
    SECONDS,
)
producer_bytes = CLIENTS.histogram(
    "producer_batch_bytes", "Sizes of acknowledged batches, before compression.", BYTES
)
CLIENTS.begin("consumers")
consumer_records = CLIENTS.counter("consumer_records_total", "Records returned to the program.")
consumer_end_to_end = CLIENTS.histogram(
    "consumer_end_to_end_duration_seconds",
    "Time from the timestamp of a batch's last record until the program gets the batch; needs "
    "synchronized clocks.",
    SECONDS,
)
consumer_lag = CLIENTS.gauge(
    "consumer_lag_records", "Records behind the end of the partition.", "topic", "partition"
)
consumer_rebalances = CLIENTS.counter(
    "consumer_rebalances_total", "Times that a group assigned partitions to a consumer."
)


class ProducerStats:
    """One producer's counters, written on its event loop."""

    __slots__ = ("acknowledged", "batch_bytes", "errors", "records")

    def __init__(self) -> None:
        self.records = 0
        self.errors = dict.fromkeys(_ERRORS, 0)
        self.acknowledged = Histogram(SECONDS)
        self.batch_bytes = Histogram(BYTES)

    def on_acknowledged(self, records: int, size: int, seconds: float) -> None:
        self.records += records
        self.acknowledged.observe(seconds)
        self.batch_bytes.observe(size)

    def on_failed(self, records: int, error: PegelError) -> None:
        name = error.code.name
        self.errors[name if name in self.errors else "OTHER"] += records

    def add(self, other: ProducerStats) -> None:
        self.records += other.records
        for name, count in other.errors.items():
            self.errors[name] += count
        self.acknowledged.add(other.acknowledged)
        self.batch_bytes.add(other.batch_bytes)


class Reader(Protocol):
    """A consumer, as needed to report its lag."""

    @property
    def assignment(self) -> Iterable[TopicPartition]: ...

    def lag(self, partition: tuple[str, int]) -> int | None: ...


class ConsumerStats:
    """One consumer's counters, written on its event loop."""

    __slots__ = ("consumer", "end_to_end", "rebalances", "records")

    def __init__(self, consumer: Reader | None = None) -> None:
        self.consumer = weakref.ref(consumer) if consumer is not None else lambda: None
        self.records = 0
        self.rebalances = 0
        self.end_to_end = Histogram(SECONDS)

    def on_records(self, count: int, latest_ms: int, now_ms: int) -> None:
        self.records += count
        self.end_to_end.observe(max(0, now_ms - latest_ms) / 1000)

    def add(self, other: ConsumerStats) -> None:
        self.records += other.records
        self.rebalances += other.rebalances
        self.end_to_end.add(other.end_to_end)


class _Process:
    """All producers and consumers in this process; closed ones are included in the totals."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.producers: dict[ProducerStats, None] = {}
        self.consumers: dict[ConsumerStats, None] = {}
        self.closed_producers = ProducerStats()
        self.closed_consumers = ConsumerStats()

    def producer_totals(self) -> ProducerStats:
        with self.lock:
            total = ProducerStats()
            for stats in (self.closed_producers, *self.producers):
                total.add(stats)
            return total

    def consumer_totals(self) -> ConsumerStats:
        with self.lock:
            total = ConsumerStats()
            for stats in (self.closed_consumers, *self.consumers):
                total.add(stats)
            return total

    def open_consumers(self) -> list[Reader]:
        with self.lock:
            found = [stats.consumer() for stats in self.consumers]
        return [consumer for consumer in found if consumer is not None]


_process = _Process()


def watch_producer() -> ProducerStats:
    """Counters for a new producer; ``retire`` them when it is closed."""
    stats = ProducerStats()
    with _process.lock:
        _process.producers[stats] = None
    return stats


def watch_consumer(consumer: Reader) -> ConsumerStats:
    """Counters for a new consumer; ``retire`` them when it is closed."""
    stats = ConsumerStats(consumer)
    with _process.lock:
        _process.consumers[stats] = None
    return stats


def retire(stats: ProducerStats | ConsumerStats) -> None:
    """Move the counts of a closed producer or consumer to the totals. Safe to call twice."""
    with _process.lock:
        if isinstance(stats, ProducerStats):
            if _process.producers.pop(stats, 0) is None:
                _process.closed_producers.add(stats)
        elif _process.consumers.pop(stats, 0) is None:
            _process.closed_consumers.add(stats)


def readings() -> Iterator[Reading]:
    """All metrics of this process's clients."""
    produced, consumed = _process.producer_totals(), _process.consumer_totals()
    yield producer_records, [((), produced.records)]
    yield producer_errors, [((name,), count) for name, count in sorted(produced.errors.items())]
    yield producer_ack, [((), produced.acknowledged)]
    yield producer_bytes, [((), produced.batch_bytes)]
    yield consumer_records, [((), consumed.records)]
    yield consumer_end_to_end, [((), consumed.end_to_end)]
    yield consumer_lag, _lags()
    yield consumer_rebalances, [((), consumed.rebalances)]


def _lags() -> list[tuple[tuple[str, str], float]]:
    """Return the lag of each partition; the larger lag if two consumers read the same one."""
    found: dict[tuple[str, str], float] = {}
    for consumer in _process.open_consumers():
        for topic, partition in consumer.assignment:
            try:
                lag = consumer.lag((topic, partition))
            except KeyError:  # the partition has just been revoked
                continue
            if lag is not None and len(found) < MAX_LAG_SERIES:
                key = (topic, str(partition))
                found[key] = max(found.get(key, 0), lag)
    return sorted(found.items())


class ClientCollector:
    """A collector for ``prometheus_client``'s registries; covers the whole process."""

    def collect(self) -> Iterable[TheirMetric]:
        from pegel.metrics.exposition import families

        return families(readings())
