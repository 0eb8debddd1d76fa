"""A transfer of records times out on silence, not on duration."""

from __future__ import annotations

import asyncio
import struct

import pytest

from pegel.errors import RequestTimeoutError
from pegel.protocol.codec import encode_response
from pegel.protocol.messages.metadata import MetadataRequest, MetadataResponse
from tests.client.cluster.network.ungreeted import connect_without_greeting

TIMEOUT, PIECES = 0.2, 30


@pytest.mark.parametrize("pieces_sent", [PIECES, PIECES // 2])
async def test_a_response_may_take_long_while_it_keeps_arriving(pieces_sent: int) -> None:
    response = MetadataResponse(cluster_id="x" * 30_000)
    frame = b"".join(encode_response(response, 9, 1))

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readexactly(*struct.unpack(">i", await reader.readexactly(4)))
        size = len(frame) // PIECES + 1
        for number in range(pieces_sent):
            writer.write(frame[number * size : (number + 1) * size])
            await asyncio.sleep(TIMEOUT / 10)
        await reader.read()
        writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        address = server.sockets[0].getsockname()
        connection = await connect_without_greeting(*address)
        asking = connection.transfer(MetadataRequest(), version=9, timeout=TIMEOUT)
        if pieces_sent == PIECES:
            assert (await asking).cluster_id == response.cluster_id
        else:
            with pytest.raises(RequestTimeoutError):
                await asking
        connection.close()
        await asyncio.sleep(TIMEOUT / 5)
