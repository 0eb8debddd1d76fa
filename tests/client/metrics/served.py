"""An HTTP server, and connections to it."""

from __future__ import annotations

import asyncio

from pegel.metrics.http import HttpServer


class Served:
    def __init__(self, server: HttpServer, port: int) -> None:
        self.server, self.port = server, port

    async def connect(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        return await asyncio.open_connection("127.0.0.1", self.port)

    async def ask(self, request: bytes) -> bytes:
        """Sends one request; returns everything until the server closes, or a single response."""
        reader, writer = await self.connect()
        writer.write(request.replace(b"\r\n\r\n", b"\r\nconnection: close\r\n\r\n", 1))
        try:
            return await reader.read()
        finally:
            writer.close()
