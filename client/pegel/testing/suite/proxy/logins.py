"""The users of one test; its proxies authenticate them, as the real brokers require no login."""

from __future__ import annotations

import secrets
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from pegel.client import AsyncClient
from pegel.errors import PegelError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.alter_user_scram_credentials import (
    AlterUserScramCredentialsRequest,
    AlterUserScramCredentialsResponse,
)
from pegel.protocol.messages.sasl_authenticate import (
    SaslAuthenticateRequest,
    SaslAuthenticateResponse,
)
from pegel.protocol.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse
from pegel.protocol.schema import Message
from pegel.security.scram import (
    MIN_ITERATIONS,
    SALT_BYTES,
    Mechanism,
    derive_keys,
    is_password,
    salt_password,
)
from pegel.security.scram_exchange import ScramServer, Verifier
from pegel.testing.suite.messages.names import Names

PLAIN = "PLAIN"
MECHANISMS = [PLAIN, *(mechanism.sasl_name for mechanism in Mechanism)]
_BEFORE = {ApiKey.API_VERSIONS, ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE}


class Users:
    """The users that a test has created. Once there is one, every client must authenticate."""

    def __init__(self) -> None:
        self.needed = False
        self._kept: dict[tuple[str, Mechanism], Verifier] = {}

    def add(self, user: str, password: str) -> None:
        self.needed = True
        for mechanism in Mechanism:
            salt = secrets.token_bytes(SALT_BYTES)
            salted = salt_password(mechanism, password, salt, MIN_ITERATIONS)
            self._keep(user, mechanism, salt, salted, MIN_ITERATIONS)

    def _keep(
        self, user: str, mechanism: Mechanism, salt: bytes, salted: bytes, iterations: int
    ) -> None:
        self._kept[user, mechanism] = Verifier(salt, iterations, derive_keys(mechanism, salted))

    def on_altered(
        self,
        request: AlterUserScramCredentialsRequest,
        answer: AlterUserScramCredentialsResponse,
        own_name: Callable[[str], str],
    ) -> None:
        """Apply changes that the tested code made to users. ``own_name`` maps their names."""
        done = {result.user for result in answer.results if not result.error_code}
        for gone in request.deletions:
            if (name := own_name(gone.name)) in done:
                self._kept.pop((name, Mechanism(gone.mechanism)), None)
        for new in request.upsertions:
            if (name := own_name(new.name)) in done:
                mechanism = Mechanism(new.mechanism)
                self._keep(name, mechanism, new.salt, new.salted_password, new.iterations)

    def find(self, user: str, mechanism: Mechanism) -> Verifier | None:
        return self._kept.get((user, mechanism))

    def fits(self, user: str, password: str) -> bool:
        """Check a plaintext password, for which any of the user's credentials will do."""
        for mechanism in Mechanism:
            kept = self.find(user, mechanism)
            if kept is not None:
                return is_password(
                    mechanism,
                    password,
                    salt=kept.salt,
                    iterations=kept.iterations,
                    stored_key=kept.keys.stored,
                )
        return False


class Login:
    """The authentication state of one connection."""

    def __init__(self, users: Users) -> None:
        self._users = users
        self._mechanism = ""
        self._scram: ScramServer | None = None
        self.user: str | None = None

    def may_ask(self, api_key: int) -> bool:
        return self.user is not None or not self._users.needed or api_key in _BEFORE

    def answer(self, request: Message) -> Message | None:
        """A broker's response to an authentication request; None if it is a different request."""
        if isinstance(request, SaslHandshakeRequest):
            return self._shake(request)
        if isinstance(request, SaslAuthenticateRequest):
            return self._prove(request)
        return None

    def _shake(self, request: SaslHandshakeRequest) -> SaslHandshakeResponse:
        if request.mechanism not in MECHANISMS:
            code = ErrorCode.UNSUPPORTED_SASL_MECHANISM
            return SaslHandshakeResponse(error_code=code, mechanisms=MECHANISMS)
        self._mechanism, self._scram = request.mechanism, None
        return SaslHandshakeResponse(mechanisms=MECHANISMS)

    def _prove(self, request: SaslAuthenticateRequest) -> SaslAuthenticateResponse:
        proved = b""
        try:
            if not self._mechanism:
                code = ErrorCode.ILLEGAL_SASL_STATE
                return SaslAuthenticateResponse(error_code=code, error_message="no handshake")
            if self._mechanism == PLAIN:
                _, who, password = request.auth_bytes.decode().split("\0")
                if not self._users.fits(who, password):
                    raise ValueError("unknown user or wrong password")
                self.user = who
            else:
                self._scram = self._scram or self._new_scram()
                proved = self._scram.step(bytes(request.auth_bytes))
                if self._scram.user is not None:
                    self.user = self._scram.user
        except ValueError:
            return SaslAuthenticateResponse(
                error_code=ErrorCode.SASL_AUTHENTICATION_FAILED,
                error_message="Authentication failed: unknown user or wrong password",
            )
        return SaslAuthenticateResponse(auth_bytes=proved)

    def _new_scram(self) -> ScramServer:
        mechanism = Mechanism.of(self._mechanism)
        find = partial(self._users.find, mechanism=mechanism)
        return ScramServer(mechanism, find, secrets.token_hex())


async def delete_users(client: AsyncClient, names: Names) -> None:
    """Delete a test's users, unless the cluster does not let us manage users."""
    with suppress(PegelError):
        for user in await client.admin.describe_users():
            if names.is_own(user.name):
                await client.admin.delete_user(user.name)
