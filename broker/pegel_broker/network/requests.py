"""Decodes the requests of one connection, and passes them to their handlers in order."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any, Final

from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.codec import (
    RequestHeader,
    decode_request,
    read_request_header,
)
from pegel.protocol.errors import ErrorCode, ProtocolError, TooManyElementsError
from pegel.protocol.messages.produce import ProduceRequest
from pegel.protocol.schema import Message
from pegel_broker.config.principal import ANONYMOUS
from pegel_broker.handlers.api_versions import refused
from pegel_broker.handlers.authorization import gate
from pegel_broker.handlers.fetch import confirm
from pegel_broker.handlers.fetch_items import FetchItems
from pegel_broker.handlers.oversized import refusal
from pegel_broker.handlers.registry import advertised
from pegel_broker.handlers.request import Answer, Request
from pegel_broker.network.accounting import ResponseSlot
from pegel_broker.network.channel import Channel, Pause
from pegel_broker.network.login import Login
from pegel_broker.network.responses import ResponseQueue
from pegel_broker.replication.results import ACKS_ALL
from pegel_broker.replication.stream_frames import MARK
from pegel_broker.security.errors import CloseConnectionError

_log = logging.getLogger("pegel.broker")

# A larger request may have thousands of elements, so it is decoded in one turn of the event loop
# and handled in another. The size of a produce request says nothing about its elements.
OWN_TURN_BYTES: Final = 40 << 10
# At most this many requests wait for that turn, and further ones are handled at once. Decoding is
# quicker than handling, so a burst would pile up, with megabytes of objects for each request.
MAX_POSTPONED = 8
# Once a producer with acks=0 or 1 has sent this many bytes, they are written before more are read.
# A longer queue would outgrow the processor's caches, and delay the records that this broker copies
# as a follower. With acks=all, the followers set the pace, and larger writes need fewer syncs.
READ_AHEAD_BYTES = 1 << 20

_API_VERSIONS: Final = int(ApiKey.API_VERSIONS)
_PRODUCE: Final = int(ApiKey.PRODUCE)
_SASL_HANDSHAKE: Final = int(ApiKey.SASL_HANDSHAKE)


class RequestReader:
    """Turns each frame into a call of a handler, whose answer goes to ``responses``."""

    def __init__(self, channel: Channel, login: Login, responses: ResponseQueue) -> None:
        self._channel = channel
        self._login = login
        self._responses = responses
        self._shared = shared = channel.shared
        # Compiled code reaches its own attributes several times as fast as those of ``shared``.
        self._now, self._accounting = shared.now, shared.accounting
        self._broker, self._listener = shared.broker, shared.listener
        self._close, self._has_ready_response = channel.close_for, responses.has_ready_response
        self._push = responses.push
        self._apis = advertised()
        self._read_fetch_items = FetchItems().read
        # Who sent the last request.
        self._client_id: str | None = None
        self._principal = ANONYMOUS
        self._read_ahead = 0  # see ``READ_AHEAD_BYTES``

    def on_frame(self, frame: memoryview) -> None:
        size, started = len(frame), self._now()
        try:
            if size and frame[0] == MARK and self._channel.is_follower:
                confirm(self._broker, self._channel.peer, frame)
                return
            header = read_request_header(frame)
            self._count(header, size)
            message = self._decode(header, frame, started)
            if message is None:
                return
            if (
                size > OWN_TURN_BYTES
                and header.api_key != _PRODUCE
                and self._accounting.postponed < MAX_POSTPONED
            ):
                self._postpone(header, message, size, started)
            else:
                self._handle(header, message, size, started)
        except Exception as error:
            self._on_failed(error)

    def _count(self, header: RequestHeader, size: int) -> None:
        login = self._login
        principal = login.principal if login.session is None else login.session.principal
        if header.client_id != self._client_id or principal != self._principal:
            self._client_id, self._principal = header.client_id, principal
            self._channel.identify(header.client_id, principal)
        client = self._channel.sender.client
        client.requests += 1
        client.received_bytes += size

    def _on_failed(self, error: Exception) -> None:
        if isinstance(error, ProtocolError | CloseConnectionError):
            self._channel.close_for(error)
        else:
            self._channel.close_for_bug(error)

    # -- decoding

    def _decode(self, header: RequestHeader, frame: memoryview, now: float) -> Message | None:
        """Return the request, or None after responding with an error."""
        info = self._apis.get(header.api_key)
        if info is None or not info.min_version <= header.api_version <= info.max_version:
            self._refuse_version(header)
            return None
        if self._login.session is not None:
            self._login.session.check_allowed(header.api_key, now)
        self._channel.has_request = True
        try:
            return decode_request(header, frame, self._read_fetch_items)
        except TooManyElementsError as error:
            self._refuse_oversized(header, str(error))
            return None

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
        self._accounting.on_oversized(reason, self._channel.sender, self._now())
        self._respond_at_once(header, header.api_version, response)

    def _respond_at_once(self, header: RequestHeader, version: int, response: Message) -> None:
        """Respond to a request that no handler has seen."""
        stats, now = self._accounting.by_api[header.api_key], self._now()
        slot = ResponseSlot(header.correlation_id, version, stats, self._channel.read_at, now)
        self._responses.add(slot, response)

    # -- handling

    def _postpone(self, header: RequestHeader, message: Message, size: int, started: float) -> None:
        """Handle a request once other sockets have been read. Later requests wait behind it."""
        channel = self._channel
        handle = partial(self._handle_postponed, header, message, size, self._now() - started)
        self._accounting.postponed += 1
        channel.hold_request(size)
        channel.time_slice.after_others(
            handle, is_low_priority=channel.is_low_priority, queue_key=channel.queue_key
        )

    def _handle_postponed(
        self, header: RequestHeader, message: Message, size: int, decoding_seconds: float
    ) -> None:
        self._accounting.postponed -= 1
        try:
            if not self._channel.is_closed:
                # The wait counts as time in the queue, not in the handler.
                self._handle(header, message, size, self._now() - decoding_seconds)
        except Exception as error:
            self._on_failed(error)
        self._channel.release_request(size)

    def _handle(self, header: RequestHeader, message: Message, size: int, started: float) -> None:
        channel, accounting = self._channel, self._accounting
        slot = accounting.slot_for(header, message, channel.read_at, started)
        slot.throttled = channel.throttle.seconds_since(channel.read_at)
        if slot.stats is accounting.follower_fetch:
            channel.is_follower = True
            channel.is_low_priority = False  # every producer waits for followers
        answer = self._call_handler(header, message, size, slot)
        slot.returned = slot.ready = self._now()
        if header.api_key == _PRODUCE:
            assert isinstance(message, ProduceRequest)
            slot.stats.received_bytes += size
            if message.topic_data:  # different applications often have the same default client id
                channel.queue_key = message.topic_data[0].name or message.topic_data[0].topic_id
            if Pause.REQUEST not in channel.pauses:  # otherwise it has more batches to append
                self._await_room(message, size)
        if answer is None:  # acks=0
            accounting.finished(slot, slot.ready, channel.sender)
        else:
            self._responses.add(slot, answer)

    def _call_handler(
        self, header: RequestHeader, message: Message, size: int, slot: ResponseSlot
    ) -> Answer:
        channel, metering, session = self._channel, self._shared.metering, self._login.session
        if session is None and header.api_key == _SASL_HANDSHAKE:
            session = self._login.meet_broker(message, channel.peer)
        elif session is None and not channel.is_low_priority and header.api_key != _API_VERSIONS:
            # A client that has claimed to be a node keeps its priority only in order to log in.
            channel.is_low_priority = not channel.is_follower
        request = Request(
            self._broker,
            message,
            header.api_version,
            header.client_id,
            channel.peer,
            session,
            self._principal if session is None else session.principal,
            self._listener,
            self._close,
            self._has_ready_response,
            partial(self._run_alone, message, size),
            self._push,
        )
        request.times = slot
        if metering.quotas.active:
            return metering.answer(gate.answer, request, size, channel)
        return gate.answer(request)

    def _run_alone(
        self, message: Message, size: int, work: Coroutine[Any, Any, Answer]
    ) -> asyncio.Future[Answer]:
        """See ``Request.run_alone``."""
        self._channel.hold_request(size)
        task = asyncio.create_task(work)
        task.add_done_callback(partial(self._after_alone, message, size))
        return task

    def _after_alone(self, message: Message, size: int, work: asyncio.Task[Answer]) -> None:
        if not work.cancelled():
            if isinstance(error := work.exception(), Exception):
                self._on_failed(error)
            elif isinstance(message, ProduceRequest):
                self._await_room(message, size)
        self._channel.release_request(size)

    def _await_room(self, message: ProduceRequest, size: int) -> None:
        """Stop reading from a producer if the disk or the checks of batches cannot keep up."""
        channel, replicas = self._channel, self._broker.replicas
        peer = "" if message.transactional_id else channel.peer
        resume = partial(channel.release_request, size)
        is_held_up = replicas.logs.is_behind and any(
            log.await_room(resume) for log in replicas.logs_of(message)
        )
        if (
            is_held_up
            or replicas.validation_queue.await_room(peer, resume)
            or (message.acks != ACKS_ALL and self._await_written(message, size, resume))
        ):
            channel.hold_request(size)

    def _await_written(
        self, message: ProduceRequest, size: int, resume: Callable[[], None]
    ) -> bool:
        """Count the request towards ``READ_AHEAD_BYTES``; True if ``resume`` is registered."""
        self._read_ahead += size
        if self._read_ahead < READ_AHEAD_BYTES:
            return False
        self._read_ahead = 0
        return any(log.await_written(resume) for log in self._broker.replicas.logs_of(message))
