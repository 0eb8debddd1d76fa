"""A description of each kind of load for a worker process, and its results; both travel as JSON."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, fields, replace
from typing import Any, Literal, Self

from pegel.errors import BrokerError

# The names of the bench's topics, groups and transactional ids begin with this.
TOPIC_PREFIX = "pegel-bench-"
# Latencies are counted in microseconds up to two minutes, with three significant digits.
HIGHEST_LATENCY_US = 120_000_000
# Seconds that a consumer group gets to become stable.
SETTLED_WITHIN = 180.0
# The most bytes of one partition in a fetch, as in Kafka's consumer.
FETCH_BYTES = 1024 * 1024

_KINDS: dict[str, type[Load]] = {}


@dataclass(kw_only=True)
class Load:
    """What all kinds of load have. Sizes are in bytes, and times in seconds.

    Attributes:
        driver: "raw" (pre-encoded requests over plain sockets), "pegel" or "librdkafka".
        rate: requests per second at fixed times (an open loop); 0: as fast as possible.
        drain: the longest wait for unanswered requests at the end.
        worker, workers: the number of this process, and how many processes share the load.
        pids: broker processes whose CPU time is measured.
    """

    driver: str = "raw"
    bootstrap: str = ""
    topic: str = ""
    partitions: int = 1
    record_bytes: int = 100
    rate: float = 0.0
    seconds: float = 3.0
    warm_up: float = 1.0
    drain: float = 30.0
    seed: int = 0
    verify: bool = True
    worker: int = 0
    workers: int = 1
    pids: list[int] = field(default_factory=list)

    def __init_subclass__(cls) -> None:
        _KINDS[cls.__name__] = cls

    @classmethod
    def like(cls, other: Load) -> Self:
        """Return a load of this kind, with the fields that both kinds inherit from one class.

        The driver is not copied, because each kind has its own drivers.
        """
        shared = next(base for base in cls.__mro__ if isinstance(other, base))
        return cls(**{f.name: getattr(other, f.name) for f in fields(shared) if f.name != "driver"})

    def for_worker(self, worker: int, workers: int) -> Self:
        """Return the share of one among several processes."""
        return replace(self, worker=worker, workers=workers, rate=self.rate / workers)

    @property
    def own_partitions(self) -> list[int]:
        """The partitions that only this worker uses."""
        return list(range(self.worker, self.partitions, self.workers))

    @property
    def group_names(self) -> list[str]:
        """The load's groups, as far as their names are known in advance."""
        return []

    def scheduled_seconds(self, requests: int) -> float:
        """The time for these requests at ``rate``, with the pause after the last one."""
        return requests / self.rate if self.rate else 0.0

    def to_json(self) -> dict[str, Any]:
        return {"class": type(self).__name__, "fields": asdict(self)}

    @staticmethod
    def from_json(encoded: Mapping[str, Any]) -> Load:
        return _KINDS[encoded["class"]](**encoded["fields"])


@dataclass(kw_only=True)
class WriteLoad(Load):
    """What the loads that write have. They must stay within a budget of bytes.

    Attributes:
        max_bytes: end the measurement early after this many record bytes; 0 means never.
        allowed_records: the most that each worker of a closed loop may send; 0 means no limit.
    """

    acks: int = -1
    batch_records: int = 1
    compression: str = "none"
    max_bytes: int = 0
    allowed_records: int = 0

    def for_worker(self, worker: int, workers: int) -> Self:
        share = super().for_worker(worker, workers)
        return replace(share, max_bytes=math.ceil(self.max_bytes / workers))

    @property
    def client_acks(self) -> Literal[0, 1, "all"]:
        """``acks`` as Pegel's client takes it."""
        if self.acks < 0:
            return "all"
        return 1 if self.acks else 0


