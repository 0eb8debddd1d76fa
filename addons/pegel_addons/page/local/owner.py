"""Authentication for the page if the cluster uses SASL: for users who can read the data directory.

That contains the name and password of the cluster's first user. The page requires them from
browsers, and uses them to access the cluster. They are not verified by a broker, as perhaps none is
running.
"""

from __future__ import annotations

import asyncio
from hashlib import sha256
from pathlib import Path

from pegel.errors import PegelError
from pegel.metrics.authenticator import HttpAuthenticator, NotKnownYetError
from pegel.metrics.users_file import SecretTest
from pegel.runtime import World
from pegel.security.credentials import Credentials
from pegel_addons.page.broker.viewers import password_way
from pegel_broker.config.node_config import NodeConfig

_LOOK_INTERVAL = 1.0


class OwnerLogin:
    """The one user who may open the page. ``file`` contains the password, and can be replaced."""

    def __init__(self, user: str, file: Path) -> None:
        self._user, self._file = user, file

    def credentials(self, config: NodeConfig) -> Credentials:
        """The credentials for the brokers. Raises PegelError."""
        way = password_way(config)
        if way is None:
            raise PegelError(
                f"this page logs in with the password in {self._file}, but the brokers do not "
                "accept passwords: add SCRAM or PLAIN to sasl.enabled.mechanisms"
            )
        try:
            return way(self._user, self._password())
        except (OSError, ValueError) as error:
            raise PegelError(self._missing(error)) from None

    async def until_replaced(self) -> None:
        """Wait until the file contains a different password."""
        known = self._known()
        while True:
            await asyncio.sleep(_LOOK_INTERVAL)
            if self._known() not in {known, ""}:
                return

    def _known(self) -> str:
        try:
            return self._password()
        except (OSError, ValueError):
            return ""

    def authenticator(self, world: World) -> HttpAuthenticator:
        """Accepts only this user."""

        async def test(user: str, password: str) -> SecretTest:
            try:
                right = f"{self._user}\0{self._password()}"
            except (OSError, ValueError) as error:
                raise NotKnownYetError(self._missing(error)) from None
            said = f"{user}\0{password}"
            return SecretTest(sha256(said.encode()).digest(), sha256(right.encode()).digest())

        return HttpAuthenticator(
            world.clock.monotonic,
            world.random.randbytes(32),
            passwords=test,
            login=f"the name {self._user} and the password in {self._file} "
            f"(with curl: -u {self._user}:PASSWORD)",
        )

    def _password(self) -> str:
        """Raises OSError, or ValueError if there is no password."""
        found = self._file.read_text().strip()
        if not found:
            raise ValueError("it is empty")
        return found

    def _missing(self, error: Exception) -> str:
        reason = error.strerror if isinstance(error, OSError) else error
        return f"{self._file} must contain the password of {self._user}: {reason}"
