"""What the pure Raft core asks its shell to do, and in which order. Pure."""

from __future__ import annotations

import sys
from dataclasses import dataclass, field

import msgpack

from pegel.protocol.immutable import immutable
from pegel_controller.raft.errors import RaftError
from pegel_controller.raft.log_view import Entry
from pegel_controller.raft.messages import Message
from pegel_controller.raft.packing import bytes_header
from pegel_controller.raft.voters import Membership


@immutable
class HardState:
    """The state that must survive a crash, in addition to the log.

    ``directory`` is the id of the directory that contains the log and this state. The id is created
    when the directory is first used, and again if the directory turns out to have lost data that
    this server had acknowledged.

    ``is_new`` is true if this directory may have replaced an earlier directory of the same server.
    In that case, the directory may lack entries that the server had acknowledged. ``is_new`` is
    None only during recovery, if the stored log does not record the flag.

    ``knows_cluster`` is true if this server learned of an existing cluster while its own log was
    empty.
    """

    term: int = 0
    vote: int | None = None
    commit_index: int = 0
    directory: bytes = b""
    is_new: bool | None = False
    knows_cluster: bool = False


@dataclass(frozen=True, slots=True)
class Snapshot:
    """The encoded state machine at ``index``, and the membership that applies at that index."""

    index: int
    term: int
    membership: Membership
    data: bytes = field(repr=False)

    def head(self) -> bytes:
        """Return the start of the encoded snapshot, which is everything before ``data``.

        A snapshot is encoded as a msgpack array of the membership and ``data``.
        """
        membership: bytes = msgpack.packb(self.membership.encode())
        return b"\x92" + membership + bytes_header(len(self.data))

    def encode(self, start: int = 0, size: int = sys.maxsize) -> bytes:
        """Return the encoded snapshot, or ``size`` bytes of it from ``start`` on.

        The index and the term are not included, because each ``SnapshotChunk`` message carries
        them.
        """
        head, end = self.head(), start + size
        return head[start:end] + self.data[max(0, start - len(head)) : max(0, end - len(head))]

    @classmethod
    def decode(cls, index: int, term: int, payload: bytes) -> Snapshot:
        """Parse the encoded form. Raises RaftError if ``payload`` is not a snapshot."""
        try:
            membership, data = msgpack.unpackb(payload)[:2]
        except Exception as error:
            raise RaftError(f"snapshot {index} cannot be decoded: {error!r}") from error
        if not isinstance(data, bytes) or not isinstance(membership, bytes):
            raise RaftError(f"snapshot {index} does not contain bytes")
        return cls(index, term, Membership.decode(membership), data)


@immutable
class Envelope:
    to: int
    message: Message


@immutable
class ReadResult:
    """The answer to the read request with this ``token``.

    The read may be served once the log is applied up to ``index``. If ``index`` is None, this node
    has lost its leadership.
    """

    token: int
    index: int | None


@immutable
class Ready:
    """One batch of effects. Handle the batches in order of creation, each one completely.

    1. Send ``messages``, which need no sync. Some only show that a server is alive, such as
    responses to heartbeats. The rest are a leader's appends and snapshot chunks, which are safe to
    send early because the leader's term is already durable, and the leader counts its own copy of
    an entry only after ``on_persisted``.

    2. Restore ``snapshot``, apply ``committed`` in order, and call ``on_applied(index)``. A quorum
    has synced these entries. It does not matter if this node's disk still lacks them, because a
    crash also loses the applied state. Resolve each of the ``reads`` once the log is applied up to
    its index. If more entries are committed than one Ready holds, take the next Ready soon.

    3. Make the following durable, in this order: ``snapshot`` (then drop log entries up to its
    index), ``truncate_from`` (drop the entries from that index on), ``entries``, and
    ``hard_state``. One sync may cover them all. If ``must_sync`` is false, there is nothing to
    store except a new commit index or ``is_new`` flag, and no sync is needed.

    4. Only then send ``messages_after_sync`` (votes, vote requests, acknowledgements of entries),
    and call ``on_persisted`` with this Ready. These messages must also wait for the syncs of all
    earlier Readys. After a failed sync, the node must stop and send nothing.
    """

    hard_state: HardState | None = None
    snapshot: Snapshot | None = None
    truncate_from: int | None = None
    entries: tuple[Entry, ...] = ()
    messages: tuple[Envelope, ...] = ()
    messages_after_sync: tuple[Envelope, ...] = ()
    committed: tuple[Entry, ...] = ()
    reads: tuple[ReadResult, ...] = ()
    must_sync: bool = False
