"""One client connection: handles requests in the order of arrival, and responds in that order.

A request that waits (for acknowledgements or data) does not delay the handling of later ones, only
their responses, as the protocol requires.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Protocol

from pegel.metrics.listener import ListenerCounters
from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.codec import (
    RequestHeader,
    decode_request,
    encode_response,
    encode_response_stepwise,
    read_request_header,
)
from pegel.protocol.compiler import STRUCTS_PER_STEP, ManyStructsError
from pegel.protocol.errors import ErrorCode, ProtocolError, TooManyElementsError
from pegel.protocol.framing import FrameProtocol
from pegel.protocol.messages.produce import ProduceRequest
from pegel.protocol.schema import Buffer, Message, Stored
from pegel_broker.config.principal import ANONYMOUS
from pegel_broker.handlers.api_versions import refused
from pegel_broker.handlers.authorization.gate import answer as answer_within
from pegel_broker.handlers.confirmed import UnconfirmedError
from pegel_broker.handlers.context import Answer, Broker, Request
from pegel_broker.handlers.fetch_items import FetchItems
from pegel_broker.handlers.oversized import refusal
from pegel_broker.handlers.registry import advertised, handlers
from pegel_broker.network.accounting import Accounting, ResponseSlot, Sender
from pegel_broker.network.client_stats import ClientStats
from pegel_broker.network.large_response import LargeResponse
from pegel_broker.network.login import Login
from pegel_broker.network.metering import Metering
from pegel_broker.network.receiving import ReceivingMemory
from pegel_broker.network.throttle import Throttle
from pegel_broker.replication.prompt_future import PromptFuture
from pegel_broker.security.errors import CloseConnectionError
from pegel_broker.security.sasl.session import SaslServer, token_of

_log = logging.getLogger("pegel.broker")

# Requests of one connection without a written response. At this number, reading stops.
MAX_IN_FLIGHT = 512
# The same for all connections together, without the first request of each. All of them may be
# answered in one turn of the event loop, which should then take about 50 ms, not half a second.
# Above this number, a connection is no longer read once it has more than an equal share in flight
# (and at least two).
MAX_AHEAD = 1_000
# Seconds for which a connection that is being closed may wait for responses to earlier requests.
RETIRED_MAX = 10.0
_RESUME_AT = MAX_IN_FLIGHT // 2
# A larger response is watched until the kernel has its last byte. A smaller one is sent by the end
# of this turn of the event loop, unless its client does not read.
WATCHED_BYTES = 64 << 10
# A larger request may have thousands of elements, so it is decoded in one turn of the event loop
# and handled in another. The size of a produce request says nothing about its elements.
OWN_TURN_BYTES = 40 << 10
# At most this many requests wait for that turn, and further ones are handled at once. Decoding is
# quicker than handling, so a burst would pile up, with megabytes of objects for each request.
MAX_POSTPONED = 8
_IN_MEMORY = frozenset({bytes, bytearray, memoryview})


@dataclass(frozen=True, slots=True)
class ListenerState:
    """What all connections of one listener share.

    With a ``sasl_server``, clients have to authenticate.

    ``called`` maps a client certificate (DER) to the name of its user.
    """

    broker: Broker
    accounting: Accounting
    counters: ListenerCounters
    receiving: ReceivingMemory
    sasl_server: SaslServer | None
    now: Callable[[], float]  # monotonic seconds
    metering: Metering
    listener: str = ""  # its name
    called: Callable[[bytes], str] | None = None
    # Other brokers can authenticate even if clients need not.
    brokers: SaslServer | None = None


class ConnectionOwner(Protocol):
    """Is notified about connections, and may close them."""

    def on_opened(self, connection: ClientConnection) -> None: ...

    def on_known(self, connection: ClientConnection) -> None:
        """The connection has been authenticated."""

    def on_closed(self, connection: ClientConnection) -> None: ...


class ClientConnection(FrameProtocol):
    """Serves one client until either side closes the connection."""

    def __init__(self, shared: ListenerState, owner: ConnectionOwner, max_frame_bytes: int) -> None:
        super().__init__(max_frame_bytes)
        self.is_patient = True
        self.peer = "?"
        self.last_used = 0.0
        self.opened_at = 0.0
        self.login = Login(shared.sasl_server, shared.brokers, shared.called)
        self.has_asked = False
        self._max_known_frame_bytes = max_frame_bytes
        self._owner = owner
        self._broker = shared.broker
        self._apis, self._handlers = advertised(), handlers()
        self._read_fetch_items = FetchItems().read
        self._accounting = shared.accounting
        # Who sent the last request, and that client's counters, which are attached while connected.
        self._client_id: str | None = None
        self._principal = ANONYMOUS
        self._client = ClientStats()
        self._sender = Sender(self._client, self.peer)
        self._counters = shared.counters
        self._now = shared.now
        self.listener = shared.listener
        self._metering = shared.metering
        self._quotas = shared.metering.quotas
        self._read_at = 0.0  # when the last bytes arrived, in monotonic seconds
        self._slots: deque[ResponseSlot] = deque()
        # For the first slot: a large response in progress, or whether all of it has been written.
        self._large: LargeResponse | None = None
        self._written = False
        self._encoding: asyncio.Task[None] | None = None  # of a response with many structs
        self._unsent = 0  # bytes that the transport still had when it paused
        self._waiting: dict[asyncio.Future[Message], ResponseSlot] = {}
        self._resume_at = _RESUME_AT  # reading resumes at this number of requests in flight
        self._held = False  # whether reading is paused, because of the client, a limit or the disk
        self._queued_bytes = 0  # of the request that waits for the disk, or for its check
        self._receiving = shared.receiving
        self._received = 0  # bytes of the incomplete frame, as reported to ``_receiving``
        self._alone: asyncio.Task[Answer] | None = None  # see ``Request.run_alone``
        self._postponed = False  # whether a decoded request waits for its turn
        self._starved = False
        self._retired = False
        self._throttle = Throttle(shared.now)

    @property
    def in_flight(self) -> int:
        return len(self._slots)

    @property
    def is_known(self) -> bool:
        """Whether it has authenticated or, if nobody has to, sent a request."""
        return self.has_asked if self.login.session is None else self.login.session.user is not None

    # -- FrameProtocol

    def on_connected(self) -> None:
        assert self.transport is not None
        peer = self.transport.get_extra_info("peername")
        self.peer = f"{peer[0]}:{peer[1]}" if isinstance(peer, tuple) else str(peer)
        self._count_for(None, ANONYMOUS)
        self.last_used = self.opened_at = self._now()
        try:
            self.max_frame_bytes = self.login.begin(self.transport, self.peer, self.max_frame_bytes)
        except ValueError as error:
            _log.warning("refusing %s: %s", self.peer, error)
            self._counters.protocol_errors += 1
            self.abort()
            return
        self._owner.on_opened(self)

    def _count_for(self, client_id: str | None, principal: str) -> None:
        self._detach_client()
        self.line = client_id
        self._client_id, self._principal = client_id, principal
        self._client = self._accounting.clients.attach(client_id, principal, self.peer)
        self._sender = Sender(self._client, self.peer)

    def _detach_client(self) -> None:
        if self._client.connections:
            self._accounting.clients.detach(self._client)
            self._client = ClientStats()

    def on_disconnected(self, exc: Exception | None) -> None:
        self._owner.on_closed(self)
        if self._received:
            self._received = 0
            self._receiving.on_received(self, 0)
        if self._encoding is not None:
            self._encoding.cancel()
            self._encoding = None
        if self._large is not None:
            self._large.close()
            self._large = None
        self._accounting.on_gone(len(self._slots))
        self._detach_client()
        self._slots.clear()
        waiting, self._waiting = self._waiting, {}
        for future in waiting:
            future.cancel()
        self.login.close()
        self._throttle.close()
        self._broker.on_disconnected(self.peer)
        if exc is not None and not self.is_patient:  # only followers are impatient
            self._broker.replicas.on_follower_reset()

    def on_oversized(self, size: int) -> None:
        known = self.login.session is None or self.login.session.user is not None
        limit = "socket.request.max.bytes" if known else "the limit before authentication"
        _log.warning(
            "closing the connection of %s: it announced a request of %d bytes (%s is %d); "
            "client=%r",
            self.peer,
            size,
            limit,
            self.max_frame_bytes,
            self._sender.client.name,
        )
        self._sender.client.refused += 1

    def may_allocate(self, size: int) -> bool:
        return super().may_allocate(size) and self._receiving.may_allocate(size)

    @property
    def silent_for(self) -> float:
        """Seconds since the last bytes arrived."""
        return self._now() - self._read_at

    def buffer_updated(self, nbytes: int) -> None:
        self._read_at = self._now()
        self._counters.received_bytes += nbytes
        super().buffer_updated(nbytes)
        if self.partial_bytes != self._received:
            self._received = self.partial_bytes
            self._receiving.on_received(self, self._received)

    def _close_for(self, error: Exception) -> None:
        if self.transport is None:
            return
        self._accounting.on_cut_off(error, self._sender, self._now())
        self._counters.protocol_errors += 1
        self.abort()

    def _time(self) -> float:
        return self._now()

    def pause_writing(self) -> None:
        super().pause_writing()
        self.last_used = self._now()
        self._hold()

    def resume_writing(self) -> None:
        super().resume_writing()
        left, self._unsent = self._unsent, 0
        self._counters.sent_bytes += left
        self._write_ready()
        self._release()

    # -- requests

    def on_frame(self, frame: memoryview) -> None:
        session, size, started = self.login.session, len(frame), self._now()
        try:
            if session is not None and session.raw:
                self.login.take_raw_token(
                    token_of(frame), self._write_raw, self.abort, is_early=bool(self._slots)
                )
                return
            header = read_request_header(frame)
            principal = self.login.principal if session is None else session.principal
            if header.client_id != self._client_id or principal != self._principal:
                self._count_for(header.client_id, principal)
            self._client.requests += 1
            self._client.received_bytes += size
            info = self._apis.get(header.api_key)
            if info is None or not info.min_version <= header.api_version <= info.max_version:
                self._refuse_version(header)
                return
            if session is not None:
                session.check_allowed(header.api_key, started)
            self.has_asked = True
            try:
                message = decode_request(header, frame, self._read_fetch_items)
            except TooManyElementsError as error:
                self._refuse_oversized(header, str(error))
                return
            if (
                size > OWN_TURN_BYTES
                and header.api_key != ApiKey.PRODUCE
                and self._accounting.postponed < MAX_POSTPONED
            ):
                self._postpone(header, message, size, started)
            else:
                self._handle(header, message, size, started)
        except Exception as error:
            self._on_failed(error)

    def _postpone(self, header: RequestHeader, message: Message, size: int, started: float) -> None:
        """Handle a request once other sockets have been read. Later requests wait behind it."""
        self._postponed = True
        self._accounting.postponed += 1
        self._hold()
        self._receiving.on_queued(size)
        handle = partial(self._handle_postponed, header, message, size, self._now() - started)
        self._time_slice.after_others(handle, is_patient=self.is_patient, line=self.line)

    def _handle_postponed(
        self, header: RequestHeader, message: Message, size: int, decoding_seconds: float
    ) -> None:
        self._accounting.postponed -= 1
        self._receiving.on_queued(-size)
        self._postponed = False
        if self._closed:
            return
        try:
            # The wait counts as time in the queue, not in the handler.
            self._handle(header, message, size, self._now() - decoding_seconds)
        except Exception as error:
            self._on_failed(error)
        self._release()

    def _on_failed(self, error: Exception) -> None:
        if isinstance(error, ProtocolError | CloseConnectionError):
            self._close_for(error)
        else:  # a bug in a handler must cost one connection, not the node
            _log.error("closing the connection of %s: a request failed", self.peer, exc_info=error)
            self.abort()

    def _handle(self, header: RequestHeader, message: Message, size: int, started: float) -> None:
        session = self.login.session
        if session is None and header.api_key == ApiKey.SASL_HANDSHAKE:
            session = self.login.meet_broker(message, self.peer)
        request = Request(
            self._broker,
            message,
            header.api_version,
            header.client_id,
            self.peer,
            session,
            self._principal if session is None else session.principal,
            self.listener,
            self._close_for,
            self._has_ready_response,
            self._run_alone,
        )
        accounting = self._accounting
        slot = accounting.slot_for(header, message, self._read_at, started)
        if slot.stats is accounting.follower_fetch:
            self.is_patient = False  # every producer waits for followers
        if self._throttle.ended_at > self._read_at:
            slot.throttled = self._throttle.ended_at - max(self._throttle.began_at, self._read_at)
        handler, authorizer = self._handlers[header.api_key], self._broker.authorizer
        if authorizer is not None:
            handler = partial(answer_within, authorizer, handler)
        if self._quotas.active:
            answer = self._metering.answer(handler, request, size, self)
        else:
            answer = handler(request)
        slot.returned = slot.ready = self._now()
        if self._alone is not None:
            self._receiving.on_queued(size)
            self._alone.add_done_callback(partial(self._after_alone, message, size))
        if isinstance(message, ProduceRequest):
            if message.topic_data:  # different applications often have the same default client id
                self.line = message.topic_data[0].name or message.topic_data[0].topic_id
            self._await_room(message, size)
        if answer is None:
            accounting.finished(slot, slot.ready, self._sender)
            return  # acks=0: no response
        self._slots.append(slot)
        accounting.on_added(len(self._slots))
        if isinstance(answer, Message):
            slot.message = answer
            if self._slots[0] is slot:
                self._write_ready()
        elif isinstance(answer, PromptFuture):
            self._waiting[answer], answer.listener = slot, self._answered
        else:
            self._wait(slot, answer)
        in_flight, ahead = len(self._slots), accounting.ahead
        if in_flight >= MAX_IN_FLIGHT or (
            in_flight > 1
            and ahead >= MAX_AHEAD
            and in_flight > MAX_AHEAD // (accounting.in_flight - ahead)
        ):
            self._resume_at = in_flight // 2
            self._hold()

    def _has_ready_response(self) -> bool:
        return any(slot.message is not None for slot in self._slots)

    def _run_alone(self, work: Coroutine[Any, Any, Answer]) -> asyncio.Future[Answer]:
        self._alone = self._loop.create_task(work)
        self._hold()
        return self._alone

    def _after_alone(self, message: Message, size: int, work: asyncio.Task[Answer]) -> None:
        self._alone = None
        self._receiving.on_queued(-size)
        if work.cancelled():
            return
        if isinstance(error := work.exception(), Exception):
            self._on_failed(error)
            return
        if isinstance(message, ProduceRequest):
            self._await_room(message, size)
        self._release()

    def _await_room(self, message: ProduceRequest, size: int) -> None:
        """Stop reading from a producer if the disk or the checks of batches cannot keep up."""
        if self._queued_bytes or self._alone is not None:
            return
        replicas = self._broker.replicas
        unchecked = replicas.validation_queue
        peer = "" if message.transactional_id else self.peer
        if replicas.logs.await_room(self._on_room) or (
            unchecked.lines and unchecked.await_room(peer, self._on_room)
        ):
            self._queued_bytes = size
            self._hold()
            self._receiving.on_queued(size)

    def hold_receiving(self) -> None:
        """Incomplete requests of other connections use up the memory for them."""
        self._starved = True
        self._hold()

    def release_receiving(self) -> None:
        self._starved = False
        self._release()

    def retire(self, within: float = RETIRED_MAX) -> None:
        """Stop reading. Close once earlier requests have responses, or after ``within`` seconds."""
        if self._retired:
            return
        self._retired = True
        if not self._slots:
            self.close()
            return
        self._hold()
        self._loop.call_later(within, self.abort)

    def mute(self, seconds: float) -> None:
        """Stop reading for this long. Earlier requests still get their responses."""
        if self.transport is None:
            return
        self._throttle.pause(seconds, self._release)
        self._hold()

    def _on_room(self) -> None:
        size, self._queued_bytes = self._queued_bytes, 0
        self._receiving.on_queued(-size)
        self._release()

    def _wait(self, slot: ResponseSlot, answer: Awaitable[Message]) -> None:
        future: asyncio.Future[Message]
        if isinstance(answer, Coroutine):
            future = self._loop.create_task(self._respond(slot, answer))
            future.add_done_callback(lambda _: answer.close())  # if cancelled before it began
            future.add_done_callback(self._answered)
        else:
            future = asyncio.ensure_future(answer)
            future.add_done_callback(self._answered)
        self._waiting[future] = slot

    async def _respond(self, slot: ResponseSlot, answer: Awaitable[Message]) -> Message:
        """Respond in the handler's last step: a callback would run after everything that is due."""
        message = await answer
        self._on_response(slot, message)
        return message

    def _answered(self, future: asyncio.Future[Message]) -> None:
        """This may run in the middle of other code, which must not be affected by errors."""
        slot = self._waiting.pop(future, None)
        if slot is None or future.cancelled():
            return
        try:
            message = future.result()
            if slot.message is None:
                self._on_response(slot, message)
        except UnconfirmedError as error:
            _log.info("closing the connection of %s: %s", self.peer, error)
            self.abort()
        except Exception:
            _log.exception("closing the connection of %s: a request failed", self.peer)
            self.abort()

    def _on_response(self, slot: ResponseSlot, message: Message) -> None:
        slot.message = message
        slot.ready = self._now()
        if self._slots and self._slots[0] is slot:
            if self.is_patient and self._time_slice.is_over(had_some=False):  # thousands at once
                self._time_slice.rest(self._write_ready, had_some=False, line=self.line)
            else:
                self._write_ready()

    # -- before the log-in

    def _write_raw(self, token: bytes) -> None:
        self.write([len(token).to_bytes(4, "big") + token])
        self._admit_if_known()

    def _admit_if_known(self) -> None:
        """After authentication, the client may send requests up to the listener's limit."""
        if self.login.session is not None and self.login.session.user is not None:
            self.max_frame_bytes = self._max_known_frame_bytes
            self._owner.on_known(self)

    def _refuse_version(self, header: RequestHeader) -> None:
        if header.api_key == ApiKey.API_VERSIONS:
            # The only request that a client sends before it knows the supported versions (KIP-511).
            self._respond_at_once(header, 0, refused())
            return
        known = APIS.get(header.api_key)
        name = known.name if known is not None else f"API {header.api_key}"
        reason = f"{name} version {header.api_version} is not supported (see ApiVersions)"
        if known is not None and header.api_version < known.min_version:
            reason += ": upgrade the client, or remove its setting for an old broker version"
        raise CloseConnectionError(reason, (header.api_key, ErrorCode.UNSUPPORTED_VERSION))

    def _refuse_oversized(self, header: RequestHeader, reason: str) -> None:
        response = refusal(header.api_key, header.api_version, reason)
        if response is None:
            raise CloseConnectionError(reason, (header.api_key, ErrorCode.INVALID_REQUEST))
        self._accounting.on_oversized(reason, self._sender, self._now())
        self._respond_at_once(header, header.api_version, response)

    def _respond_at_once(self, header: RequestHeader, version: int, response: Message) -> None:
        """Respond to a request that no handler has seen."""
        stats = self._accounting.by_api[header.api_key]
        slot = ResponseSlot(header.correlation_id, version, stats, self._read_at, self._now())
        slot.message = response
        self._slots.append(slot)
        self._accounting.on_added(len(self._slots))
        self._write_ready()
        if len(self._slots) >= MAX_IN_FLIGHT:
            self._hold()

    # -- responses

    def write(self, buffers: Sequence[Buffer]) -> int:
        """Like ``FrameProtocol.write``. Bytes are counted once the kernel has accepted them."""
        size = super().write(buffers)
        left = 0
        if self.paused and self.transport is not None:
            left = min(size, self.transport.get_write_buffer_size())
            self._unsent += left
        self._counters.sent_bytes += size - left
        return size

    def _write_ready(self) -> None:
        """Send the responses that are next in order, as far as the client reads them."""
        slots = self._slots
        while slots and slots[0].message is not None and self._send(slots[0]):
            slot = slots.popleft()
            self._accounting.finished(slot, self._now(), self._sender, len(slots))
        if self.login.session is not None and not slots:
            self._admit_if_known()
            if self.login.session.failed:
                self.close()  # the client has been told why
                return
        if not slots:
            if self._retired:
                self.close()
                return
            self.last_used = self._now()
        if self._held:
            self._release()

    def _send(self, slot: ResponseSlot) -> bool:
        """Write a response, or continue with it. True once the kernel has all of it."""
        if self.paused or self._encoding is not None:
            return False
        if self._written:
            self._written = False
            return True
        if self._large is None:
            assert slot.message is not None
            try:
                pieces = encode_response(
                    slot.message, slot.version, slot.correlation_id, STRUCTS_PER_STEP
                )
            except ManyStructsError:
                self._encoding = self._loop.create_task(self._encode_in_turns(slot))
                self._hold()
                return False
            if sum(map(len, pieces)) <= WATCHED_BYTES and _IN_MEMORY.issuperset(map(type, pieces)):
                self._client.sent_bytes += self.write(pieces)  # type: ignore[arg-type]
                self._written = self._unsent > 0
                return not self._written
            self._large = self._large_response(pieces)
        if not self._large.send():
            return False
        self._large = None
        return True

    def _large_response(self, pieces: Sequence[Buffer | Stored]) -> LargeResponse:
        self._client.sent_bytes += sum(map(len, pieces))
        return LargeResponse(self, pieces, self._broker.replicas.sending, self._write_ready)

    async def _encode_in_turns(self, slot: ResponseSlot) -> None:
        assert slot.message is not None
        try:
            writer, steps = encode_response_stepwise(
                slot.message, slot.version, slot.correlation_id
            )
            for _ in steps:
                await asyncio.sleep(0)
            self._encoding, self._large = None, self._large_response(writer.finish())
            self._write_ready()
        except Exception:
            _log.exception("closing the connection of %s: a request failed", self.peer)
            self.abort()

    def _hold(self) -> None:
        self._held = True
        self.pause_reading()

    def _release(self) -> None:
        waits = (
            self.paused
            or self._queued_bytes
            or self._alone is not None
            or self._postponed
            or self._starved
            or self._large is not None
            or self._encoding is not None
            or self._throttle.timer is not None
            or self._retired
        )
        if self._held and not waits and len(self._slots) <= self._resume_at:
            self._held, self._resume_at = False, _RESUME_AT
            self.resume_reading()
