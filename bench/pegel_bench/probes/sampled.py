"""``python -m pegel_bench.probes.sampled server …``: a node with a built-in sampling profiler.

It behaves like ``pegel``, with a timer that counts only processor time. Each tick is attributed to
the stack of the event loop, or to the other threads, according to the processor time that they
used. On SIGUSR2 it writes the counts next to the node's data, as lines of ``function;function…
count``, the input format of flame graphs, and starts again from zero.
"""

from __future__ import annotations

import functools
import os
import signal
import sys
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from types import CodeType, FrameType

# The effective resolution is that of the kernel's clock: usually 250 ticks a second.
INTERVAL = 0.001
FILE = "stacks"
THREADS = "threads"


class Sampler:
    """Counts stacks, and writes them to ``path``.

    ``spent`` and ``own`` return the processor seconds of all threads, and of the calling thread.
    """

    def __init__(
        self,
        path: Path,
        spent: Callable[[], float] = time.process_time,
        own: Callable[[], float] = time.thread_time,
    ) -> None:
        self._path = path
        self._ask_spent, self._ask_own = spent, own
        self._stacks: Counter[tuple[CodeType, ...]] = Counter()
        self._threads = 0
        self._spent, self._own = spent(), own()  # at the last tick
        self._others = 0.0  # seconds of other threads without a tick so far

    def start(self) -> None:
        signal.signal(signal.SIGPROF, self.note)
        signal.signal(signal.SIGUSR2, self.tell)
        signal.setitimer(signal.ITIMER_PROF, INTERVAL, INTERVAL)

    def note(self, _signal: int, frame: FrameType | None) -> None:
        own, spent = self._ask_own(), self._ask_spent()
        tick = spent - self._spent
        self._others += tick - (own - self._own)
        self._spent, self._own = spent, own
        if self._others > tick / 2:
            self._others -= tick
            self._threads += 1
            return
        stack: list[CodeType] = []
        while frame is not None:
            stack.append(frame.f_code)
            frame = frame.f_back
        self._stacks[tuple(reversed(stack))] += 1

    def tell(self, _signal: int, _frame: FrameType | None) -> None:
        signal.setitimer(signal.ITIMER_PROF, 0)  # do not count this as work of the node
        stacks, self._stacks = self._stacks, Counter()
        lines = [f"{';'.join(map(name_of, stack))} {n}\n" for stack, n in stacks.items()]
        threads, self._threads = self._threads, 0
        if threads:
            lines.append(f"{THREADS} {threads}\n")
        aside = self._path.with_suffix(".new")
        aside.write_text("".join(lines))
        os.replace(aside, self._path)
        signal.setitimer(signal.ITIMER_PROF, INTERVAL, INTERVAL)


@functools.cache
def name_of(code: CodeType) -> str:
    """Directory, file and function: ``log/partition_log.py:append_as_leader``."""
    return f"{'/'.join(Path(code.co_filename).parts[-2:])}:{code.co_name}"


def main() -> None:
    from pegel_tools.cli.main import main as pegel

    config = Path(sys.argv[sys.argv.index("--config") + 1])
    Sampler(config.with_name(FILE)).start()
    pegel()


if __name__ == "__main__":
    main()
