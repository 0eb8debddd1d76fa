"""TLS for load generators: the setting applies to the whole run, and to each of its processes.

The raw driver waits for its sockets with a selector. Python's own TLS sockets buffer bytes of which
a selector knows nothing, and do not accept lists of buffers.
"""

from __future__ import annotations

import json
import os
import socket
import ssl
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import asdict

from pegel.security.tls import Tls, client_contexts

# The TLS settings as JSON, inherited by the processes of a run.
_VARIABLE = "PEGEL_BENCH_TLS"
_READ_BYTES = 4 * 1024
# OpenSSL buffers up to one incomplete record, invisibly to a selector.
_RECORD_BYTES = 17 * 1024


def encrypt_all(authority: str | Tls) -> None:
    """Use TLS in this process and its children from now on; a string names the file of the CA."""
    tls = Tls(ca=authority) if isinstance(authority, str) else authority
    os.environ[_VARIABLE] = json.dumps(asdict(tls))


def tls_settings() -> Tls | None:
    """For ``tls=`` of Pegel's client; None without encryption."""
    chosen = os.environ.get(_VARIABLE)
    return None if chosen is None else Tls(**json.loads(chosen))


def authority() -> str | None:
    """The file of the trusted CA, if there is one."""
    tls = tls_settings()
    return None if tls is None else tls.ca


def encrypted(link: socket.socket, host: str) -> socket.socket:
    """The same connection, with TLS if the run uses it. Raises OSError."""
    tls = tls_settings()
    if tls is None:
        return link
    return EncryptedSocket(link, host, tls)  # type: ignore[return-value]


class EncryptedSocket:
    """The socket methods that load generators need. Sends return once the kernel has the data."""

    def __init__(self, link: socket.socket, host: str, tls: Tls) -> None:
        self._socket = link
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        context = client_contexts(tls)()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=host)
        while True:
            with suppress(ssl.SSLWantReadError):
                self._tls.do_handshake()
                break
            self._flush()
            if not self._receive(_READ_BYTES):
                raise ConnectionResetError("the broker closed the connection in the TLS handshake")
        self._flush()
        self.fileno, self.close = link.fileno, link.close
        self.setblocking, self.setsockopt = link.setblocking, link.setsockopt

    def _receive(self, size: int) -> bool:
        data = self._socket.recv(size)
        self._incoming.write(data)
        return bool(data)

    def recv_into(self, view: memoryview) -> int:
        """Read everything that is available, as a selector would not report the rest.

        This requires room for two records (32 KiB).
        """
        while not (got := self._read(view)):
            room = len(view) - self._incoming.pending - _RECORD_BYTES
            if not self._receive(max(_READ_BYTES, room)):
                return 0
        return got

    def _read(self, view: memoryview) -> int:
        got = 0
        with suppress(ssl.SSLWantReadError):
            while got < len(view) and (self._tls.pending() or self._incoming.pending):
                got += int(self._tls.read(len(view) - got, view[got:]))
        return got

    def sendmsg(self, buffers: Iterable[bytes | memoryview]) -> int:
        sent = sum(self._tls.write(piece) for piece in buffers if len(piece))
        self._flush()
        return sent

    def sendall(self, data: bytes) -> None:
        self.sendmsg([data])

    send = sendall

    def _flush(self) -> None:
        left = memoryview(self._outgoing.read())
        blocking = self._socket.gettimeout()
        if left and blocking == 0:
            self._socket.setblocking(True)
        try:
            if left:
                self._socket.sendall(left)
        finally:
            if left and blocking == 0:
                self._socket.setblocking(False)
