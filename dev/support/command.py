"""Shared by the test tools' commands: parsing counts, and partial results on Ctrl-C."""

from __future__ import annotations

import argparse
import signal
from types import TracebackType

INTERRUPTED = 130  # exit code, as in a shell


def count(text: str) -> int:
    """Parse a count of at least 1: with none, everything would seem to pass."""
    number = int(text)
    if number < 1:
        raise argparse.ArgumentTypeError(f"{text} is less than 1")
    return number


def ignore_interrupts() -> None:
    """For worker processes: Ctrl-C reaches them too, but is meant for the parent."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, signal.SIG_DFL)  # no traceback when they are terminated


class Interruptible:
    """Makes Ctrl-C or SIGTERM end a block, so that the code after it can print partial results.

    Use it as ``with Interruptible() as work:``. Later work checks ``work.interrupted`` first.
    """

    def __init__(self) -> None:
        self.interrupted = False

    def __enter__(self) -> Interruptible:
        self._before = {
            number: signal.signal(number, signal.default_int_handler)
            for number in (signal.SIGINT, signal.SIGTERM)
        }
        return self

    def __exit__(
        self, kind: type[BaseException] | None, _error: object, _trace: TracebackType | None
    ) -> bool:
        for number, handler in self._before.items():
            signal.signal(number, handler)
        stopped = kind is not None and issubclass(kind, KeyboardInterrupt)
        self.interrupted |= stopped
        return stopped

    def told(self, figures: object) -> str:
        """The line of results, marked if they are partial."""
        return f"interrupted: {figures}" if self.interrupted else str(figures)

    def exit_code(self, failed: object) -> int:
        """A failure takes precedence over the interruption."""
        return 1 if failed else INTERRUPTED if self.interrupted else 0
