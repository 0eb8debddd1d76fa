"""HTTP users from a file, with a password or token each; it is reloaded when it changes."""

from __future__ import annotations

import hmac
import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from hashlib import sha256

from pegel.runtime.threads import in_thread
from pegel.runtime.untrusted_text import decode_text
from pegel.security.password_file import parse_users
from pegel.security.tls import ReloadingValue

_log = logging.getLogger("pegel.http")

# Seconds between checks whether the file has changed.
REFRESH_INTERVAL = 5.0


@dataclass(frozen=True, slots=True)
class SecretTest:
    """The given and the correct secret, both hashed, so that the comparison reveals nothing."""

    given: bytes
    held_against: bytes

    def run(self) -> bool:
        return hmac.compare_digest(self.given, self.held_against)


class ListedUsers:
    """Users from a file with lines ``name:secret``."""

    def __init__(
        self, path: str, read: Callable[[str], bytes], now: Callable[[], float], what: str
    ) -> None:
        """``what``: the word for the secrets, password or token.

        Raises:
            ValueError: the file cannot be used.
        """

        def look() -> bytes:
            try:
                return read(path)
            except OSError as error:
                raise ValueError(f"{path} cannot be read: {error.strerror or error}") from None

        def make(data: bytes) -> Mapping[str, bytes]:
            lines = parse_users(decode_text(data, path), path, what)
            return {line.name: sha256(line.secret.encode()).digest() for line in lines}

        self._kept = ReloadingValue(look, make)
        self._now, self._looked_at = now, now()

    async def of_token(self, token: bytes) -> str | None:
        """The user with this token."""
        await self._refresh()
        given = sha256(token).digest()
        found = [name for name, kept in self._kept.made.items() if hmac.compare_digest(kept, given)]
        return found[0] if found else None

    async def password_test(self, user: str, password: str) -> SecretTest:
        await self._refresh()
        return SecretTest(sha256(password.encode()).digest(), self._kept.made.get(user, b""))

    async def _refresh(self) -> None:
        if self._now() - self._looked_at < REFRESH_INTERVAL:
            return
        self._looked_at = self._now()
        try:
            await in_thread(self._kept.refresh)
        except ValueError as error:  # perhaps only partly written yet
            _log.warning("keeping the previous list of users: %s", error)
