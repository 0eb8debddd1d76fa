"""Loads the logs that the start has left waiting, once the disk has room for their replay."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from uuid import UUID

from pegel_broker.log.directory.checkpointing import DirectoryCheckpoints
from pegel_broker.log.loading.load import LoadedLog
from pegel_broker.log.manager.open_directory import (
    FoundLog,
    WaitingLog,
    load_waiting,
    log_ends_of,
    lowered_to,
)
from pegel_broker.log.manager.refused_log import OfflineLog
from pegel_broker.log.manager.waiting_logs import end_replay, end_waiting


async def replay_late(
    checkpoints: DirectoryCheckpoints, placeholders: Sequence[OfflineLog]
) -> list[FoundLog]:
    """Return the logs that can take the place of their placeholders now. Raises OSError.

    Once no log waits any more, the directory's journal is free again. The files are handled in the
    bulk queue, through which the deletion of a log has to pass too.
    """
    directory = checkpoints.directory
    disk, path = directory.disk, directory.path
    by_key = {(log.topic, log.partition): log for log in placeholders}

    def waiting() -> dict[tuple[str, int], tuple[str, WaitingLog]]:
        return {
            key: (log.folder, log.refusal)
            for key, log in by_key.items()
            if not log.deleted and isinstance(log.refusal, WaitingLog)
        }

    def remaining(logs: Sequence[FoundLog]) -> list[FoundLog]:
        return [log for log in logs if not by_key[log.topic, log.partition].deleted]

    found, has_left_overs = await directory.bulk.submit(lambda: load_waiting(disk, path, waiting()))
    if not found and waiting():
        return []
    for log in remaining(found):
        if isinstance(log.loaded, LoadedLog):
            key, end = (log.topic, log.partition), log.loaded.contents.log_end_offset
            checkpoints.refused[key] = lowered_to(checkpoints.refused[key], end)
    written = asyncio.Event()
    checkpoints.mark_all()
    checkpoints.when_written(written.set)
    await written.wait()
    unique = UUID(int=checkpoints.next_unique(), version=4)

    def finish() -> tuple[bool, list[str]]:
        loaded = [log.folder for log in remaining(found)]
        others = [folder for folder, _ in waiting().values() if folder not in loaded]
        set_aside = end_replay(
            disk,
            path,
            waiting=others,
            has_left_overs=has_left_overs,
            log_ends=log_ends_of(found),
            unique=unique,
        )
        end_waiting(disk, loaded)
        return bool(others), set_aside

    is_held, set_aside = await directory.bulk.submit(finish)
    directory.journal.is_held = is_held
    for folder in set_aside:
        checkpoints.set_aside.add(folder)
    return remaining(found)
