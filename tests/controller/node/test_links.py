"""When a controller considers its connection to another one lost."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from typing import cast

from pegel.protocol.errors import ErrorCode
from pegel.runtime import World
from pegel_controller.rpc.framing import RpcConnection, RpcRefusedError
from pegel_controller.rpc.hello import PING
from pegel_controller.rpc.links import PING_INTERVAL, SILENCE_MAX, RaftLinks, _Link


class Wire:
    """A connection whose peer responds when the test says so."""

    def __init__(self) -> None:
        self.pushed = 0
        self.told: list[object] = []
        self.pings: list[asyncio.Future[list[object]]] = []

    def push(self, _method: str, _body: object) -> None:
        self.pushed += 1

    def call(self, method: str, body: object, *, once: bool) -> asyncio.Future[list[object]]:
        assert (method, once) == (PING, True)
        self.told.append(body)
        self.pings.append(asyncio.get_running_loop().create_future())
        return self.pings[-1]


async def test_a_peer_is_unresponsive_only_while_a_ping_is_unanswered() -> None:
    wire = Wire()
    link = _Link(cast(RpcConnection, wire))
    assert not link.is_silent(1e9), "nothing was asked"
    link.ping(10.0, [])
    link.ping(10.1, [])
    assert len(wire.pings) == 1, "the first is still to be answered"
    assert not link.is_silent(10.0 + SILENCE_MAX)
    assert link.is_silent(10.1 + SILENCE_MAX)
    wire.pings[0].set_result([])
    assert not link.is_silent(99.0)
    link.ping(99.0, [])
    assert len(wire.pings) == 2


async def test_a_peer_of_an_older_release_without_pings_counts_as_responsive() -> None:
    wire = Wire()
    link = _Link(cast(RpcConnection, wire))
    link.ping(10.0, [])
    wire.pings[0].set_exception(RpcRefusedError(ErrorCode.UNSUPPORTED_VERSION, "no method"))
    assert not link.is_silent(99.0)


async def test_sending_to_one_peer_pings_all_once_a_second() -> None:
    now = 10.0
    clock = SimpleNamespace(monotonic=lambda: now)
    links = RaftLinks(
        cast(World, SimpleNamespace(clock=clock)),
        1,
        {n: ("host", n) for n in (1, 2, 3, 4)},
        cluster_id=str,
        on_connected=lambda _: None,
        on_refused=lambda _: None,
        incoming=lambda _: None,
        on_message=lambda *_: None,
    )
    wires = {2: Wire(), 3: Wire()}
    for peer, wire in wires.items():
        links._use_connection(peer, cast(RpcConnection, wire))
    links.send(2, b"a")
    now += PING_INTERVAL / 2
    links.send(2, b"b")
    assert [(wire.pushed, len(wire.pings)) for wire in wires.values()] == [(2, 1), (0, 1)]
    for wire in wires.values():
        wire.pings[0].set_result([])
    now += PING_INTERVAL / 2
    links.send(2, b"c")
    assert [wire.told for wire in wires.values()] == [[[[4]], [[4]]]] * 2, "4 is not reached"
