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
