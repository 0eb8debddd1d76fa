"""The authentication state of a connection, if the listener uses SASL.

A session belongs to one connection: after the handshake and the authentication messages, it has a
user. With ``connections.max.reauth.ms`` it expires, unless the client re-authenticates on the same
connection (KIP-368). It also ends with its token or password. Sessions of other brokers do not
expire: a broker's access cannot be revoked this way, and replication would be interrupted for
nothing.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from math import inf

from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.sasl_authenticate import SaslAuthenticateResponse
from pegel.protocol.messages.sasl_handshake import SaslHandshakeResponse
from pegel.runtime.logging.log_events import Event, LogLimit
from pegel.security.password_hashing import HashingLimiter
from pegel.security.scram import Mechanism
from pegel_broker.config.principal import ANONYMOUS, BROKER, principal_of_user
from pegel_broker.security.errors import CloseConnectionError
from pegel_broker.security.sasl.bearer import (
    MAX_MESSAGE_BYTES,
    OAUTHBEARER,
    BearerConversation,
    BearerToken,
)
from pegel_broker.security.sasl.issuer import Issuer
from pegel_broker.security.sasl.sasl import (
    BROKER_MECHANISM,
    MAX_TOKEN_BYTES,
    PLAIN,
    AuthenticationFailedError,
    Conversation,
    PasswordCheck,
    Users,
    new_conversation,
)
from pegel_broker.security.sasl.tokens import TokenRefusedError, VerifiedToken

_log = logging.getLogger("pegel.broker")

# Default limit on the size of a frame before authentication.
UNKNOWN_FRAME_BYTES = 512 * 1024
# Seconds from connecting to the end of authentication.
LOGIN_TIMEOUT = 30.0
# Concurrent password checks; each takes milliseconds on a thread.
CHECKS_AT_A_TIME = 2
_LOGGED_NAME_LENGTH = 64
# The users of these mechanisms are in the metadata.
_BY_METADATA = (BROKER_MECHANISM, PLAIN, *(mechanism.sasl_name for mechanism in Mechanism))
_BEFORE_LOGIN = {ApiKey.API_VERSIONS, ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE}


def token_of(received: bytes | memoryview) -> bytes:
    """Copy a token, but no more than shows that it is too long: its refusal is delayed."""
    return bytes(received[: MAX_MESSAGE_BYTES + 1])


@dataclass(slots=True)
class LoginCounters:
    """Totals since the start, for metrics."""

    successful: int = 0
    failed: int = 0


class SaslServer:
    """What the sessions of a listener share. Times in seconds; ``lifetime`` 0: unlimited."""

    def __init__(
        self,
        users: Users,
        mechanisms: Sequence[str],
        now: Callable[[], float],
        *,
        failure_delay: float = 0.1,
        lifetime: float = 0.0,
        frame_bytes: int = UNKNOWN_FRAME_BYTES,
        issuer: Issuer | None = None,
    ) -> None:
        self.users = users
        self.mechanisms = tuple(mechanisms)
        self.now = now
        self.failure_delay = failure_delay
        self.lifetime = lifetime
        self.frame_bytes = frame_bytes
        self._issuer = issuer
        self.counters = LoginCounters()
        self.log_limit = LogLimit(now)
        self._hashing = HashingLimiter(CHECKS_AT_A_TIME)

    async def fits(self, check: PasswordCheck) -> bool:
        return await self._hashing.run(check.run)

    async def prove(self, token: BearerToken) -> VerifiedToken:
        """Raises AuthenticationFailedError."""
        assert self._issuer is not None  # otherwise this mechanism would not be available
        try:
            return await self._issuer.prove(token.text)
        except TokenRefusedError as error:
            raise AuthenticationFailedError(
                f"Authentication failed: the token was rejected: {error}", "", str(error)
            ) from None


class SaslSession:
    """The authentication of one connection."""

    def __init__(self, sasl_server: SaslServer, peer: str) -> None:
        self.user: str | None = None
        # The same user as a principal, for ACLs and quotas.
        self.principal = ANONYMOUS
        # The client used version 0 of the handshake: its messages are frames without a header.
        self.raw = False
        # Authentication failed: close the connection after sending the error.
        self.failed = False
        self._sasl_server = sasl_server
        self._peer = peer
        self._mechanism = ""
        self._conversation: Conversation | BearerConversation | None = None
        self._busy = False
        self._lifetime = 0.0  # seconds; 0: unlimited
        self._ends = inf
        self._proved = b""  # see ``Users.still_counts``

    @property
    def is_broker(self) -> bool:
        return self.principal == BROKER

    @property
    def outdated(self) -> bool:
        """Whether its credentials have become invalid: the user, password or secret is gone."""
        if self.user is None or self._mechanism not in _BY_METADATA:
            return False
        return not self._sasl_server.users.still_counts(self._mechanism, self.user, self._proved)

    def check_allowed(self, api_key: int, now: float) -> None:
        """Raises CloseConnectionError unless this kind of request is allowed now."""
        if self.user is not None and now < self._ends and not self.failed:
            return
        if api_key not in _BEFORE_LOGIN or self.failed or self._busy:
            name = APIS[api_key].name if api_key in APIS else f"API {api_key}"
            why = "after its session ended" if self.user is not None else "before authenticating"
            raise CloseConnectionError(f"it sent {name} {why}")

    def shake(self, mechanism: str, version: int) -> SaslHandshakeResponse:
        """Select a mechanism."""
        sasl_server = self._sasl_server
        logged_in = self.user is not None
        if self._conversation is not None or (logged_in and not self._lifetime):
            self.failed = not logged_in
            return SaslHandshakeResponse(
                error_code=ErrorCode.ILLEGAL_SASL_STATE, mechanisms=list(sasl_server.mechanisms)
            )
        if mechanism not in (*sasl_server.mechanisms, BROKER_MECHANISM) or (
            logged_in and mechanism != self._mechanism
        ):
            self._refused("", mechanism, "unsupported SASL mechanism")
            return SaslHandshakeResponse(
                error_code=ErrorCode.UNSUPPORTED_SASL_MECHANISM,
                mechanisms=list(sasl_server.mechanisms),
            )
        self._mechanism = mechanism
        self._conversation = (
            BearerConversation()
            if mechanism == OAUTHBEARER
            else new_conversation(sasl_server.users, mechanism)
        )
        self.raw = version == 0
        return SaslHandshakeResponse(mechanisms=list(sasl_server.mechanisms))

    async def authenticate(self, token: bytes) -> SaslAuthenticateResponse:
        """The response to an authentication message that came in a request."""
        try:
            answer = await self.take(token)
        except AuthenticationFailedError as error:
            return SaslAuthenticateResponse(
                error_code=ErrorCode.SASL_AUTHENTICATION_FAILED, error_message=str(error)
            )
        if answer is None:
            self.failed = self.user is None
            return SaslAuthenticateResponse(
                error_code=ErrorCode.ILLEGAL_SASL_STATE,
                error_message="Send SaslHandshake before SaslAuthenticate"
                if self.failed
                else "This connection is already authenticated",
            )
        lifetime = self._lifetime if self._conversation is None else 0.0
        return SaslAuthenticateResponse(auth_bytes=answer, session_lifetime_ms=int(lifetime * 1000))

    async def take(self, token: bytes) -> bytes | None:
        """Process an authentication message; returns the reply, or None if there was no handshake.

        Raises:
            AuthenticationFailedError: after a delay; the connection must be closed.
        """
        conversation = self._conversation
        if conversation is None or self._busy:
            return None
        self._busy = True
        try:
            is_bearer = isinstance(conversation, BearerConversation)
            longest = MAX_MESSAGE_BYTES if is_bearer else MAX_TOKEN_BYTES
            if len(token) > longest:
                message = f"the token is longer than {longest} bytes"
                raise AuthenticationFailedError(message, "", "a token that is too long")
            lifetime = inf
            if isinstance(conversation, BearerConversation):
                proven = await self._sasl_server.prove(conversation.step(token))
                answer, lifetime = conversation.on_proven(proven), proven.lifetime
            else:
                step = conversation.step(token)
                if isinstance(step, PasswordCheck):
                    fits = await self._sasl_server.fits(step)
                    step = conversation.on_checked(step, fits)  # type: ignore[union-attr]
                answer = step
            if conversation.user is not None:
                if not isinstance(conversation, BearerConversation):
                    self._accept_proof(conversation.user, conversation.proved)
                self._logged_in(conversation.user, lifetime)
        except AuthenticationFailedError as error:
            self._refused(error.user, self._mechanism, error.reason)
            await asyncio.sleep(self._sasl_server.failure_delay)
            raise
        finally:
            self._busy = False
        return answer

    def _accept_proof(self, user: str, proved: bytes) -> None:
        """Raises AuthenticationFailedError if the password was changed during the exchange."""
        if not self._sasl_server.users.still_counts(self._mechanism, user, proved):
            message = "Authentication failed: the password has just been changed"
            raise AuthenticationFailedError(message, user, "a password that was revoked")
        self._proved = proved

    def _logged_in(self, user: str, lifetime: float) -> None:
        """``lifetime``: seconds for which the credentials are valid."""
        if self.user not in (None, user):
            raise AuthenticationFailedError(
                "A connection cannot change its user: open a new connection for this login",
                user,
                "another user",
            )
        try:
            self.principal = (
                BROKER if self._mechanism == BROKER_MECHANISM else principal_of_user(user)
            )
        except ValueError as error:
            raise AuthenticationFailedError(
                str(error), user, "a name reserved for brokers"
            ) from None
        self.user = user
        self.raw = False
        self._conversation = None
        sasl_server = self._sasl_server
        sasl_server.counters.successful += 1
        ends_in = min(lifetime, inf if self.is_broker else sasl_server.lifetime or inf)
        self._ends = sasl_server.now() + ends_in
        self._lifetime = 0.0 if ends_in == inf else ends_in

    def _refused(self, user: str, mechanism: str, reason: str) -> None:
        self.failed = True
        self._sasl_server.counters.failed += 1
        others = self._sasl_server.log_limit.due(self._peer.rpartition(":")[0])
        if others is None:
            return
        more = {"others_before": others} if others else {}
        _log.warning(
            Event(
                "authentication_failed",
                peer=self._peer,
                user=repr(user[:_LOGGED_NAME_LENGTH]),
                mechanism=repr(mechanism[:_LOGGED_NAME_LENGTH]),
                reason=reason,
                **more,
            )
        )
