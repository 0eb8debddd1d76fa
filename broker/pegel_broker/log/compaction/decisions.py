"""The rules of compaction: which records are kept, and which segments are merged.

This module is pure. The rules are Apache Kafka's (KIP-58, KIP-354, KIP-534). The newest record of
each key is kept. A tombstone is kept until its delete horizon. Records keep their offsets. The last
batch of a producer is kept, if necessary without records, so that its sequence number is known.
Records of aborted transactions are removed, and a marker is removed after the last record of its
transaction.

Where the rules differ from Kafka's, Pegel keeps more. A tombstone is kept until all replicas are in
sync, and its delete horizon counts from the pass that removed the key's older records on *this*
replica, even if another replica has set an earlier horizon. This is because a consumer must be able
to find the tombstone, whichever replica it read the old value from. The same applies to a marker
and the records of its transaction. The first batch of a leader epoch is kept too: followers learn
from it where the epoch started, which decides how they truncate.
"""

from __future__ import annotations

import sys
from bisect import bisect_left, bisect_right
from collections.abc import Collection, Mapping, Sequence
from functools import partial
from itertools import compress
from types import MappingProxyType
from typing import NamedTuple

from pegel.protocol.record_batch.batch import (
    CODEC_MASK,
    CONTROL,
    HAS_DELETE_HORIZON,
    TRANSACTIONAL,
    read_header,
)
from pegel.protocol.record_batch.compression import Buffer, CorruptBatchError
from pegel.protocol.record_batch.kernel import UNLIMITED, Keys, list_keys
from pegel.protocol.record_batch.retain import Keep, keyed_records, retain_records
from pegel_broker.log.compaction.key_table import KeyTable
from pegel_broker.log.expiry import NO_JUMPS, Jumps
from pegel_broker.log.producers.aborted_transactions import decode_entries
from pegel_broker.log.segments.batch_cursor import BatchCursor

# The default of ``log.cleaner.dedupe.buffer.size``.
TABLE_BYTES = 128 * 1024 * 1024
# At most this many segments are merged at a time, because reads of all logs have to wait while the
# old segments' files are removed.
MERGED_MAX = 100
# The kernel lists the keys of at most this many records at a time. A batch with more is decoded by
# itself, like any batch that is not plain (see ``list_keys``).
_LISTED_MAX = 1024
# A batch with one of these attributes is not plain, so it is not worth a call of the kernel.
_NOT_PLAIN = CODEC_MASK | TRANSACTIONAL | CONTROL | HAS_DELETE_HORIZON
_LATEST_MS = 2**63 - 1


class Transactions:
    """The outcomes of a log's transactions. The part being compacted has no open transaction.

    Args:
        aborted: the aborted transactions in and after the log's dirty (uncompacted) part, encoded
            as in ``aborted_transactions.py``.
        known_from: the first offset for which the outcomes are known. Below it, an earlier release
            may have written the log without recording which transactions were aborted.
            Transactional records below this offset do not supersede other records, and their
            markers are kept.
    """

    __slots__ = ("_aborted", "_begun", "_ranges", "known_from", "removed")

    def __init__(self, aborted: bytes = b"", known_from: int = 0) -> None:
        self._aborted = aborted
        self._ranges: dict[int, list[tuple[int, int]]] | None = None
        self._begun: set[int] = set()
        self.known_from = known_from
        # Offsets of the markers that this pass has removed.
        self.removed: set[int] = set()

    def is_aborted(self, batch: BatchCursor) -> bool:
        # There may be many aborted transactions, so they are decoded here, on first use, and not on
        # the event loop.
        if self._ranges is None:
            self._ranges = {}
            for one in decode_entries(self._aborted):
                found = self._ranges.setdefault(one.producer_id, [])
                found.append((one.first_offset, one.marker_offset))
        ranges = self._ranges.get(batch.producer_id, ())
        at = bisect_right(ranges, (batch.base_offset, _LATEST_MS)) - 1
        return at >= 0 and batch.base_offset < ranges[at][1]

    def counts(self, batch: BatchCursor) -> bool:
        """Whether the records of a batch are known to be committed."""
        return not batch.is_transactional or (
            batch.base_offset >= self.known_from and not self.is_aborted(batch)
        )

    def on_batch(self, batch: BatchCursor) -> None:
        """Note that the compaction pass has reached this batch."""
        if batch.is_transactional:
            self._begun.add(batch.producer_id)

    def end(self, batch: BatchCursor) -> bool:
        """Note that the pass has reached a transaction's marker.

        Returns whether the pass has seen any batch of that transaction.
        """
        is_left = batch.producer_id in self._begun
        self._begun.discard(batch.producer_id)
        return is_left


