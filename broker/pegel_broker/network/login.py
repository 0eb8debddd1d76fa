"""Finds out who is at the other end of one connection, by a certificate or with SASL."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from pegel.protocol.messages.sasl_handshake import SaslHandshakeRequest
from pegel.protocol.schema import Message
from pegel_broker.config.principal import ANONYMOUS
from pegel_broker.security.errors import CloseConnectionError
from pegel_broker.security.sasl.sasl import BROKER_MECHANISM, AuthenticationFailedError
from pegel_broker.security.sasl.session import SaslServer, SaslSession


class Login:
    """The arguments are those of the connection's ``ListenerState``.

    Attributes:
        session: set if the client has to authenticate with SASL.
        principal: applies if there is no such session.
    """

    __slots__ = ("_brokers", "_called", "_raw_step", "_sasl_server", "principal", "session")

    def __init__(
        self,
        sasl_server: SaslServer | None,
        brokers: SaslServer | None,
        called: Callable[[bytes], str] | None,
    ) -> None:
        self.session: SaslSession | None = None
        self.principal = ANONYMOUS
        self._sasl_server = sasl_server
        self._brokers = brokers
        self._called = called
        self._raw_step: asyncio.Task[None] | None = None

    def begin(self, transport: asyncio.Transport, peer: str, max_frame_bytes: int) -> int:
        """Return the largest request that the client may send for now.

        Raises:
            ValueError: no user name follows from the client's certificate.
        """
        if self._sasl_server is not None:
            self.session = SaslSession(self._sasl_server, peer)
            return min(self._sasl_server.frame_bytes, max_frame_bytes)
        tls = transport.get_extra_info("ssl_object")
        certificate = None if tls is None else tls.getpeercert(binary_form=True)
        if certificate is not None and self._called is not None:
            self.principal = self._called(certificate)
        return max_frame_bytes

    def meet_broker(self, message: Message, peer: str) -> SaslSession | None:
        """The client claims to be a broker: from now on it has to authenticate."""
        assert isinstance(message, SaslHandshakeRequest)
        sasl_server = self._brokers
        if (
            message.mechanism != BROKER_MECHANISM
            or sasl_server is None
            or not sasl_server.users.broker()
        ):
            return None
        self.session = SaslSession(sasl_server, peer)
        return self.session

    def take_raw_token(
        self,
        token: bytes,
        respond: Callable[[bytes], None],
        abort: Callable[[], None],
        *,
        is_early: bool,
    ) -> None:
        """After a SASL handshake of version 0, tokens arrive without a request header.

        ``is_early`` says that the handshake has no response yet. Raises CloseConnectionError.
        """

        async def step() -> None:
            assert self.session is not None
            try:
                answer = await self.session.take(token)
            except AuthenticationFailedError:
                abort()  # this version has no error message
                return
            finally:
                self._raw_step = None
            if answer is not None:
                respond(answer)

        if self._raw_step is not None or is_early:
            raise CloseConnectionError("it sent a token without waiting for the answer")
        self._raw_step = asyncio.create_task(step())

    def close(self) -> None:
        if self._raw_step is not None:
            self._raw_step.cancel()
