"""Finds out whether this machine is fit for figures that others are to repeat."""

from __future__ import annotations

import operator
import os
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import psutil

# Shares of all processor time above which the machine counts as busy.
OTHER_PROGRAMS_MAX = 0.05
STOLEN_MAX = 0.10
# The same for other programs in any period of so many seconds.
PEAK_MAX, PERIOD = 0.20, 15.0
IN_MEMORY = frozenset({"tmpfs", "ramfs"})


@dataclass(frozen=True, slots=True)
class OtherLoad:
    """The shares of all processor time that other programs and other virtual machines took.

    ``peak`` is the share of other programs in their busiest period.
    """

    programs: float
    stolen: float
    peak: float = 0.0

    def objection(self) -> str:
        """Why figures from this time must not be published; empty if they may."""
        if self.programs > OTHER_PROGRAMS_MAX:
            return (
                f"other programs took {self.programs:.0%} of the processor time, and "
                f"{OTHER_PROGRAMS_MAX:.0%} is the limit: stop them"
            )
        if self.peak > PEAK_MAX:
            return (
                f"other programs took {self.peak:.0%} of the processor time for a while, and "
                f"{PEAK_MAX:.0%} is the limit: stop them"
            )
        if self.stolen > STOLEN_MAX:
            return (
                f"other virtual machines took {self.stolen:.0%} of the processor time, and "
                f"{STOLEN_MAX:.0%} is the limit: use another machine, or try later"
            )
        return ""


class _Times(NamedTuple):
    """Seconds of processor time so far: all that there was, and what others have taken."""

    available: float
    programs: float
    stolen: float


class LoadMeter:
    """Compares the machine's time in user mode with that of this process and its descendants.

    Time in the kernel is left out, because the measured systems cause much of it in the kernel's
    own threads.
    """

    def __init__(self) -> None:
        self._first = self._period_began = _times()
        self._peak = 0.0

    def look(self) -> None:
        """Call this between measurements, so that a short burst of another program is noticed."""
        now, began = _times(), self._period_began
        available = now.available - began.available
        if available >= PERIOD * (os.cpu_count() or 1):
            self._peak = max(self._peak, (now.programs - began.programs) / available)
            self._period_began = now

    def read(self) -> OtherLoad:
        available, programs, stolen = map(operator.sub, _times(), self._first)
        shares = max(programs, 0.0) / available, stolen / available, self._peak
        return OtherLoad(*(round(share, 3) for share in shares))


def _times() -> _Times:
    this, own = psutil.Process(), 0.0
    for process in (this, *this.children(recursive=True)):
        with suppress(psutil.NoSuchProcess):
            times = process.cpu_times()
            own += times.user + times.children_user
    machine = psutil.cpu_times()
    available = time.monotonic() * (os.cpu_count() or 1)
    return _Times(available, machine.user + machine.nice - own, getattr(machine, "steal", 0.0))


def file_system_of(folder: Path) -> str:
    """The type of the file system, such as ext4."""
    mounts = [m for m in psutil.disk_partitions(all=True) if folder.is_relative_to(m.mountpoint)]
    # Of two mounts at the same place, the later one hides the earlier one.
    return max(reversed(mounts), key=lambda mount: len(mount.mountpoint)).fstype