class KeyMap:
    """Maps each key to its latest offset among the dirty records that were read so far.

    The map covers the offsets from ``start_offset`` up to, but not including, ``end_offset``.
    Records beyond that range have not been read, so they cannot be compacted yet.

    Args:
        table_bytes: the memory that the keys may take. It is allocated when the first key is added.
        records_max: an upper bound on the number of records in the dirty part of the log.
    """

    __slots__ = (
        "_last",
        "_records_max",
        "_table_bytes",
        "end_offset",
        "start_offset",
        "transactions",
    )

    def __init__(
        self,
        start_offset: int,
        table_bytes: int = TABLE_BYTES,
        transactions: Transactions | None = None,
        records_max: int = sys.maxsize,
    ) -> None:
        self._last: KeyTable | None = None
        self._table_bytes = table_bytes
        self._records_max = records_max
        self.transactions = transactions or Transactions()
        self.start_offset = start_offset
        self.end_offset = start_offset

    def __len__(self) -> int:
        return 0 if self._last is None else len(self._last)

    def add(self, chunk: Buffer) -> bool:
        """Add the keys of intact batches. Stop and return False at a batch whose keys do not fit.

        The first batch that has keys always fits.

        Raises:
            OSError: there is not enough memory.
        """
        batch, position, has_room = BatchCursor(chunk), 0, True
        while batch.move_to(position):
            position = batch.end
            if batch.next_offset <= self.start_offset:
                continue  # An earlier pass has already handled this batch.
            # The first batch decides the size of the table, and near the end of the table's memory,
            # each batch is tried by itself.
            if self._last is not None and has_room and not batch.attributes & _NOT_PLAIN:
                plain = list_keys(chunk, batch.position, len(chunk), UNLIMITED, _LISTED_MAX)
                if plain is not None:
                    has_room = self._put(plain.keys, plain.offsets, batch, plain.next_offset)
                    if has_room:
                        position, self.end_offset = plain.ends[-1], plain.next_offset
                        continue
            found = self._keys_of(batch)
            if found and not self._put(list(found), list(found.values()), batch, batch.next_offset):
                return False
            self.end_offset = batch.next_offset
        return True

    def _keys_of(self, batch: BatchCursor) -> dict[bytes, int]:
        """Return the keys whose older records this batch supersedes, with their offsets."""
        if batch.is_control or not self.transactions.counts(batch):
            return {}
        try:
            return keyed_records(batch.view(), 0, batch.header())
        except CorruptBatchError:
            return {}  # A batch with invalid records is kept whole; see ``_compact_batch``.

    def _put(
        self, keys: list[bytes], offsets: list[int], first: BatchCursor, next_offset: int
    ) -> bool:
        """Add the keys of the batches from ``first`` up to ``next_offset``, if all of them fit."""
        count, key_bytes = len(keys), sum(map(len, keys))
        if self._last is None:
            size = max(self._table_bytes, KeyTable.size_for(count, key_bytes))
            self._last = KeyTable(size, max(self._records_max, count), first.base_offset)
        if not self._last.has_room(count, key_bytes, next_offset - 1):
            return False
        self._last.put_all(keys, offsets)
        return True

    def skip_to(self, offset: int) -> None:
        """Advance ``end_offset`` past a gap that compaction has left at the end of a segment."""
        self.end_offset = max(self.end_offset, offset)

    def survivors(self, *, keep_tombstones: bool) -> Keep:
        """Return a filter that keeps each record unless a later record has the same key."""
        if self._last is None:
            return _keep_keyed if keep_tombstones else _keep_values
        return self._last.survivors(keep_tombstones=keep_tombstones)

    def are_latest(self, records: Keys) -> bytes:
        """Return a byte for each record: 0 if a later record has the same key, and else 1."""
        if self._last is None:
            return b"\1" * len(records.keys)
        return self._last.are_latest(records.keys, records.offsets)

    def release(self) -> None:
        """Forget the keys, and free their memory."""
        self._last = None


