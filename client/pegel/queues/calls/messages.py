"""What a worker and its child process tell each other, as pickles with a length before each.

The worker sends a ``Setup``, and then one ``Job`` at a time. The child responds to each of those
with a ``Result``, and sends a ``LogLine`` whenever it has one.
"""

from __future__ import annotations

import pickle
import struct
from typing import Any, NamedTuple

from pegel.queues.calls.django_tests import Databases

LENGTH = struct.Struct(">Q")


class Setup(NamedTuple):
    """What a child needs to load the handler.

    Attributes:
        preparation: for ``multiprocessing.spawn.prepare``; may name the main module to import.
        handler: the pickle of the function, the deserializer and the hooks.
        log_levels: of the worker's loggers, by name.
        test_databases: the only ones that Django may use; None unless its tests are running.
    """

    preparation: dict[str, object]
    handler: bytes
    log_levels: dict[str, int]
    test_databases: Databases | None


class Result(NamedTuple):
    """``error`` is None after a success. Exceptions travel as text: not all can be pickled.

    ``is_unfinished``: the call would go on during the next job, so the child has to be replaced.
    """

    error: str | None = None
    traceback: str = ""
    is_final: bool = False
    is_unfinished: bool = False


class LogLine(NamedTuple):
    """The attributes of a ``LogRecord``, and the worker's logger that is to handle it."""

    logger: str
    record: dict[str, Any]


def encode(message: object) -> bytes:
    data = pickle.dumps(message, pickle.HIGHEST_PROTOCOL)
    return LENGTH.pack(len(data)) + data
