"""Removes the directory of a deleted log, or sets it aside."""

from __future__ import annotations

import asyncio
import gc
from itertools import count

from pegel.runtime.scheduling.callbacks import ignore
from pegel_broker.log.checkpoint_files import (
    DELETED_DIRECTORY_SUFFIX,
    STRAY_DIRECTORY_SUFFIX,
    renamed_directory_name,
)
from pegel_broker.log.directory.checkpointing import DirectoryCheckpoints
from pegel_broker.log.journal.journal import JournaledLog
from pegel_broker.log.phases import Phases
from pegel_broker.log.state import LogState

# Each step of a deletion creates about 25 objects that wait for the disk, and frees more old ones.
# Python collects only when the total grows, so it would later look at all in one long pause.
STEPS_PER_COLLECTION = 500
_steps = count(1)


def _collect_if_due() -> None:
    if next(_steps) % STEPS_PER_COLLECTION == 0:
        gc.collect(1)


def remove_directory(
    state: LogState,
    journaled: JournaledLog,
    checkpoints: DirectoryCheckpoints,
    done: asyncio.Future[None],
    *,
    keeps_files: bool,
    name: str = "",
) -> None:
    """Rename the log's directory once the log's queued file operations have finished.

    The renamed directory is then removed, unless ``keeps_files`` is true. The future ``done``
    completes once the log has also left the journal. Otherwise a replay could give the log's
    batches to a new replica of the same partition.
    """
    directory = checkpoints.directory
    _collect_if_due()
    checkpoints.forget(state)
    segments = list(state.segments.all)
    for segment in segments:
        directory.handles.drop_reader(segment)
    unique = checkpoints.next_unique()
    ending = STRAY_DIRECTORY_SUFFIX if keeps_files else DELETED_DIRECTORY_SUFFIX
    name = name or renamed_directory_name(state.topic, state.partition, unique, ending)
    target = f"{directory.path}/{name}"

    def release() -> None:
        for segment in segments:
            segment.close_writer()

    def released(_result: None) -> None:
        # A step of bulk work must not go on in the folder once a new log may have its name.
        directory.run("bulk", ignore, at_rest, makes_room=True)

    def at_rest(_result: None) -> None:
        if keeps_files and directory.journal.has(journaled):
            directory.run_phases(state.folder, sync_segments, rename)
        else:
            rename(None)

    def sync_segments() -> Phases[None]:
        yield [*segments[state.segments.number_of(state.durability.recovery_point) :]]

    def rename(_result: None) -> None:
        checkpoints.rename_away(state.folder, target, renamed)

    def renamed(there: bool) -> None:
        _collect_if_due()
        if there and keeps_files:
            checkpoints.set_aside.add(target)
        elif there:
            checkpoints.leftovers.remove_folder(target)
        directory.journal.leave(journaled, left_journal)

    def left_journal() -> None:
        if not done.done():
            done.set_result(None)

    if directory.offline is not None:
        # The directory is offline, so nothing can be renamed now. If the directory works again at
        # the next start, the log is removed then.
        done.set_result(None)
    else:
        directory.run("write", release, released, makes_room=True)
