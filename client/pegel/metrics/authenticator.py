"""Authenticates the requests to an ``HttpServer``.

Supports the same three ways as Prometheus: a password (``basic_auth``), a token (``authorization``)
and a certificate (``tls_config``).
"""

from __future__ import annotations

import base64
import logging
from collections.abc import Awaitable, Callable
from hashlib import blake2b
from typing import NamedTuple, Protocol

from pegel.runtime.logging.log_events import Event, LogLimit
from pegel.security.password_hashing import HashingLimiter

_log = logging.getLogger("pegel.http")

# Seconds for which a correct password is not hashed again, and how many are cached.
REMEMBER_SECONDS = 300.0
MAX_REMEMBERED = 64
# The maximum share of one processor's time spent on hashing.
MAX_SHARE = 1 / 3
_LOGGED_NAME_LENGTH = 64
_WAYS = ("", "basic", "bearer", "certificate")


class RequestCredentials(NamedTuple):
    """A request's credentials: its Authorization header, or ``b""``, and its certificate.

    The certificate is in DER and has been verified by TLS. ``scrapes``: the request is for metrics,
    which Prometheus reads, not people. ``calls``: it is for the server's ``api``, which checks the
    user's rights itself. ``browses``: it is for the server's ``site``, which may ask other nodes.
    """

    authorization: bytes
    certificate: bytes | None
    peer: str
    scrapes: bool = False
    calls: bool = False
    browses: bool = False


class PasswordTest(Protocol):
    """A plain-text password, and what to compare it with."""

    @property
    def held_against(self) -> bytes:
        """Changes when the user's password changes or the user is deleted."""

    def run(self) -> bool:
        """May take milliseconds; can run on any thread."""


class AccessDeniedError(Exception):
    """The text is for the visitor, who gets it after ``delay`` seconds."""

    def __init__(self, status: int, text: str, delay: float = 0.0) -> None:
        super().__init__(text)
        self.status = status
        self.delay = delay


class NotKnownYetError(Exception):
    """Nobody can be authenticated at the moment; the text says why."""


Passwords = Callable[[str, str], Awaitable[PasswordTest]]
Tokens = Callable[[bytes], Awaitable[str | None]]


