"""Decides when the writers of a directory outrun its disk. Pure.

The page cache takes bytes much faster than a disk does. Without a bound, one sync could take
minutes, and every other sync on the device would wait for it.
"""

from __future__ import annotations

from typing import Final

# The backlog may grow to what the disk syncs in this many seconds, within these bounds. The upper
# one matters because a sync seems very fast if the kernel has written its bytes already.
BACKLOG_SECONDS: Final = 1.0
BACKLOG_BYTES_MIN: Final = 8 << 20
BACKLOG_BYTES_MAX: Final = 512 << 20
# Replicas that are catching up wait once the backlog has reached this share of its limit.
COPYING_SHARE: Final = 0.25
# The time of a smaller sync is mostly that of the flush, and says little about the disk's rate.
_MEASURED_BYTES_MIN: Final = 1 << 20


class SyncBacklog:
    """The written bytes that wait for a sync which their logs require. The logs update ``size``."""

    __slots__ = ("_rate", "limit", "size")

    def __init__(self) -> None:
        self.size = 0
        self.limit = BACKLOG_BYTES_MIN
        self._rate = 0.0  # a moving average, in bytes per second

    def on_synced(self, size: int, seconds: float) -> None:
        """Note how long the disk took to sync ``size`` bytes of segments."""
        if size >= _MEASURED_BYTES_MIN and seconds > 0:
            rate = size / seconds
            self._rate += (rate - self._rate) / 4 if self._rate else rate
            limit = int(self._rate * BACKLOG_SECONDS)
            self.limit = min(max(BACKLOG_BYTES_MIN, limit), BACKLOG_BYTES_MAX)
