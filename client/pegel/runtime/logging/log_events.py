"""Log events for people and machines: a name with fields, written as text or as JSON.

Fields have the same names everywhere, so that ``grep partition=orders-0`` follows a leader change
through the logs of all nodes: ``node`` (which wrote the line), ``partition`` (topic-number),
``epoch`` (of the leader), ``broker``, ``leader``, ``isr``, ``reason``.
"""

from __future__ import annotations

import json
import logging
import math
import os
import sys
import time
from collections.abc import Callable, Hashable
from contextlib import suppress
from logging.handlers import WatchedFileHandler
from typing import Any, TextIO

from pegel.text.untrusted_text import visible

TEXT = "text"
JSON = "json"
FORMATS = (TEXT, JSON)

_UNTIMED_FORMAT = "%(levelname)-7s %(name)s %(message)s"
_TEXT_FORMAT = f"%(asctime)s.%(msecs)03dZ {_UNTIMED_FORMAT}"
# The priorities of syslog(3), by the lowest level that has them.
_PRIORITIES = {logging.CRITICAL: 2, logging.ERROR: 3, logging.WARNING: 4, logging.INFO: 6}
_DEBUG_PRIORITY = 7


class Event:
    """An event, passed to a logger instead of a text.

    ::

        _log.info(Event("elected", partition="orders-0", epoch=3, leader=2))
    """

    __slots__ = ("fields", "name")

    def __init__(self, name: str, /, **fields: object) -> None:
        self.name = name
        self.fields = fields

    def __str__(self) -> str:
        return self.name + "".join(f" {key}={value}" for key, value in self.fields.items())


# Kinds of events that ``LogLimit`` tracks; beyond that, the oldest is forgotten and may be logged
# again.
MAX_KINDS = 1_000


class LogLimit:
    """Rate limit for events that clients can cause: one of each kind per ``interval`` seconds."""

    def __init__(self, now: Callable[[], float], interval: float = 10.0) -> None:
        self._now, self._interval = now, interval
        # By kind: when it was last logged, and how many were suppressed since; oldest first.
        self._last_logged: dict[Hashable, tuple[float, int]] = {}

    def due(self, kind: Hashable) -> int | None:
        """The number of similar events suppressed before this one; None: suppress this one too."""
        now = self._now()
        logged_at, others = self._last_logged.get(kind, (-math.inf, 0))
        if now - logged_at < self._interval:
            self._last_logged[kind] = (logged_at, others + 1)
            return None
        self._last_logged.pop(kind, None)
        self._last_logged[kind] = (now, 0)
        if len(self._last_logged) > MAX_KINDS:
            del self._last_logged[next(iter(self._last_logged))]
        return others


class _TextFormatter(logging.Formatter):
    converter = staticmethod(time.gmtime)

    def __init__(self, node_id: int | None, *, timed: bool) -> None:
        super().__init__(_TEXT_FORMAT if timed else _UNTIMED_FORMAT, "%Y-%m-%dT%H:%M:%S")
        self._suffix = "" if node_id is None else f" node={node_id}"

    def formatMessage(self, record: logging.LogRecord) -> str:  # noqa: N802 (logging's name)
        line = visible(super().formatMessage(record))  # clients choose names that appear in it
        return line + self._suffix if isinstance(record.msg, Event) else line

    def formatException(self, ei: Any) -> str:  # noqa: N802 (logging's name)
        return "\n".join(map(visible, super().formatException(ei).split("\n")))


class _JsonFormatter(logging.Formatter):
    def __init__(self, node_id: int | None) -> None:
        super().__init__()
        self._node_id = node_id

    def format(self, record: logging.LogRecord) -> str:
        seconds = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(record.created))
        line: dict[str, object] = {
            "time": f"{seconds}.{int(record.msecs):03d}Z",
            "level": record.levelname.lower(),
            "logger": record.name,
        }
        if self._node_id is not None:
            line["node"] = self._node_id
        if isinstance(record.msg, Event):
            line |= {"event": record.msg.name, **record.msg.fields}
        else:
            line["message"] = record.getMessage()
        if record.exc_info:
            line["exception"] = self.formatException(record.exc_info)
        return json.dumps(line, default=str)


class _JournalFormatter(logging.Formatter):
    """Begins every line with its priority, which systemd's journal removes; see sd-daemon(3)."""

    def __init__(self, lines: logging.Formatter) -> None:
        super().__init__()
        self._lines = lines

    def format(self, record: logging.LogRecord) -> str:
        reached = (priority for level, priority in _PRIORITIES.items() if record.levelno >= level)
        prefix = f"<{next(reached, _DEBUG_PRIORITY)}>"
        return "\n".join(prefix + line for line in self._lines.format(record).split("\n"))


class _LogFile(WatchedFileHandler):
    """A log that cannot be written costs its lines. Each line tries to open the file again."""

    def emit(self, record: logging.LogRecord) -> None:
        try:
            super().emit(record)
        except OSError:  # The base class opens the file outside its own error handling.
            self.handleError(record)

    def handleError(self, record: logging.LogRecord) -> None:  # noqa: N802 (logging's name)
        """Drop the stream, and print no traceback: nobody may be reading standard error."""
        if not isinstance(sys.exception(), OSError):
            super().handleError(record)
        elif self.stream is not None:
            with suppress(OSError):
                self.stream.close()
            self.stream = None


def _is_journal(stream: TextIO | str) -> bool:
    """Whether ``stream`` is systemd's journal.

    Children inherit ``JOURNAL_STREAM`` but may write elsewhere; see systemd.exec(5).
    """
    if isinstance(stream, str) or "JOURNAL_STREAM" not in os.environ:
        return False
    try:
        status = os.fstat(stream.fileno())
    except (OSError, ValueError):  # not a file
        return False
    return os.environ["JOURNAL_STREAM"] == f"{status.st_dev}:{status.st_ino}"


def set_up_logging(
    level: str, stream: TextIO | str, log_format: str = TEXT, node_id: int | None = None
) -> None:
    """Log in UTC to a stream or to a file with that name; replaces any earlier configuration.

    If the file is moved, as logrotate does, the next line creates a new one. Lines for systemd's
    journal carry their priority, and in the text format they have no timestamp, because the journal
    adds its own.
    """
    assert log_format in FORMATS
    handler: logging.Handler = (
        _LogFile(stream, encoding="utf-8", errors="backslashreplace")
        if isinstance(stream, str)
        else logging.StreamHandler(stream)
    )
    is_journal = _is_journal(stream)
    lines = (
        _JsonFormatter(node_id)
        if log_format == JSON
        else _TextFormatter(node_id, timed=not is_journal)
    )
    handler.setFormatter(_JournalFormatter(lines) if is_journal else lines)
    root = logging.getLogger()
    root.handlers[:] = [handler]
    root.setLevel(level.upper())


def logs_to_file() -> bool:
    """Whether logs go to a file rather than to whoever started this process."""
    return any(isinstance(handler, logging.FileHandler) for handler in logging.getLogger().handlers)
