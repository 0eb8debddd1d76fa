"""The interface between a coordinator's state machine and the runtime: records, writes and replies.

A request produces ``Effects``. Replies are sent immediately. The records of a write are appended to
the partition's log as one batch. Once the high watermark has passed that batch, the records are
replayed and ``on_committed`` is called with the write. If the write fails, ``on_failed`` is called
instead. This module is pure.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol, runtime_checkable

from pegel.protocol.errors import ErrorCode
from pegel_broker.log.expiry import NO_JUMPS, Jumps

# The log returns one of these errors if a write is too large for one batch, even when compressed.
TOO_LARGE = (ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE)
# Writes above this size are refused even if they would fit into a batch when compressed. The reason
# is that a coordinator that loads the log decompresses each batch as a whole, and fails if the
# batch has more than 100 MiB.
WRITE_MAX_BYTES = 32 * 1024 * 1024
# A handle identifies the caller that waits for a reply. It is a future in production, and any
# object in tests.
Handle = object


class Moment(NamedTuple):
    """The current time, according to two clocks.

    ``seconds`` is the monotonic time, which is used for decisions. ``wall_ms`` is the wall-clock
    time, which is stored in records and shown to users. Timers also get ``trusted_ms``, which is
    earlier than ``wall_ms`` while ``jumps`` of the clock are in doubt.
    """

    seconds: float
    wall_ms: int
    trusted_ms: int | None = None
    jumps: Jumps = NO_JUMPS

    @property
    def expiry_ms(self) -> int:
        """The time by which stored state expires."""
        return self.wall_ms if self.trusted_ms is None else self.trusted_ms


class Record(NamedTuple):
    """One record of an internal topic; a value of None means a tombstone.

    The optional attribute ``decoded`` holds the key and value in decoded form. A state machine sets
    this attribute when it writes a record, to avoid decoding the record after the commit.
    """

    key: bytes
    value: bytes | None
    decoded: object = None


class Transaction(NamedTuple):
    """A producer's open transaction, to which records may belong."""

    producer_id: int
    producer_epoch: int


class Write(NamedTuple):
    """A set of records that are committed together or not at all.

    The state machine can put any object into ``context``, and gets it back with the outcome of the
    write.

    If ``transaction`` is set, the records are written as usual, but they take effect only when that
    transaction is committed.
    """

    records: Sequence[Record]
    context: object = None
    transaction: Transaction | None = None


@dataclass(slots=True)
class Effects:
    """Replies and writes, in the order in which they were decided."""

    replies: list[tuple[Handle, object]] = field(default_factory=list)
    writes: list[Write] = field(default_factory=list)
    events: tuple[tuple[str, dict[str, object]], ...] = ()

    def log(self, name: str, **fields: object) -> None:
        """Have an event written to the broker's log."""
        self.events += ((name, fields),)

    def reply(self, handle: Handle, answer: object) -> None:
        self.replies.append((handle, answer))

    def write(
        self,
        records: Sequence[Record],
        context: object = None,
        transaction: Transaction | None = None,
    ) -> None:
        self.writes.append(Write(records, context, transaction))


class StateMachine(Protocol):
    """The coordinator's state and logic for one partition of an internal topic. It does no I/O.

    State that has been promised to clients, such as assignments and committed offsets, changes only
    in ``replay``. State machines that implement ``AheadOfLog`` are an exception. A request may
    directly change temporary state, such as the waiting requests and their deadlines. A new
    coordinator starts without that temporary state.
    """

    def replay(self, record: Record) -> None:
        """Apply a committed record, in log order.

        While a log is loaded, a record may be skipped if a later record has the same key, as if the
        log were compacted.

        Raises:
            ValueError: the record is invalid.
        """
        ...

    def on_loaded(self, now: Moment) -> Effects:
        """Start coordinating. This is called once the whole log has been replayed."""
        ...

    def on_committed(self, now: Moment, write: Write) -> Effects:
        """Handle a write whose records have been committed and replayed."""
        ...

    def on_failed(self, now: Moment, write: Write, error: ErrorCode) -> Effects:
        """Handle a write that was rejected, or was not committed in time.

        A write that timed out may still be committed later.
        """
        ...

    def next_deadline(self) -> float | None:
        """Return when to call ``on_time``, in seconds. The time may be early, but never late."""
        ...

    def on_time(self, now: Moment) -> Effects: ...

    def on_unload(self) -> Effects:
        """Fail all waiting requests, because another broker is the coordinator now."""
        ...


@runtime_checkable
class AheadOfLog(Protocol):
    """A state machine that applies some records as soon as it writes them, before ``replay``.

    For such a machine, ``on_failed`` always means that the log has refused the write, so the write
    has to be undone. A write that times out is reported to ``on_late`` instead.
    """

    def on_late(self, now: Moment, write: Write, error: ErrorCode) -> Effects:
        """Tell the requesters that their write was not committed in time.

        The write will be committed later, unless another broker becomes the coordinator.
        """
        ...


@runtime_checkable
class Large(Protocol):
    """A state machine that may be too large to be loaded or unloaded in one step.

    Before ``on_loaded``, the runtime calls ``restore_some`` once in each iteration of the event
    loop, until the method returns False. Before ``on_unload``, it calls ``release_some`` in the
    same way. No requests reach the state machine between these calls.
    """

    def restore_some(self, now: Moment) -> bool:
        """Do one step of the work of ``on_loaded``. Return False if at most one step is left."""
        ...

    def release_some(self, effects: Effects) -> bool:
        """Do one step of the work of ``on_unload``. Return False if at most one step is left."""
        ...


@runtime_checkable
class InTransactions(Protocol):
    """A state machine that takes part in producers' transactions, in log order."""

    def replay_open(self, producer_id: int, record: Record) -> None:
        """Apply a record of an open transaction.

        If the transaction is committed, the record takes effect. Its own position in the log, and
        not the position of the commit marker, determines which other records it supersedes.
        """
        ...

    def replay_end(self, producer_id: int, *, committed: bool) -> None:
        """Apply a marker, which ends the producer's open transaction if it has one."""
        ...


@runtime_checkable
class Cumulative(Protocol):
    """A state machine whose records build on earlier records, so its topic is not compacted.

    ``replay_at`` is called in place of ``replay``, for every record. The runtime deletes the
    records that the state machine no longer needs.
    """

    def replay_at(self, offset: int, record: Record) -> None:
        """Apply a committed record. Raises ValueError if it is invalid."""
        ...

    @property
    def needed_from(self) -> int:
        """The offset of the oldest record that the state machine still needs."""
        ...
