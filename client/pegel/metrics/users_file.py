"""HTTP users from a file, with a password or token each; it is reloaded when it changes."""

from __future__ import annotations

import asyncio
import hmac
import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from hashlib import sha256

from pegel.runtime.processes.threads import in_thread
from pegel.security.password_file import parse_users
from pegel.security.revocation import load_settled, remaining_lines
from pegel.text.untrusted_text import decode_text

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
        self._path, self._read, self._what = path, read, what
        self._digests = self._load()
        self._now, self._looked_at = now, now()
        self._refreshing = asyncio.Lock()
        self._problem = ""  # why the file was invalid when it was last read

    def _load(self) -> Mapping[str, bytes]:
        path = self._path
        try:
            data = self._read(path)
        except OSError as error:
            raise ValueError(f"{path} cannot be read: {error.strerror or error}") from None
        lines = parse_users(decode_text(data, path), path, self._what)
        return {line.name: _digest(line.secret) for line in lines}

    async def of_token(self, token: bytes) -> str | None:
        """The user with this token."""
        await self._refresh()
        given = sha256(token).digest()
        found = [name for name, kept in self._digests.items() if hmac.compare_digest(kept, given)]
        return found[0] if found else None

    async def password_test(self, user: str, password: str) -> SecretTest:
        await self._refresh()
        return SecretTest(_digest(password), self._digests.get(user, b""))

    async def _refresh(self) -> None:
        """Other requests wait meanwhile: the list may be hours old if nobody has asked."""
        async with self._refreshing:
            if self._now() - self._looked_at < REFRESH_INTERVAL:
                return
            try:
                loading = in_thread(self._load) if self._problem else load_settled(self._load)
                self._digests, self._problem = await loading, ""
            except ValueError as error:
                await self._keep_remaining(str(error))
            self._looked_at = self._now()

    async def _keep_remaining(self, problem: str) -> None:
        lines = await in_thread(remaining_lines, self._read, self._path)
        if lines is not None:
            parts = (line.partition(":") for line in lines)
            listed = {(name, _digest(secret)) for name, _, secret in parts}
            self._digests = dict(entry for entry in self._digests.items() if entry in listed)
        if problem != self._problem:
            _log.warning("%s; of its earlier users, %d can log in", problem, len(self._digests))
        self._problem = problem


def _digest(secret: str) -> bytes:
    return sha256(secret.encode()).digest()
