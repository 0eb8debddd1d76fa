"""Stores, beside a broker's records, which metadata log they belong to.

Another metadata log would know none of their topics, even if it has the same cluster id.
"""

from __future__ import annotations

import re

from pegel.runtime.disks.disk import Disk
from pegel_broker.log.log_folders import has_logs
from pegel_controller.metadata.log_id import is_damaged

FILE = "metadata-log-id"
_ID = re.compile(r"[0-9a-f]{32}")


def read_log_id(disk: Disk, log_dir: str) -> str:
    """Empty if the file is missing or damaged: the broker writes it again. Raises OSError."""
    path = f"{log_dir}/{FILE}"
    found = disk.read_file(path).decode(errors="replace").strip() if disk.exists(path) else ""
    return found if _ID.fullmatch(found) and not is_damaged(found) else ""


def write_log_id(disk: Disk, log_dir: str, log_id: str) -> None:
    """Raises OSError."""
    disk.write_file(f"{log_dir}/{FILE}", f"{log_id}\n".encode())


def has_joined(disk: Disk, log_dir: str) -> bool:
    """Whether the broker has been part of a cluster; earlier releases leave only their replicas.

    ``meta.properties`` does not prove it: with a configured cluster id, a broker writes that file
    while it still waits for the cluster to be formed.
    """
    return disk.exists(f"{log_dir}/{FILE}") or has_logs(disk, log_dir)
