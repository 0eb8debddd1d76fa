"""TLS and credentials for the clients of a run; the same for all processes."""

from __future__ import annotations

import asyncio
import json
import os
import socket
import struct
import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any, TypedDict

from pegel.cluster.network.sasl import authenticate
from pegel.protocol.codec import decode_response, encode_request
from pegel.protocol.messages import RESPONSES
from pegel.protocol.schema import Message
from pegel.runtime.tls.certificates import is_pem
from pegel.security.credentials import Credentials, OAuthBearer, PasswordCredentials
from pegel.security.tls import Tls
from pegel_bench.load.encryption import encrypted, tls_settings
from pegel_tools.cli.shared.login import credentials_of

# The chosen options as JSON, inherited by the processes of a run.
_VARIABLE = "PEGEL_BENCH_LOGIN"
# For tokens without a known expiry: librdkafka requests a new one before that.
_TOKEN_SECONDS = 300.0


class Access(TypedDict):
    """Arguments for Pegel's client."""

    tls: Tls | None
    credentials: Credentials | None


def log_in_all(chosen: Mapping[str, str]) -> None:
    """Use these options in this process and its children; ``chosen`` as for ``credentials_of``."""
    os.environ[_VARIABLE] = json.dumps(dict(chosen))


def credentials() -> Credentials | None:
    """None if no credentials were given."""
    chosen = os.environ.get(_VARIABLE)
    return None if chosen is None else credentials_of(json.loads(chosen))


def access() -> Access:
    return {"tls": tls_settings(), "credentials": credentials()}


def of_librdkafka() -> dict[str, Any]:
    """The settings for librdkafka."""
    tls, who = tls_settings(), credentials()
    protocol = ("SASL_" if who else "") + ("SSL" if tls else "PLAINTEXT")
    settings: dict[str, Any] = {"security.protocol": protocol}
    if tls is not None:
        given = {"ca": tls.ca, "certificate": tls.certificate, "key": tls.key or tls.certificate}
        for name, value in given.items():
            if value:  # Key stores arrive as text, because librdkafka cannot read every format.
                settings[f"ssl.{name}.{'pem' if is_pem(value) else 'location'}"] = value
        if tls.key_password:
            settings["ssl.key.password"] = tls.key_password
        if not tls.check_names:
            settings["ssl.endpoint.identification.algorithm"] = "none"
    if who is not None:
        settings["sasl.mechanism"] = who.mechanism
    if isinstance(who, PasswordCredentials):
        settings |= {"sasl.username": who.user, "sasl.password": who.password}
    elif isinstance(who, OAuthBearer):
        settings["oauth_cb"] = lambda _: (asyncio.run(who.token()), time.time() + _TOKEN_SECONDS)
    return settings


def entered(link: socket.socket, host: str) -> socket.socket:
    """The same connection, encrypted and authenticated if the run requires it; blocks meanwhile.

    Raises:
        OSError, PegelError: it failed.
    """
    link, who = encrypted(link, host), credentials()
    if who is not None:
        # The caller may already have a running event loop.
        with ThreadPoolExecutor(1) as thread:
            thread.submit(asyncio.run, authenticate(_BlockingLink(link, host), who)).result()
    return link


class _BlockingLink:
    """The parts of a connection that authentication needs."""

    def __init__(self, link: socket.socket, host: str) -> None:
        self._link = link
        self.host, self.port = host, 0
        self.session_lifetime = 0.0

    def version_for(self, api_key: int, max_version: int | None = None) -> int:
        return 1

    def send(self, message: Message, version: int | None = None) -> asyncio.Future[Message]:
        version = self.version_for(message.api_key) if version is None else version
        self._link.sendall(b"".join(encode_request(message, version, 1, "pegel-bench")))
        answer = asyncio.get_running_loop().create_future()
        frame = receive_frame(self._link)
        answer.set_result(decode_response(RESPONSES[message.api_key], version, frame))
        return answer


def receive_frame(link: socket.socket) -> memoryview:
    """The next frame, without its size; blocks until it is complete. Raises OSError."""
    return _exactly(link, struct.unpack(">i", _exactly(link, 4))[0])


def _exactly(link: socket.socket, size: int) -> memoryview:
    view, got = memoryview(bytearray(size)), 0
    while got < size:
        piece = link.recv_into(view[got:])
        if not piece:
            raise ConnectionResetError("the broker closed the connection")
        got += piece
    return view
