"""Decides how far a log counts as stored, and when it asks for a sync. Pure.

A batch is *written* once it is in its segment, and *durable* once a sync covers it, of that segment
or of the journal. It is *stored* once the replica may confirm it. By default, that takes a sync.
With ``write.caching``, a written batch is stored at once, unless a sync is awaited.

``Durability`` owns these offsets. Its methods are events, and most return the next ``Action``,
which ``LogSyncer`` carries out. Writes never wait for a sync.
"""

from __future__ import annotations

from enum import IntEnum, auto
from typing import Final

# The most bytes of batches in one entry of the journal. Writing more bytes twice would take longer
# than the second flush that a sync of a segment needs.
ENTRY_BATCH_BYTES_MAX: Final = 128 << 10


class SyncUrgency(IntEnum):
    """Who waits for a log's newest batches to become durable."""

    AWAITED = auto()  # a producer, a coordinator or a consumer, or perhaps the leader
    UNAWAITED = auto()  # nobody, so the appends of a few milliseconds share a sync
    COPYING = auto()  # nobody, and the replica has much to copy; its syncs are bulk work


class Request(IntEnum):
    """The state of a log's one request. Saves and checkpoints sync the segments beside it."""

    IDLE = auto()
    JOURNAL = auto()  # It waits for a round of the journal, or that round is in progress.
    SEGMENTS = auto()  # The same for a sync of the log's segments.
    PAUSED = auto()  # The files are being truncated.
    STOPPED = auto()  # The log has failed, or was deleted.


TRANSITIONS: Final = {
    Request.IDLE: (Request.JOURNAL, Request.SEGMENTS, Request.PAUSED, Request.STOPPED),
    Request.JOURNAL: (Request.IDLE, Request.SEGMENTS, Request.STOPPED),
    Request.SEGMENTS: (Request.IDLE, Request.STOPPED),
    Request.PAUSED: (Request.IDLE, Request.STOPPED),
    Request.STOPPED: (Request.STOPPED,),
}


class Action(IntEnum):
    """What has to be done after an event."""

    NOTHING = 0
    JOIN_ROUND = auto()  # Have the journal begin a round with this log as soon as possible.
    JOIN_LATE_ROUND = auto()  # The same, but the round may wait for other logs.
    SYNC_SEGMENTS = auto()
    SYNC_SEGMENTS_IN_BULK = auto()
    HURRY = auto()  # Somebody has begun to wait for the request that was made earlier.


