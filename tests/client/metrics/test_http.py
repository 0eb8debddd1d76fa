"""The HTTP server with clients that are slow, hang, send invalid data or arrive in large
numbers."""

from __future__ import annotations

import asyncio
import contextlib
import gzip
import random
import threading
from collections.abc import AsyncIterator, Callable
from typing import Any, cast

import pytest

from dev.support.waiting import until
from pegel.metrics import http
from pegel.metrics.http import MAX_CONNECTIONS, HttpRequest, HttpServer, Page, Route, text_page
from pegel.runtime.disks.disk import ThreadDiskQueue
from pegel.runtime.networks.network import RealNetwork
from tests.client.metrics.served import Served

GET = b"GET %s HTTP/1.1\r\nhost: x\r\n\r\n"


@contextlib.asynccontextmanager
async def serving(
    slow: Callable[[], bytes] = lambda: b"slow",
    quick: Route = lambda _request: text_page("quick"),
) -> AsyncIterator[Served]:
    server = HttpServer(
        RealNetwork(),
        ThreadDiskQueue,
        {"/quick": quick},
        {"/slow": lambda _r: Page(200, "text/plain", slow())},
    )
    _, port = await server.start("127.0.0.1", 0)
    try:
        yield Served(server, port)
    finally:
        await server.close()


async def test_pages_and_errors() -> None:
    async with serving() as served:
        assert (await served.ask(GET % b"/quick")).endswith(b"quick")
        assert (await served.ask(GET % b"/slow")).endswith(b"slow")
        missing = await served.ask(GET % b"/nothing")
        assert b" 404 " in missing
        assert missing.endswith(b"not found; there are /quick, /slow\n")
        assert b" 405 " in await served.ask(b"DELETE /slow HTTP/1.1\r\nhost: x\r\n\r\n")
        head = await served.ask(b"HEAD /slow HTTP/1.1\r\nhost: x\r\n\r\n")
        assert b"content-length: 4" in head
        assert head.endswith(b"\r\n\r\n")


def test_error_messages_list_the_existing_pages() -> None:
    assert http.not_found([]) == "not found\n"
    assert http.not_found(["/"]) == "not found; there is /\n"
    assert http.not_found(["/b", "/a"]) == "not found; there are /a, /b\n"


async def test_pipelined_requests_are_answered_in_order() -> None:
    async with serving() as served:
        reader, writer = await served.connect()
        writer.write(GET % b"/slow" + GET % b"/quick" + GET % b"/slow")
        data = b""
        while data.count(b"slow") < 2:
            data += await reader.read(4096)
        assert data.index(b"slow") < data.index(b"quick") < data.rindex(b"slow")
        writer.close()


