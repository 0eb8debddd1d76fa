"""The committed offsets of one group, those in open transactions, and their expiration."""

from __future__ import annotations

import struct
import uuid
from array import array
from bisect import bisect_left
from collections.abc import Callable, Collection, Iterator
from typing import NamedTuple

from pegel.protocol.wire import uuid_of
from pegel_broker.log.expiry import NO_JUMPS, Jumps

# Returns an offset before which a topic's partition certainly has no records; 0 if none is known.
LogStart = Callable[[str, int], int]

NO_EXPIRY = -1
# A packed row has the fields of a ``CommittedOffset``, in the same order. The metadata and
# ``stale_up_to`` are left out.
_ROW = struct.Struct("=qiqq16sqi")
# The memory of a topic without its rows, and of an offset's metadata without its text.
_TOPIC_BYTES, _RARE_BYTES = 500, 200


class CommittedOffset(NamedTuple):
    """A group's offset in one partition.

    Times are in ms since the epoch.

    ``expire_timestamp`` is -1 if the retention setting applies. ``reached_timestamp`` is when the
    group first committed this offset. It stays the same while consumers commit the same offset
    again and again.

    ``log_epoch`` is the partition's leader epoch at the time of the commit, or -1 if an earlier
    release has stored the offset. Unlike ``leader_epoch``, it does not depend on the client.

    ``stale_up_to`` is -1 unless the group was moved back to this offset; see ``lost_ends.commits``.
    """

    offset: int
    leader_epoch: int
    metadata: str
    commit_timestamp: int
    expire_timestamp: int
    topic_id: uuid.UUID
    reached_timestamp: int = -1
    log_epoch: int = -1
    stale_up_to: int = -1


class _TopicOffsets:
    """The offsets of one topic, packed into rows that are sorted by partition.

    Every replica of ``__consumer_offsets`` keeps its offsets in memory. If the offsets were
    separate objects, they would take four times the space, and the garbage collector would stop the
    broker to visit each of them.
    """

    __slots__ = ("_rare", "_rows", "last_commit_ms", "partitions")

    def __init__(self) -> None:
        self.partitions = array("i")
        self.last_commit_ms = 0
        self._rows = bytearray()
        # The metadata string and ``stale_up_to`` of the few partitions that have either.
        self._rare: dict[int, tuple[str, int]] = {}

    def __iter__(self) -> Iterator[tuple[int, CommittedOffset]]:
        for row, partition in enumerate(self.partitions):
            yield partition, self._read(row, partition)

    def __contains__(self, partition: int) -> bool:
        return self._find(partition)[1]

    def _find(self, partition: int) -> tuple[int, bool]:
        """Return the row at which the partition belongs, and whether the row already exists."""
        row = bisect_left(self.partitions, partition)
        return row, row < len(self.partitions) and self.partitions[row] == partition

    def _read(self, row: int, partition: int) -> CommittedOffset:
        offset, epoch, committed, expires, topic_id, reached, log_epoch = _ROW.unpack_from(
            self._rows, row * _ROW.size
        )
        metadata, stale_up_to = self._rare.get(partition, ("", -1))
        fields = (
            offset,
            epoch,
            metadata,
            committed,
            expires,
            uuid_of(topic_id),
            reached,
            log_epoch,
            stale_up_to,
        )
        return CommittedOffset._make(fields)  # Keyword arguments take several times as long.

    def memory_bytes(self) -> int:
        rare = sum(_RARE_BYTES + len(metadata) for metadata, _ in self._rare.values())
        return _TOPIC_BYTES + len(self._rows) + rare

    def get(self, partition: int) -> CommittedOffset | None:
        row, is_there = self._find(partition)
        return self._read(row, partition) if is_there else None

    def put(self, partition: int, new: CommittedOffset) -> bool:
        """Store the offset; return whether the partition had none before."""
        offset, epoch, metadata, committed, expires, topic_id, reached, log_epoch, stale_up_to = new
        row, is_there = self._find(partition)
        start = end = row * _ROW.size
        if is_there:
            end += _ROW.size
            before = _ROW.unpack_from(self._rows, start)
            if before[0] == offset:
                reached = before[-2]
        else:
            self.partitions.insert(row, partition)
        self._rows[start:end] = _ROW.pack(
            offset, epoch, committed, expires, topic_id.bytes, reached, log_epoch
        )
        self.last_commit_ms = committed
        if metadata or stale_up_to >= 0:
            self._rare[partition] = metadata, stale_up_to
        else:
            self._rare.pop(partition, None)
        return not is_there

    def remove(self, partition: int) -> bool:
        """Remove the partition's offset; return whether there was one."""
        row, is_there = self._find(partition)
        if is_there:
            del self.partitions[row]
            del self._rows[row * _ROW.size : (row + 1) * _ROW.size]
            self._rare.pop(partition, None)
        return is_there


