"""Counters of the data path: plain numbers, written only on the event loop.

A field made with ``counter`` is a metric, which needs no other declaration.

Readers on other threads see each number consistently, but one counter may already include a request
that another counter does not include yet.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

from pegel.metrics import Histogram, counter
from pegel.metrics.histogram import SECONDS, SHORT_SECONDS
from pegel.protocol.schema import Message
from pegel_controller.metadata import PartitionState


@dataclass(slots=True)
class ApiStats:
    """The statistics of the requests for one API. Durations are in seconds.

    ``allowed_wait`` is how long a request may take without counting as slow. Only Produce
    has ``received_bytes``, and the two parts of ``remote``: ``disk`` and ``followers``.
    """

    name: str
    allowed_wait: float = 0.0
    count: int = counter("requests_total", "Requests answered.")
    failed: int = counter(
        "failed_requests_total",
        "Requests answered with an error, each counted once. Errors that only redirect a client "
        "are left out.",
    )
    slow: int = counter(
        "slow_requests_total",
        "Requests slower than request.slow.log.ms, not counting waits that the client asked for.",
    )
    queue: float = 0.0
    local: float = 0.0
    remote: float = 0.0
    throttle: float = 0.0
    send: float = 0.0
    disk: float = 0.0
    followers: float = 0.0
    received_bytes: int = 0
    duration: Histogram = field(default_factory=lambda: Histogram(SECONDS))
    errors: dict[int, int] = field(default_factory=dict)  # The count of each error code.
    # A function that says whether a response of this API contains an error. It is set with the
    # first response.
    has_errors: Callable[[Message], bool] | None = None

    def add(self, other: ApiStats) -> None:
        """Add what ``other`` has counted, as far as all APIs have it."""
        for name in ("count", "failed", "slow", "queue", "local", "remote", "throttle", "send"):
            setattr(self, name, getattr(self, name) + getattr(other, name))
        self.duration.add(other.duration)
        for code, count in other.errors.copy().items():
            self.errors[code] = self.errors.get(code, 0) + count


@dataclass(slots=True)
class TopicStats:
    """Counters of one topic on one broker.

    The list ``produced`` has one count for each value of acks, and is indexed by that value: 0, 1
    or -1 (all).
    """

    name: str
    received_bytes: int = counter(
        "topic_received_bytes_total", "Bytes of batches appended as the leader."
    )
    sent_bytes: int = counter("topic_sent_bytes_total", "Bytes of batches sent to consumers.")
    received_records: int = counter(
        "topic_received_records_total", "Records appended as the leader."
    )
    failed_produce: int = counter(
        "topic_failed_produce_requests_total", "Batches that were rejected or timed out."
    )
    too_large: int = counter(
        "topic_too_large_batches_total",
        "Batches rejected because they exceed max.message.bytes or max.decompressed.batch.bytes.",
    )
    missing_key_records: int = counter(
        "topic_missing_key_records_total",
        "Records without a key that producers sent to a compacted topic, which rejects their whole "
        "batches.",
    )
    failed_fetch: int = counter(
        "topic_failed_fetch_requests_total", "Failed reads of a partition by consumers."
    )
    compaction_removed_bytes: int = counter(
        "topic_compaction_removed_bytes_total",
        "Bytes that compaction removed from logs on this broker, as the leader or a follower.",
    )
    produced: list[int] = field(default_factory=lambda: [0, 0, 0])


class LogStats:
    """Counters and timings of one log directory."""

    __slots__ = (
        "append",
        "checked_bytes",
        "corrupt",
        "deleted",
        "flush",
        "rebuilt_indexes",
        "recovery_seconds",
        "repairs",
        "rolled",
    )

    def __init__(self) -> None:
        self.append = Histogram(SHORT_SECONDS)
        self.flush = Histogram(SHORT_SECONDS)
        self.rolled = 0
        self.deleted = {"retention_time": 0, "retention_size": 0, "log_start": 0}
        self.corrupt = 0
        self.repairs = 0
        self.rebuilt_indexes = 0
        self.checked_bytes = 0
        self.recovery_seconds = 0.0


@dataclass(slots=True)
class ReplicationStats:
    """Replication counters for all replicas of one broker, both leaders and followers."""

    isr_shrinks: int = counter(
        "isr_shrinks_total", "Times that replicas left the ISR of a partition led here."
    )
    isr_expands: int = counter(
        "isr_expands_total", "Times that replicas joined the ISR of a partition led here."
    )
    high_watermark_backwards: int = counter(
        "high_watermark_backwards_total",
        "Truncations below the high watermark, which lose committed data. Only an unclean election "
        "may cause them.",
    )
    missed_wakeups: int = counter(
        "replication_missed_wakeups_total",
        "Changes that should have woken a follower's fetch, but were only found by a periodic "
        "check, up to 20 s later. They mean a bug.",
    )
    received_bytes: int = counter(
        "replication_received_bytes_total", "Bytes appended as a follower."
    )
    sent_bytes: int = counter("replication_sent_bytes_total", "Bytes sent to followers.")
    duplicates: int = counter(
        "duplicate_batches_total",
        "Retries of idempotent producers that were already in the log.",
    )
    metadata_errors: int = counter(
        "metadata_errors_total", "Metadata changes that this node could not apply."
    )

    def on_isr(self, before: PartitionState, now: PartitionState) -> None:
        """Count a change in the ISR of a partition that this broker leads.

        The change was either requested by this broker or caused by the fencing of another broker.

        A replica that a reassignment removes does not count as having left the ISR.
        """
        old, new = before.keeping_up, now.keeping_up
        if old != new:
            left = [r for r in old if r not in new and r in now.replicas]
            self.isr_shrinks += bool(left)
            self.isr_expands += not {*new} <= {*old}
