"""Checks the links to brokers that this one may not need until another node fails.

Controllers ping each other, and followers notice that their leader is silent. But a broker that
neither votes nor follows another one would only notice a cut link when it needs it, and
``pegel cluster health`` would call the cluster healthy until then.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence

from pegel.cluster.network.connection import CLIENT_NAME
from pegel.errors import PegelError
from pegel.protocol.messages.api_versions import ApiVersionsRequest
from pegel.protocol.schema import Message
from pegel.runtime.clock import Clock
from pegel.runtime.scheduling.ticks import next_tick
from pegel.runtime.version import NUMBER

INTERVAL = 1.0
TIMEOUT = 2.0
# In larger clusters, brokers take turns.
AT_ONCE = 16


class LinkChecks:
    """Asks other brokers regularly whether they respond.

    ``unanswered``: brokers that did not respond to the last check.
    """

    def __init__(
        self,
        ask: Callable[[int, Message, float], Awaitable[Message]],
        others: Callable[[], Iterable[int]],
        clock: Clock,
    ) -> None:
        """``others()`` returns the live brokers whose links nothing else checks."""
        self._ask = ask
        self._others = others
        self._clock = clock
        self._last = -1  # the last broker that had its turn
        self.unanswered: set[int] = set()

    async def run(self) -> None:
        while True:
            now = self._clock.monotonic()
            await asyncio.sleep(next_tick(now, INTERVAL) - now)
            await self.check()

    async def check(self) -> None:
        others = sorted(self._others())
        self.unanswered &= set(others)
        await asyncio.gather(*map(self._check, self._next(others)))

    def _next(self, others: Sequence[int]) -> Sequence[int]:
        turn = [i for i in others if i > self._last] + [i for i in others if i <= self._last]
        if turn:
            self._last = turn[:AT_ONCE][-1]
        return turn[:AT_ONCE]

    async def _check(self, broker: int) -> None:
        # Without a name, the request would fail, and count towards the alert about failed requests.
        request = ApiVersionsRequest(
            client_software_name=CLIENT_NAME, client_software_version=NUMBER
        )
        try:
            await self._ask(broker, request, TIMEOUT)
        except PegelError:
            self.unanswered.add(broker)
        else:
            self.unanswered.discard(broker)
