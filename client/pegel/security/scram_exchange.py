"""The four messages of a SCRAM login (RFC 5802), for both ends. Pure.

Names and passwords are used as their UTF-8 bytes, as in Apache Kafka and librdkafka. SCRAM
libraries apply SASLprep instead, which changes some passwords and refuses others, and they refuse
Kafka's extensions, whose names are longer than the RFC's single letter.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import re
from collections.abc import Callable
from typing import NamedTuple

from pegel.security.scram import (
    MIN_ITERATIONS,
    Keys,
    Mechanism,
    client_key,
    derive_keys,
    salt_password,
)

# A client refuses to hash more often than this for a broker. That already takes seconds.
_CLIENT_ITERATIONS_MAX = 10_000_000

_NAME = r"(?:[^\0,=]|=2C|=3D)+"
_NONCE = r"[\x21-\x2b\x2d-\x7e]+"
_BASE64 = r"(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{3}=|[A-Za-z0-9+/]{2}==)?"
# Unknown extensions are ignored, except for ``m``, which the RFC reserves for mandatory ones.
_EXTENSIONS = r"(?:,(?!m=)[A-Za-z]+=[^\0,]+)*"
# ``y`` says that the client could use channel binding. Kafka's mechanisms have none.
_CLIENT_FIRST = re.compile(
    rf"(?P<header>(?P<flag>[ny]),(?:a=(?P<acts_as>{_NAME}))?,)"
    rf"(?P<bare>n=(?P<user>{_NAME}),r=(?P<nonce>{_NONCE})(?P<extensions>{_EXTENSIONS}))"
)
_SERVER_FIRST = re.compile(
    rf"r=(?P<nonce>{_NONCE}),s=(?P<salt>{_BASE64}),i=(?P<iterations>[0-9]{{1,10}}){_EXTENSIONS}"
)
_CLIENT_FINAL = re.compile(
    rf"(?P<signed>c=(?P<header>{_BASE64}),r=(?P<nonce>{_NONCE}){_EXTENSIONS}),p=(?P<proof>{_BASE64})"
)
_SERVER_FINAL = re.compile(rf"v=(?P<signature>{_BASE64}){_EXTENSIONS}")


class ScramError(ValueError):
    """The login has failed. The text gives the reason, and nothing from the messages."""


class WrongProofError(ScramError):
    """The messages are well-formed, but the user is unknown or the password is wrong."""

    def __init__(self) -> None:
        super().__init__("unknown user or wrong password")


class Verifier(NamedTuple):
    """What a server needs to check a password."""

    salt: bytes
    iterations: int
    keys: Keys


class ScramClient:
    """The client's end of one login. ``nonce``: random printable ASCII without commas."""

    def __init__(self, mechanism: Mechanism, user: str, password: str, nonce: str) -> None:
        self._mechanism, self._password, self._nonce = mechanism, password, nonce
        self._bare = f"n={user.replace('=', '=3D').replace(',', '=2C')},r={nonce}"
        self._server_signature = b""

    def first(self) -> str:
        return f"n,,{self._bare}"

    def final(self, server_first: str) -> str:
        """Return the proof. Takes milliseconds, as ``salt_password`` does. Raises ScramError."""
        found = _parse(_SERVER_FIRST, server_first, "the broker's first message")
        nonce, iterations = found["nonce"], int(found["iterations"])
        if not nonce.startswith(self._nonce) or nonce == self._nonce:
            raise ScramError("the broker's nonce does not continue the client's")
        if not MIN_ITERATIONS <= iterations <= _CLIENT_ITERATIONS_MAX:
            raise ScramError(
                f"the broker asks for {iterations} iterations, not for {MIN_ITERATIONS} to "
                f"{_CLIENT_ITERATIONS_MAX}"
            )
        mechanism, salt = self._mechanism, base64.b64decode(found["salt"])
        salted = salt_password(mechanism, self._password, salt, iterations)
        keys = derive_keys(mechanism, salted)
        signed = f"c={_base64(b'n,,')},r={nonce}"
        transcript = f"{self._bare},{server_first},{signed}"
        self._server_signature = _sign(mechanism, keys.server, transcript)
        proof = _xor(client_key(mechanism, salted), _sign(mechanism, keys.stored, transcript))
        return f"{signed},p={_base64(proof)}"

    def verify(self, server_final: str) -> None:
        """Check that the broker knows the credential too. Raises ScramError."""
        assert self._server_signature
        found = _parse(_SERVER_FINAL, server_final, "the broker's last message")
        if not hmac.compare_digest(base64.b64decode(found["signature"]), self._server_signature):
            raise ScramError("the broker's signature is wrong")


