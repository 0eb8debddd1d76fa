"""Keeps the journal for the logs whose replay has found no room on the disk. Everything blocks.

Such a log waits offline, with an empty marker file in its folder. The journal stays where it is,
and another empty file says that it is *held*. The broker writes no rounds meanwhile, and a start
replays a held journal only for the marked logs, because the others may have been truncated since.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterable, Mapping
from uuid import UUID

from pegel.runtime.disks.disk import Disk
from pegel.runtime.logging.log_events import Event
from pegel_broker.log.checkpoint_files import (
    HELD_JOURNAL_FILE,
    KEPT_JOURNAL_FILE,
    STRAY_DIRECTORY_SUFFIX,
    WAITING_FILE,
)
from pegel_broker.log.journal.files import laps_of_files, remove_journal, set_journal_aside

_log = logging.getLogger("pegel.broker")


def is_journal_held(disk: Disk, path: str) -> bool:
    return disk.exists(f"{path}/{HELD_JOURNAL_FILE}")


def is_waiting(disk: Disk, folder: str) -> bool:
    return disk.exists(f"{folder}/{WAITING_FILE}")


def end_waiting(disk: Disk, folders: Iterable[str]) -> None:
    """Remove the markers. The checkpoints must no longer be ahead of these logs."""
    for folder in folders:
        _remove(disk, folder, WAITING_FILE)


def end_replay(
    disk: Disk,
    path: str,
    *,
    waiting: Collection[str],
    has_left_overs: bool,
    log_ends: Mapping[tuple[str, UUID, int], int],
    unique: UUID,
) -> list[str]:
    """Hold the journal for the ``waiting`` folders, or else remove it.

    If it ``has_left_overs``, which may be the only copy of some records, it is set aside instead of
    removed. The result then has its new folder. For ``log_ends``, see ``set_journal_aside``.
    """
    if waiting:
        for folder in waiting:
            _create(disk, folder, WAITING_FILE)
        if has_left_overs:
            _create(disk, path, KEPT_JOURNAL_FILE)
        _create(disk, path, HELD_JOURNAL_FILE)
        return []
    set_aside = []
    if (has_left_overs or disk.exists(f"{path}/{KEPT_JOURNAL_FILE}")) and laps_of_files(disk, path):
        target = f"{path}/journal.{unique.hex}{STRAY_DIRECTORY_SUFFIX}"
        set_journal_aside(disk, path, target, log_ends)
        set_aside.append(target)
        advice = "`pegel backup salvage` brings back the records that were not replayed"
        _log.error(Event("journal_set_aside", dir=target, advice=advice))
    remove_journal(disk, path)
    _remove(disk, path, KEPT_JOURNAL_FILE)
    _remove(disk, path, HELD_JOURNAL_FILE)
    return set_aside


def _create(disk: Disk, folder: str, name: str) -> None:
    disk.open(f"{folder}/{name}", create=True).close()
    disk.sync_directory(folder)


def _remove(disk: Disk, folder: str, name: str) -> None:
    if disk.exists(f"{folder}/{name}"):
        disk.remove(f"{folder}/{name}")
        disk.sync_directory(folder)
