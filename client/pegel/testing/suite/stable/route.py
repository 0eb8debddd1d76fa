"""The connections to a test's proxy that serve one connection of a client during one turn."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

from pegel.protocol.codec import decode_response, encode_request
from pegel.protocol.framing import FrameProtocol
from pegel.protocol.messages import RESPONSES
from pegel.protocol.messages.metadata import (
    MetadataRequest,
    MetadataRequestTopic,
    MetadataResponseTopic,
)
from pegel.protocol.messages.produce import ProduceRequest
from pegel.protocol.schema import Buffer, Message
from pegel.testing.suite.stable.turn import Turn

Address = tuple[str, int]

_METADATA_VERSION = 10  # the first one with topic ids


class _Upstream(FrameProtocol):
    def __init__(self, on_lost: Callable[[], None]) -> None:
        super().__init__()
        self.responses: asyncio.Queue[memoryview] = asyncio.Queue()
        self._on_lost = on_lost

    def on_frame(self, frame: memoryview) -> None:
        self.responses.put_nowait(frame)

    def on_disconnected(self, exc: Exception | None) -> None:
        self._on_lost()


class Route:
    """Sends one request at a time.

    Args:
        brokers: where the client's connection leads; the first broker that is up is used.
        greeting: the client's ApiVersions request, from which the proxy learns the library.
        on_lost: called when the proxy closes a connection; has to cancel a request in progress.
    """

    def __init__(
        self,
        turn: Turn,
        brokers: Sequence[Address],
        client_id: str,
        greeting: Sequence[Buffer],
        on_lost: Callable[[], None],
    ) -> None:
        self.turn = turn
        self.client_id = client_id
        self._brokers = brokers
        self._greeting = greeting
        self._on_lost = on_lost
        self._upstreams: dict[Address, _Upstream] = {}
        self._is_closed = False

    async def ask(self, request: Message, version: int, node_id: int = -1) -> Any:
        """Return the response of the client's broker, or of ``node_id``. Raises OSError."""
        broker = next((to for to, known in self.turn.view.ids.items() if known == node_id), None)
        upstream = await (self.connect() if broker is None else self._to(broker))
        upstream.write(encode_request(request, version, 0, self.client_id))
        if isinstance(request, ProduceRequest) and request.acks == 0:
            return None
        return decode_response(RESPONSES[request.api_key], version, await upstream.responses.get())

    async def describe(self, topic: str) -> MetadataResponseTopic:
        """Refresh the turn's description of a topic, and return it. Raises OSError."""
        request = MetadataRequest(
            topics=[MetadataRequestTopic(name=topic)], allow_auto_topic_creation=False
        )
        self.turn.on_metadata(await self.ask(request, _METADATA_VERSION))
        return self.turn.topics.get(topic) or MetadataResponseTopic(name=topic)

    async def relay(self, request: Sequence[Buffer]) -> memoryview:
        """Like ``ask``, without decoding anything."""
        upstream = await self.connect()
        upstream.write(request)
        return await upstream.responses.get()

    def close(self) -> None:
        self._is_closed = True
        for upstream in self._upstreams.values():
            upstream.close()

    async def connect(self) -> _Upstream:
        """Return the connection to the client's broker. Raises OSError."""
        for broker in sorted(self._brokers, key=lambda to: self.turn.view.link(*to).cut):
            with suppress(ConnectionRefusedError):
                if len(self._brokers) > 1:  # the proxy may not have noticed yet that it is down
                    _, probe = await asyncio.open_connection(*broker)
                    probe.close()
                upstream = await self._to(broker)
                self._brokers = [broker]
                return upstream
        raise ConnectionRefusedError

    async def _to(self, broker: Address) -> _Upstream:
        if broker not in self._upstreams:
            _, upstream = await asyncio.get_running_loop().create_connection(
                lambda: _Upstream(self._on_disconnected), *self.turn.view.door(*broker)
            )
            self._upstreams[broker] = upstream
            if self._greeting:
                upstream.write(self._greeting)
                await upstream.responses.get()
        return self._upstreams[broker]

    def _on_disconnected(self) -> None:
        if not self._is_closed:
            self._on_lost()
