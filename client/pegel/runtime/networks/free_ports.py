"""Finds free ports on this host for local clusters, and reserves those of stopped nodes."""

from __future__ import annotations

import random
import socket
import sys

HOST = "127.0.0.1"
# Below the range from which the system takes ports for outgoing connections. Otherwise, such a
# connection might take the port of a node that has just been killed.
RANGE = range(10_000, 32_000)


class Ports:
    """Ports that no process looking for free ones will get until ``close``.

    On Linux, servers can still listen on them; on other systems, nothing is reserved.
    """

    def __init__(self) -> None:
        self._held: dict[int, socket.socket] = {}

    def __enter__(self) -> Ports:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def find(self, count: int) -> list[int]:
        """Reserve and return ``count`` distinct ports that nobody listens on or has reserved.

        Raises:
            OSError: there are not enough.
        """
        generator = random.SystemRandom()
        found: list[int] = []
        for _ in range(10_000):
            port = generator.choice(RANGE)
            if port not in found and self._reserve(port, shared=False):
                found.append(port)
                if len(found) == count:
                    return found
        raise OSError(f"no {count} free ports between {RANGE.start} and {RANGE.stop}")

    def hold(self, port: int) -> bool:
        """Reserve a known port, even if others have too. False if something listens there."""
        return port in self._held or self._reserve(port, shared=True)

    def close(self) -> None:
        while self._held:
            self._held.popitem()[1].close()

    def _reserve(self, port: int, *, shared: bool) -> bool:
        holder = socket.socket()
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, shared)
        try:
            holder.bind((HOST, port))
        except OSError:
            holder.close()
            return False
        if sys.platform == "linux":
            # With this option set after the bind, other sockets with the same option, like
            # servers', can bind too.
            holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            self._held[port] = holder
        else:
            holder.close()
        return True
