"""Measures how busy the event loop is, so that the controller can tell load from a slow broker."""

from __future__ import annotations

from pegel.runtime import World
from pegel_controller.rpc.node_messages import ProcessorLoad

# Seconds over which the load is averaged, at least. Leaders need longer to blame a broker.
PERIOD = 1.0


class LoadMeter:
    """Create and read the meter on the event loop's thread."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._began = world.clock.monotonic()
        self._ran, self._waited = world.thread_time(), world.thread_wait_time()
        self._load = ProcessorLoad()

    def read(self) -> ProcessorLoad:
        """Return the load in the latest complete period."""
        now = self._world.clock.monotonic()
        if (seconds := now - self._began) >= PERIOD:
            ran, waited = self._world.thread_time(), self._world.thread_wait_time()
            self._load = ProcessorLoad(
                running=round(100 * (ran - self._ran) / seconds),
                waiting=round(100 * (waited - self._waited) / seconds),
            )
            self._began, self._ran, self._waited = now, ran, waited
        return self._load


def thread_wait_time() -> float:
    """Return the seconds that this thread has waited for a processor; 0 except on Linux."""
    try:
        with open("/proc/thread-self/schedstat", "rb") as file:
            return int(file.read().split()[1]) / 1e9
    except (OSError, IndexError, ValueError):
        return 0.0
