"""Waits for input in code without an event loop."""

from __future__ import annotations

import selectors
from collections.abc import Iterable
from typing import Protocol, TypeVar, cast


class _HasDescriptor(Protocol):
    def fileno(self) -> int: ...


File = TypeVar("File", bound=int | _HasDescriptor)
_SELECT_LIMIT = 1024  # FD_SETSIZE


def readable(files: Iterable[File], timeout: float | None = None) -> list[File]:
    """Wait until one of the files can be read, and return those that can; none after ``timeout``.

    ``select.select`` fails for descriptors above 1,023, which a process with many open files has.
    ``poll`` has no such limit, but on macOS it does not support terminals, so it is used only for
    such descriptors.
    """
    files = list(files)
    highest = max((one if isinstance(one, int) else one.fileno() for one in files), default=0)
    kind = selectors.SelectSelector if highest < _SELECT_LIMIT else selectors.PollSelector
    with kind() as selector:
        for one in files:
            selector.register(one, selectors.EVENT_READ)
        return [cast(File, key.fileobj) for key, _ in selector.select(timeout)]
