"""One client connection, from its opening through the login to its end."""

from __future__ import annotations

import logging
from typing import Protocol

from pegel_broker.network.channel import Channel, ListenerState, Pause
from pegel_broker.network.login import Login
from pegel_broker.network.requests import RequestReader
from pegel_broker.network.responses import ResponseQueue
from pegel_broker.security.errors import CloseConnectionError
from pegel_broker.security.sasl.session import token_of

_log = logging.getLogger("pegel.broker")

# Seconds for which a connection that is being closed may wait for responses to earlier requests.
RETIRED_MAX = 10.0


class ConnectionOwner(Protocol):
    """Is notified about connections, and may close them."""

    def on_opened(self, connection: ClientConnection) -> None: ...

    def on_known(self, connection: ClientConnection) -> None:
        """The connection has been authenticated."""

    def on_closed(self, connection: ClientConnection) -> None: ...


class ClientConnection(Channel):
    """Serves one client: a ``RequestReader`` reads, and a ``ResponseQueue`` responds."""

    # Both refer to the connection, so they exist only while it is open: no cycle may remain.
    _requests: RequestReader
    _responses: ResponseQueue

    def __init__(
        self,
        shared: ListenerState,
        listening_host: str,
        owner: ConnectionOwner,
        max_frame_bytes: int,
    ) -> None:
        super().__init__(shared, listening_host, max_frame_bytes)
        self.last_used = 0.0
        self.opened_at = 0.0
        self.login = Login(shared.sasl_server, shared.brokers, shared.called)
        self._max_known_frame_bytes = max_frame_bytes
        self._owner = owner

    @property
    def in_flight(self) -> int:
        return 0 if self.transport is None else self._responses.in_flight

    def idle_seconds(self, now: float) -> float:
        """Return for how long the client has not used the connection.

        Arriving bytes count as use, because a producer with acks=0 gets no responses. So does a
        pause, because requests may be waiting in the socket while the broker does not read.
        """
        if self.in_flight or self.pauses:
            return 0.0
        return now - max(self.last_used, self.read_at)

    @property
    def is_known(self) -> bool:
        """Whether the client has authenticated or, if nobody has to, sent a request."""
        session = self.login.session
        return self.has_request if session is None else session.user is not None

    def on_connected(self) -> None:
        assert self.transport is not None
        super().on_connected()
        self._responses = ResponseQueue(self, on_empty=self._on_all_answered)
        self._requests = RequestReader(self, self.login, self._responses)
        self.last_used = self.opened_at = self.shared.now()
        # A broker must not have to log in behind a crowd of clients.
        self.is_low_priority = not self.transport.get_extra_info("claims_to_be_node")
        try:
            self.max_frame_bytes = self.login.begin(self.transport, self.peer, self.max_frame_bytes)
        except ValueError as error:
            _log.warning("refusing %s: %s", self.peer, error)
            self.shared.counters.protocol_errors += 1
            self.abort()
            return
        self._owner.on_opened(self)

    def on_disconnected(self, exc: Exception | None) -> None:
        self._owner.on_closed(self)
        super().on_disconnected(exc)
        self._responses.close()
        del self._requests, self._responses
        self.login.close()
        self.shared.broker.on_disconnected(self.peer)
        if exc is not None and self.is_follower:
            self.shared.broker.replicas.on_follower_reset()

    def retire(self, within: float = RETIRED_MAX) -> None:
        """Stop reading. Close once earlier requests have responses, or after ``within`` seconds."""
        if Pause.CLOSING in self.pauses:
            return
        self.begin_pause(Pause.CLOSING)
        if self.in_flight:
            self._loop.call_later(within, self.abort)
        else:
            self.close()

    def on_frame(self, frame: memoryview) -> None:
        if self.login.session is not None and self.login.session.raw:
            self._take_raw_token(frame)
        else:
            self._requests.on_frame(frame)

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
            self.sender.client.name,
        )
        self.sender.client.refused += 1

    def pause_writing(self) -> None:
        super().pause_writing()
        self.last_used = self.shared.now()
        self.begin_pause(Pause.RESPONSES)

    def resume_writing(self) -> None:
        super().resume_writing()
        if self.transport is not None:
            self._responses.send_ready()

    def _on_all_answered(self) -> None:
        self.last_used = self.shared.now()
        if self.login.session is not None:
            self._admit_if_known()
            if self.login.session.failed:
                self.close()  # the client has been told why
        if Pause.CLOSING in self.pauses:
            self.close()

    # -- the login

    def _take_raw_token(self, frame: memoryview) -> None:
        try:
            self.login.take_raw_token(
                token_of(frame), self._write_raw, self.abort, is_early=self.in_flight > 0
            )
        except CloseConnectionError as error:
            self.close_for(error)

    def _write_raw(self, token: bytes) -> None:
        self.write([len(token).to_bytes(4, "big") + token])
        self._admit_if_known()

    def _admit_if_known(self) -> None:
        """After authentication, the client may send requests up to the listener's limit.

        From then on, only brokers have priority.
        """
        if self.login.session is not None and self.login.session.user is not None:
            self.max_frame_bytes = self._max_known_frame_bytes
            self.is_low_priority = not (self.is_follower or self.login.session.is_broker)
            self._owner.on_known(self)
