"""SASL authentication of a connection (KIP-43, KIP-84, KIP-152)."""

from __future__ import annotations

import asyncio
import secrets
from typing import Protocol

from pegel.errors import AuthenticationError, PegelError, to_error_code
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.sasl_authenticate import (
    SaslAuthenticateRequest,
    SaslAuthenticateResponse,
)
from pegel.protocol.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse
from pegel.protocol.schema import Message
from pegel.runtime.processes.threads import in_thread
from pegel.security.credentials import (
    MECHANISMS,
    Credentials,
    OAuthBearer,
    PasswordCredentials,
)
from pegel.security.scram import Mechanism
from pegel.security.scram_exchange import ScramClient, ScramError
from pegel.text.parsing.addresses import write_address

# The first version with SaslAuthenticate requests and error messages (KIP-152).
_HANDSHAKE_VERSION = 1
# By whether the credentials were a token.
_ADVICE = {
    False: "check the user and the password (an authenticated user can list users with `pegel "
    "users list`)",
    True: "ask the cluster's administrator which tokens it accepts (issuer and audience)",
}


class Link(Protocol):
    """What authentication needs from a connection."""

    host: str
    port: int
    session_lifetime: float  # seconds, set by the broker

    def version_for(self, api_key: int, max_version: int | None = None) -> int: ...

    def send(self, message: Message, version: int | None = None) -> asyncio.Future[Message]: ...


async def authenticate(connection: Link, credentials: Credentials) -> None:
    """Authenticate; the caller sets the time-out. Must come before any other request.

    Raises:
        AuthenticationError: the broker rejects the credentials, or fails to prove its own identity.
        NoTokenError: no token is available at the moment.
        ConnectionFailedError: the connection broke.
        UnsupportedVersionError: the broker is older than Kafka 1.0.
    """
    where = write_address(connection.host, connection.port)
    connection.version_for(ApiKey.SASL_AUTHENTICATE)
    bearer = await credentials.token() if isinstance(credentials, OAuthBearer) else ""
    answer = await connection.send(
        SaslHandshakeRequest(mechanism=credentials.mechanism), _HANDSHAKE_VERSION
    )
    assert isinstance(answer, SaslHandshakeResponse)
    if answer.error_code == ErrorCode.ILLEGAL_SASL_STATE and credentials.optional:
        return
    if answer.error_code:
        raise _not_offered(where, credentials, answer)
    if bearer:
        message = f"n,,\1auth=Bearer {bearer}\1\1".encode()
        if told := await _exchange(connection, credentials, where, message):
            # Kafka's brokers first describe the problem, and fail the exchange after the next
            # message.
            await _exchange(connection, credentials, where, b"\1")
            raise AuthenticationError(f"{where} refused {credentials}: {told}")
        return
    assert isinstance(credentials, PasswordCredentials)
    if credentials.scram:
        await _prove(connection, credentials, where)
        return
    token = f"\0{credentials.user}\0{credentials.password}".encode()
    await _exchange(connection, credentials, where, token)


async def _prove(connection: Link, credentials: PasswordCredentials, where: str) -> None:
    """SCRAM: two messages each way; the broker's last one proves its identity."""
    client = ScramClient(
        Mechanism.of(credentials.scram), credentials.user, credentials.password, secrets.token_hex()
    )
    try:
        challenge = await _exchange(connection, credentials, where, client.first().encode())
        # The broker may require thousands of hashes, so compute them off the event loop.
        final = await in_thread(client.final, challenge)
        client.verify(await _exchange(connection, credentials, where, final.encode()))
    except ScramError as error:
        raise AuthenticationError(
            f"authentication with {where} failed ({credentials}): {error}; the broker may not be "
            "the one that it claims to be"
        ) from None


async def _exchange(connection: Link, credentials: Credentials, where: str, token: bytes) -> str:
    answer = await connection.send(SaslAuthenticateRequest(auth_bytes=token))
    assert isinstance(answer, SaslAuthenticateResponse)
    if answer.error_code:
        code = to_error_code(answer.error_code)
        raise AuthenticationError(
            f"{where} refused {credentials}: {answer.error_message or code.message}; "
            + _ADVICE[isinstance(credentials, OAuthBearer)],
            code,
        )
    connection.session_lifetime = max(0, answer.session_lifetime_ms) / 1000
    try:
        return bytes(answer.auth_bytes).decode()
    except UnicodeDecodeError:
        raise AuthenticationError(f"{where} sent an invalid response to {credentials}") from None


def _not_offered(where: str, credentials: Credentials, answer: SaslHandshakeResponse) -> PegelError:
    code = to_error_code(answer.error_code)
    if code == ErrorCode.ILLEGAL_SASL_STATE:
        return AuthenticationError(
            f"{where} does not use authentication, but was given {credentials}: leave the "
            "credentials out, or use a port that requires them",
            code,
        )
    offered = ", ".join(answer.mechanisms) or "nothing"
    kinds: tuple[type[Credentials], ...] = (*MECHANISMS, OAuthBearer)
    ours = [kind for kind in kinds if kind.mechanism in answer.mechanisms]
    advice = f": use pegel.{ours[0].__name__} (--mechanism {ours[0].mechanism})" if ours else ""
    return AuthenticationError(
        f"{where} does not offer {credentials.mechanism}, only {offered}{advice}", code
    )
