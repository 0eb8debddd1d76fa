"""Loads a log's aborted transactions from its ``.txnindex`` files, and rebuilds wrong files.

A wrong entry would show aborted records or hide committed ones, and compaction would make that
permanent. The files are Kafka's and have no checksum, so each has a second file with the checksum
of its first so many bytes. That file also reveals an index that has vanished. An index from an
earlier release has no checksum yet, and is believed if its entries are in order.

Everything here blocks.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Sequence

from pegel.runtime.disks.disk import Disk
from pegel.runtime.disks.retry import unless_full
from pegel_broker.log.checkpoint_files import (
    TRANSACTION_CHECKSUM_SUFFIX,
    TRANSACTION_INDEX_SUFFIX,
    checksum_of,
    matches_checksum,
)
from pegel_broker.log.phases import Phases
from pegel_broker.log.producers.aborted_transactions import (
    entries_below,
    entries_between,
    intact_entries,
)
from pegel_broker.log.producers.replay import ProducerReplay
from pegel_broker.log.segments.index_files import (
    save_aborted_checksum,
    save_tail,
)
from pegel_broker.log.segments.indexing import log_rebuilt
from pegel_broker.log.segments.segment import (
    Segment,
    read_if_there,
)


def load_aborted(
    disk: Disk,
    segments: Sequence[Segment],
    log_end_offset: int,
    with_files: Container[int],
    replay: ProducerReplay,
    replay_from: Callable[[int], ProducerReplay],
) -> Phases[bytes]:
    """Return the log's aborted transactions, and correct the files if needed.

    The files count up to the last producer snapshot, because they were written before that
    snapshot. Later entries come from ``replay``, which has just read the rest of the log.

    Args:
        with_files: the base offsets of the segments that have an index or its checksum.
        replay_from: returns a new replay that begins at or before an offset.

    Raises:
        CorruptLogError: an index has to be rebuilt, and its segment is damaged too.
    """
    pieces: list[bytes] = []
    ends = [segment.base_offset for segment in segments[1:]] + [log_end_offset]
    for segment, end in zip(segments, ends, strict=True):
        path, base = segment.path(TRANSACTION_INDEX_SUFFIX), segment.base_offset
        data, checksum, saved_end = b"", None, min(replay.start, end)
        if base in with_files:
            data = read_if_there(disk, path) or b""
            checksum = read_if_there(disk, segment.path(TRANSACTION_CHECKSUM_SUFFIX))
        intact = intact_entries(data, base)
        kept, again = entries_below(intact, saved_end), entries_between(replay.aborted, base, end)
        # Only a file that has grown since the snapshot may have a torn end.
        is_wrong = intact != data and end <= replay.start
        is_wrong |= checksum is not None and not matches_checksum(data, checksum)
        if is_wrong and base < saved_end:
            earlier = replay_from(base)
            earlier.catch_up(saved_end)
            kept, again = b"", entries_between(earlier.aborted, base, saved_end) + again
            log_rebuilt(path)
        # Write the entries that were found by replaying the log (``again``) even if the file
        # already has them, because the file might not be synced.
        if again or kept != data:
            yield from save_tail(disk, path, len(kept), again)
        entries = kept + again
        if (entries or checksum is not None) and checksum != checksum_of(entries):
            with unless_full():
                yield from save_aborted_checksum(disk, segment, entries)
        pieces.append(entries)
    return b"".join(pieces)
