"""One compaction pass over a log: reads the keys, then rewrites the segments that change."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import closing
from functools import partial
from typing import Protocol, TypeVar

from pegel.protocol.record_batch.batch import read_header
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel.runtime.disks.retry import is_temporary
from pegel.runtime.scheduling.timeouts import shielded
from pegel_broker.log.compaction import decisions
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.partition_log import PartitionLog
from pegel_broker.log.producers.aborted_transactions import (
    entries_below,
    entries_from,
    without_markers,
)
from pegel_broker.log.segments.index import MAX_RELATIVE_OFFSET
from pegel_broker.log.segments.rewriting import SegmentReader, SegmentWriter
from pegel_broker.log.segments.segment import Segment
from pegel_broker.log.stats import TopicStats

T = TypeVar("T")


class Step(Protocol):
    """A function that runs a call off the event loop, then pauses so that the loop can work.

    ``size`` is the number of bytes that were read for the call, plus the maximum number that the
    call writes.
    """

    def __call__(self, call: Callable[[], T], size: int = 0) -> Awaitable[T]: ...


class GivenUpError(Exception):
    """The log was truncated or deleted, or has failed, during its compaction."""


class CompactionPass:
    """Compacts ``spans``, the oldest segments of ``log``.

    ``keys`` must be empty. ``rules`` returns the current ``Rules`` without any producer state. For
    each chunk of batches that it reads, the pass adds the state of the producers that wrote those
    batches.

    Attributes:
        bytes_before: the size of the segments that the pass has reached, before it changed them.
        bytes_after: their size now. Delete horizons and compression can make a segment larger.
    """

    def __init__(
        self,
        log: PartitionLog,
        spans: Sequence[decisions.SegmentSpan],
        keys: decisions.KeyMap,
        step: Step,
        rules: Callable[[], decisions.Rules],
        stats: TopicStats,
    ) -> None:
        self._log = log
        self._spans = spans
        self._keys = keys
        self._step = step
        self._rules = rules
        self._stats = stats
        self._disk = log.checkpoints.directory.disk
        by_base = {segment.base_offset: segment for segment in log.segments}
        # The segments that this pass started with. They are kept here because a truncation replaces
        # the log's ``Segment`` objects with new ones.
        self._segments = {span.base: by_base[span.base] for span in spans}
        self._newest = by_base[spans[-1].base]
        self._next_bases = {span.base: span.next_base for span in spans}
        self.bytes_before = self.bytes_after = 0

    async def run(self) -> int:
        """Run the pass, and return the offset up to which the log is clean afterwards.

        Raises:
            GivenUpError: the log was truncated or deleted, or has failed. Segments that were
                already rewritten stay valid, but the log's cleaned offset does not advance.
            CorruptLogError: a batch is damaged.
            OSError: the disk failed.
        """
        await self._read_keys()
        reached = [span for span in self._spans if span.base < self._keys.end_offset]
        self.bytes_before = self.bytes_after = sum(span.size for span in reached)
        directory = self._log.checkpoints.directory
        max_bytes = min(self._log.config.roll_bytes, directory.space.segment_bytes_max)
        for group in decisions.group(reached, max_bytes=max_bytes, max_offsets=MAX_RELATIVE_OFFSET):
            await self._clean(group)
        self._check()
        return self._keys.end_offset

    def is_current(self) -> bool:
        """Whether the log is still in the state that the pass assumes."""
        log = self._log
        return (
            not log.deleted
            and log.offline is None
            and log.truncation is None
            and all(map(log.state.segments.has, self._segments.values()))
        )

    def _check(self) -> None:
        """Raise GivenUpError if the pass cannot continue."""
        log = self._log
        if log.deleted or log.offline is not None or log.truncation is not None:
            raise GivenUpError
        # Checking the newest segment of the pass is enough. Retention may remove older segments,
        # but that does not affect the remaining ones.
        if not log.state.segments.has(self._newest):
            raise GivenUpError

    def _reader(
        self,
        segment: Segment,
        from_offset: int = 0,
        end: int | None = None,
        *,
        lists_producers: bool = False,
    ) -> SegmentReader:
        next_base = self._next_bases[segment.base_offset]
        return SegmentReader(
            self._disk, segment, next_base, from_offset, end, lists_producers=lists_producers
        )

    async def _read_keys(self) -> None:
        keys = self._keys
        for span in self._spans:
            if span.next_base <= keys.end_offset:
                continue
            reader = self._reader(self._segments[span.base], keys.end_offset)
            with closing(reader):
                while (chunk := await self._step(reader.next_chunk)) is not None:
                    self._check()
                    if not await self._step(partial(keys.add, chunk), len(chunk)):
                        return
            keys.skip_to(span.next_base)

    async def _clean(self, group: Sequence[decisions.SegmentSpan]) -> None:
        """Rewrite the segments of ``group`` as one segment, unless nothing would change."""
        old = [self._segments[span.base] for span in group]
        writer = SegmentWriter(self._disk, old, self._log.config.index_interval_bytes)
        removed = self._keys.transactions.removed = set()
        try:
            if len(old) > 1:
                await self._step(writer.open)
            last = next((segment for segment in reversed(old) if segment.size), None)
            for segment in old:
                await self._filter_into(writer, segment, is_last=segment is last)
            self._check()
            if not writer.is_open:
                return
            aborted = await self._aborted_of(group, removed)
            await self._step(partial(writer.finish, aborted))
            self._check()
            if not all(map(self._log.state.segments.has, old)):
                raise GivenUpError  # retention has removed some of these segments
        except (GivenUpError, CorruptLogError, FileNotFoundError):
            await self._step(writer.discard)
            raise
        except BaseException as error:
            if is_temporary(error):
                # Remove the unfinished segment, because it may be the reason that the disk is full.
                await self._step(writer.discard)
            else:
                writer.close()
            raise
        with closing(writer):
            await self._replace(old, writer, aborted)
            await self._step(writer.close)

    async def _filter_into(self, writer: SegmentWriter, segment: Segment, *, is_last: bool) -> None:
        """Write what remains of the segment. Open the writer only once a batch has changed."""
        rules = self._rules()
        with closing(self._reader(segment, lists_producers=True)) as reader:
            while (chunk := await self._step(reader.next_chunk)) is not None:
                self._check()
                if not writer.is_open and read_header(chunk).base_offset >= self._keys.end_offset:
                    # No batch has changed so far. The remaining batches cannot change either,
                    # because they lie beyond the range of the key map.
                    return
                of_chunk = self._with_producers(rules, reader.producer_ids)
                ends = is_last and reader.is_at_end
                judge = partial(_filter, chunk, self._keys, of_chunk, ends, reader)
                left = await self._step(judge, len(chunk))
                if left.changed and not writer.is_open:
                    await self._step(writer.open)
                    await self._copy_into(writer, segment, reader.chunk_position)
                if writer.is_open:
                    await self._step(partial(writer.add, left.batches), sum(map(len, left.batches)))

    async def _copy_into(self, writer: SegmentWriter, segment: Segment, end: int) -> None:
        """Write the first ``end`` bytes of the segment as they are."""
        with closing(self._reader(segment, end=end)) as reader:
            while (chunk := await self._step(reader.next_chunk)) is not None:
                self._check()
                await self._step(partial(writer.add, [chunk]), 2 * len(chunk))

    def _with_producers(
        self, rules: decisions.Rules, producer_ids: Collection[int]
    ) -> decisions.Rules:
        """Return ``rules`` with the state of the given producers filled in.

        Only these producers are looked up, because a log may have too many to look at them all.
        """
        producers = self._log.producers
        return rules._replace(
            # Use each producer's last committed batch, because uncommitted batches may yet be
            # truncated.
            producer_ends=producers.last_offsets(self._log.high_watermark, producer_ids),
            marked_epochs=producers.marked_epochs(producer_ids),
        )

    async def _aborted_of(
        self, group: Sequence[decisions.SegmentSpan], removed: Collection[int]
    ) -> bytes | None:
        """Return the aborted transactions whose markers remain in the segments of ``group``.

        Returns None if the existing transaction index needs no change.
        """
        if not removed and len(group) == 1:
            return None
        entries = entries_from(self._log.state.aborted, group[0].base)
        entries = entries_below(entries, group[-1].next_base)
        return await self._step(partial(without_markers, entries, removed)) if entries else None

    async def _replace(
        self, old: Sequence[Segment], writer: SegmentWriter, aborted: bytes | None
    ) -> None:
        """Replace the old segments with the new one, in the log and then in its folder."""
        for segment in old:
            del self._segments[segment.base_offset]
        self._segments[writer.segment.base_offset] = writer.segment
        if self._newest is old[-1]:
            self._newest = writer.segment
        removed = sum(segment.size for segment in old) - writer.segment.size
        self.bytes_after -= removed
        self._stats.compaction_removed_bytes += max(0, removed)
        # The replacement must finish even if the pass is cancelled, because a truncation may be
        # waiting for the replacement.
        await shielded(self._log.replace_segments(old, writer, aborted))


def _filter(
    chunk: bytes,
    keys: decisions.KeyMap,
    rules: decisions.Rules,
    ends_segment: bool,
    reader: SegmentReader,
) -> decisions.Compacted:
    try:
        return decisions.compact(chunk, keys, rules, ends_segment=ends_segment)
    except CorruptBatchError as error:
        raise CorruptLogError(reader.path, reader.chunk_position, f"compaction: {error}") from None
