"""Sorts the entries of a log directory at the start: logs, former logs, and foreign files."""

from __future__ import annotations

import logging
from collections.abc import Container
from dataclasses import dataclass, field

from pegel.runtime.disks.disk import Disk
from pegel_broker.log.checkpoint_files import (
    DELETED_DIRECTORY_SUFFIX,
    SET_ASIDE_JOURNAL,
    STRAY_DIRECTORY_SUFFIX,
    parse_directory_name,
    renamed_directory_ending,
)
from pegel_broker.log.directory.folder_moves import move_files, unfinished_move
from pegel_broker.log.log_folders import is_foreign, is_log_file, names_in

_log = logging.getLogger("pegel.broker")


@dataclass(slots=True)
class Folders:
    """Paths in a log directory.

    ``logs`` maps each log's folder to its topic and partition. The ``foreign`` paths have the name
    of a log's folder, but no log may use them.
    """

    logs: dict[str, tuple[str, int]] = field(default_factory=dict)
    deleted: list[str] = field(default_factory=list)
    set_aside: list[str] = field(default_factory=list)
    foreign: list[str] = field(default_factory=list)


def find_folders(disk: Disk, path: str, expected: Container[tuple[str, int]]) -> Folders:
    """Sort the directory's entries, and finish the moves that a crash has interrupted. Blocks.

    The folders of the ``expected`` logs count as logs even if all of their files are missing.
    """
    found, emptied = Folders(), dict[tuple[str, int], str]()
    for name in disk.list_directory(path):
        folder, key = f"{path}/{name}", parse_directory_name(name)
        if key is None:
            continue
        names = names_in(disk, folder)
        if names is None:
            found.foreign.append(folder)
        elif target := unfinished_move(*key, names):
            try:
                move_files(disk, folder, f"{path}/{target}")
            except OSError as error:
                _log.warning("%s is no longer used, but cannot be removed yet: %s", folder, error)
                found.foreign.append(folder)
        elif any(map(is_log_file, names)):
            found.logs[folder] = key
        elif is_foreign(names):
            found.foreign.append(folder)
        elif key in expected:
            emptied[key] = folder
    with_files = set(found.logs.values())
    found.logs |= {folder: key for key, folder in emptied.items() if key not in with_files}
    renamed = {DELETED_DIRECTORY_SUFFIX: found.deleted, STRAY_DIRECTORY_SUFFIX: found.set_aside}
    for name in disk.list_directory(path):
        paths = renamed.get(renamed_directory_ending(name) or "")
        if SET_ASIDE_JOURNAL.fullmatch(name):
            paths = found.set_aside
        if paths is not None and names_in(disk, f"{path}/{name}") is not None:
            paths.append(f"{path}/{name}")
    return found
