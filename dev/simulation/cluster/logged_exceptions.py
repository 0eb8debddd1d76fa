"""Finds exceptions that a node catches only to log them, such as those of request handlers.

The node survives them, and the client tries again, so no other check would notice the bug.
"""

from __future__ import annotations

import logging
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from unittest.mock import patch


@contextmanager
def logged_exceptions(report: Callable[[str], None]) -> Iterator[None]:
    """Calls ``report`` for each. A logging handler would not do: campaigns turn logging off."""
    simulating = threading.get_ident()  # other threads belong to earlier tests

    def watching(log):
        def watched(logger, message, *arguments, exc_info=None, **options):
            error = exc_info if isinstance(exc_info, BaseException) else sys.exception()
            if exc_info and error is not None and threading.get_ident() == simulating:
                where = traceback.extract_tb(error.__traceback__)[-1:]
                place = "".join(f" in {frame.name}" for frame in where)
                report(f"{message % arguments if arguments else message}: {error!r}{place}")
            log(logger, message, *arguments, exc_info=exc_info, **options)

        return watched

    with (
        patch.object(logging.Logger, "error", watching(logging.Logger.error)),
        patch.object(logging.Logger, "critical", watching(logging.Logger.critical)),
    ):
        yield
