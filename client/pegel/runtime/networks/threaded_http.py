"""The standard library's HTTP server on loopback, for programs that have no event loop."""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from pegel.runtime.networks.free_ports import HOST
from pegel.runtime.networks.network import listen_on_loopback
from pegel.runtime.processes.readiness import readable


class ThreadedHttpServer(ThreadingHTTPServer):
    """Answers at 127.0.0.1 and at ::1.

    It does not look up the name of its own address, which can take half a minute on macOS.
    """

    def __init__(
        self, address: tuple[str, int], handler: Callable[..., BaseHTTPRequestHandler]
    ) -> None:
        assert address[0] == HOST
        self._sockets = listen_on_loopback(address[1])
        super().__init__(address, handler, bind_and_activate=False)
        self.socket.close()
        self.socket = self._sockets[0]
        self.server_address = self.server_name, self.server_port = self.socket.getsockname()
        self._stopping, self._stopped = threading.Event(), threading.Event()

    def serve_forever(self, poll_interval: float = 0.5) -> None:
        """Accept connections until ``shutdown``. The inherited method knows only one socket."""
        try:
            while not self._stopping.is_set():
                for listening in readable(self._sockets, poll_interval):
                    self.socket = listening
                    self._accept()
        finally:
            self._stopped.set()

    def _accept(self) -> None:
        try:
            connection, peer = self.get_request()
        except OSError:
            return
        connection.setblocking(True)  # on macOS, it inherits the listener's mode
        try:
            self.process_request(connection, peer)
        except RuntimeError:  # no thread could be started
            self.handle_error(connection, peer)
            connection.close()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Print a traceback, unless the client has merely hung up, as after its own timeout."""
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(request, client_address)

    def shutdown(self) -> None:
        self._stopping.set()
        self._stopped.wait()

    def server_close(self) -> None:
        for listening in self._sockets:
            listening.close()
        super().server_close()
