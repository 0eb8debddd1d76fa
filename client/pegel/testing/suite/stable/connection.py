"""A client's connection to the stable address, which stays open from one test to the next."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Sequence
from typing import NamedTuple, Protocol, cast

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.codec import RequestHeader, decode_request, encode_response, read_request_header
from pegel.protocol.errors import ProtocolError
from pegel.protocol.framing import FrameProtocol
from pegel.protocol.messages.produce import ProduceRequest
from pegel.protocol.schema import Buffer, Message
from pegel.testing.suite import real_time
from pegel.testing.suite.stable.producing import discarded
from pegel.testing.suite.stable.route import Address, Route
from pegel.testing.suite.stable.turn import Turn

_REQUESTS_MAX = 100  # that wait here; then the client is paused
# A producer sends these on its way to a write.
_OF_PRODUCERS = {ApiKey.API_VERSIONS, ApiKey.METADATA, ApiKey.INIT_PRODUCER_ID, ApiKey.PRODUCE}


class Owner(Protocol):
    """What a connection needs from the address."""

    turn: Turn

    def on_opened(self, connection: Connection) -> None: ...

    def on_closed(self, connection: Connection) -> None: ...

    async def serve(
        self, connection: Connection, route: Route, request: Message, version: int
    ) -> Message | None: ...


class _Request(NamedTuple):
    header: RequestHeader
    frame: memoryview
    turn: Turn  # in which it arrived
    write: ProduceRequest | None  # other requests are decoded anew in each turn that serves them

    @property
    def is_one_way(self) -> bool:
        return self.write is not None and self.write.acks == 0


class Connection(FrameProtocol):
    """Serves one request at a time, as Kafka's brokers do.

    Attributes:
        produced_at: when the client last did something that may lead to a write.
    """

    def __init__(self, owner: Owner, brokers: Sequence[Address], *, is_bootstrap: bool) -> None:
        super().__init__()
        self.client_id: str | None = None
        self.produced_at = real_time.monotonic()
        self._owner = owner
        self._brokers = brokers
        self._is_bootstrap = is_bootstrap
        self.first_turn = owner.turn
        self._greeting: Sequence[Buffer] = ()
        self._requests: deque[_Request] = deque()
        self._route: Route | None = None
        self._serving: asyncio.Task[None] | None = None

    @property
    def is_producing(self) -> bool:
        return any(request.header.api_key in _OF_PRODUCERS for request in self._requests)

    @property
    def may_be_late(self) -> bool:
        """Whether the client may have records of an earlier test.

        Clients of one library share a default id, so a new connection with a kept id is ambiguous.
        """
        turn = self._owner.turn
        if self.first_turn is not turn or self.client_id in turn.cut_off:
            return True
        return self.client_id in turn.kept and self.client_id not in turn.bootstrapped

    def on_connected(self) -> None:
        self._owner.on_opened(self)

    def on_disconnected(self, exc: Exception | None) -> None:
        if not any(request.is_one_way for request in self._requests):
            self.end()

    def on_frame(self, frame: memoryview) -> None:
        turn = self._owner.turn
        try:
            header = read_request_header(frame)
            write = decode_request(header, frame) if header.api_key == ApiKey.PRODUCE else None
        except ProtocolError as error:
            turn.view.on_note(f"an unreadable request, connection closed: {error}", False)
            self.end()
            return
        self.client_id = header.client_id or ""
        if turn is not self.first_turn:
            turn.kept.add(self.client_id)
        elif self._is_bootstrap:
            turn.bootstrapped.add(self.client_id)
        self._requests.append(_Request(header, frame, turn, cast("ProduceRequest | None", write)))
        if len(self._requests) >= _REQUESTS_MAX:
            self.pause_reading()
        self._start_serving()

    def on_turn(self) -> None:
        """Leave the previous test's proxy, and begin the request in progress again."""
        self._stop_serving()
        self._start_serving()

    def end(self) -> None:
        """Close both sides. Safe to call twice."""
        self._requests.clear()
        self._stop_serving()
        self.close()
        self._owner.on_closed(self)

    def _start_serving(self) -> None:
        if self.client_id is not None and self._serving is None:
            self._serving = self._owner.turn.view.do(self._serve())

    def _stop_serving(self) -> None:
        if self._serving is not None:
            self._serving.cancel()
        if self._route is not None:
            self._route.close()
        self._serving = self._route = None

    async def _serve(self) -> None:
        try:
            route = self._route or await self._connect()
            while self._requests:
                if response := await self._respond(route, self._requests[0]):
                    self.write(response)
                if self._requests.popleft().header.api_key in _OF_PRODUCERS:
                    self.produced_at = real_time.monotonic()
                self.resume_reading()
        except Exception as error:
            if not isinstance(error, OSError):  # which only means that a broker is down
                self._owner.turn.view.on_note(f"connection closed: {error!r}", False)
            self.end()
        self._serving = None
        if self.transport is None:
            self.end()

    async def _connect(self) -> Route:
        """Idle clients are connected too, so that they notice when the test kills their broker."""
        turn, client_id = self._owner.turn, self.client_id or ""
        self._route = route = Route(turn, self._brokers, client_id, self._greeting, self.end)
        await route.connect()
        return route

    async def _respond(self, route: Route, waiting: _Request) -> Sequence[Buffer]:
        header, turn = waiting.header, self._owner.turn
        if header.api_key == ApiKey.API_VERSIONS:  # perhaps in a version that is unknown here
            self._greeting = _framed(waiting.frame)
            return _framed(await route.relay(self._greeting))
        if waiting.write is not None and waiting.turn is not turn:
            response = discarded(turn, waiting.write)
        else:
            request = waiting.write or decode_request(header, waiting.frame)
            response = await self._owner.serve(self, route, request, header.api_version)
        if response is None:
            return ()
        pieces = encode_response(response, header.api_version, header.correlation_id)
        return cast("Sequence[Buffer]", pieces)  # only a broker has stored records


def _framed(frame: memoryview) -> Sequence[Buffer]:
    return [len(frame).to_bytes(4, "big"), frame]