@dataclass(kw_only=True)
class ProduceLoad(WriteLoad):
    """Produce requests, timed until their acknowledgement.

    Attributes:
        batch_bytes: the limit for the batches that a client forms; 0: the driver's default.
        in_flight: unanswered requests per connection, in a closed loop.
        connections: connections to each leader.
        client_settings: for librdkafka, by its own names; they override those of the load.
        times_requests: for librdkafka, which otherwise reports only failures, at full load.
        json_values: values are JSON events of varying length, like real traffic.
        payload_file: its lines are the values.
        longest_value_bytes: the longest of these lines, whose mean is ``record_bytes``.
        records: end after this many instead of ``seconds``, unless this is 0; not for "raw". Only
            an open loop then has a warm-up.
        producers, keys, linger_ms: for "pegel". ``keys`` counts the different keys; 0: none.
    """

    batch_bytes: int = 0
    in_flight: int = 5
    connections: int = 1
    client_settings: dict[str, str] = field(default_factory=dict)
    times_requests: bool = False
    json_values: bool = False
    payload_file: str = ""
    longest_value_bytes: int = 0
    records: int = 0
    producers: int = 1
    keys: int = 0
    linger_ms: float = 0.0

    def for_worker(self, worker: int, workers: int) -> Self:
        return replace(
            super().for_worker(worker, workers),
            records=len(range(worker, self.records, workers)),
            producers=len(range(worker, self.producers, workers)) or 1,
        )

    def scheduled_seconds(self, requests: int) -> float:
        seconds = super().scheduled_seconds(requests)
        if self.records and self.rate:  # the last request may not be full
            return min(seconds, self.records / self.batch_records / self.rate)
        return seconds


@dataclass(kw_only=True)
class EndToEndLoad(ProduceLoad):
    """Records that are also timed until a consumer has them.

    The driver "raw" uses only the first of these fields, and "pegel" uses the others. "raw" has no
    closed loop. In that loop, an ``in_flight`` of 0 leaves the limit to the producer's buffer.

    Attributes:
        reader_each: one consumer per partition instead of per leader.
        groups, members: consumer groups, and the members of each; 0: a consumer without a group.
        allowed_bytes: the most that the log may have to store; 0 means no limit.
        is_compacted: whether the topic may drop records whose key is written again.
        backlog_bytes: the history that the topic has already. After ``seconds``, a new group reads
            it, and the load goes on until that group has caught up.
    """

    reader_each: bool = False
    groups: int = 0
    members: int = 1
    allowed_bytes: int = 0
    is_compacted: bool = False
    backlog_bytes: int = 0

    @property
    def group_names(self) -> list[str]:
        return [f"{self.topic}-{n}" for n in range(self.groups)]


@dataclass(kw_only=True)
class TransactionLoad(WriteLoad):
    """Producers that each commit one transaction of ``batch_records`` after another."""

    driver: str = "pegel"
    producers: int = 1


@dataclass(kw_only=True)
class ProbeLoad(WriteLoad):
    """Single records that show when writes stop. ``delay_ms`` is between the brokers, each way."""

    delay_ms: float = 0.0


@dataclass(kw_only=True)
class GroupsLoad(WriteLoad):
    """Groups of one member each, which send commits and heartbeats in turn."""

    groups: int = 1


@dataclass(kw_only=True)
class RebalanceLoad(WriteLoad):
    """One more member joins a group that is reading. The group has the name of the topic."""

    driver: str = "pegel"
    members: int = 1
    protocol: Literal["classic", "consumer"] = "classic"

    @property
    def group_names(self) -> list[str]:
        return [self.topic]


@dataclass(kw_only=True)
class LibraryLoad(WriteLoad):
    """A client library writes or reads records. ``driver`` may also be "pegel-sync" or "aiokafka".

    Attributes:
        method: the method of Pegel's client, such as "send_many"; the others use their equivalent.
        group: read as the only member of this group, with automatic commits.
        lines: records are lines of the standard library, with their files as keys.
        client_settings: for librdkafka's consumer, by its own names.
    """

    driver: str = "pegel"
    method: str = "send_many"
    records: int = 0
    group: str | None = None
    lines: bool = False
    client_settings: dict[str, str] = field(default_factory=dict)


@dataclass(kw_only=True)
class ConsumeLoad(Load):
    """Reading the records that a topic already has, again and again.

    Attributes:
        committed: whether the driver "raw" reads with read_committed.
        group: read only once, as this new group and with Pegel's client, until it has caught up.
        client_settings: for librdkafka, by its own names; they override those of the load.
    """

    fetch_bytes: int = FETCH_BYTES
    committed: bool = False
    group: str = ""
    client_settings: dict[str, str] = field(default_factory=dict)


@dataclass(kw_only=True)
class QueueLoad(Load):
    """The members of a share group take the jobs that partition 0 already has."""

    group: str = ""
    members: int = 1

    @property
    def group_names(self) -> list[str]:
        return [self.group]


