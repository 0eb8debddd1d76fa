"""Connections to brokers, cheap enough for a hundred thousand conversations.

The network is that of the process, or a simulated one.
"""

from __future__ import annotations

import asyncio
from collections import deque
from dataclasses import dataclass, field

from pegel.protocol.codec import decode_response, encode_request
from pegel.protocol.messages import RESPONSES
from pegel.protocol.schema import Message
from pegel.runtime.networks.network import Network, RealNetwork

TIMEOUT = 20.0
Address = tuple[str, int]


class Connection(asyncio.Protocol):
    """Sends requests, and returns the frames of the responses in the order of their arrival."""

    def __init__(self) -> None:
        self.closed = False
        self._transport: asyncio.Transport | None = None
        self._buffer = b""
        self._frames: deque[memoryview] = deque()
        self._waiting: asyncio.Future[None] | None = None
        self._correlation_id = 0

    # -- callbacks of the transport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport  # type: ignore[assignment]

    def data_received(self, data: bytes) -> None:
        data = self._buffer + data if self._buffer else data
        at, end = 0, len(data)
        while end - at >= 4:
            size = int.from_bytes(data[at : at + 4], "big")
            if end - at - 4 < size:
                break
            self._frames.append(memoryview(data)[at + 4 : at + 4 + size])
            at += 4 + size
        self._buffer = data[at:]
        self._wake()

    def connection_lost(self, error: Exception | None) -> None:
        self.closed = True
        self._wake()

    def _wake(self) -> None:
        if self._waiting is not None and not self._waiting.done():
            self._waiting.set_result(None)

    # -- for whoever asks

    def write(self, data: bytes) -> None:
        if self._transport is not None and not self._transport.is_closing():
            self._transport.write(data)

    def send(self, message: Message, version: int, client_id: str = "raw") -> None:
        self._correlation_id += 1
        self.write(b"".join(encode_request(message, version, self._correlation_id, client_id)))

    async def frame(self) -> memoryview:
        """The next response.

        Raises: ConnectionError if the connection was closed, and TimeoutError if nothing arrived
        within ``TIMEOUT`` seconds.
        """
        loop = asyncio.get_running_loop()
        expires = None
        while not self._frames:
            if self.closed:
                raise ConnectionResetError
            self._waiting = loop.create_future()
            expires = expires or loop.call_later(TIMEOUT, self._expire)
            try:
                await self._waiting
            except BaseException:
                expires.cancel()
                raise
        if expires is not None:
            expires.cancel()
        return self._frames.popleft()

    def _expire(self) -> None:
        if self._waiting is not None and not self._waiting.done():
            self._waiting.set_exception(TimeoutError())

    async def ask(self, message: Message, version: int) -> Message:
        self.send(message, version)
        return decode_response(RESPONSES[message.api_key], version, await self.frame())

    def close(self) -> None:
        self.closed = True
        if self._transport is not None:
            self._transport.close()


@dataclass
class Connections:
    """Opens connections. With ``reuse``, returned ones are used again."""

    network: Network = field(default_factory=RealNetwork)
    reuse: bool = False
    _idle: dict[Address, list[Connection]] = field(default_factory=dict)

    async def take(self, address: Address) -> Connection:
        idle = self._idle.get(address, [])
        while idle:
            connection = idle.pop()
            if not connection.closed:
                return connection
        _, connection = await self.network.connect(Connection, *address)
        return connection

    def give_back(self, address: Address, connection: Connection) -> None:
        """No more responses are expected from this connection."""
        if self.reuse and not connection.closed:
            self._idle.setdefault(address, []).append(connection)
        else:
            connection.close()

    def close(self) -> None:
        for idle in self._idle.values():
            for connection in idle:
                connection.close()
        self._idle.clear()
