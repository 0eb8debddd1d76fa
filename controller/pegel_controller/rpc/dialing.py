"""How a node connects to another: a timeout begins another attempt, but ends no earlier one.

Silence has two causes that look the same. If packets were lost, TCP resends them only after a pause
that may be as long as the cut was, while a new connection works at once. If either node is only
slow, a new connection is slower still, and its handshake adds to the load. So every link between
nodes lets both possibilities race. A late response or handshake starts a new attempt, the old work
goes on, and whichever succeeds first is used.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from pegel.runtime.networks.network import Listener, Network, P
from pegel.text.plurals import span

C = TypeVar("C")

# Seconds until the next attempt if the peer's host has not answered. TCP sends a lost first packet
# again only after a second, so after a repair, a new attempt succeeds sooner.
UNREACHED_PAUSE = 0.5
# The same if the host has accepted the connection. Each further attempt costs the peer a handshake.
REACHED_PAUSE = 1.5
# A peer that has been paused answers old and new connections together. So a late response still
# counts as the first if it arrives within this many seconds after an attempt has ended.
TIE = 0.05
# Seconds after which the peer counts as gone.
GIVE_UP_AFTER = 10.0


class NoAnswerError(TimeoutError):
    """No attempt has succeeded so far. ``is_reached``: the host accepts connections."""

    def __init__(self, seconds: float, *, is_reached: bool) -> None:
        what = "no handshake" if is_reached else "no connection"
        super().__init__(f"{what} within {span(seconds)}")
        self.is_reached = is_reached


class _WatchedNetwork:
    """The network of one attempt, which notes when the peer's host accepts the connection."""

    def __init__(self, network: Network) -> None:
        self.is_reached = False
        self._network = network

    async def listen(
        self, factory: Callable[[], asyncio.BaseProtocol], host: str, port: int
    ) -> Listener:
        return await self._network.listen(factory, host, port)

    async def connect(
        self, factory: Callable[[], P], host: str, port: int
    ) -> tuple[asyncio.Transport, P]:
        def on_reached() -> P:
            self.is_reached = True
            return factory()

        return await self._network.connect(on_reached, host, port)


async def dial(
    network: Network,
    attempt: Callable[[Network], Coroutine[Any, Any, C]],
    discard: Callable[[C], None],
    *,
    unless: asyncio.Future[Any] | None = None,
    on_late: Callable[[NoAnswerError], None] = lambda _error: None,
) -> C | None:
    """Begin attempts until one of them ends, and return its connection.

    Args:
        attempt: connects through the given network, and completes the handshake.
        discard: closes a connection that is not needed.
        unless: the late response on an existing connection. If it comes first, the result is None.
        on_late: called whenever another attempt begins.

    Raises:
        NoAnswerError: nothing has happened for ``GIVE_UP_AFTER`` seconds.
        Exception: the error of the first attempt to fail.
    """
    attempts: list[asyncio.Task[C]] = []
    winner: asyncio.Task[C] | None = None
    waited = 0.0

    async def is_decided_within(seconds: float) -> bool:
        nonlocal waited
        waited += seconds
        racing: list[asyncio.Future[Any]] = [*attempts] if unless is None else [*attempts, unless]
        done, _ = await asyncio.wait(racing, timeout=seconds, return_when=asyncio.FIRST_COMPLETED)
        return bool(done)

    try:
        while True:
            watched = _WatchedNetwork(network)
            attempts.append(asyncio.create_task(attempt(watched), name="dial"))
            if await is_decided_within(UNREACHED_PAUSE):
                break
            if watched.is_reached and await is_decided_within(REACHED_PAUSE - UNREACHED_PAUSE):
                break
            if waited >= GIVE_UP_AFTER:
                raise NoAnswerError(waited, is_reached=watched.is_reached)
            on_late(NoAnswerError(waited, is_reached=watched.is_reached))
            # The first attempt is kept in case the host is far away, or its name resolves slowly.
            if not watched.is_reached and len(attempts) > 1:
                _abandon(attempts.pop(), discard)
        if unless is not None and (unless.done() or (await asyncio.wait([unless], timeout=TIE))[0]):
            return None
        winner = min(filter(asyncio.Task.done, attempts), key=lambda task: bool(task.exception()))
        return winner.result()
    finally:
        for task in attempts:
            if task is not winner:
                _abandon(task, discard)
        # The traceback of an attempt's error leads here, which would form a reference cycle.
        attempts.clear()
        winner = None


def _abandon(attempt: asyncio.Task[C], discard: Callable[[C], None]) -> None:
    def discard_result(ended: asyncio.Task[C]) -> None:
        if not ended.cancelled() and ended.exception() is None:
            discard(ended.result())

    attempt.add_done_callback(discard_result)
    attempt.cancel()
