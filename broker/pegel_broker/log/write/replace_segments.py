"""Replaces segments with the compacted one that was made from them."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from functools import partial

from pegel.runtime.disks.disk import DiskResult
from pegel.runtime.disks.retry import is_temporary
from pegel_broker.log.directory.checkpointing import DirectoryCheckpoints
from pegel_broker.log.directory.leftovers import in_one_step
from pegel_broker.log.producers.aborted_transactions import replaced_between
from pegel_broker.log.segments.recent_batches import RecentBatches
from pegel_broker.log.segments.rewriting import SegmentWriter
from pegel_broker.log.segments.segment import Segment, remove_if_there
from pegel_broker.log.state import LogState


def replace_segments(
    state: LogState,
    tail: RecentBatches,
    checkpoints: DirectoryCheckpoints,
    old: Sequence[Segment],
    compacted: SegmentWriter,
    aborted: bytes | None,
) -> asyncio.Future[None]:
    """Replace the segments in memory now, and their files later; see ``LogState.replacement``.

    The files are replaced in the read queue, so reads that are already queued see the old files,
    and later reads see the new files. The aborted transactions (``aborted``) must be the ones that
    were passed to ``SegmentWriter.finish``.
    """
    segments, directory = state.segments, checkpoints.directory
    next_base = segments.all[segments.all.index(old[-1]) + 1].base_offset
    state.gaps = True  # They stay even if the topic's cleanup policy changes.
    stale = segments.replace(old, compacted.segment)
    if aborted is not None:
        state.aborted = replaced_between(state.aborted, old[0].base_offset, next_base, aborted)
    # Drop the cached copies of the batches that compaction may have changed.
    tail.drop_below(next_base)
    for segment in old:
        directory.handles.drop_reader(segment)

    def replaced(_done: asyncio.Future[None]) -> None:
        state.replacement = None

    state.replacement = done = asyncio.get_running_loop().create_future()
    done.add_done_callback(replaced)
    swap = partial(compacted.swap, stale, lambda: state.deleted)

    def swapped(outcome: DiskResult[None]) -> None:
        if outcome.error is not None and not is_temporary(outcome.error):
            directory.fail(f"{type(outcome.error).__name__}: {outcome.error}")
        for path in compacted.old_files.renamed:
            remove = in_one_step(partial(remove_if_there, directory.disk, path))
            checkpoints.leftovers.remove(path, remove)
        outcome.settle(done)

    directory.reads.insist(swap, swapped)
    return done
