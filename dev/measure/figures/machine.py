"""Finds out whether this machine is fit for figures that others are to repeat."""

from __future__ import annotations

import os
import time
from dataclasses import dataclass
from pathlib import Path

import psutil

# Shares of all processor time above which the machine counts as busy.
OTHER_PROGRAMS_MAX = 0.05
STOLEN_MAX = 0.10
IN_MEMORY = frozenset({"tmpfs", "ramfs"})


@dataclass(frozen=True, slots=True)
class OtherLoad:
    """The shares of all processor time that other programs and other virtual machines took."""

    programs: float
    stolen: float

    def objection(self) -> str:
        """Why figures from this time must not be published; empty if they may."""
        if self.programs > OTHER_PROGRAMS_MAX:
            return (
                f"other programs took {self.programs:.0%} of the processor time, and "
                f"{OTHER_PROGRAMS_MAX:.0%} is the limit: stop them"
            )
        if self.stolen > STOLEN_MAX:
            return (
                f"other virtual machines took {self.stolen:.0%} of the processor time, and "
                f"{STOLEN_MAX:.0%} is the limit: use another machine, or try later"
            )
        return ""


class LoadMeter:
    """Compares the machine's time in user mode with that of this process and its children.

    Time in the kernel is left out, because the measured systems cause much of it in the kernel's
    own threads. A child counts once it has ended, so read the meter while none is running.
    """

    def __init__(self) -> None:
        self._began = time.monotonic()
        self._machine, self._own = psutil.cpu_times(), os.times()

    def read(self) -> OtherLoad:
        machine, own = psutil.cpu_times(), os.times()
        available = (time.monotonic() - self._began) * (os.cpu_count() or 1)
        by_all = machine.user + machine.nice - self._machine.user - self._machine.nice
        by_us = own.user + own.children_user - self._own.user - self._own.children_user
        stolen = getattr(machine, "steal", 0.0) - getattr(self._machine, "steal", 0.0)
        return OtherLoad(
            round(max(by_all - by_us, 0.0) / available, 3), round(stolen / available, 3)
        )


def file_system_of(folder: Path) -> str:
    """The type of the file system, such as ext4."""
    mounts = [m for m in psutil.disk_partitions(all=True) if folder.is_relative_to(m.mountpoint)]
    # Of two mounts at the same place, the later one hides the earlier one.
    return max(reversed(mounts), key=lambda mount: len(mount.mountpoint)).fstype