@dataclass(slots=True, kw_only=True)
class LoadResult:
    """The measurements of one worker. ``histogram`` is for ``latencies.merge``, in microseconds.

    Attributes:
        began_at: ``time.perf_counter()`` at the first measured send; 0 if nothing was measured.
        seconds: from the first measured send to the last measured response, plus ``idle_seconds``.
        idle_seconds: at a fixed rate, from that response until the next request would be due.
        reading_seconds: what Pegel's consumers add to ``seconds`` after the producers are done.
        sent, acknowledged, failed, lost, doubled: records.
        unread: records that did not reach a consumer in time; the log may well have them.
        unreplicated: records that the followers still lacked when the wait for them ended.
        unarrived: with acks=0, records by which the log is too short; they may still be on the way.
        shortest_unacknowledged_ms: percentiles from there on are lower bounds, because something
            was never acknowledged; 0 if everything was.
        behind_ms: how late the generator itself sent, at the 99th percentile.
        busy_share: of one core, by the generator of an open loop.
        broker_cpu_seconds: of ``Load.pids``, from the first measured send until the replicas
            had everything.
        replication_seconds: with acks=1, from the last response until the replicas had everything.
        joined_seconds: for groups: until each member had joined its group.
        sent_rate: requests per second that were actually sent, in an open loop.
        watched_until: for a probe: monotonic time of its last request.
        figures: those that only this kind of load has.
        notes: what readers must know about the figures.
        errors: error name → requests.
        is_throttled: whether a broker has said that the load exceeds a quota.
        intervals: see ``Row``. The parent process adds them.
    """

    began_at: float = 0.0
    seconds: float = 0.0
    idle_seconds: float = 0.0
    reading_seconds: float = 0.0
    requests: int = 0
    sent: int = 0
    acknowledged: int = 0
    bytes: int = 0
    failed: int = 0
    lost: int = 0
    doubled: int = 0
    unread: int = 0
    unreplicated: int = 0
    unarrived: int = 0
    verified: bool = False
    shortest_unacknowledged_ms: float = 0.0
    behind_ms: float = 0.0
    busy_share: float = 0.0
    sent_rate: float = 0.0
    cpu_seconds: float = 0.0
    broker_cpu_seconds: float = 0.0
    replication_seconds: float = 0.0
    joined_seconds: float = 0.0
    histogram: str = ""
    second_histogram: str = ""
    errors: dict[str, int] = field(default_factory=dict)
    figures: dict[str, float] = field(default_factory=dict)
    notes: list[str] = field(default_factory=list)
    interrupted: bool = False
    is_throttled: bool = False
    intervals: list[dict[str, float]] = field(default_factory=list)
    watched_until: float = 0.0
    # For a probe: (monotonic time of an acknowledgement, how long it took).
    series: list[tuple[float, float]] = field(default_factory=list)

    def stop_clock(self, load: Load, began_at: float, answered_at: float) -> None:
        """Set the length of the measurement, which includes the pause after the last request."""
        self.began_at, answered_after = began_at, answered_at - began_at
        self.seconds = max(answered_after, load.scheduled_seconds(self.requests), 1e-9)
        self.idle_seconds = self.seconds - answered_after
        self.sent_rate = min(self.sent_rate, load.rate)

    @property
    def written(self) -> int:
        """The records that were acknowledged or, with acks=0, sent without an error."""
        return self.acknowledged or max(0, self.sent - self.failed)

    @property
    def seconds_until_replicated(self) -> float:
        """The clock of all rates. Replication during the last pause takes no extra time."""
        return self.seconds + max(0.0, self.replication_seconds - self.idle_seconds)

    def to_json(self) -> dict[str, Any]:
        return asdict(self)


def reason_of(error: BaseException | None) -> str:
    """Name an error of Pegel's client; a broker's error has the name of its code."""
    return error.code.name if isinstance(error, BrokerError) else type(error).__name__


def by_error(requests: Mapping[str, int]) -> str:
    """Counts of requests by their error, as text for a note."""
    return ", ".join(f"{error} ({count:,})" for error, count in requests.items())


def records_in(batch_bytes: int, record_bytes: int) -> int:
    """The number of records of this size in a batch of at most ``batch_bytes``; at least one."""
    overhead = 12 if record_bytes >= 64 else 10
    return max(1, (batch_bytes - 61) // (record_bytes + overhead))
