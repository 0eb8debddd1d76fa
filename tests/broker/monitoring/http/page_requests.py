"""HTTP requests to a node's pages."""

from __future__ import annotations

import asyncio
import json
import ssl
import urllib.error
import urllib.request
from typing import Any
from urllib.parse import urlencode

from dev.support.node import NodeUnderTest

OWN = "x-pegel-page: 1\r\ncontent-type: application/json\r\n"


async def ask(
    node: NodeUnderTest, path: str, headers: str = "", body: bytes | None = None
) -> tuple[str, bytes]:
    """Headers and body of one response."""
    assert node.node.addresses.http is not None
    reader, writer = await asyncio.open_connection(*node.node.addresses.http)
    method = "GET" if body is None else "POST"
    length = "" if body is None else f"content-length: {len(body)}\r\n"
    host = "" if "host:" in headers else "host: localhost\r\n"
    writer.write(
        f"{method} {path} HTTP/1.1\r\n{host}{headers}{length}connection: close\r\n\r\n".encode()
        + (body or b"")
    )
    async with asyncio.timeout(120):
        head, _, rest = (await reader.read()).partition(b"\r\n\r\n")
    writer.close()
    return head.decode(), rest


async def get(node: NodeUnderTest, what: str, headers: str = "", **about: object) -> Any:
    _, body = await ask(node, f"/page/api/{what}?{urlencode(about)}", headers)
    return json.loads(body)


async def status(
    node: NodeUnderTest, path: str, authorization: str = "", context: ssl.SSLContext | None = None
) -> int:
    host, port = node.node.addresses.http or ("", 0)
    protocol = "http" if context is None else "https"
    headers = {"Authorization": authorization} if authorization else {}
    request = urllib.request.Request(f"{protocol}://{host}:{port}{path}", headers=headers)

    def ask() -> int:
        try:
            with urllib.request.urlopen(request, context=context) as answer:
                return int(answer.status)
        except urllib.error.HTTPError as error:
            error.close()
            return error.code

    return await asyncio.to_thread(ask)
