"""The history of an aged cluster, as the contents of segment files.

Clients would need hours to write this much in small batches. The files are in Apache Kafka's
format, so both systems get the same bytes.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import count

from pegel.protocol.partitioning import partition_for
from pegel.protocol.record_batch.batch import HEADER_SIZE, set_base_offset, set_leader_epoch
from pegel.protocol.record_batch.control import EndMarker, encode_marker
from pegel.protocol.record_batch.encode import encode_batch
from pegel.runtime.checksum import crc32c

# Partitions of EVENTS: the first have a nearly full segment, then come two with many producers.
EVENTS, FULL_PARTITIONS, ABORTS, PRODUCERS, EVENT_PARTITIONS = "events", 3, 3, 4, 5
TABLE = "table"
# The topic for which idle groups have offsets, and the internal one in which they are stored.
WATCHED, WATCHED_PARTITIONS = "watched", 100
OFFSETS, OFFSETS_PARTITIONS = "__consumer_offsets", 50
# A group that has committed often, for the first partition of EVENTS.
BUSY_GROUP = "billing"
ABORTED, COMMITTED = b"aborted", b"committed"
LOADED, UPDATED = b"l" * 100, b"u" * 100
KEYS_PER_BATCH = 100
# Of every ten keys of the table, the first three are updated.
UPDATED_OF_TEN = 3
# The default sizes of segments.
SEGMENT_BYTES, _OFFSETS_SEGMENT_BYTES = 1 << 30, 100 << 20
_NEARLY_FULL = 0.95
_EVENT = b"e" * 430  # a batch with one of these has 500 bytes
# Short enough that neither segments nor producers expire.
AGE_MS = 12 * 3_600_000
# Brokers will not give out these ids.
_FIRST_PRODUCER_ID = 10**12
_TRANSACTIONAL = 0x10
_BEFORE_CRC, _AFTER_CRC = struct.Struct(">qiibI"), struct.Struct(">hiqqqhii")
_KEY_DIGITS = b"#" * 10

Batch = bytes | bytearray


@dataclass(frozen=True, slots=True)
class History:
    """What has happened until ``now_ms``; a ``scale`` of 1 is the full size."""

    scale: float
    now_ms: int

    @property
    def events(self) -> int:
        """Batches in each of the full partitions."""
        return self._scaled(_NEARLY_FULL * SEGMENT_BYTES / (HEADER_SIZE + len(_records(_EVENT))))

    @property
    def aborts(self) -> int:
        return self._scaled(100_000)

    @property
    def producers(self) -> int:
        return self._scaled(1_000_000)

    @property
    def keys(self) -> int:
        return 1_000 * self._scaled(10_000)

    @property
    def updates(self) -> int:
        return self.keys * UPDATED_OF_TEN // 10

    @property
    def groups(self) -> int:
        """Idle groups, each with an offset for every partition of ``WATCHED``."""
        return self._scaled(500_000 / WATCHED_PARTITIONS)

    @property
    def commits(self) -> int:
        """Commits of ``BUSY_GROUP``; the last is that of the offset ``commits - 1``."""
        size = len(self._commit(BUSY_GROUP, EVENTS, 1, 0, 0))
        return self._scaled(_NEARLY_FULL * _OFFSETS_SEGMENT_BYTES / size)

    @property
    def ends(self) -> dict[int, int]:
        """The end offset of each partition of ``EVENTS``."""
        ends = dict.fromkeys(range(FULL_PARTITIONS), self.events)
        return ends | {ABORTS: 4 * self.aborts, PRODUCERS: self.producers}

    def _scaled(self, number: float) -> int:
        return max(1, round(number * self.scale))

    def time_of(self, number: int, total: int) -> int:
        """The timestamp of one of ``total`` batches, which are spread over the whole history."""
        return self.now_ms - AGE_MS + AGE_MS * number // total

    def event_batches(self) -> Iterator[Batch]:
        """One record each, from ten idempotent producers."""
        records, total = _records(_EVENT), self.events
        for offset in range(total):
            sequence, producer = divmod(offset, 10)
            yield _batch(offset, self.time_of(offset, total), records, 1, producer, sequence)

    def transaction_batches(self) -> Iterator[Batch]:
        """Transactions of one record, of which every other one is aborted."""
        total = 2 * self.aborts
        for number in range(total):
            sequence, producer = divmod(number, 7)
            commits, ms = bool(number % 2), self.time_of(number, total)
            records = _records(COMMITTED if commits else ABORTED)
            yield _batch(2 * number, ms, records, 1, producer, sequence, _TRANSACTIONAL)
            marker = encode_marker(EndMarker(_FIRST_PRODUCER_ID + producer, 0, commits, 0), ms)
            set_base_offset(marker, 0, 2 * number + 1)
            set_leader_epoch(marker, 0, 0)
            yield marker

    def producer_batches(self) -> Iterator[Batch]:
        """One record from each of many short-lived producers."""
        records, total = _records(b"hello"), self.producers
        for offset in range(total):
            yield _batch(offset, self.time_of(offset, total), records, 1, offset, 0)

    def table_batches(self) -> Iterator[Batch]:
        """Every key once, then the updates."""
        offsets = count(0, KEYS_PER_BATCH)
        total = self.keys + self.updates
        updated = [number for number in range(1_000) if is_updated(number)]
        for value, of_thousand in ((LOADED, list(range(1_000))), (UPDATED, updated)):
            # Formatting all keys of a batch at once is several times as fast as encoding them.
            keys, values = [b"key-" + _KEY_DIGITS] * KEYS_PER_BATCH, [value] * KEYS_PER_BATCH
            records = bytes(encode_batch(values, keys=keys, timestamps=0)[HEADER_SIZE:])
            template = records.replace(b"%", b"%%").replace(_KEY_DIGITS, b"%010d")
            for thousand in range(0, self.keys, 1_000):
                numbers = tuple(thousand + number for number in of_thousand)
                for at in range(0, len(numbers), KEYS_PER_BATCH):
                    offset, records = next(offsets), template % numbers[at : at + KEYS_PER_BATCH]
                    yield _batch(offset, self.time_of(offset, total), records, KEYS_PER_BATCH)

    def commit_batches(self, partition: int) -> Iterator[Batch]:
        """One partition of ``OFFSETS``."""
        offset = 0
        for number in range(self.groups):
            if partition_for(idle_group(number), OFFSETS_PARTITIONS) == partition:
                yield self._commit(idle_group(number), WATCHED, WATCHED_PARTITIONS, number, offset)
                offset += WATCHED_PARTITIONS
        if partition_for(BUSY_GROUP, OFFSETS_PARTITIONS) == partition:
            for number in range(self.commits):
                yield self._commit(BUSY_GROUP, EVENTS, 1, number, offset + number)

    def _commit(
        self, group: str, topic: str, partitions: int, committed: int, offset: int
    ) -> Batch:
        """A commit for the first partitions of a topic: keys of version 1, values of version 3."""
        names = struct.pack(">h", 1) + _string(group) + _string(topic)
        keys = [names + struct.pack(">i", partition) for partition in range(partitions)]
        value = struct.pack(">hqihq", 3, committed, -1, 0, self.now_ms)
        return encode_batch(
            [value] * partitions,
            keys=keys,
            timestamps=self.now_ms,
            base_offset=offset,
            leader_epoch=0,
        )


def idle_group(number: int) -> str:
    """The name of a group whose committed offsets are all ``number``."""
    return f"idle-{number}"


def is_updated(key_number: int) -> bool:
    return key_number % 10 < UPDATED_OF_TEN


def _string(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


def _records(value: bytes) -> bytes:
    """The part of a batch with one record that follows the header."""
    return bytes(encode_batch([value], timestamps=0)[HEADER_SIZE:])


def _batch(
    offset: int,
    ms: int,
    records: bytes,
    record_count: int,
    producer: int | None = None,
    sequence: int = -1,
    attributes: int = 0,
) -> bytes:
    producer_id, epoch = (-1, -1) if producer is None else (_FIRST_PRODUCER_ID + producer, 0)
    checked = (
        _AFTER_CRC.pack(
            attributes, record_count - 1, ms, ms, producer_id, epoch, sequence, record_count
        )
        + records
    )
    return _BEFORE_CRC.pack(offset, len(checked) + 9, 0, 2, crc32c(checked)) + checked