class Rules(NamedTuple):
    """The facts that a compaction pass needs in addition to the key map.

    Attributes:
        producer_ends: the last offset of each producer's latest batch, keyed by producer id. This
            mapping and ``marked_epochs`` only have to cover the producers of the batches that are
            being compacted.
        marked_epochs: the epoch of each producer that has written no batch since its last
            transaction marker.
        epoch_starts: start offsets of the leader epochs.
        all_in_sync: whether every replica is in the ISR. A replica outside the ISR might still have
            a key's old value, and lack the tombstone that deletes that value.
        expiry_ms: later delete horizons have not passed, even if ``now_ms`` says so.
        jumps: the jumps of the clock that ``expiry_ms`` leaves out.
    """

    now_ms: int
    delete_retention_ms: int
    producer_ends: Mapping[int, int]
    epoch_starts: Collection[int] = ()
    all_in_sync: bool = True
    marked_epochs: Mapping[int, int] = MappingProxyType({})
    expiry_ms: int = _LATEST_MS
    jumps: Jumps = NO_JUMPS

    @property
    def horizon_ms(self) -> int | None:
        """The delete horizon that this pass sets, or None if tombstones never expire."""
        horizon_ms = self.now_ms + self.delete_retention_ms
        return None if horizon_ms > _LATEST_MS else horizon_ms

    def has_passed(self, horizon_ms: int) -> bool:
        """Whether this delete horizon has passed."""
        set_at_ms = self.jumps.undo(horizon_ms - self.delete_retention_ms)
        return self.now_ms >= horizon_ms and self.expiry_ms >= set_at_ms + self.delete_retention_ms


class Compacted(NamedTuple):
    """What remains of a chunk, in pieces of whole batches, and whether anything has changed."""

    batches: list[Buffer]
    changed: bool


def compact(chunk: Buffer, keys: KeyMap, rules: Rules, *, ends_segment: bool) -> Compacted:
    """Compact the whole, intact batches in ``chunk``, and return what remains of them.

    ``ends_segment`` is true if the chunk's last batch will be the last of the new segment. That
    batch is kept even if all its records are removed, because the new segment has to cover the
    whole offset range of the segments that it replaces (see ``load.finish_swaps``).

    Raises:
        CorruptBatchError: a transaction marker cannot be read.
    """
    kept: list[Buffer] = []
    changed = False
    transactions = keys.transactions
    # A list of plain batches ends before each batch that may be needed without its records.
    stop = len(chunk) - 1 if ends_segment else len(chunk)
    limits = sorted([*rules.epoch_starts, *rules.producer_ends.values(), keys.end_offset])
    batch, position = BatchCursor(chunk), 0
    while batch.move_to(position):
        if batch.last_offset >= keys.end_offset:
            kept.append(batch.between(position, len(chunk)))
            break
        plain = None
        if not batch.attributes & _NOT_PLAIN:
            limit = limits[bisect_left(limits, batch.base_offset)]
            plain = list_keys(chunk, position, stop, limit, _LISTED_MAX)
        if plain is not None:
            latest = keys.are_latest(plain)
            kept += _remains(memoryview(chunk), position, plain, latest)
            changed |= 0 in latest
            position = plain.ends[-1]
            continue
        stays = (ends_segment and batch.end == len(chunk)) or _is_needed(batch, rules)
        left: Buffer | None
        if batch.is_control and batch.producer_id < 0:
            left = batch.view()
        elif batch.is_control:
            left = _compact_marker(batch, keys, rules, stays=stays)
            if left is None:
                transactions.removed.add(batch.base_offset)
        else:
            transactions.on_batch(batch)
            left = _compact_batch(batch, keys, rules, keep_empty=stays)
        if left is not None:
            kept.append(left)
        changed |= not isinstance(left, memoryview)
        position = batch.end
    return Compacted(kept, changed)


