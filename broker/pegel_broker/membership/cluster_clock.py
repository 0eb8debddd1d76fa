"""A broker's wall clock, checked against the other nodes' clocks and against its own past.

A clock that is ahead makes data look old at once. A clock that is behind writes timestamps that
look old to the next leader, or once the clock is corrected. So a broker takes the later of the
plausible times for timestamps, and the earliest one to decide what has expired.

Times are kept as *origins*: the wall-clock time, in ms, at which the monotonic clock showed 0. An
origin stays the same while time passes, and changes when a clock jumps.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from pegel.runtime import Clock
from pegel_broker.log.expiry import NO_JUMPS, Jumps
from pegel_controller.rpc.node_messages import ClusterTime

# Smaller jumps and differences are ignored, so data may expire this much too early.
TOLERANCE_MS = 60_000
# A broker that has not learned the cluster's time for this long goes on with what it last heard,
# or with its own clock if it has heard of no other.
ALONE_AFTER_MS = 30_000
# A single node cannot tell its downtime from a jump. A longer downtime than this counts as a jump.
DOWNTIME_MAX_MS = 86_400_000


class _Jump(NamedTuple):
    """Since when (monotonic ms) the time with this origin has been in doubt.

    ``wall_ms`` is the time to which the clock has jumped.
    """

    since_ms: int
    origin: int
    wall_ms: int


class SavedTime(NamedTuple):
    """What a run leaves for the next: the time it trusted, and the time at which doubt began."""

    trusted_ms: int
    doubted_ms: int


class ClusterClock:
    """A ``Clock`` on top of the host's clock ``own``.

    Args:
        hold_ms: returns for how long a doubtful time is not used to delete anything.
        saved: the result of ``to_save`` in the previous run.
    """

    def __init__(
        self, own: Clock, hold_ms: Callable[[], int], saved: SavedTime | None = None
    ) -> None:
        self._own = own
        self.monotonic = own.monotonic
        self._hold_ms = hold_ms
        self._saved = saved
        # The earliest and latest plausible origin, as last heard; None without other clocks.
        self._heard: tuple[int, int] | None = None
        # Whether most clocks have agreed at some time since this broker started.
        self._is_confirmed = False
        self._heard_at_ms = self._monotonic_ms()
        # The most likely time. Once confirmed, it moves only when most clocks contradict it.
        self._agreed = own.wall_ms() - self._heard_at_ms
        self._earliest = self._agreed  # differs if the clocks are split evenly
        # The agreed time without its recent jumps ahead; None until the first comparison.
        self._steady: int | None = None
        self._jumps: list[_Jump] = []  # oldest first; each has a hold of its own
        self._split_since_ms: int | None = None

    def _monotonic_ms(self) -> int:
        return int(self._own.monotonic() * 1000)

    def wall_ms(self) -> int:
        """Return the time for timestamps: the host's, unless the host's clock is far behind.

        A clock that is ahead is not overruled. Its host may have been suspended, and would refuse
        records as coming from the future until the next heartbeat.
        """
        own_ms, agreed_ms = self._own.wall_ms(), self._agreed + int(self._own.monotonic() * 1000)
        return agreed_ms if own_ms < agreed_ms - TOLERANCE_MS else own_ms

    def expiry_ms(self) -> int:
        """Return the time by which data expires; 0 while the clock is not checked yet."""
        now_ms = self._monotonic_ms()
        if now_ms - self._heard_at_ms > ALONE_AFTER_MS:
            own = self._own.wall_ms() - now_ms
            self._compare(now_ms, *(self._heard or (own, own)))
        if self._steady is None:
            return 0
        trusted_ms, wall_ms = self._agreed + now_ms - self.held_back_ms(), self.wall_ms()
        return trusted_ms if wall_ms > trusted_ms + TOLERANCE_MS else wall_ms

    def held_back_ms(self) -> int:
        """Return how far expiry stays behind the most likely time, because that is in doubt."""
        if self._steady is None:
            return 0
        trusted, since_ms = self._steady, self._split_since_ms
        # Waiting does not show which half of the clocks is right. Only an earlier majority does.
        if since_ms is not None and (
            not self._is_confirmed or self._monotonic_ms() - since_ms < self._hold_ms()
        ):
            trusted = min(trusted, self._earliest)
        return self._agreed - trusted

    def jumps(self) -> Jumps:
        """Return the jumps that ``expiry_ms`` has just left out."""
        steady = self._steady
        if steady is None or self._split_since_ms is not None:
            return NO_JUMPS
        # A jump is noticed with the next heartbeat, so some later records are stored before that.
        steps = ((jump.wall_ms - ALONE_AFTER_MS, jump.origin - steady) for jump in self._jumps)
        return Jumps(tuple(steps))

    def to_save(self) -> SavedTime:
        trusted_ms = self.expiry_ms()
        return SavedTime(trusted_ms, self._jumps[0].wall_ms if self._jumps else trusted_ms)

    def on_cluster_time(self, time: ClusterTime) -> None:
        """Compare with the time that the active controller has just reported."""
        self._heard_at_ms = now_ms = self._monotonic_ms()
        origins = time.earliest_ms - now_ms, time.latest_ms - now_ms
        self._heard = origins if time.clocks > 1 else None
        self._compare(now_ms, *origins)
        if time.clocks > 1 and time.latest_ms - time.earliest_ms <= TOLERANCE_MS:
            self._is_confirmed = True

    def _compare_with_last_run(self, now_ms: int, origin: int, saved: SavedTime) -> None:
        is_settled = origin + now_ms - saved.doubted_ms >= self._hold_ms()
        last = (saved.doubted_ms if is_settled else saved.trusted_ms) - now_ms
        if origin - last > DOWNTIME_MAX_MS:
            self._steady = last
            if not is_settled:  # The previous run has already stored data after this jump.
                self._jumps = [_Jump(now_ms, origin, saved.doubted_ms)]

    def _compare(self, now_ms: int, earliest: int, latest: int) -> None:
        saved, self._saved = self._saved, None
        if self._heard is None and saved is not None:
            self._compare_with_last_run(now_ms, earliest, saved)
        self._earliest = earliest
        agreed = min(max(self._agreed, earliest), latest) if self._is_confirmed else latest
        self._agreed = agreed
        if agreed - earliest <= TOLERANCE_MS:
            self._split_since_ms = None
        elif self._split_since_ms is None:
            self._split_since_ms = now_ms
        self._note_jumps(now_ms, agreed)

    def _note_jumps(self, now_ms: int, agreed: int) -> None:
        # A jump that was taken back is forgotten.
        jumps = self._jumps = [j for j in self._jumps if j.origin - agreed <= TOLERANCE_MS]
        while jumps and now_ms - jumps[0].since_ms >= self._hold_ms():
            self._steady = jumps.pop(0).origin
        if self._steady is None or agreed - self._steady <= TOLERANCE_MS:
            self._steady, self._jumps = agreed, []
        elif not jumps or agreed - jumps[-1].origin > TOLERANCE_MS:
            jumps.append(_Jump(now_ms, agreed, agreed + now_ms))
