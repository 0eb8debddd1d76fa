"""SASL/OAUTHBEARER (RFC 7628, KIP-255): a single message with a token."""

from __future__ import annotations

import re
from dataclasses import dataclass, field

from pegel_broker.security.sasl.sasl import AuthenticationFailedError
from pegel_broker.security.sasl.tokens import VerifiedToken

OAUTHBEARER = "OAUTHBEARER"
# Tokens of identity providers that include a list of groups have a few kilobytes.
MAX_MESSAGE_BYTES = 64 * 1024
_MESSAGE = re.compile(
    # Names contain no commas: so there is only one way to match a message, and invalid ones fail
    # fast.
    rb"n,(?:a=(?P<user>(?:[\x01-+\x2d-<>-\x7f]|=2C|=3D)*))?,\x01"
    rb"(?P<pairs>(?:[A-Za-z]+=[\x21-\x7e \t\r\n]*\x01)*)\x01"
)
_BEARER = re.compile(rb"bearer +([-_.~+/=A-Za-z0-9]+)", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class BearerToken:
    """A token that must be verified with its issuer's keys."""

    text: str = field(repr=False)


class BearerConversation:
    """The server's side of OAUTHBEARER. Ignores extensions in the message, like Apache Kafka."""

    def __init__(self) -> None:
        self.user: str | None = None
        self._asked_for = ""

    def step(self, message: bytes) -> BearerToken:
        """Raises AuthenticationFailedError."""
        found = _MESSAGE.fullmatch(message)
        pairs = dict(
            pair.split(b"=", 1) for pair in (found["pairs"].split(b"\x01")[:-1] if found else ())
        )
        bearer = _BEARER.fullmatch(pairs.get(b"auth", b""))
        if found is None or bearer is None:
            raise AuthenticationFailedError(
                "Authentication failed: the message contains no bearer token",
                "",
                "no message with a bearer token",
            )
        asked = (found["user"] or b"").decode("ascii")
        self._asked_for = asked.replace("=2C", ",").replace("=3D", "=")
        return BearerToken(bearer[1].decode("ascii"))

    def on_proven(self, proven: VerifiedToken) -> bytes:
        """Raises AuthenticationFailedError."""
        if self._asked_for not in ("", proven.user):
            raise AuthenticationFailedError(
                "Authentication failed: leave the authorization id out, or give the token's user",
                proven.user,
                "another authorization id",
            )
        self.user = proven.user
        return b""
