"""The faults that a test injects into a node: a file that both processes map into memory.

The node sees a change at its next call without any message being sent, and a restarted node finds
its disk and links in the same state.
"""

from __future__ import annotations

import mmap
import os
import struct
from enum import IntEnum
from pathlib import Path

FILE = "switches"
_WAY = struct.Struct("<H")
_CLOCK = struct.Struct("<q")  # milliseconds; stored after the links
_PORTS = 1 << 16  # port 0 is never used, so its slot holds the state of the disk
_CUT = 0xFFFF
DELAY_MAX = (_CUT - 1) / 1000  # seconds


class DiskState(IntEnum):
    """How a node's disk behaves."""

    WORKS = 0
    IS_FULL = 1
    HANGS = 2


class Switches:
    """The switches of one node, stored in its data directory; created if missing."""

    def __init__(self, data_dir: str | os.PathLike[str]) -> None:
        size = _WAY.size * _PORTS + _CLOCK.size
        number = os.open(Path(data_dir, FILE), os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            os.ftruncate(number, size)
            self._shared = mmap.mmap(number, size)
        finally:
            os.close(number)

    @property
    def disk(self) -> int:
        """The current ``DiskState``."""
        return self._shared[0]

    @disk.setter
    def disk(self, state: DiskState) -> None:
        self._shared[0] = state

    @property
    def clock_ahead_ms(self) -> int:
        """How far the wall clock is ahead of the correct time; negative if it is behind."""
        found: int = _CLOCK.unpack_from(self._shared, _WAY.size * _PORTS)[0]
        return found

    @clock_ahead_ms.setter
    def clock_ahead_ms(self, ahead: int) -> None:
        _CLOCK.pack_into(self._shared, _WAY.size * _PORTS, ahead)

    def delay_to(self, port: int) -> float | None:
        """Extra delay in seconds of traffic to this port of another node; None if it is cut."""
        found: int = _WAY.unpack_from(self._shared, _WAY.size * port)[0]
        return None if found == _CUT else found / 1000

    def set_delay_to(self, port: int, seconds: float | None) -> None:
        """Set the value that ``delay_to`` returns. Raises ValueError if it is too long."""
        if seconds is not None and not 0 <= seconds <= DELAY_MAX:
            raise ValueError(f"a link's delay must be at most {DELAY_MAX:.0f} s, not {seconds} s")
        found = _CUT if seconds is None else round(seconds * 1000)
        _WAY.pack_into(self._shared, _WAY.size * port, found)

    def close(self) -> None:
        self._shared.close()
