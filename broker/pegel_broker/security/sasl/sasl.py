"""The SASL mechanisms of a broker: PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512 (KIP-43, KIP-84).

All of them use the same SCRAM credentials from the metadata; passwords themselves are not stored.
Pure: messages in, messages out. Work that takes milliseconds is returned as a ``PasswordCheck``,
which the shell runs off the event loop.
"""

from __future__ import annotations

import hmac
import secrets
from collections.abc import Callable
from dataclasses import dataclass, field
from hashlib import sha256
from math import inf

from pegel.security.credentials import PasswordCredentials
from pegel.security.scram import (
    MIN_ITERATIONS,
    SALT_BYTES,
    Keys,
    Mechanism,
    derive_keys,
    is_password,
    salt_password,
)
from pegel.security.scram_exchange import ScramError, ScramServer, Verifier, WrongProofError
from pegel_broker.config.principal import BROKER_USER
from pegel_controller.metadata.image import MetadataImage, ScramCredential

PLAIN = "PLAIN"
# With which brokers authenticate to each other: SCRAM-SHA-256 under another name, for a single
# user.
BROKER_MECHANISM = "PEGEL-BROKER"
# Our own messages have less than 1 KiB; unauthenticated clients may not send much more.
MAX_TOKEN_BYTES = 4096


class AuthenticationFailedError(Exception):
    """A client is not who it claims to be.

    The text is for the client; ``user`` and ``reason`` are for the log.
    """

    def __init__(self, message: str, user: str, reason: str) -> None:
        super().__init__(message)
        self.user = user
        self.reason = reason


class BrokerCredentials(PasswordCredentials):
    """The credentials with which a broker authenticates to others that require it."""

    __slots__ = ()
    mechanism = BROKER_MECHANISM
    scram = "SCRAM-SHA-256"
    optional = True

    @classmethod
    def of(cls, image: MetadataImage) -> BrokerCredentials | None:
        """None if the cluster has no secret because authentication is not enabled."""
        secret = image.inter_broker_secret
        if not secret:
            return None
        # While there are two secrets, the user name says which one is used.
        user = user_for_secret(secret) if image.secret_renewal.other else BROKER_USER
        return cls(user, secret.hex())


def user_for_secret(secret: bytes) -> str:
    """The user name for one of several secrets."""
    return f"{BROKER_USER}-{sha256(b'name' + secret).hexdigest()[:16]}"


class Users:
    """The users in the current metadata.

    An unknown user gets a credential that no password matches. It is always the same, and looks
    like a real user's with default settings, so that the response does not reveal whether the user
    exists.
    """

    def __init__(
        self, image: Callable[[], MetadataImage], wall_ms: Callable[[], float] = lambda: inf
    ) -> None:
        self._image = image
        self._wall_ms = wall_ms
        self._brokers: dict[bytes, ScramCredential] = {}  # by secret, the latest two

    def find(self, user: str, mechanism: Mechanism) -> ScramCredential:
        own = self._image().credentials.get(user, {})
        return own.get(mechanism) or self._nobody(user, mechanism)

    def any_of(self, user: str) -> ScramCredential:
        """A credential to check a plain-text password with; any mechanism will do."""
        own = self._image().credentials.get(user, {})
        if not own:
            return self._nobody(user, max(Mechanism))
        return own[max(own)]

    def broker(self, name: str = BROKER_USER) -> ScramCredential | None:
        """The credential of another broker with this user name; None if there is no such secret."""
        for secret in self._secrets():
            if name in (BROKER_USER, user_for_secret(secret)):
                return self._of_broker(secret)
        return None

    def still_counts(self, mechanism: str, user: str, proved: bytes) -> bool:
        """Whether a client that has ``proved`` this stored key could still log in with it."""
        if mechanism == BROKER_MECHANISM:
            return any(self._of_broker(secret).stored_key == proved for secret in self._secrets())
        kept = self.any_of(user) if mechanism == PLAIN else self.find(user, Mechanism.of(mechanism))
        return kept.stored_key == proved

    def _secrets(self) -> list[bytes]:
        """The valid secrets, starting with the one that brokers use."""
        image = self._image()
        renewal = image.secret_renewal
        found = [image.inter_broker_secret]
        if self._wall_ms() < renewal.until_ms:
            found.append(renewal.other)
        return [secret for secret in found if secret]

    def _of_broker(self, secret: bytes) -> ScramCredential:
        found = self._brokers.get(secret)
        if found is None:
            mechanism = Mechanism.SCRAM_SHA_256
            salt = sha256(b"salt" + secret).digest()
            keys = derive_keys(
                mechanism, salt_password(mechanism, secret.hex(), salt, MIN_ITERATIONS)
            )
            found = ScramCredential(mechanism, MIN_ITERATIONS, salt, keys.stored, keys.server)
            while len(self._brokers) > 1:
                del self._brokers[next(iter(self._brokers))]
            self._brokers[secret] = found
        return found

    def _nobody(self, user: str, mechanism: Mechanism) -> ScramCredential:
        def made_up(purpose: bytes) -> bytes:
            image = self._image()
            secret = image.secret_renewal.first or image.inter_broker_secret
            return hmac.digest(secret, purpose + user.encode(), mechanism.hash_name)

        salt = made_up(b"salt")[:SALT_BYTES]
        return ScramCredential(
            mechanism, MIN_ITERATIONS, salt, made_up(b"stored"), made_up(b"server")
        )


