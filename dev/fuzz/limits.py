"""The resources that one frame and one life of a target may use, and how that is checked."""

from __future__ import annotations

import gc
import signal
from types import FrameType

import psutil

# The slowest valid frame blocks the event loop for 60 ms, and ten times as long while memory is
# traced.
FRAME_CPU_SECONDS_MAX = 5.0
# For starting and stopping a target.
TARGET_CPU_SECONDS_MAX = 30.0
# A node or client grows by 3 to 5 MiB during a life, nearly all of it in the first 500 frames.
GROWTH_BYTES_MAX = 32 << 20


class HungError(BaseException):
    """Not an Exception: code that handles every error must not catch it and continue."""


class CpuLimit:
    """Interrupts a frame that takes more than ``FRAME_CPU_SECONDS_MAX`` of CPU time.

    CPU time, because on a busy machine the clock says nothing. Only in a main thread.
    """

    def __init__(self) -> None:
        self.frame: int | None = None  # the current frame; None: the target starts or stops
        self.exceeded = ""

    def __enter__(self) -> CpuLimit:
        self._before = signal.signal(signal.SIGPROF, self._strike)
        self.begin(None)
        return self

    def __exit__(self, *_error: object) -> None:
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(signal.SIGPROF, self._before)

    def begin(self, frame: int | None) -> None:
        """Starts a new time limit. It interrupts again if the first interruption is ignored."""
        self.frame = frame
        self._seconds = TARGET_CPU_SECONDS_MAX if frame is None else FRAME_CPU_SECONDS_MAX
        signal.setitimer(signal.ITIMER_PROF, self._seconds, self._seconds)

    def _strike(self, _number: int, at: FrameType | None) -> None:
        if not self.exceeded:
            what = "the target itself" if self.frame is None else f"frame {self.frame}"
            where = f"{at.f_code.co_filename}:{at.f_lineno}" if at else "?"
            self.exceeded = f"hung: {what} took more than {self._seconds:g} s of CPU, at {where}"
        raise HungError(self.exceeded)


class Growth:
    """The memory growth of this process since the target began to serve."""

    def __init__(self) -> None:
        self._process = psutil.Process()
        gc.collect()
        self._began = self._process.memory_info().rss

    def excess(self) -> str:
        """The growth if it exceeds ``GROWTH_BYTES_MAX``, otherwise nothing."""
        if self._now() <= GROWTH_BYTES_MAX:
            return ""
        gc.collect()  # garbage does not count
        grown = self._now()
        if grown <= GROWTH_BYTES_MAX:
            return ""
        return (
            f"grew by {grown / 2**20:.0f} MiB, of {GROWTH_BYTES_MAX / 2**20:.0f} that are allowed"
        )

    def _now(self) -> int:
        return self._process.memory_info().rss - self._began
