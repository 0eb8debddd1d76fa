"""The bootstrap port, which exists before the application is imported and the cluster starts."""

from __future__ import annotations

import selectors
import socket
import threading
from collections.abc import Callable
from contextlib import ExitStack

from pegel.runtime.networks.free_ports import HOST
from pegel.runtime.networks.network import listen_on_loopback


class Entrance:
    """Listening sockets. ``on_client`` is called in a thread if a client comes before ``take``."""

    def __init__(self, on_client: Callable[[], object]) -> None:
        self._sockets = listen_on_loopback(0)
        self.bootstrap = f"{HOST}:{self._sockets[0].getsockname()[1]}"
        self._watching, ended = socket.socketpair()
        arguments = ([each.dup() for each in self._sockets], ended, on_client)
        threading.Thread(target=_watch, args=arguments, name="pegel-entrance", daemon=True).start()

    def take(self) -> list[socket.socket]:
        """Return sockets on which the caller accepts all clients, including those that wait."""
        self._watching.close()
        return [each.dup() for each in self._sockets]

    def close(self) -> None:
        self._watching.close()
        for each in self._sockets:
            each.close()


def _watch(
    sockets: list[socket.socket], ended: socket.socket, on_client: Callable[[], object]
) -> None:
    with ExitStack() as stack, selectors.DefaultSelector() as selector:
        for each in [*sockets, ended]:
            selector.register(stack.enter_context(each), selectors.EVENT_READ)
        ready = [key.fileobj for key, _ in selector.select()]
    if ended not in ready:
        on_client()
