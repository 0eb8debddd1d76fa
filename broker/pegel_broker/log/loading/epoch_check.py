"""Checks that ``leader-epoch-checkpoint`` matches the log, and rebuilds it if not.

The file is Kafka's and has no checksum. A log that was shut down cleanly is not read again, and
after a crash the file may be older than the log. With a wrong entry, a leader would tell its
followers that their logs diverge where they do not, and they would truncate committed records
(KIP-101). Each entry refers to a batch, and each batch contains its epoch, so the two can be
compared.

A long list of epochs gets a checksum, which is stored in a separate file. If the checksum matches,
only the newest entries can be wrong: logs that agree on a batch and its epoch agree on everything
before it.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from operator import attrgetter

from pegel.protocol.record_batch.batch import HEADER_SIZE, BatchHeader, read_header
from pegel.protocol.record_batch.kernel import Run
from pegel.runtime import Disk
from pegel_broker.log.checkpoint_files import FEW_EPOCHS
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.leader_epochs import NO_EPOCH, LeaderEpochs
from pegel_broker.log.progress import LoadProgress
from pegel_broker.log.segments import recovery
from pegel_broker.log.segments.index_lookup import (
    indexed_position,
)
from pegel_broker.log.segments.reading import find_batch_end
from pegel_broker.log.segments.segment import Segment, open_batches


def epochs_are_of_log(
    disk: Disk,
    segments: Sequence[Segment],
    entries: Sequence[tuple[int, int]],
    log_start_offset: int,
    log_end_offset: int,
    *,
    gaps: bool,
    intact: bool,
) -> bool:
    """Return whether ``entries`` agree with the leader epochs in the log's batches.

    ``entries`` are (epoch, start offset) pairs whose offsets are all below the log end. If ``gaps``
    is true, compaction may have removed the batch in which an epoch started. If ``intact`` is true,
    a checksum has confirmed the entries, so only the newest entries are compared. Each comparison
    takes two lookups.

    Raises:
        CorruptLogError: a lookup has found damage in the log.
        OSError: the disk failed.
    """
    if log_end_offset <= log_start_offset:
        return True

    def epoch_at(offset: int) -> tuple[int, int] | None:
        header = _batch_at(disk, segments, offset)
        return None if header is None else (header.partition_leader_epoch, header.base_offset)

    first = max(0, len(entries) - FEW_EPOCHS) if intact else 0
    before = entries[first - 1][0] if first else NO_EPOCH
    for number, (epoch, start) in enumerate(entries[first:], first):
        following = entries[number + 1][1] if number + 1 < len(entries) else log_end_offset
        at = max(start, log_start_offset)
        # If the offset to check (``at``) is not below the start of the next epoch, all records of
        # this epoch were deleted, and there is nothing to compare.
        found = epoch_at(at) if at < following else None
        if found is not None and not (gaps and found[1] >= following):
            # The log start may be in the middle of a batch.
            begins = found[1] == start or start <= log_start_offset or (gaps and found[1] > start)
            if not begins or found[0] != epoch:
                return False
        if start > log_start_offset:
            found = epoch_at(start - 1)
            if found is not None and found[1] < start and found[0] != before:
                return False
        before = epoch
    found = epoch_at(log_end_offset - 1)
    return found is None or found[0] == before


def epochs_of_log(disk: Disk, segments: Sequence[Segment], progress: LoadProgress) -> LeaderEpochs:
    """Rebuild the leader epochs from the headers of all batches.

    Raises:
        CorruptLogError: an epoch decreases, or a batch is invalid.
        OSError: the disk failed.
    """
    epochs = LeaderEpochs()
    for segment in segments:
        if not segment.size:
            continue

        def on_run(run: Run, segment: Segment = segment) -> None:
            check_epoch_order(segment, run, epochs.latest)
            epochs.assign(run.leader_epoch, run.base_offset)

        file = disk.open(segment.path())
        try:
            end = recovery.scan_batches(
                progress.counting(file.read),
                segment.size,
                0,
                segment.base_offset,
                on_run,
                gaps=True,
                checksums=False,
            )
        finally:
            file.close()
        if end.problem is not None:
            raise CorruptLogError(segment.path(), end.position, end.problem)
    return epochs


def check_epoch_order(segment: Segment, run: Run, newest: int) -> None:
    """Raise CorruptLogError if the run's leader epoch is lower than ``newest``.

    This check is needed because no checksum covers a batch's epoch.
    """
    if run.leader_epoch < newest:
        raise CorruptLogError(
            segment.path(),
            run.start,
            f"a batch of leader epoch {run.leader_epoch} follows one of {newest}",
        )


def _batch_at(disk: Disk, segments: Sequence[Segment], offset: int) -> BatchHeader | None:
    """Return the header of the first batch whose last offset is at least ``offset``, if any."""
    first = max(0, bisect_right(segments, offset, key=attrgetter("base_offset")) - 1)
    for number in range(first, len(segments)):
        segment = segments[number]
        if not segment.size:
            continue
        position = indexed_position(disk, segment, offset)
        with open_batches(disk, segment) as file:
            at = find_batch_end(file.read, position, segment.size, offset)
            if segment.size - at >= HEADER_SIZE:
                return read_header(file.read(at, HEADER_SIZE))
    return None
