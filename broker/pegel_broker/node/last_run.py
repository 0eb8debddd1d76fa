"""Notes under which boot and mount a broker has last registered, and with which copy of its files.

The page cache of a file system lasts only as long as the boot and the mount. The note is written
once the controller has had the verdict on the directory. Until then, each start finds the same
signs again. A damaged or missing note matches nothing, so it errs on the safe side.
"""

from __future__ import annotations

from typing import NamedTuple

from pegel.runtime.disks.disk import Disk
from pegel_broker.log.segments.segment import read_if_there

BOOT_ID_PATH = "/proc/sys/kernel/random/boot_id"
BOOT_ID_FILE = "boot-id"


class Run(NamedTuple):
    """An empty boot or mount id is unknown. For ``copy_id``, see ``copy_check.Origin``."""

    boot_id: str = ""
    mount_id: str = ""
    copy_id: str = ""

    def is_same_boot(self, other: Run) -> bool:
        return bool(self.boot_id) and self.boot_id == other.boot_id

    def is_same_mount(self, other: Run) -> bool:
        return self.is_same_boot(other) and bool(self.mount_id) and self.mount_id == other.mount_id

    def encode(self) -> bytes:
        return " ".join(self).encode()


def current_run(disk: Disk, log_dir: str) -> Run:
    """Return the present boot, and the mount of ``log_dir`` if that directory exists."""
    try:
        boot_id = disk.read_file(BOOT_ID_PATH).decode().strip()
    except OSError:  # Only Linux has the file.
        return Run()
    return Run(boot_id, disk.mount_id(log_dir) if disk.exists(log_dir) else "")


def read_last_run(disk: Disk, path: str) -> Run:
    """Read the note. Releases before 0.9.0 have written only the boot id."""
    return Run(*(read_if_there(disk, path) or b"").decode(errors="replace").split(" ", 2))
