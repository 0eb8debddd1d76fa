"""One direction of a connection: delivers frames in order, and none while its link is cut."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable

from pegel.protocol.framing import FrameProtocol

# Limit of frames waiting here; when it is reached, the sender is paused.
_FRAMES_MAX = 100


class Link:
    """The connection of a test to one broker: normal, slow, or cut."""

    def __init__(self) -> None:
        self.cut = False
        self.delay = 0.0  # seconds, each way
        self.lanes: set[FramePipe] = set()

    def changed(self) -> None:
        for lane in list(self.lanes):
            lane.go_on()


class FramePipe:
    """Delivers frames from ``source`` to ``deliver``, subject to the state of the link."""

    def __init__(
        self, link: Link, source: FrameProtocol, deliver: Callable[[memoryview], None]
    ) -> None:
        self._link = link
        self._source = source
        self._deliver = deliver
        self._loop = asyncio.get_running_loop()
        self._waiting: deque[tuple[float, memoryview]] = deque()
        self._held = 0
        self._timer: asyncio.TimerHandle | None = None
        link.lanes.add(self)

    def put(self, frame: memoryview) -> None:
        if not self._waiting and not self._held and not self._link.cut and not self._link.delay:
            self._deliver(frame)
            return
        self._waiting.append((self._loop.time() + self._link.delay, frame))
        if len(self._waiting) == _FRAMES_MAX:
            self._source.pause_reading()
        self.go_on()

    def relink(self, link: Link) -> None:
        """Follow the state of another link from now on."""
        self._link.lanes.discard(self)
        self._link = link
        link.lanes.add(self)
        self.go_on()

    def hold(self) -> None:
        """Deliver nothing more until there was a ``release`` for each of these calls."""
        self._held += 1

    def release(self) -> None:
        self._held -= 1
        self.go_on()

    def go_on(self) -> None:
        """Deliver what is due, and schedule the rest."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        while self._waiting and not self._held and not self._link.cut:
            due = self._waiting[0][0] if self._link.delay else 0.0
            if due > self._loop.time():
                self._timer = self._loop.call_at(due, self.go_on)
                return
            if len(self._waiting) == _FRAMES_MAX:
                self._source.resume_reading()
            self._deliver(self._waiting.popleft()[1])

    def close(self) -> None:
        self._link.lanes.discard(self)
        self._waiting.clear()
        if self._timer is not None:
            self._timer.cancel()