def _remains(chunk: memoryview, start: int, plain: Keys, latest: bytes) -> list[Buffer]:
    """Return the plain batches from ``start`` on, with only the records that are ``latest``."""
    # By the number of a batch: where the batch begins, and the number of its first record.
    starts, firsts = [start, *plain.ends], [0, *plain.counts]
    pieces: list[Buffer] = []
    unchanged_from = 0
    while (removed := latest.find(0, firsts[unchanged_from])) >= 0:
        changed = bisect_right(firsts, removed) - 1
        if unchanged_from < changed:
            pieces.append(chunk[starts[unchanged_from] : starts[changed]])
        survivor = latest.find(1, firsts[changed])
        if survivor < 0:
            return pieces
        # The batches before the next survivor's batch lose all their records.
        unchanged_from = bisect_right(firsts, survivor) - 1
        if unchanged_from == changed:
            records = slice(firsts[changed], firsts[changed + 1])
            keep = partial(_keep_offsets, set(compress(plain.offsets[records], latest[records])))
            at = starts[changed]
            left = retain_records(chunk, at, read_header(chunk, at), keep)
            assert left is not None
            pieces.append(left)
            unchanged_from += 1
    if unchanged_from < len(plain.ends):
        pieces.append(chunk[starts[unchanged_from] : starts[-1]])
    return pieces


def _is_needed(batch: BatchCursor, rules: Rules) -> bool:
    """Whether the batch has to be kept even if all of its records are removed."""
    if batch.base_offset in rules.epoch_starts:
        return True
    if batch.is_control:
        return rules.marked_epochs.get(batch.producer_id) == batch.header().producer_epoch
    return (
        batch.producer_id >= 0 and rules.producer_ends.get(batch.producer_id) == batch.last_offset
    )


def _compact_batch(
    batch: BatchCursor, keys: KeyMap, rules: Rules, *, keep_empty: bool
) -> Buffer | None:
    """Return what remains of the batch after compaction.

    The result is None if nothing remains, a view of the batch if it is unchanged, and a new
    batch otherwise.
    """
    # If the batch is in the dirty part, its tombstones take effect for the first time in this pass.
    is_dirty = batch.last_offset >= keys.start_offset
    # Tombstones take effect only if their batch is known to be committed. Tombstones that have not
    # taken effect must not expire, or they could disappear while the older records of their keys
    # remain.
    counts = keys.transactions.counts(batch)
    expired = counts and _has_expired(batch, keys, rules)
    horizon_ms = rules.horizon_ms if counts else None
    is_aborted = not counts and keys.transactions.is_aborted(batch)
    keep: Keep = _keep_none if is_aborted else keys.survivors(keep_tombstones=not expired)
    whole = batch.view()
    if not batch.record_count:
        return whole if keep_empty else None
    try:
        return retain_records(
            whole,
            0,
            batch.header(),
            keep,
            delete_horizon_ms=horizon_ms,
            renews_horizon=is_dirty,
            keep_empty=keep_empty,
        )
    except CorruptBatchError:
        # Brokers before 0.3.0 did not check all records, so a client may have written invalid ones.
        # Keep the batch as it is, because invalid records are no damage to this replica.
        return whole


def _keep_none(_offset: int, _key: bytes | None, _is_tombstone: bool) -> bool:
    return False


def _keep_offsets(offsets: set[int], offset: int, _key: bytes | None, _is_tombstone: bool) -> bool:
    return offset in offsets


def _keep_keyed(_offset: int, key: bytes | None, _is_tombstone: bool) -> bool:
    return key is not None


def _keep_values(_offset: int, key: bytes | None, is_tombstone: bool) -> bool:
    return key is not None and not is_tombstone


def _keep_all(_offset: int, _key: bytes | None, _is_tombstone: bool) -> bool:
    return True


def _has_expired(batch: BatchCursor, keys: KeyMap, rules: Rules) -> bool:
    """Whether the delete horizon has passed.

    If a batch has a delete horizon, the horizon is stored in the batch's base timestamp field.
    """
    return (
        batch.has_delete_horizon
        and rules.has_passed(batch.base_timestamp)
        # A tombstone in the dirty part never counts as expired. This pass is the first to apply the
        # tombstone, so the delete horizon starts anew.
        and batch.last_offset < keys.start_offset
        and rules.all_in_sync
    )


