"""Authentication for the page if the cluster uses SASL: for the cluster's first user.

The brokers decide whether a password is right, and the page then uses it to access the cluster.
The page is also there to start dead brokers. So while none answers, the last verdict counts, and
before any verdict, the password in the data directory.
"""

from __future__ import annotations

import asyncio
import hmac
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from math import inf
from pathlib import Path

from pegel.client import AsyncClient
from pegel.errors import AuthenticationError, EncryptionError, PegelError
from pegel.metrics.authenticator import HttpAuthenticator, NotKnownYetError
from pegel.metrics.users_file import SecretTest
from pegel.runtime import World
from pegel.security.credentials import Credentials
from pegel_addons.page.broker.viewers import password_way
from pegel_broker.config.node_config import NodeConfig

# Seconds for which a verdict of the brokers counts, and for which a login waits for them.
_VERDICT_SECONDS, _LOGIN_TIMEOUT = 1.0, 2.0
_LOGINS_MAX = 4

# Says whether the brokers accept a password; None if they do not answer.
AskBrokers = Callable[[str], Awaitable[bool | None]]


class OwnerLogin:
    """The one user who may open the page. ``file`` contains that user's first password."""

    def __init__(self, user: str, file: Path) -> None:
        self._user, self._file = user, file
        self._accepted = ""  # the password that the brokers have accepted last
        self._revoked = ""  # that one or the file's, if they have refused it since
        self._accepted_at = -inf
        self._brokers_answer = True
        self._logins: dict[str, asyncio.Task[None]] = {}

    def credentials(self, config: NodeConfig, password: str = "") -> Credentials:
        """The credentials for the brokers, by default the current ones. Raises PegelError."""
        way = password_way(config)
        if way is None:
            raise PegelError(
                f"this page logs in with the password in {self._file}, but the brokers do not "
                "accept passwords: add SCRAM or PLAIN to sasl.enabled.mechanisms"
            )
        try:
            return way(self._user, password or self._password())
        except (OSError, ValueError) as error:
            raise PegelError(self._missing(error)) from None

    def authenticator(
        self, world: World, ask_brokers: AskBrokers, on_changed: Callable[[], Awaitable[None]]
    ) -> HttpAuthenticator:
        """Accepts only this user. ``on_changed`` closes the clients with the old password."""
        now = world.clock.monotonic

        async def log_in(password: str) -> None:
            is_current = self._is_current(password)
            verdict = await ask_brokers(password)
            self._brokers_answer = verdict is not None
            if verdict:
                self._accepted, self._revoked, self._accepted_at = password, "", now()
                if not is_current:
                    await on_changed()
            elif verdict is not None and self._is_current(password):
                self._revoked = password

        async def test(user: str, password: str) -> SecretTest:
            is_current = self._is_current(password)
            is_fresh = is_current and now() < self._accepted_at + _VERDICT_SECONDS
            if user == self._user and not is_fresh and "\0" not in password:
                login = self._login_with(password, log_in, is_current=is_current)
                if login is not None and (self._brokers_answer or not is_current):
                    await asyncio.wait({login})
            try:
                self._password()
            except (OSError, ValueError) as error:
                raise NotKnownYetError(self._missing(error)) from None
            is_right = user == self._user and self._is_current(password)
            return SecretTest(b"right", b"right" if is_right and password != self._revoked else b"")

        return HttpAuthenticator(
            now,
            world.random.randbytes(32),
            passwords=test,
            login=f"the name {self._user} and its password, at first the one in {self._file} "
            f"(with curl: -u {self._user}:PASSWORD)",
        )

    def _login_with(
        self,
        password: str,
        log_in: Callable[[str], Coroutine[None, None, None]],
        *,
        is_current: bool,
    ) -> asyncio.Task[None] | None:
        """Return the running login with this password; None if there are too many guesses."""
        if password not in self._logins and (is_current or len(self._logins) < _LOGINS_MAX):
            task = self._logins[password] = asyncio.create_task(log_in(password), name="login")
            task.add_done_callback(lambda _task: self._logins.pop(password))
        return self._logins.get(password)

    def _is_current(self, password: str) -> bool:
        with suppress(OSError, ValueError):
            return hmac.compare_digest(password.encode(), self._password().encode())
        return False

    def _password(self) -> str:
        """Raises OSError, or ValueError if there is no password."""
        found = self._accepted or self._file.read_text().strip()
        if not found:
            raise ValueError("it is empty")
        return found

    def _missing(self, error: Exception) -> str:
        reason = error.strerror if isinstance(error, OSError) else error
        return f"{self._file} must contain the password of {self._user}: {reason}"


async def is_accepted(open_client: Callable[[], AsyncClient]) -> bool | None:
    """Whether the brokers let this client log in; None if they do not answer."""
    try:
        async with open_client() as client:
            await client.admin.describe_cluster(timeout=_LOGIN_TIMEOUT)
    except PegelError as error:
        is_wrong = isinstance(error, AuthenticationError) and not isinstance(error, EncryptionError)
        return False if is_wrong else None
    return True
