"""The credentials with which a client authenticates (SASL)."""

from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import ClassVar

from pegel.errors import AuthenticationError, NoTokenError, PegelError
from pegel.runtime.processes.threads import in_thread


class Credentials:
    """Base class of credentials; use one of the subclasses. Secrets are never printed."""

    __slots__ = ()

    # The SASL mechanism name.
    mechanism: ClassVar[str] = ""
    # Continue without authentication if the broker does not require it.
    optional: ClassVar[bool] = False


@dataclass(frozen=True, slots=True)
class PasswordCredentials(Credentials):
    """A user name and a password.

    Raises:
        ValueError: either is empty, or contains a character that cannot be sent.
    """

    user: str
    password: str = field(repr=False)

    # The SCRAM mechanism; "" if the password is sent as it is.
    scram: ClassVar[str] = ""

    def __post_init__(self) -> None:
        if not self.mechanism:
            raise TypeError("use Plain, Scram256 or Scram512")
        for name, value in (("user", self.user), ("password", self.password)):
            if not value or "\0" in value:
                raise ValueError(f"the {name} is empty, or contains a NUL character")

    def __str__(self) -> str:
        return f"user {self.user!r} ({self.mechanism})"


class Plain(PasswordCredentials):
    """SASL/PLAIN: sends the password as it is."""

    __slots__ = ()
    mechanism = "PLAIN"


class Scram256(PasswordCredentials):
    """SASL/SCRAM-SHA-256: client and broker prove to each other that they know the password.

    The password itself is not sent.
    """

    __slots__ = ()
    mechanism = scram = "SCRAM-SHA-256"


class Scram512(PasswordCredentials):
    """SASL/SCRAM-SHA-512; otherwise like ``Scram256``."""

    __slots__ = ()
    mechanism = scram = "SCRAM-SHA-512"


MECHANISMS: tuple[type[PasswordCredentials], ...] = (Scram512, Scram256, Plain)

TokenSource = Callable[[], str | Awaitable[str]]


class OAuthBearer(Credentials):
    """SASL/OAUTHBEARER: a token from an identity provider (OAuth 2).

    ::

        pegel.OAuthBearer(my_function)                           # returns a token; may be async
        pegel.OAuthBearer(pegel.ClientCredentials("https://login.example/token", "billing", "…"))

    The function is called for each log-in, even if the last token has not expired. It runs on a
    thread, so it may block. The token is sent as it is.
    """

    __slots__ = ("_source",)
    mechanism = "OAUTHBEARER"

    def __init__(self, token: TokenSource | str) -> None:
        """Take a function that returns tokens, or a string as the client's only token."""
        if not callable(token) and not isinstance(token, str):
            raise TypeError(
                f"expected a token, or a function that returns one, not {type(token).__name__}"
            )
        self._source = token

    def __repr__(self) -> str:
        return "OAuthBearer(…)"

    def __str__(self) -> str:
        return "a bearer token (OAUTHBEARER)"

    async def token(self) -> str:
        """A token to log in with now.

        Raises:
            AuthenticationError: the function does not return a token.
            NoTokenError: no token is available at the moment.
        """
        source = self._source
        if isinstance(source, str):
            found: object = source
        else:
            try:
                found = await in_thread(source)
                if inspect.isawaitable(found):
                    found = await found
            except PegelError:
                raise
            except OSError as error:
                raise NoTokenError(f"no token to log in with: {error}") from error
            except Exception as error:
                raise AuthenticationError(
                    f"no token to log in with: the function that returns it failed: {error!r}"
                ) from error
        text = found.strip() if isinstance(found, str) else ""
        if not text or not text.isascii() or not text.isprintable() or " " in text:
            raise AuthenticationError(
                "no token to log in with: it must be a string without spaces, such as the "
                "access_token of an identity server"
            )
        return text