class _Challenge(NamedTuple):
    client_first: re.Match[str]
    server_first: str
    verifier: Verifier


class ScramServer:
    """The server's end of one login.

    Attributes:
        claimed: the user's name, once the client has given it.
        user: the same name, once the client has proved it.
    """

    def __init__(
        self, mechanism: Mechanism, find: Callable[[str], Verifier | None], nonce: str
    ) -> None:
        """``find`` looks a user up. ``nonce``: random printable ASCII without commas."""
        self._mechanism, self._find, self._nonce = mechanism, find, nonce
        self._challenge: _Challenge | None = None
        self.claimed = ""
        self.user: str | None = None

    def step(self, message: bytes) -> bytes:
        """Answer the client's next message. Raises ScramError."""
        try:
            text = message.decode()
        except UnicodeDecodeError:
            raise ScramError("the message is not UTF-8") from None
        if self._challenge is None:
            self._challenge = self._on_first(text)
            return self._challenge.server_first.encode()
        return self._on_final(text, self._challenge).encode()

    def _on_first(self, text: str) -> _Challenge:
        first = _parse(_CLIENT_FIRST, text, "the first message")
        self.claimed = first["user"].replace("=2C", ",").replace("=3D", "=")
        if first["acts_as"] not in (None, first["user"]):
            raise ScramError("the authorization id differs from the user's name")
        if "tokenauth=true" in first["extensions"].lower().split(","):
            raise ScramError("delegation tokens are not supported")
        verifier = self._find(self.claimed)
        if verifier is None:
            raise WrongProofError
        answer = f"r={first['nonce']}{self._nonce},s={_base64(verifier.salt)}"
        return _Challenge(first, f"{answer},i={verifier.iterations}", verifier)

    def _on_final(self, text: str, challenge: _Challenge) -> str:
        mechanism, first, keys = self._mechanism, challenge.client_first, challenge.verifier.keys
        final = _parse(_CLIENT_FINAL, text, "the last message")
        # Kafka lets a client leave the authorization id out here. It is the user's own name anyway.
        headers = (first["header"].encode(), f"{first['flag']},,".encode())
        if base64.b64decode(final["header"]) not in headers:
            raise ScramError("the last message has another header than the first")
        # librdkafka before 2.6.1 puts its own nonce in front of the whole nonce once more. That
        # form includes this login's server nonce too, so it cannot be replayed either.
        nonce = first["nonce"] + self._nonce
        if final["nonce"] not in (nonce, first["nonce"] + nonce):
            raise ScramError("the last message has another nonce than the challenge")
        transcript = f"{first['bare']},{challenge.server_first},{final['signed']}"
        signature = _sign(mechanism, keys.stored, transcript)
        proof = base64.b64decode(final["proof"])
        if len(proof) != len(signature):
            raise WrongProofError
        stored_key = hashlib.new(mechanism.hash_name, _xor(proof, signature)).digest()
        if not hmac.compare_digest(stored_key, keys.stored):
            raise WrongProofError
        self.user = self.claimed
        return f"v={_base64(_sign(mechanism, keys.server, transcript))}"


def _parse(pattern: re.Pattern[str], text: str, what: str) -> re.Match[str]:
    found = pattern.fullmatch(text)
    if found is None:
        raise ScramError(f"{what} is not valid SCRAM, or asks for an unsupported feature")
    return found


def _sign(mechanism: Mechanism, key: bytes, transcript: str) -> bytes:
    return hmac.digest(key, transcript.encode(), mechanism.hash_name)


def _xor(left: bytes, right: bytes) -> bytes:
    return bytes(a ^ b for a, b in zip(left, right, strict=True))


def _base64(data: bytes) -> str:
    return base64.b64encode(data).decode()
