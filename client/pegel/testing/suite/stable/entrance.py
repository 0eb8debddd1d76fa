"""The bootstrap port, which exists before the application is imported and the cluster starts."""

from __future__ import annotations

import selectors
import socket
import threading
from collections.abc import Callable

from pegel.runtime.free_ports import HOST


class Entrance:
    """A listening socket. ``on_client`` is called in a thread if a client comes before ``take``."""

    def __init__(self, on_client: Callable[[], object]) -> None:
        self._listener = socket.create_server((HOST, 0))
        self.bootstrap = f"{HOST}:{self._listener.getsockname()[1]}"
        self._watching, ended = socket.socketpair()
        arguments = (self._listener.dup(), ended, on_client)
        threading.Thread(target=_watch, args=arguments, name="pegel-entrance", daemon=True).start()

    def take(self) -> socket.socket:
        """Return a socket on which the caller accepts all clients, including those that wait."""
        self._watching.close()
        return self._listener.dup()

    def close(self) -> None:
        self._watching.close()
        self._listener.close()


def _watch(listener: socket.socket, ended: socket.socket, on_client: Callable[[], object]) -> None:
    with listener, ended, selectors.DefaultSelector() as selector:
        selector.register(listener, selectors.EVENT_READ)
        selector.register(ended, selectors.EVENT_READ)
        ready = [key.fileobj for key, _ in selector.select()]
    if ended not in ready:
        on_client()
