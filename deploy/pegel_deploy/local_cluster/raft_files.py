"""Reads the metadata log of a node's controller while the node is not running."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from pegel.runtime.disks.disk import RealDisk

if TYPE_CHECKING:
    from pegel_controller.raft.wal import Recovered


def read_raft(folder: Path) -> Recovered | None:
    """None if it cannot be read; the node itself will report that."""
    from pegel_controller.raft.errors import RaftError
    from pegel_controller.raft.options import RaftOptions
    from pegel_controller.raft.wal import WriteAheadLog

    log = WriteAheadLog(RealDisk(), str(folder), RaftOptions().segment_bytes)
    try:
        found = log.recover()
        log.close()
    except (RaftError, OSError):
        return None
    return found


def was_heard_of(home: Path) -> bool:
    """Whether the cluster may rely on this node's data: metadata entries, or replicas.

    A controller gets entries before it votes, and a voter must never lose them.
    """
    return any(path.is_dir() for path in home.glob("log/*-*")) or has_entries(home)


def has_entries(home: Path) -> bool:
    """Whether a node's controller has, or may have, any metadata entries."""
    if not (home / "raft").exists():
        return False
    found = read_raft(home / "raft")
    return found is None or found.snapshot is not None or bool(found.entries)