class HttpAuthenticator:
    """Authenticates visitors; each way is enabled by its argument.

    Attributes:
        is_required: returns whether visitors have to authenticate at present.
        successful, failed: totals since the start, for requests with credentials.
    """

    def __init__(
        self,
        now: Callable[[], float],
        key: bytes,
        *,
        passwords: Passwords | None = None,
        tokens: Tokens | None = None,
        certificates: Callable[[bytes], str] | None = None,
        may_look: Callable[[str, str], bool] = lambda _user, _address: True,
        is_required: Callable[[], bool] = lambda: True,
        failure_delay: float = 0.1,
        login: str = "a user's name and password (with curl: -u NAME:PASSWORD)",
    ) -> None:
        """``key``: random bytes for hashing cached passwords.

        ``passwords(user, password)`` may raise NotKnownYetError. ``tokens(token)`` returns the user
        or None; ``certificates(der)`` returns the user or raises ValueError.
        ``may_look(user, address)`` may raise NotKnownYetError while the server's own pages show
        nothing that needs a right. ``login``: describes to people what to enter.
        """
        self.is_required = is_required
        self.successful = 0
        self.failed = 0
        self._now, self._key, self._delay = now, key, failure_delay
        self._passwords, self._tokens, self._certificates = passwords, tokens, certificates
        self._may_look, self._login = may_look, login
        self._hashing = HashingLimiter(1, MAX_SHARE)
        self._log_limit = LogLimit(now)
        # Until when correct passwords are cached; oldest first.
        self._remembered: dict[bytes, float] = {}

    @property
    def challenges(self) -> list[str]:
        """Values for the header WWW-Authenticate."""
        ways = {"Basic": self._passwords, "Bearer": self._tokens}
        return [f'{name} realm="pegel", charset="UTF-8"' for name, way in ways.items() if way]

    async def admit(self, credentials: RequestCredentials) -> str:
        """The authenticated user.

        Raises:
            AccessDeniedError: the visitor is not authenticated or not authorized.
        """
        user = await self.check(credentials)
        self.successful += 1
        return user

    async def check(self, credentials: RequestCredentials) -> str:
        """Like ``admit``, for a visitor whose login has already been counted."""
        scheme, _, value = credentials.authorization.strip().partition(b" ")
        way = scheme.decode("latin-1").lower()
        if not way and (self._certificates is None or credentials.certificate is None):
            raise AccessDeniedError(401, f"authentication is required: {self._advice(credentials)}")
        try:
            if not way:
                assert self._certificates is not None
                assert credentials.certificate is not None
                user: str | None = self._by_certificate(credentials.certificate, credentials)
            elif way == "basic" and self._passwords is not None:
                user = await self._by_password(value.strip(), credentials)
            elif way == "bearer" and self._tokens is not None:
                user = await self._tokens(value.strip())
                if user is None:
                    raise self._refused(way, credentials, "", "unknown token")
            else:
                raise self._refused(way, credentials, "", "unsupported authentication method")
            assert user is not None
            if not credentials.calls and not self._is_allowed(user, credentials):
                raise self._refused(way, credentials, user, "no right to describe the cluster", 403)
        except NotKnownYetError as error:
            raise AccessDeniedError(503, f"nobody can authenticate yet: {error}") from None
        return user

    def _is_allowed(self, user: str, credentials: RequestCredentials) -> bool:
        try:
            return self._may_look(user, credentials.peer.rpartition(":")[0])
        except NotKnownYetError:
            if credentials.browses:
                raise
            return True  # metrics are needed most while the cluster does not come up

    def _by_certificate(self, certificate: bytes, credentials: RequestCredentials) -> str:
        assert self._certificates is not None
        try:
            return self._certificates(certificate)
        except ValueError as error:
            raise self._refused("certificate", credentials, "", str(error)) from None

    async def _by_password(self, value: bytes, credentials: RequestCredentials) -> str:
        try:
            user, colon, password = base64.b64decode(value, validate=True).decode().partition(":")
        except ValueError:
            colon = ""
        if not colon or not user or not password:
            raise self._refused("basic", credentials, "", "no user and password")
        assert self._passwords is not None
        test = await self._passwords(user, password)
        parts = (user.encode(), password.encode(), test.held_against)
        known = blake2b(b"".join(len(p).to_bytes(4) + p for p in parts), key=self._key).digest()
        now = self._now()
        if self._remembered.get(known, now) > now:
            return user
        if not await self._hashing.run(test.run):
            raise self._refused("basic", credentials, user, "unknown user or wrong password")
        self._remembered.pop(known, None)
        self._remembered[known] = self._now() + REMEMBER_SECONDS
        if len(self._remembered) > MAX_REMEMBERED:
            del self._remembered[next(iter(self._remembered))]
        return user

    def _advice(self, credentials: RequestCredentials) -> str:
        """How to authenticate, in Prometheus' terms if the request is for metrics."""
        if credentials.scrapes:
            ways = {
                "a user and a password (basic_auth of Prometheus)": self._passwords,
                "a bearer token (authorization)": self._tokens,
                "a certificate (tls_config)": self._certificates,
            }
        elif credentials.calls:
            ways = {
                f"send {self._login}": self._passwords,
                "send a bearer token": self._tokens,
                "present a certificate": self._certificates,
            }
        else:
            ways = {
                f"reload the page, and your browser asks for {self._login}": self._passwords,
                "send a bearer token": self._tokens,
                "configure a client certificate in your browser": self._certificates,
            }
        return ", or ".join(text for text, way in ways.items() if way is not None)

    def _refused(
        self, way: str, credentials: RequestCredentials, user: str, reason: str, status: int = 401
    ) -> AccessDeniedError:
        """Count a failure, and log some of them."""
        self.failed += 1
        others = self._log_limit.due((way if way in _WAYS else "", status))
        if others is not None:
            _log.warning(
                Event(
                    "visitor_refused",
                    peer=credentials.peer,
                    user=repr(user[:_LOGGED_NAME_LENGTH]),
                    way=repr(way[:_LOGGED_NAME_LENGTH]),
                    reason=reason,
                    others_before=others,
                )
            )
        if status == 403:
            return AccessDeniedError(
                status,
                f"{user} has {reason}: `pegel rights allow {user} describe --cluster` gives it",
                self._delay,
            )
        return AccessDeniedError(status, f"{reason}: {self._advice(credentials)}", self._delay)
