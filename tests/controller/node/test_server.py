"""The listener of controllers, with connections that end early."""

from __future__ import annotations

import asyncio
import gc
from typing import cast

import pytest

from dev.support.world import real_world
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc.framing import Frame, Kind, RpcConnection, encode_frame
from pegel_controller.rpc.hello import HELLO, ROLE_BROKER, HelloRequest, HelloResponse
from pegel_controller.rpc.server import RpcServer, RpcService


async def test_idle_connections_make_room_and_authenticated_ones_stay() -> None:
    class Service:
        node_id = 1

        def greet(self, hello: HelloRequest) -> HelloResponse:
            return HelloResponse(1, "cluster")

    server = RpcServer(real_world(1), cast("RpcService", Service()), strangers_max=3)
    address = await server.start("127.0.0.1", 0)

    writers = []

    async def come(node_id: int = 0) -> asyncio.StreamReader:
        reader, writer = await asyncio.open_connection(*address)
        writers.append(writer)
        if node_id:
            hello = HelloRequest(node_id, ROLE_BROKER, "cluster")
            writer.write(encode_frame(Kind.REQUEST, 1, HELLO, hello.to_wire()))
            assert await reader.read(1)
        return reader

    peer = await come(7)
    crowd = [await come() for _ in range(10)]
    for reader in crowd[:7]:
        assert not await reader.read()
    await come(8)
    assert server.connected_brokers() == {7, 8}
    assert not peer.at_eof()
    for writer in writers:
        writer.close()
    await server.close()


def test_a_request_that_arrives_during_the_shutdown_leaves_no_trace(
    recwarn: pytest.WarningsRecorder,
) -> None:
    class Service:
        async def serve(self, *_: object) -> Wire:
            raise AssertionError("it was over before")

    async def main() -> None:
        server = RpcServer(real_world(1), cast("RpcService", Service()))
        peer = RpcConnection(server, 1024)
        peer.peer_role = "broker"
        server.on_rpc_request(peer, Frame(Kind.REQUEST, 1, "allocate_producer_ids", 1, [1, 1]))
        await server.close()

    asyncio.run(main())
    gc.collect()
    assert not [w for w in recwarn if "Service.serve" in str(w.message)]
