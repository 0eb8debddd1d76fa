"""Log lines for a client's troubles, which would otherwise repeat with every retry."""

from __future__ import annotations

import logging
from collections.abc import Hashable, Iterable

from pegel.runtime.clock import Clock
from pegel.runtime.logging.log_events import LogLimit

# Seconds before the same message is logged again about the same subject.
_REPEAT_AFTER = 60.0
_MOST_NAMED = 12


class LimitedLog:
    """Logs each message once a minute for each subject, which is the message's first argument."""

    def __init__(self, logger: logging.Logger, clock: Clock) -> None:
        self._logger = logger
        self._limit = LogLimit(clock.monotonic, _REPEAT_AFTER)

    def info(self, message: str, subject: Hashable, *arguments: object) -> None:
        if self._limit.due((message, subject)) is not None:
            self._logger.info(message, subject, *arguments, stacklevel=2)

    def warning(self, message: str, subject: Hashable, *arguments: object) -> None:
        if self._limit.due((message, subject)) is not None:
            self._logger.warning(message, subject, *arguments, stacklevel=2)


def some(things: Iterable[object]) -> str:
    """Name the first few things, and count the others."""
    listed = list(things)
    named = ", ".join(map(str, listed[:_MOST_NAMED]))
    more = len(listed) - _MOST_NAMED
    return f"{named} and {more} more" if more > 0 else named
