"""Keeps a worker's log alive when the handler's module configures logging."""

from __future__ import annotations

import logging


def enable_own_loggers() -> None:
    """Undo what ``dictConfig`` and ``fileConfig`` do by default to all loggers that exist.

    The log is the only trace of a job that is given up. Levels and handlers still apply.
    """
    for name, logger in list(logging.root.manager.loggerDict.items()):
        if name.partition(".")[0] == "pegel" and isinstance(logger, logging.Logger):
            logger.disabled = False