class OffsetTable:
    """A group's offsets, keyed by topic and partition.

    Offsets in open transactions are stored separately. Of two offsets for a partition, the one that
    comes later in the log wins. So when a transaction commits, its offset does not replace one that
    was written in the meantime.
    """

    __slots__ = ("_by_topic", "_count", "_open", "_written_by")

    def __init__(self) -> None:
        self._by_topic: dict[str, _TopicOffsets] = {}
        self._count = 0
        # For each partition, the latest offset that each producer has written in an open
        # transaction. The entries are in log order. An entry is None if a later offset has already
        # taken effect.
        self._open: dict[tuple[str, int], dict[int, CommittedOffset | None]] = {}
        # For each producer, the partitions for which the producer has written offsets in its open
        # transaction. Some of those offsets may have been removed since.
        self._written_by: dict[int, dict[tuple[str, int], None]] = {}

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[tuple[str, int, CommittedOffset]]:
        for topic in sorted(self._by_topic):
            for partition, offset in self._by_topic[topic]:
                yield topic, partition, offset

    def positions(self, topic: str) -> dict[int, int]:
        """Return the committed offsets in a topic, by partition."""
        offsets = self._by_topic.get(topic)
        return {} if offsets is None else {partition: one.offset for partition, one in offsets}

    def last_commit_ms(self) -> int:
        """Return the time of the latest commit, or 0 if there are no offsets."""
        return max([offsets.last_commit_ms for offsets in self._by_topic.values()], default=0)

    def memory_bytes(self) -> int:
        """Estimate the memory of the committed offsets."""
        return sum(map(_TopicOffsets.memory_bytes, self._by_topic.values()))

    def get(self, topic: str, partition: int) -> CommittedOffset | None:
        of_topic = self._by_topic.get(topic)
        return None if of_topic is None else of_topic.get(partition)

    @property
    def topics(self) -> Collection[str]:
        """The topics that have a committed offset."""
        return self._by_topic.keys()

    def of_topic(self, topic: str) -> list[tuple[int, CommittedOffset]]:
        """Return the topic's committed offsets, sorted by partition."""
        return list(self._by_topic.get(topic, ()))

    def put(self, topic: str, partition: int, offset: CommittedOffset) -> None:
        """Store an offset that takes effect at once.

        The offset supersedes the partition's offsets in open transactions.
        """
        if self._open:
            written = self._open.get((topic, partition), {})
            written.update(dict.fromkeys(written))
        self._set(topic, partition, offset)

    def _set(self, topic: str, partition: int, offset: CommittedOffset) -> None:
        of_topic = self._by_topic.get(topic)
        if of_topic is None:
            of_topic = self._by_topic[topic] = _TopicOffsets()
        self._count += of_topic.put(partition, offset)

    def remove(self, topic: str, partition: int) -> bool:
        """Remove the partition's offset; return whether there was a committed offset.

        The partition's offsets in open transactions are removed too.
        """
        self._open.pop((topic, partition), None)
        of_topic = self._by_topic.get(topic)
        if of_topic is None or not of_topic.remove(partition):
            return False
        self._count -= 1
        if not of_topic.partitions:
            del self._by_topic[topic]
        return True

    # -- transactions

    @property
    def has_open(self) -> bool:
        """Whether any open transaction has offsets in this table."""
        return bool(self._open)

    def is_open(self, topic: str, partition: int) -> bool:
        """Whether an open transaction may change the offset of this partition."""
        return (topic, partition) in self._open

    def known(self) -> list[tuple[str, int]]:
        """Return the partitions that have an offset, whether committed or in a transaction."""
        topics = sorted({*self._by_topic, *(topic for topic, _ in self._open)})
        return [(topic, partition) for topic in topics for partition in self.partitions_of(topic)]

    def partitions_of(self, topic: str) -> list[int]:
        """Return a sorted list of the topic's partitions that have an offset.

        The offset may be committed or in an open transaction.
        """
        of_topic = self._by_topic.get(topic)
        found = [] if of_topic is None else of_topic.partitions.tolist()
        if self._open:
            return sorted({*found, *(number for name, number in self._open if name == topic)})
        return found

    def has_topic(self, topic: str) -> bool:
        """Whether the topic has an offset that is committed or in an open transaction."""
        return topic in self._by_topic or any(name == topic for name, _ in self._open)

    def is_known(self, topic: str, partition: int) -> bool:
        """Whether the partition has an offset that is committed or in an open transaction."""
        return partition in self._by_topic.get(topic, ()) or self.is_open(topic, partition)

    def all_of(self, topic: str, partition: int) -> list[CommittedOffset]:
        """Return the committed offset, and the offsets in open transactions that may replace it."""
        offsets = (self.get(topic, partition), *self._open.get((topic, partition), {}).values())
        return [offset for offset in offsets if offset is not None]

    def put_open(
        self, producer_id: int, topic: str, partition: int, offset: CommittedOffset
    ) -> None:
        """Add an offset that takes effect once the transaction of ``producer_id`` commits."""
        written = self._open.setdefault((topic, partition), {})
        # Remove the producer's old entry first, so that the dictionary stays in log order.
        written.pop(producer_id, None)
        written[producer_id] = offset
        self._written_by.setdefault(producer_id, {})[topic, partition] = None

    def end(self, producer_id: int, *, committed: bool) -> list[tuple[str, CommittedOffset]]:
        """Commit or abort the offsets in the transaction of ``producer_id``.

        Returns the offsets that an abort has discarded, each with its topic.
        """
        discarded = []
        for key in self._written_by.pop(producer_id, {}):
            written = self._open.get(key, {})
            if producer_id not in written:
                continue
            offset = written[producer_id]
            if committed and offset is not None:
                for earlier in written:
                    if earlier == producer_id:
                        break
                    written[earlier] = None
                self._set(*key, offset)
            elif offset is not None:
                discarded.append((key[0], offset))
            del written[producer_id]
            if not written:
                del self._open[key]
        return discarded

    # -- expiry

    def expired(
        self,
        now_ms: int,
        retention_ms: int,
        *,
        idle_since_ms: int | None,
        subscribed: Collection[str],
        log_start: LogStart,
        jumps: Jumps = NO_JUMPS,
    ) -> Iterator[tuple[str, int]]:
        """Yield the topic and partition of each expired offset (KIP-211).

        The retention period starts at the commit, or at the time when the group became empty
        (``idle_since_ms``) if that is later. An offset does not expire if its topic is in
        ``subscribed``, or if an open transaction may replace it. Unlike in Kafka, it does not
        expire while the log has that position either: the group would skip or repeat records.
        """
        for topic, of_topic in self._by_topic.items():
            if topic in subscribed:
                continue
            for partition, offset in of_topic:
                since, lifetime_ms = offset.commit_timestamp, retention_ms
                if offset.expire_timestamp != NO_EXPIRY:
                    lifetime_ms = offset.expire_timestamp - since
                elif idle_since_ms is not None:
                    since = max(since, idle_since_ms)
                over = now_ms - jumps.undo(since) >= lifetime_ms
                if not over or (topic, partition) in self._open:
                    continue
                if offset.offset < log_start(topic, partition):
                    yield topic, partition