class Durability:
    """The offsets of one log. Others read the attributes, and only these methods change them.

    Invariants: ``recovery_point`` <= ``durable_offset`` <= ``written_offset``. While a sync is
    awaited, ``stored_offset`` exceeds ``durable_offset`` only by records that are committed.

    Attributes:
        written_offset: the offset below which everything is in the files.
        durable_offset: the offset below which everything is synced, in the segments or the journal.
        stored_offset: the offset below which this replica confirms records.
        confirmed_offset: the highest ``stored_offset`` that had to go back when a sync became due.
        recovery_point: the offset below which everything is synced in the segments.
        required_offset: the offset below which everything has to become durable.
        awaits_sync: whether ``durable_offset`` has yet to reach ``required_offset``.
        entry_offset: where the latest request ends, and so the journal's next entry begins.
        has_entry: whether the batches from there on can still be an entry.
        written_bytes: the bytes that this process has written.
    """

    __slots__ = (
        "_durable_bytes",
        "_flush_offset",
        "_requested_bytes",
        "_synced_bytes",
        "awaits_sync",
        "confirmed_offset",
        "durable_offset",
        "entry_offset",
        "has_entry",
        "recovery_point",
        "request",
        "required_offset",
        "stored_offset",
        "urgency",
        "written_bytes",
        "written_offset",
    )

    def __init__(self, log_end_offset: int, recovery_point: int) -> None:
        self.request = Request.IDLE
        self.urgency = SyncUrgency.AWAITED
        self.written_bytes = 0
        self._begin_at(log_end_offset, recovery_point)

    def _begin_at(self, end: int, recovery_point: int) -> None:
        self.written_offset = self.stored_offset = self.entry_offset = end
        self.recovery_point = self.durable_offset = self.required_offset = recovery_point
        self._flush_offset = recovery_point  # like ``required_offset``, for flush.messages alone
        self.confirmed_offset = 0
        self.awaits_sync = False
        self.has_entry = recovery_point == end  # An entry must continue what is durable.
        # How many of the written bytes the latest request covers, how many are durable, and how
        # many are synced in the segments.
        self._requested_bytes = self._durable_bytes = self._synced_bytes = self.written_bytes

    def _enter(self, request: Request) -> None:
        assert request in TRANSITIONS[self.request], (self.request, request)
        self.request = request

    # -- questions

    @property
    def is_idle(self) -> bool:
        return self.request is Request.IDLE and not self.awaits_sync

    @property
    def is_awaited(self) -> bool:
        """Whether somebody waits for the log's request."""
        return self.urgency is SyncUrgency.AWAITED or self.durable_offset < self._flush_offset

    @property
    def acks_one_offset(self) -> int:
        """The offset below which acks=1 is satisfied. Only ``flush.messages`` makes that wait."""
        is_flushing = self.durable_offset < self._flush_offset
        return self.durable_offset if is_flushing else self.written_offset

    @property
    def has_synced_all_confirmed(self) -> bool:
        """Whether every record that the replica has ever confirmed is durable."""
        return self.durable_offset >= max(self.stored_offset, self.confirmed_offset)

    @property
    def backlog_bytes(self) -> int:
        """The written bytes that wait for a sync."""
        is_waiting = self.awaits_sync and self.request is not Request.STOPPED
        return self.written_bytes - self._durable_bytes if is_waiting else 0

    @property
    def unsynced_bytes(self) -> int:
        """The written bytes that no sync of the segments has covered."""
        return self.written_bytes - self._synced_bytes

    # -- reasons for a sync

    def on_appended(
        self, end: int, high_watermark: int, flush_messages: int, *, syncs_each_write: bool
    ) -> Action:
        """Apply the log's settings to the records below ``end``; also after they have changed."""
        if end - max(self._flush_offset, self.durable_offset) >= flush_messages:
            self._flush_offset = end
        elif not syncs_each_write:
            return Action.NOTHING
        return self.require(end, high_watermark)

    def require(self, offset: int, high_watermark: int) -> Action:
        """Make everything below ``offset`` durable, once it is written."""
        if offset <= self.required_offset:
            return Action.NOTHING
        self.required_offset, self.awaits_sync = offset, True
        self.confirmed_offset = max(self.confirmed_offset, self.stored_offset)
        committed = min(high_watermark, self.stored_offset)
        self.stored_offset = max(self.durable_offset, committed)
        return self._next_request() if self.written_offset >= offset else Action.NOTHING

    def set_urgency(self, urgency: SyncUrgency) -> None:
        """Note who waits for the batches that are about to be written."""
        self.urgency = urgency

    def hurry(self) -> Action:
        """Note that somebody waits for the batches that have been appended."""
        self.urgency = SyncUrgency.AWAITED
        return Action.NOTHING if self.request is Request.IDLE else Action.HURRY

    # -- writes

    def on_bytes_written(self, size: int, *, fit_journal: bool) -> bool:
        """Count the bytes of a write. Return whether they belong to the journal's next entry."""
        self.written_bytes += size
        self.has_entry = (
            self.has_entry
            and fit_journal
            and self.awaits_sync
            and self.urgency is not SyncUrgency.COPYING
            and self.written_bytes - self._requested_bytes <= ENTRY_BATCH_BYTES_MAX
        )
        return self.has_entry

    def on_written(self, offset: int) -> Action:
        """Note that everything below ``offset`` is written. Its bytes have been counted."""
        self.written_offset = offset
        if not self.awaits_sync:
            self.stored_offset = offset
            return Action.NOTHING
        if self.request is Request.IDLE:
            return self._next_request()
        return Action.HURRY if self.is_awaited else Action.NOTHING

    # -- the request

    def _next_request(self) -> Action:
        if self.request is not Request.IDLE or self.written_offset <= self.durable_offset:
            return Action.NOTHING
        is_awaited = self.is_awaited
        if not self.has_entry and (is_awaited or self.urgency is SyncUrgency.COPYING):
            return self.on_entry_refused()
        # A late round also starts the segment syncs that nobody waits for.
        self._enter(Request.JOURNAL)
        return Action.JOIN_ROUND if is_awaited else Action.JOIN_LATE_ROUND

    def on_entry_refused(self) -> Action:
        """Turn to the segments, because the journal cannot take the new batches."""
        if self.request is Request.STOPPED:
            return Action.NOTHING
        self._enter(Request.SEGMENTS)
        is_copying = self.urgency is SyncUrgency.COPYING
        return Action.SYNC_SEGMENTS_IN_BULK if is_copying else Action.SYNC_SEGMENTS

    def on_request_begun(self) -> None:
        """Note that the request covers all written batches, so later ones form the next entry."""
        self.entry_offset, self.has_entry = self.written_offset, True
        self._requested_bytes = self.written_bytes

    def on_journaled(self) -> Action:
        """Note that the request's round has ended."""
        self._enter(Request.IDLE)
        return self._on_durable(self.entry_offset, self._requested_bytes)

    def on_segments_synced(
        self, offset: int, written_bytes: int, *, is_request: bool, is_truncating: bool
    ) -> Action:
        """Note the end of a sync that began when the log was written so far.

        A truncation may be lowering the recovery point, which therefore stays meanwhile.
        """
        self._synced_bytes = max(self._synced_bytes, written_bytes)
        if not is_truncating:
            self.recovery_point = max(self.recovery_point, offset)
        if is_request:
            self._enter(Request.IDLE)
        return self._on_durable(offset, written_bytes)

    def _on_durable(self, offset: int, written_bytes: int) -> Action:
        self.durable_offset = durable = max(self.durable_offset, offset)
        self._durable_bytes = max(self._durable_bytes, written_bytes)
        self.required_offset = max(durable, self.required_offset)
        self.awaits_sync = durable < self.required_offset
        confirmable = durable if self.awaits_sync else self.written_offset
        self.stored_offset = max(self.stored_offset, confirmable)
        return self._next_request() if self.awaits_sync else Action.NOTHING

    # -- truncations and the end

    def pause(self) -> None:
        """Make no request until ``on_truncated``."""
        self._enter(Request.PAUSED)

    def lower_recovery_point(self, offset: int) -> bool:
        """Claim no sync beyond ``offset``, before a truncation. Return whether that is a change."""
        before, self.recovery_point = self.recovery_point, min(self.recovery_point, offset)
        return self.recovery_point < before

    def on_truncated(self, end: int, *, is_emptied: bool) -> None:
        """Continue with the files that a truncation has left."""
        self._enter(Request.IDLE)
        self._begin_at(end, end if is_emptied else min(self.recovery_point, end))

    def on_closed(self) -> None:
        """Note that a clean stop has written everything, and has synced the segments."""
        self.recovery_point = self.written_offset

    def stop(self) -> None:
        """Make no further request. The caller reports no further write or sync."""
        self._enter(Request.STOPPED)
        self.has_entry = False
