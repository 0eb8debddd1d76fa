"""The instructions for a worker process, and its results: both are sent as JSON."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from typing import Any, Literal

from pegel.errors import BrokerError

# The names of the bench's topics, groups and transactional ids begin with this.
TOPIC_PREFIX = "pegel-bench-"
# Latencies are counted in microseconds up to two minutes, with three significant digits.
HIGHEST_LATENCY_US = 120_000_000
# Seconds that a consumer group gets to become stable.
SETTLED_WITHIN = 180.0


@dataclass(slots=True, kw_only=True)
class LoadSpec:
    """One load: sizes in bytes, times in seconds.

    Attributes:
        kind: "produce", "consume", "end-to-end", "transactions", "groups", "rebalance",
            "queue", "client" or "probe".
        driver: "raw" (pre-encoded batches over plain sockets), "pegel", "librdkafka"; for "client"
            also "pegel-sync" and "aiokafka".
        batch_bytes: librdkafka's batch.size; the others send ``batch_records`` at once.
        rate: requests per second at fixed times (open loop); with 0, send as soon as ``in_flight``
            allows.
        in_flight: unanswered requests per connection, in a closed loop.
        connections: connections to each leader; for "transactions", "groups", "rebalance" and
            "queue": producers, members and workers, each with its own.
        group: the one of a "rebalance" or "queue", or of a "client" that reads in one.
        reader_each: for "end-to-end" with "raw": one consumer per partition instead of per leader.
        fetch_bytes: maximum bytes of one partition in a fetch.
        committed: whether "raw" reads with read_committed.
        pids: broker processes whose CPU time is measured.
        client_settings: for librdkafka, by its own names; they override those of the load.
        drain: longest wait for unanswered requests at the end.
        doing, records: for "client": what to do, and with how many records; for "rebalance": the
            protocol.
        lines: for "client": records are lines of the standard library, with their files as keys.
        json_values: for "produce": values are JSON events of varying length, like real traffic.
        payload_file: for "produce", and "end-to-end" with "pegel": its lines are the values.
        longest_value_bytes: the longest of these lines, whose mean is ``record_bytes``.
        delay_ms: for "probe": the delay between the brokers, each way.
        max_bytes: end the measurement early after this many record bytes; 0 means never.
        allowed_records: the most that each worker of a closed loop may send; 0 means no limit.

    These are for "end-to-end" with "pegel", which has ``connections`` producers, and ends after
    ``records`` instead of ``seconds`` unless that is 0:
        groups, members: consumer groups, and the members of each; 0: a consumer without a group.
        keys: the number of different keys; 0: records have none.
        allowed_bytes: the most that the log may have to store; 0 means no limit.
        is_compacted: whether the topic may drop records whose key is written again.
    """

    kind: str = "produce"
    driver: str = "raw"
    bootstrap: str
    topic: str
    partitions: int = 1
    acks: int = -1
    record_bytes: int = 100
    batch_records: int = 1
    batch_bytes: int = 1_000_000
    compression: str = "none"
    rate: float = 0.0
    in_flight: int = 5
    connections: int = 1
    group: str = ""
    reader_each: bool = False
    seconds: float = 3.0
    warm_up: float = 1.0
    warm_up_bytes: int = 0
    max_bytes: int = 0
    drain: float = 30.0
    seed: int = 0
    verify: bool = True
    worker: int = 0
    workers: int = 1
    fetch_bytes: int = 1024 * 1024
    committed: bool = False
    pids: list[int] = field(default_factory=list)
    client_settings: dict[str, str] = field(default_factory=dict)
    doing: str = ""
    records: int = 0
    lines: bool = False
    json_values: bool = False
    allowed_records: int = 0
    groups: int = 0
    members: int = 1
    keys: int = 0
    linger_ms: float = 0.0
    payload_file: str = ""
    longest_value_bytes: int = 0
    delay_ms: float = 0.0
    allowed_bytes: int = 0
    is_compacted: bool = False

    @property
    def client_acks(self) -> Literal[0, 1, "all"]:
        """``acks`` as Pegel's client takes it."""
        if self.acks < 0:
            return "all"
        return 1 if self.acks else 0

    @property
    def own_partitions(self) -> list[int]:
        """The partitions that only this worker uses."""
        return list(range(self.worker, self.partitions, self.workers))

    @property
    def group_names(self) -> list[str]:
        """The names for ``group`` or ``groups``."""
        return [self.group] if self.group else [f"{self.topic}-{n}" for n in range(self.groups)]

    def scheduled_seconds(self, requests: int) -> float:
        """The time for these requests at ``rate``, with the pause after the last one."""
        return requests / self.rate if self.rate else 0.0

    def to_json(self) -> dict[str, Any]:
        return asdict(self)


@dataclass(slots=True, kw_only=True)
class LoadResult:
    """The measurements of one worker. ``histogram`` is for ``latencies.merge``, in microseconds.

    Attributes:
        seconds: from the first measured send to the last measured response.
        sent, acknowledged, failed, lost, doubled: records.
        unread: records that did not reach a consumer in time; the log may well have them.
        unarrived: with acks=0, records by which the log is too short; they may still be on the way.
        shortest_unacknowledged_ms: percentiles from there on are lower bounds, because something
            was never acknowledged; 0 if everything was.
        behind_ms: how late the generator itself sent, at the 99th percentile.
        busy_share: of one core, by the generator of an open loop.
        broker_cpu_seconds: of ``LoadSpec.pids``, from the first measured send until the replicas
            had everything.
        replication_seconds: with acks=1, from the last response until the replicas had everything.
        joined_seconds: for "groups": until each member had joined its group.
        sent_rate: requests per second that were actually sent, in an open loop.
        watched_until: for a probe: monotonic time of its last request.
        figures: those that only this kind of load has.
        notes: what readers must know about the figures.
        errors: error name → requests.
    """

    seconds: float = 0.0
    requests: int = 0
    sent: int = 0
    acknowledged: int = 0
    bytes: int = 0
    failed: int = 0
    lost: int = 0
    doubled: int = 0
    unread: int = 0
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
    watched_until: float = 0.0
    # For a probe: (monotonic time of an acknowledgement, how long it took).
    series: list[tuple[float, float]] = field(default_factory=list)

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
