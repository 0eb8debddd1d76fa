"""How far the loading of a directory's logs has got."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass


@dataclass(slots=True)
class LoadProgress:
    """Counts the progress of loading. The loading thread writes it; the event loop reads it."""

    logs: int = 0
    logs_loaded: int = 0
    bytes_read: int = 0

    def counting(self, read: Callable[[int, int], bytes]) -> Callable[[int, int], bytes]:
        """Wrap the ``read`` function of a file, so that it also counts the bytes."""

        def counted(position: int, size: int) -> bytes:
            data = read(position, size)
            self.bytes_read += len(data)
            return data

        return counted
