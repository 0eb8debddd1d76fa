"""Opens a connection although its address may lead to a dead broker.

A name can have several addresses, and a load balancer or a Kubernetes Service chooses a broker for
each connection. So when one attempt fails, the next may well succeed.

- If an attempt meets silence, the next one begins after a pause that grows, as in Kafka's clients
  (KIP-601). Here the earlier attempts go on, so that a slow or distant broker is not given up.
- If a new client's attempt fails at once, it is repeated for a moment only, because a wrong address
  has to be reported quickly.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from functools import partial

from pegel.cluster.network.connection import Connection
from pegel.errors import ConnectionFailedError, PegelError
from pegel.runtime import Clock
from pegel.runtime.networks.happy_eyeballs import SKIPPED_ADDRESSES

# Seconds of silence before the second attempt, and the factor for each further pause. Six attempts
# begin within 10 seconds, which is the default time-out of connections and of commands.
_PAUSE_FIRST, _GROWTH = 1.0, 1.25
# For how many seconds a new client repeats an attempt that fails, and the pause in between.
_REPEAT_FOR, _REPEAT_PAUSE = 0.2, 0.05

# Gets its time-out in seconds, and a function to call when a broker has responded.
Attempt = Callable[[float, Callable[[], None]], Coroutine[None, None, Connection]]


async def first_to_answer(
    attempt: Attempt, clock: Clock, *, timeout: float, usual: float, is_bootstrap: bool
) -> Connection:
    """Begin attempts until a broker responds to one, and return that attempt's connection.

    Only that attempt goes on to authenticate. A passing failure of a later attempt does not count,
    because a broker that limits its connections may still respond to the first.

    Args:
        usual: the seconds that the latest response took. Further attempts would only add to the
            load of a broker that is known to be slow, so they begin later then.
        is_bootstrap: the client has not reached any broker yet, so any broker will do.

    Raises:
        PegelError: the error of the first attempt, of the one that got a response, or of any that
            cannot be retried.
    """
    deadline = clock.monotonic() + timeout
    repeat_until = clock.monotonic() + (_REPEAT_FOR if is_bootstrap else 0.0)
    attempts: list[asyncio.Task[Connection]] = []
    chosen: asyncio.Future[int] = asyncio.get_running_loop().create_future()

    def choose(number: int) -> None:
        if not chosen.done():
            chosen.set_result(number)

    async def connect(number: int, seconds: float) -> Connection:
        while True:
            try:
                return await attempt(seconds, partial(choose, number))
            except ConnectionFailedError as error:
                if error.shut_out or clock.monotonic() + _REPEAT_PAUSE > repeat_until:
                    raise
            await asyncio.sleep(_REPEAT_PAUSE)

    async def run(number: int, seconds: float) -> Connection:
        SKIPPED_ADDRESSES.set(number)
        is_decisive = True
        try:
            return await connect(number, seconds)
        except PegelError as error:
            is_decisive = not number or not error.retriable
            raise
        finally:
            if is_decisive:
                choose(number)

    winner, pause = None, max(_PAUSE_FIRST, min(2 * usual, timeout / 2))
    try:
        while not chosen.done():
            left = deadline - clock.monotonic() if attempts else timeout
            if not attempts or left > _PAUSE_FIRST:
                attempts.append(asyncio.create_task(run(len(attempts), left)))
            await asyncio.wait([chosen], timeout=pause)
            pause *= _GROWTH
        winner = attempts[chosen.result()]
    finally:
        for task in attempts:
            if task is not winner:
                _abandon(task)
    try:
        return await winner
    except asyncio.CancelledError:
        _abandon(winner)
        raise


def _abandon(attempt: asyncio.Task[Connection]) -> None:
    attempt.add_done_callback(_close)
    attempt.cancel()


def _close(attempt: asyncio.Task[Connection]) -> None:
    """Close a connection that was opened just before its attempt was cancelled."""
    if not attempt.cancelled() and attempt.exception() is None:
        attempt.result().close()