def _compact_marker(
    batch: BatchCursor, keys: KeyMap, rules: Rules, *, stays: bool
) -> Buffer | None:
    """Return what remains of a transaction marker after compaction.

    A marker is kept for some time after the last record of its transaction has been removed,
    because a consumer that has read one of the records must be able to learn the outcome.
    """
    whole = batch.view()
    is_dirty = batch.last_offset >= keys.start_offset
    is_left = keys.transactions.end(batch)
    if batch.base_offset < keys.transactions.known_from:
        return whole
    if is_left:
        # A delete horizon in the dirty part was set by another broker and then replicated here. So
        # this replica sets a new horizon of its own.
        renews = is_dirty and batch.has_delete_horizon
    elif batch.has_delete_horizon and not is_dirty:
        return None if _has_expired(batch, keys, rules) and not stays else whole
    else:
        renews = True
    if not renews or rules.horizon_ms is None:
        return whole
    return retain_records(
        whole,
        0,
        batch.header(),
        _keep_all,
        delete_horizon_ms=rules.horizon_ms,
        renews_horizon=True,
    )


class SegmentSpan(NamedTuple):
    """The offset range of a closed segment, and its size in bytes.

    The range starts at ``base`` and ends just before ``next_base``. ``oldest_ms`` and ``newest_ms``
    say when the segment's first and last records were written.
    """

    base: int
    next_base: int
    size: int
    newest_ms: int
    oldest_ms: int


def written_between(first_ms: int, newest_ms: int, sealed_ms: int) -> tuple[int, int]:
    """Estimate when a segment's first and last records were written, using their timestamps.

    A client's clock may be ahead, and a timestamp may be missing (-1). So both results are capped
    at the time when the segment was closed (``sealed_ms``), because nothing was written after that.
    """
    oldest = min(first_ms, sealed_ms) if first_ms >= 0 else sealed_ms
    return oldest, min(newest_ms, sealed_ms)


def cleanable(
    spans: Sequence[SegmentSpan],
    first_dirty: int,
    *,
    safe_offset: int,
    now_ms: int,
    min_lag_ms: int,
) -> Sequence[SegmentSpan]:
    """Return the leading segments of ``spans`` that may be compacted.

    These segments end at or before ``safe_offset``, below which all records are committed and
    outside open transactions. A dirty segment qualifies only if all its records were written at
    least ``min.compaction.lag.ms`` ago.
    """
    count = 0
    for span in spans:
        is_dirty = span.next_base > first_dirty
        is_young = min_lag_ms > 0 and now_ms - span.newest_ms < min_lag_ms
        if span.next_base > safe_offset or (is_dirty and is_young):
            break
        count += 1
    return spans[:count]


def dirty_ratio(spans: Sequence[SegmentSpan], first_dirty: int) -> float:
    """The proportion of bytes that have not been compacted yet; 0 if there are none."""
    total = sum(span.size for span in spans)
    dirty = sum(span.size for span in spans if span.next_base > first_dirty)
    return dirty / total if total else 0.0


def is_due(
    spans: Sequence[SegmentSpan],
    first_dirty: int,
    *,
    min_ratio: float,
    now_ms: int,
    max_lag_ms: int,
) -> bool:
    """Whether enough of the log is dirty, or a part has been dirty longer than ``max_lag_ms``."""
    dirty = [span for span in spans if span.next_base > first_dirty and span.size]
    if any(now_ms - span.oldest_ms > max_lag_ms for span in dirty):
        return True
    return bool(dirty) and dirty_ratio(spans, first_dirty) > min_ratio


def group(
    spans: Sequence[SegmentSpan], *, max_bytes: int, max_offsets: int
) -> list[list[SegmentSpan]]:
    """Group neighbouring segments that fit into one segment together and are worth merging."""
    groups: list[list[SegmentSpan]] = []
    size = 0
    for span in spans:
        if (
            groups
            and len(groups[-1]) < MERGED_MAX
            and size + span.size <= max_bytes
            and span.next_base - groups[-1][0].base <= max_offsets
        ):
            groups[-1].append(span)
            size += span.size
        else:
            groups.append([span])
            size = span.size
    return [part for fitting in groups for part in _balanced(fitting)]


def _balanced(spans: list[SegmentSpan]) -> list[list[SegmentSpan]]:
    """Split a group so that no segment makes up more than half of a merged segment.

    Otherwise every pass would copy a large segment just to add a small one. With this rule, a merge
    copies a record only if the record's segment at least doubles in size. The rule still leaves
    only a few small segments unmerged.
    """
    if len(spans) <= 1:
        return [spans] if spans else []
    sizes = [span.size for span in spans]
    if 2 * max(sizes) <= sum(sizes):
        return [spans]
    at = sizes.index(max(sizes))
    return [*_balanced(spans[:at]), [spans[at]], *_balanced(spans[at + 1 :])]
