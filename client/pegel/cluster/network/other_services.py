"""Recognises other services on a port where a client expected a broker."""

from __future__ import annotations

import asyncio

from pegel.protocol.api_keys import ApiKey
from pegel.runtime import Network
from pegel.runtime.timeouts import time_limit

# The start of an HTTP response, read as a frame size.
HTTP = int.from_bytes(b"HTTP", "big")

_PORT_ADVICE = "clients use the port of a broker (9092 with `pegel up`)"
IS_HTTP = f"is an HTTP port, such as that of a node's page and metrics; {_PORT_ADVICE}"
IS_CONTROLLER = f"is the port of a controller; {_PORT_ADVICE}"
# All that a controller offers to Kafka's clients.
CONTROLLER_APIS = (ApiKey.API_VERSIONS, ApiKey.DESCRIBE_CLUSTER)

# A controller RPC frame without a method, and the start of the error with which controllers
# respond: an array of five, its second element the kind "error", then the same correlation id.
_QUESTION = b"\0\0\0\x06\x95\0\x01\xa0\0\x90"
_REFUSAL = b"\x95\x02\x01"
_SIZE_BYTES = 4
# Seconds: a controller responds at once, others may be waiting for more data.
_TIMEOUT = 1.0


class _Listening(asyncio.Protocol):
    def __init__(self) -> None:
        self.heard = b""
        self.told: asyncio.Future[bool] = asyncio.get_running_loop().create_future()

    def data_received(self, data: bytes) -> None:
        self.heard += data
        if len(self.heard) >= _SIZE_BYTES + len(_REFUSAL):
            self._tell(self.heard[_SIZE_BYTES:].startswith(_REFUSAL))

    def connection_lost(self, _exc: Exception | None) -> None:
        self._tell(False)

    def _tell(self, is_controller: bool) -> None:
        if not self.told.done():
            self.told.set_result(is_controller)


async def is_controller(network: Network, host: str, port: int) -> bool:
    """Whether a peer that hung up on ApiVersions is a controller of an earlier release."""
    try:
        transport, protocol = await network.connect(_Listening, host, port)
    except OSError:
        return False
    assert isinstance(protocol, _Listening)
    try:
        transport.write(_QUESTION)
        async with time_limit(_TIMEOUT):
            return await protocol.told
    except TimeoutError:
        return False
    finally:
        transport.abort()
