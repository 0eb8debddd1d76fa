"""How old stored data is while a jump of the clock is in doubt. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple


class Jumps(NamedTuple):
    """The doubtful jumps ahead that the clock has made.

    Data expires by a trusted time, which leaves these jumps out. A timestamp from after a jump
    includes the jump, so it has to be converted before it is compared with the trusted time.

    Attributes:
        steps: for each jump, oldest first, the lowest timestamp from after the jump, and how far
            such a timestamp is ahead of the trusted time.
    """

    steps: tuple[tuple[int, int], ...] = ()

    @property
    def ahead_ms(self) -> int:
        """How far the clock is ahead of the trusted time."""
        return self.steps[-1][1] if self.steps else 0

    def undo(self, timestamp_ms: int) -> int:
        """Return the trusted time at which the clock showed this timestamp."""
        for first_ms, ahead_ms in reversed(self.steps):
            if timestamp_ms >= first_ms:
                return timestamp_ms - ahead_ms
        return timestamp_ms


NO_JUMPS = Jumps()


def time_that_frees(wanted_bytes: int, segments: Iterable[tuple[int, int]], latest_ms: int) -> int:
    """Return the earliest time by which ``wanted_bytes`` have expired, or else ``latest_ms``.

    ``segments`` has the time at which each segment expires, and its size.
    """
    for expires_ms, size in sorted(segments):
        wanted_bytes -= size
        if wanted_bytes <= 0:
            return min(expires_ms, latest_ms)
    return latest_ms
