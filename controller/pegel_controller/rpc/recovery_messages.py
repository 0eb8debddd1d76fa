"""RPC messages with which the controller compares log ends for an unclean recovery (KIP-966)."""

from dataclasses import dataclass
from uuid import UUID

from pegel_controller.metadata.wire import Wire

# Topic id, partition, leader epoch.
Wanted = tuple[UUID, int, int]
# A report has at most this many of a log's leader epochs.
RECENT_EPOCHS = 8


@dataclass(frozen=True, slots=True)
class LogEnd(Wire):
    """Where a replica's log ends. Without a leader in `leader_epoch`, the log does not change.

    `last_epoch`: the leader epoch of its last record, -1 if it has none. `end_offset`: everything
    before this offset is in the log files. `latest_epoch`: the highest leader epoch that the log
    knows, even without a record. `last_epoch_start`: the first offset of `last_epoch`.
    `high_watermark`: as far as the replica knows.

    `has_lost_nothing`: the log has synced all that it has confirmed since it was in the ISR.
    `recent_epochs`: its last leader epochs, each with its first offset.
    """

    topic_id: UUID
    partition: int
    leader_epoch: int
    last_epoch: int
    end_offset: int
    latest_epoch: int = -1
    last_epoch_start: int = -1
    high_watermark: int = -1
    has_lost_nothing: bool = False
    recent_epochs: tuple[tuple[int, int], ...] = ()
    start_offset: int = 0


@dataclass(frozen=True, slots=True)
class ReportLogEndsRequest(Wire):
    """The response to `ends_wanted` of a heartbeat, for logs that no longer change."""

    broker_id: int
    broker_epoch: int
    ends: tuple[LogEnd, ...]


@dataclass(frozen=True, slots=True)
class ReportLogEndsResponse(Wire):
    error: int = 0
    message: str = ""