@dataclass(frozen=True, slots=True)
class PasswordCheck:
    """A plain-text password and the credential to check it with.

    ``run`` takes milliseconds and can run on any thread.
    """

    user: str
    password: str = field(repr=False)
    credential: ScramCredential

    @property
    def held_against(self) -> bytes:
        return self.credential.salt + self.credential.stored_key

    def run(self) -> bool:
        kept = self.credential
        return is_password(
            Mechanism(kept.mechanism),
            self.password,
            salt=kept.salt,
            iterations=kept.iterations,
            stored_key=kept.stored_key,
        )


class PlainConversation:
    """RFC 4616: one message, ``[authzid] NUL user NUL password``."""

    def __init__(self, users: Users) -> None:
        self._users = users
        self.user: str | None = None
        self.proved = b""  # the stored key that the password fits

    def step(self, token: bytes) -> PasswordCheck:
        """Raises AuthenticationFailedError."""
        try:
            authorization, user, password = token.decode().split("\0")
        except ValueError:  # includes invalid UTF-8
            raise AuthenticationFailedError(
                "Authentication failed: PLAIN takes an authorization id, a user and a password",
                "",
                "no PLAIN token",
            ) from None
        if not user or not password:
            raise AuthenticationFailedError(
                "Authentication failed: give both a user and a password", user, "nothing given"
            )
        if authorization not in ("", user):
            raise AuthenticationFailedError(
                "Authentication failed: leave the authorization id out, or give the user's own "
                "name",
                user,
                "another authorization id",
            )
        return PasswordCheck(user, password, self._users.any_of(user))

    def on_checked(self, check: PasswordCheck, fits: bool) -> bytes:
        """Raises AuthenticationFailedError."""
        if not fits:
            raise AuthenticationFailedError(
                # Kafka's text, because Materialize searches for it.
                "Authentication failed: Invalid username or password",
                check.user,
                "unknown user or wrong password",
            )
        self.user, self.proved = check.user, check.credential.stored_key
        return b""


class ScramConversation:
    """RFC 5802: two messages; the password itself is not sent."""

    def __init__(self, users: Users, name: str) -> None:
        self._users = users
        self._name = name
        self._mechanism = (
            Mechanism.SCRAM_SHA_256 if name == BROKER_MECHANISM else Mechanism.of(name)
        )
        self._server = ScramServer(self._mechanism, self._find, secrets.token_hex())
        self.proved = b""  # the stored key of the password or secret

    @property
    def user(self) -> str | None:
        return self._server.user

    def _find(self, user: str) -> Verifier | None:
        kept: ScramCredential | None
        if self._name == BROKER_MECHANISM:
            kept = self._users.broker(user)
        else:
            kept = self._users.find(user, self._mechanism)
        if kept is None:
            return None
        self.proved = kept.stored_key
        return Verifier(kept.salt, kept.iterations, Keys(kept.stored_key, kept.server_key))

    def step(self, token: bytes) -> bytes:
        """Raises AuthenticationFailedError."""
        try:
            return self._server.step(token)
        except WrongProofError as error:
            told, reason = f"{self._name} does not accept this user and password", str(error)
        except ScramError as error:
            told = reason = str(error)
        raise AuthenticationFailedError(
            f"Authentication failed: {told}", self._server.claimed, reason
        )


Conversation = PlainConversation | ScramConversation


def new_conversation(users: Users, mechanism: str) -> Conversation:
    return PlainConversation(users) if mechanism == PLAIN else ScramConversation(users, mechanism)