@pytest.mark.parametrize("far", [True, False])
async def test_pages_are_compressed_for_clients_on_other_hosts(
    far: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    if far:
        monkeypatch.setattr(http, "is_far", lambda _peer: True)

    async with serving(lambda: b"x" * 100_000) as served:
        plain = await served.ask(GET % b"/slow")
        request = b"GET /slow HTTP/1.1\r\nhost: x\r\naccept-encoding: gzip\r\n\r\n"
        asked = await served.ask(request)
        if far:
            assert len(asked) < len(plain) / 20
            assert gzip.decompress(asked.split(b"\r\n\r\n", 1)[1]) == b"x" * 100_000
        else:
            assert asked == plain


@pytest.mark.parametrize(
    ("peer", "far"),
    [
        (("127.0.0.1", 5), False),
        (("127.8.8.8", 5), False),
        (("::1", 5, 0, 0), False),
        (("10.0.0.1", 5), True),
        (("fe80::1%eth0", 5, 0, 2), True),
        (("name", 5), True),
        ("", True),
        (None, True),
    ],
)
def test_which_clients_are_on_another_host(peer: object, far: bool) -> None:
    assert http.is_far(peer) is far


async def test_many_simultaneous_requests_share_one_page() -> None:
    """Requests that arrive while a page is being written share the next one."""
    written = 0
    go = threading.Event()

    def slow() -> bytes:
        nonlocal written
        written += 1
        go.wait(240)
        return b"page"

    async with serving(slow) as served:
        asks = [asyncio.ensure_future(served.ask(GET % b"/slow")) for _ in range(20)]
        await until(lambda: len(served.server.connections) == 20)
        # The thread is blocked; responses from the event loop itself still arrive.
        assert (await served.ask(GET % b"/quick")).endswith(b"quick")
        go.set()
        answers = await asyncio.gather(*asks)
        assert all(answer.endswith(b"page") for answer in answers)
        assert written <= 2


class Turns:
    """Counts the iterations of the event loop."""

    def __init__(self) -> None:
        self.now = 0
        self._count()

    def _count(self) -> None:
        self.now += 1
        asyncio.get_running_loop().call_soon(self._count)


async def test_one_response_per_iteration_on_a_connection_with_many_requests() -> None:
    """With a thousand requests in one packet, other work runs between any two of them."""
    many, seen = 1_000, []

    turns = Turns()

    def quick(_request: HttpRequest) -> Page:
        seen.append(turns.now)
        return text_page("quick")

    async with serving(quick=quick) as served:
        reader, writer = await served.connect()
        writer.write((GET % b"/quick") * many)
        answered = b""
        while answered.count(b"quick") < many:
            answered += await reader.read(65_536)
        writer.close()
    assert len(seen) == len(set(seen)) == many


async def test_one_response_per_iteration_for_many_connections() -> None:
    class Waiting:
        def __init__(self, turns: Turns) -> None:
            self.turns = turns
            self.answered_in = asyncio.get_running_loop().create_future()

        def respond(self, page: Page, *, compressed: bool) -> None:
            assert (page.body, compressed) == (b"slow", False)
            self.answered_in.set_result(self.turns.now)

    async with serving() as served:
        turns = Turns()
        crowd = [Waiting(turns) for _ in range(MAX_CONNECTIONS)]
        for one in crowd:
            served.server.handle(cast(Any, one), HttpRequest("/slow", (), ""), compress=False)
        found = await asyncio.gather(*(one.answered_in for one in crowd))
        assert len(set(found)) == MAX_CONNECTIONS


async def test_connections_are_limited(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(http, "MAX_CONNECTIONS", 3)
    async with serving() as served:
        held = [await served.connect() for _ in range(3)]
        for _, busy in held:
            busy.write(b"GET /quick HTTP/1.1\r\n")
        await until(lambda: served.server.counters.received_bytes == 3 * 21)
        reader, writer = await served.connect()
        with contextlib.suppress(ConnectionError):
            assert await reader.read() == b""
        writer.close()
        assert served.server.counters.refused == 1
        for _, open_writer in held:
            open_writer.close()
        await until(lambda: not served.server.connections)
        assert (await served.ask(GET % b"/quick")).endswith(b"quick")


async def test_idle_connections_are_closed_to_make_room(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The one that has been idle longest is closed, whichever was opened first."""
    monkeypatch.setattr(http, "MAX_CONNECTIONS", 3)

    async with serving() as served:
        held = [await served.connect() for _ in range(3)]
        for place in (1, 0, 2):
            reader, writer = held[place]
            writer.write(GET % b"/quick")
            assert (await reader.readuntil(b"quick")).startswith(b"HTTP/1.1 200")
            await until(lambda: not any(c.is_busy for c in served.server.connections))
        assert (await served.ask(GET % b"/quick")).endswith(b"quick")
        assert await held[1][0].read() == b""
        for place in (0, 2):
            held[place][1].write(GET % b"/quick")
            assert (await held[place][0].readuntil(b"quick")).startswith(b"HTTP/1.1 200")
        counters = served.server.counters
        assert (counters.refused, counters.accepted) == (0, 4)
        for _, writer in held:
            writer.close()
        await until(lambda: not served.server.connections)
        assert counters.closed == 4


@pytest.mark.parametrize("trickle", [False, True])
async def test_an_incomplete_request_times_out(
    monkeypatch: pytest.MonkeyPatch, trickle: bool
) -> None:
    monkeypatch.setattr(http, "REQUEST_TIMEOUT", 0.1)
    async with serving() as served:
        reader, writer = await served.connect()
        writer.write(b"GET /quick HTTP/1.1\r\n")
        with contextlib.suppress(ConnectionError):
            while trickle and served.server.connections:
                writer.write(b"a: b\r\n")
                await asyncio.sleep(0.02)
            assert await reader.read() == b""
        await until(lambda: not served.server.connections)
        writer.close()


async def test_a_client_that_does_not_read_is_disconnected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(http, "READ_TIMEOUT", 0.1)
    async with serving(lambda: random.Random(1).randbytes(32 << 20)) as served:
        _, writer = await served.connect()
        writer.write((GET % b"/slow") * 50)  # never reads; only one response is ever started
        await until(lambda: served.server.counters.sent_bytes > 0)
        await until(lambda: not served.server.connections)
        assert served.server.counters.sent_bytes < 40 << 20
        writer.close()


HOSTILE = [
    b"\x00" * 100_000,
    b"GET " + b"/" * 100_000,
    b"GET / HTTP/9.9\r\n\r\n",
    b"GET /quick HTTP/1.1\r\nhost: a\r\nhost: b\r\n\r\n",
    b"GET /quick HTTP/1.1\r\n" + b"x: y\r\n" * 20_000 + b"\r\n",
    b"GET /quick HTTP/1.1\r\nhost: x\r\ncontent-length: 1000000000\r\n\r\n" + b"z" * 100_000,
    b"POST /quick HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n",
    b"GET /quick?" + b"&".join(b"a%d=1" % n for n in range(500)) + b" HTTP/1.1\r\nhost: x\r\n\r\n",
    b"GET /quick HTTP/1.1\r\nhost: x\r\ncontent-length: -1\r\n\r\n",
]


@pytest.mark.parametrize("bytes_sent", HOSTILE, ids=range(len(HOSTILE)))
async def test_invalid_requests_get_an_error_and_close_only_their_connection(
    bytes_sent: bytes,
) -> None:
    async with serving() as served:
        reader, writer = await served.connect()
        writer.write(bytes_sent)
        writer.write_eof()
        answer = b""
        with contextlib.suppress(ConnectionError):
            answer = await reader.read()
        assert not answer or answer.startswith((b"HTTP/1.1 4", b"HTTP/1.1 5")), answer[:200]
        writer.close()
        await until(lambda: not served.server.connections)
        assert (await served.ask(GET % b"/quick")).endswith(b"quick")


async def test_random_bytes_never_break_the_server() -> None:
    seeded = random.Random(11)
    async with serving() as served:
        for _ in range(60):
            request = bytearray(b"GET /quick HTTP/1.1\r\nhost: x\r\naccept: */*\r\n\r\n")
            for _ in range(seeded.randint(1, 8)):
                request[seeded.randrange(len(request))] = seeded.randrange(256)
            reader, writer = await served.connect()
            writer.write(bytes(request))
            writer.write_eof()
            with contextlib.suppress(ConnectionError):
                await reader.read()
            writer.close()
        assert (await served.ask(GET % b"/quick")).endswith(b"quick")
