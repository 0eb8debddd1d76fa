"""A broker with few APIs that disconnects at any other request: a strict proxy in front of Pegel.

It supports as little as Azure Event Hubs, and also disconnects at a newer version of ApiVersions.
"""

from __future__ import annotations

import asyncio
import struct
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.codec import encode_response
from pegel.protocol.messages.api_versions import ApiVersion, ApiVersionsResponse
from pegel.runtime.networks.free_ports import HOST, Ports
from pegel.testing import LocalCluster

_SPOKEN = {
    ApiKey.PRODUCE: (3, 7),
    ApiKey.FETCH: (4, 6),
    ApiKey.LIST_OFFSETS: (0, 2),
    ApiKey.METADATA: (0, 5),
    ApiKey.OFFSET_COMMIT: (0, 3),
    ApiKey.OFFSET_FETCH: (0, 3),
    ApiKey.FIND_COORDINATOR: (0, 1),
    ApiKey.JOIN_GROUP: (0, 2),
    ApiKey.HEARTBEAT: (0, 1),
    ApiKey.LEAVE_GROUP: (0, 1),
    ApiKey.SYNC_GROUP: (0, 1),
    ApiKey.DESCRIBE_GROUPS: (0, 1),
    ApiKey.LIST_GROUPS: (0, 1),
    ApiKey.API_VERSIONS: (0, 0),
    ApiKey.CREATE_TOPICS: (0, 2),
    ApiKey.DELETE_TOPICS: (0, 2),
    ApiKey.INIT_PRODUCER_ID: (0, 1),
    ApiKey.DESCRIBE_CONFIGS: (0, 2),
    ApiKey.CREATE_PARTITIONS: (0, 1),
    ApiKey.DELETE_GROUPS: (0, 0),
}


@contextmanager
def running_peer() -> Iterator[str]:
    """Returns its bootstrap address; it stops with the context."""
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever, name="peer", daemon=True)
    with Ports() as ports:
        (port,) = ports.find(1)
        settings = {
            "advertised.listeners": f"{HOST}:{port}",
            "group.initial.rebalance.delay.ms": "0",
        }
        with LocalCluster(brokers=1, settings=settings) as cluster:
            _, behind = cluster.nodes[1].client.split(":")
            thread.start()
            try:
                asyncio.run_coroutine_threadsafe(_listen(port, int(behind)), loop).result(10)
                yield f"{HOST}:{port}"
            finally:
                loop.call_soon_threadsafe(loop.stop)
                thread.join(10)


async def _listen(port: int, behind: int) -> None:
    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        answers, onward = await asyncio.open_connection(HOST, behind)
        back = asyncio.ensure_future(_pass_back(answers, writer))
        try:
            with suppress(asyncio.IncompleteReadError, ConnectionError):
                while await _pass_on(reader, writer, onward):
                    pass
        finally:
            back.cancel()
            writer.close()
            onward.close()

    await asyncio.start_server(serve, HOST, port)


async def _pass_on(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, onward: asyncio.StreamWriter
) -> bool:
    """Handles one request; returns False if it is not supported."""
    size = await reader.readexactly(4)
    frame = await reader.readexactly(int.from_bytes(size, "big"))
    api, version, correlation_id = struct.unpack_from(">hhi", frame)
    lowest, highest = _SPOKEN.get(api, (0, -1))
    if not lowest <= version <= highest:
        return False
    if api == ApiKey.API_VERSIONS:
        spoken = [
            ApiVersion(api_key=key, min_version=low, max_version=high)
            for key, (low, high) in _SPOKEN.items()
        ]
        writer.writelines(
            encode_response(ApiVersionsResponse(api_keys=spoken), version, correlation_id)
        )
    else:
        onward.write(size + frame)
        await onward.drain()
    return True


async def _pass_back(answers: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(ConnectionError):
        while data := await answers.read(1 << 16):
            writer.write(data)
            await writer.drain()
        writer.close()
