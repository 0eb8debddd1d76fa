"""Metrics of topics, replication and partitions: a single pass over this broker's replicas.

It reads one attribute of all replicas after another, which takes a fifth of the time for a thousand
replicas.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from math import inf

from pegel.metrics import Column, Reading, read
from pegel.monitoring.accepted import Accepted, accepted
from pegel_broker.log.producers.producer_state import ProducerTable
from pegel_broker.monitoring.metrics import declared as d
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica

# Replicas to read without yielding: half a millisecond.
SLICE = 250

Labels = tuple[str, str]


@dataclass(slots=True)
class ReplicaColumns:
    """The state of replicas as columns, each read at one moment; leaders have additional columns.

    ``min_isr`` is at most the number of a partition's replicas. ``oldest_open_ms``: last write of
    the producer whose open transaction has held back consumers for the longest time.
    """

    log_start: list[int] = field(default_factory=list)
    high_watermark: list[int] = field(default_factory=list)
    log_end: list[int] = field(default_factory=list)
    size: list[int] = field(default_factory=list)
    segments: list[int] = field(default_factory=list)
    is_leader: list[int] = field(default_factory=list)
    offline: int = 0
    producers: int = 0
    transactions: int = 0
    oldest_open_ms: int | None = None
    led: list[int] = field(default_factory=list)  # indexes of the leaders among the replicas
    replicas: list[int] = field(default_factory=list)
    isr_size: list[int] = field(default_factory=list)
    min_isr: list[int] = field(default_factory=list)
    lag: list[int] = field(default_factory=list)
    # By asynchronous broker: the time at which its slowest replica was last caught up.
    async_caught_up_at: dict[int, float] = field(default_factory=dict)

    def add(self, local_replicas: Sequence[LocalReplica]) -> None:
        """Read in an order that guarantees log start <= high watermark <= log end at any time."""
        before = len(self.log_end)
        cores = [h.core for h in local_replicas]
        logs = [h.log for h in local_replicas]
        self.log_start += [log.log_start_offset for log in logs]
        self.high_watermark += [core.high_watermark for core in cores]
        self.log_end += [log.log_end_offset for log in logs]
        segments = [log.segments.copy() for log in logs]
        self.segments += map(len, segments)
        self.size += [s[0].size if len(s) == 1 else sum([x.size for x in s]) for s in segments]
        self.offline += sum([log.offline is not None for log in logs])
        self.producers += sum(map(len, [log.producers for log in logs]))
        states = [core.state for core in cores]
        self.is_leader += [1 if isinstance(state, Leader) else 0 for state in states]
        for place, state in enumerate(states):
            if isinstance(state, Leader):
                self._add_led(before + place, local_replicas[place], state)

    def _add_led(self, place: int, replica: LocalReplica, state: Leader) -> None:
        self.led.append(place)
        producers = replica.log.producers
        if producers.unstable.first_offset is not None:
            self._add_transactions(producers)
        self.replicas.append(state.replication_factor)
        self.isr_size.append(state.count_keeping_up)
        self.min_isr.append(min(replica.min_insync_replicas, state.replication_factor or 1))
        ends = [progress.log_end_offset for progress in list(state.followers.values())]
        self.lag.append(max(self.log_end[place] - max(min(ends), 0), 0) if ends else 0)
        if replica.core.async_brokers:
            self._add_async(replica.core.async_brokers, state, self.log_end[place])

    def _add_async(self, async_brokers: frozenset[int], state: Leader, log_end: int) -> None:
        # A replica that a move is still copying protects nothing yet.
        is_moving = len(state.replicas) > state.replication_factor
        for broker, progress in list(state.followers.items()):
            if broker in async_brokers and (broker in state.async_replicas or not is_moving):
                at = progress.caught_up_at if progress.stored_offset < log_end else inf
                self.async_caught_up_at[broker] = min(at, self.async_caught_up_at.get(broker, inf))

    def _add_transactions(self, producers: ProducerTable) -> None:
        self.transactions += len(producers.unstable)
        written_ms = producers.oldest_open_ms()
        if written_ms is not None:
            oldest = self.oldest_open_ms
            self.oldest_open_ms = written_ms if oldest is None else min(oldest, written_ms)


def series_dropped(replicas: ReplicaManager) -> int:
    """The number of series that are omitted from the page."""
    dropped = 0
    count = len(replicas.unsorted())
    if count > d.MAX_PARTITION_SERIES_REPLICAS:
        dropped += count * (len(_OF_REPLICAS) + len(_OF_LEADERS))
    topics = len(replicas.topic_stats)
    return dropped + max(0, topics - d.MAX_TOPIC_SERIES) * _SERIES_PER_TOPIC


class PartitionReadings:
    """Reads the metrics of replicas for one page after another, on one thread at a time.

    ``pause`` is called before the first replica, and after every ``SLICE`` of them.
    """

    def __init__(self, pause: Callable[[], None]) -> None:
        self._pause = pause
        self.producers = 0  # producers known to all replicas, as of the last page
        # For the replicas of the last page: their names, order and labels.
        self._names: list[tuple[str, int]] = []
        self._order: list[int] = []
        self._labels: list[Labels] = []

    def readings(self, replicas: ReplicaManager) -> Iterator[Reading]:
        """Metrics of topics, then of replication, then of each partition."""
        yield from _topics(replicas)
        local_replicas = replicas.unsorted()
        shown = len(local_replicas) <= d.MAX_PARTITION_SERIES_REPLICAS
        if shown:
            local_replicas = self._in_order(local_replicas)
        columns = ReplicaColumns()
        self._pause()
        for begin in range(0, len(local_replicas), SLICE):
            columns.add(local_replicas[begin : begin + SLICE])
            self._pause()
        self.producers = columns.producers
        yield from _replication(replicas, columns)
        if shown:
            for metric, attribute in _OF_REPLICAS:
                yield metric, Column(self._labels, getattr(columns, attribute))
            led = [self._labels[place] for place in columns.led]
            for metric, attribute in _OF_LEADERS:
                yield metric, Column(led, getattr(columns, attribute))

    def _in_order(self, local_replicas: list[LocalReplica]) -> list[LocalReplica]:
        names = [(h.core.topic, h.core.partition) for h in local_replicas]
        if names != self._names:
            self._names = names
            self._order = sorted(range(len(names)), key=names.__getitem__)
            self._labels = [(names[place][0], str(names[place][1])) for place in self._order]
        return [local_replicas[place] for place in self._order]


def _topics(replicas: ReplicaManager) -> Iterator[Reading]:
    topics = sorted(replicas.topic_stats.copy().items())[: d.MAX_TOPIC_SERIES]
    yield from read(d.topic_counters, [((name,), topic) for name, topic in topics])
    yield (
        d.topic_produce_requests,
        [
            ((name, acks), topic.produced[number])
            for name, topic in topics
            for number, acks in enumerate(d.ACKS)
        ],
    )


def _replication(replicas: ReplicaManager, columns: ReplicaColumns) -> Iterator[Reading]:
    led = list(zip(columns.isr_size, columns.min_isr, columns.replicas, strict=True))
    for metric, number in (
        (d.leader_partitions, len(led)),
        (d.replica_partitions, len(columns.log_end)),
        (d.under_replicated, sum([isr < wanted for isr, _, wanted in led])),
        (d.under_min_isr, sum([accepted(*one) is Accepted.WITHOUT_ALL for one in led])),
        (d.at_min_isr, sum([isr == least < wanted for isr, least, wanted in led])),
        (d.offline_replicas, columns.offline),
        (d.lag_max, max(columns.lag, default=0)),
        (d.open_transactions, columns.transactions),
        (d.oldest_transaction, _age(replicas, columns.oldest_open_ms)),
    ):
        yield metric, [((), number)]
    yield d.slow_broker_held_up, [((str(b),), held) for b, held in replicas.held_up_by.items()]
    now, caught_up_at = replicas.clock.monotonic(), sorted(columns.async_caught_up_at.items())
    yield d.async_lag, [((str(broker),), max(now - at, 0.0)) for broker, at in caught_up_at]
    yield from read(d.replication_counters, [((), replicas.stats)])


def _age(replicas: ReplicaManager, written_ms: int | None) -> float:
    """In seconds; the clock may have been set back since the write."""
    return 0 if written_ms is None else max(0, replicas.clock.wall_ms() - written_ms) / 1000


_SERIES_PER_TOPIC = len(d.topic_counters) + len(d.ACKS)
_OF_REPLICAS = (
    (d.partition_log_start, "log_start"),
    (d.partition_log_end, "log_end"),
    (d.partition_high_watermark, "high_watermark"),
    (d.partition_size, "size"),
    (d.partition_segments, "segments"),
    (d.partition_is_leader, "is_leader"),
)
_OF_LEADERS = (
    (d.partition_isr_size, "isr_size"),
    (d.partition_replicas, "replicas"),
    (d.replica_lag, "lag"),
)
