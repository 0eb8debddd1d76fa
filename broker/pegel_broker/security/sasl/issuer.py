"""The keys of a token issuer: refreshed in the background, and kept if it is unavailable."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable
from math import inf

from pegel.runtime.clock import Clock
from pegel.runtime.networks.web import WebError
from pegel.runtime.processes.threads import in_thread
from pegel.runtime.scheduling.timeouts import shielded, time_limit
from pegel.security.revocation import load_settled
from pegel_broker.security.sasl.tokens import (
    IssuerKey,
    KeySetError,
    NoKeysError,
    TokenRules,
    UnknownKeyError,
    VerifiedToken,
    prove,
    read_key_set,
)

_log = logging.getLogger("pegel.broker")

# Seconds that a log-in waits for keys, and the minimum between requests because of an unknown key:
# made-up key ids must not cause more requests.
KEYS_TIMEOUT = 5.0
UNKNOWN_KEY_INTERVAL = 10.0


class Issuer:
    """Verifies tokens with the current keys of one issuer.

    ``load`` returns the key set as bytes; it blocks. Times in seconds.
    """

    def __init__(
        self,
        place: str,
        load: Callable[[], bytes],
        rules: TokenRules,
        clock: Clock,
        *,
        refresh: float,
        retry: float,
        retry_max: float,
    ) -> None:
        self.rules = rules
        self._place, self._load, self._clock = place, load, clock
        self.refresh, self.retry, self.retry_max = refresh, retry, retry_max
        self._keys: tuple[IssuerKey, ...] = ()
        self._began_at = -inf
        self._loading: asyncio.Task[str] | None = None

    async def run(self) -> None:
        """Refresh the keys regularly."""
        pause, said = self.retry, ""
        while True:
            problem = await self._renewed()
            if problem and problem != said:
                kept = "keeping the previous keys" if self._keys else "no token can be checked"
                _log.warning("%s: %s: %s", kept, self._place, problem)
            if said and not problem:
                _log.info("%s provides keys again", self._place)
            said = problem
            await asyncio.sleep(pause if problem else self.refresh)
            pause = min(2 * pause, self.retry_max) if problem else self.retry

    async def prove(self, token: str) -> VerifiedToken:
        """Verify a token.

        Raises:
            TokenRefusedError: the token is not accepted.
        """
        try:
            return self._proven(token)
        except UnknownKeyError:
            is_loading = self._loading is not None and not self._loading.done()
            lately = self._clock.monotonic() - self._began_at < UNKNOWN_KEY_INTERVAL
            if lately and not is_loading:
                raise
        with contextlib.suppress(TimeoutError):
            async with time_limit(KEYS_TIMEOUT):
                await self._renewed()
        return self._proven(token)

    def _proven(self, token: str) -> VerifiedToken:
        return prove(token, self._keys, self.rules, self._clock.wall_ms() / 1000)

    async def _renewed(self) -> str:
        """Refresh the keys; returns the problem, or "". Concurrent callers share the result."""
        if self._loading is None or self._loading.done():
            self._began_at = self._clock.monotonic()
            self._loading = asyncio.create_task(self._fetch(), name="keys of tokens")
        return await shielded(self._loading)

    async def _fetch(self) -> str:
        def load() -> tuple[IssuerKey, ...]:
            return read_key_set(self._load())

        is_file = self._place.startswith("file:")
        try:
            self._keys = await (load_settled(load) if is_file and self._keys else in_thread(load))
        except OSError as error:
            return error.strerror or str(error)
        except WebError as error:
            return str(error)
        except KeySetError as error:
            # A server's malformed response may be a proxy's error page, which withdraws nothing.
            if is_file or isinstance(error, NoKeysError):
                self._keys = ()
            return str(error)
        return ""
