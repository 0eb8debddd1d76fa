"""A slow processor for one simulated process, on which turns, messages and handshakes take time."""

from __future__ import annotations

from random import Random

from dev.simulation.cluster.kernel import Scheduler, SimLoop

# Seconds of processor time, roughly as on an interpreted node.
TURN_COST, MESSAGE_COST, HANDSHAKE_COST = 0.00005, 0.0003, 0.004
# Seconds for which a process runs before its neighbours get the processor.
QUANTUM = 0.004
_TLS_HANDSHAKE = b"\x16\x03"  # the start of a hello


class SlowProcessor:
    """Gives the process of ``loop`` a ``share`` of one core, until ``remove`` is called.

    A turn still happens at one moment. But the loop's own clock advances with the work, and the
    next turn waits until that time has passed.

    Attributes:
        waited: the seconds that the process has waited for the processor.
    """

    def __init__(self, scheduler: Scheduler, loop: SimLoop, share: float, random: Random) -> None:
        self.waited = 0.0
        self._scheduler = scheduler
        self._loop = loop
        self._share = share
        self._random = random
        self._quantum_left = QUANTUM
        self._took = 0.0  # the current turn, so far
        self._busy_until = 0.0
        loop.turn = self._turn  # type: ignore[method-assign]
        loop.on_write = self._on_write

    def remove(self) -> None:
        del self._loop.turn
        self._loop.on_write = None

    def _on_write(self, data: bytes) -> None:
        self._spend(HANDSHAKE_COST if data.startswith(_TLS_HANDSHAKE) else MESSAGE_COST)

    def _spend(self, seconds: float) -> None:
        self._quantum_left -= seconds
        while self._quantum_left <= 0:
            self._quantum_left += QUANTUM
            wait = QUANTUM * (1 / self._share - 1) * self._random.uniform(0.2, 1.8)
            self.waited += wait
            seconds += wait
        self._took += seconds
        self._loop.shift_clock(seconds)

    def _turn(self) -> None:
        scheduler, loop = self._scheduler, self._loop
        if scheduler.now < self._busy_until:
            scheduler.at(self._busy_until, scheduler.runnable.append, loop)
            return
        self._spend(TURN_COST)
        SimLoop.turn(loop)
        loop.shift_clock(-self._took)  # The scheduler's time catches up before the next turn.
        self._busy_until, self._took = scheduler.now + self._took, 0.0
