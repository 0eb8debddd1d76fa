"""Tells the folders and files of logs from whatever else people and programs put beside them.

A name alone proves nothing: ``backup-2026`` may be somebody's folder, and macOS keeps the
attributes of ``orders-0`` in a file called ``._orders-0``. Both are valid names of a log's folder.
"""

from __future__ import annotations

import re

from pegel.runtime.disks.disk import Disk
from pegel_broker.log import checkpoint_files as files

_NAMES = (
    files.PARTITION_METADATA_FILE,
    files.LEADER_EPOCH_FILE,
    files.LEADER_EPOCH_CHECKSUM_FILE,
    files.COMPACTED_FILE,
    files.UNREPLAYED_FILE,
    files.WAITING_FILE,
)
# The files of segments, producer snapshots, and the start marker.
_NUMBERED = re.compile(r"\d{20}\.\w+|before-\d{20}")
# The endings of a log's files while they are being written, replaced or removed.
_TRANSIENT = (".tmp", ".deleted", ".cleaned", ".swap")


def is_log_file(name: str) -> bool:
    """Whether a broker gives this name to a file in a log's folder."""
    while name.endswith(_TRANSIENT):
        name = name.rpartition(".")[0]
    return name in _NAMES or _NUMBERED.fullmatch(name) is not None


def names_in(disk: Disk, path: str) -> list[str] | None:
    """Return the names in a folder, or None if ``path`` is no folder. Blocks."""
    try:
        return disk.list_directory(path)
    except (NotADirectoryError, FileNotFoundError):
        return None


def is_foreign(names: list[str] | None) -> bool:
    """Whether ``names_in`` has found a file, or a folder with nothing but somebody else's files.

    Hidden files do not count, because file systems and file managers put them anywhere.
    """
    if names is None:
        return True
    return not any(map(is_log_file, names)) and any(not name.startswith(".") for name in names)


def has_logs(disk: Disk, log_dir: str) -> bool:
    """Whether the log directory exists and has the folder of any log. Blocks."""
    folders = filter(files.parse_directory_name, names_in(disk, log_dir) or ())
    return not all(is_foreign(names_in(disk, f"{log_dir}/{name}")) for name in folders)
