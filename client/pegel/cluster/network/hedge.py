"""Hedged requests: asks further brokers while one is slow, and takes the first response."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Coroutine, Sequence
from typing import TypeVar

from pegel.cluster.cancelled_tasks import cancelled_request
from pegel.cluster.network.pool import Endpoint
from pegel.errors import (
    AuthenticationError,
    ConnectionFailedError,
    EncryptionError,
    PegelError,
    UnsupportedVersionError,
    hides_refusal,
    is_shut_out,
)
from pegel.runtime.scheduling.timeouts import retrieve

T = TypeVar("T")

# When a broker has not responded for this long, the next one is asked as well.
_HEDGE = 0.15


async def ask_hedged(
    candidates: Sequence[Endpoint], ask: Callable[[Endpoint], Coroutine[None, None, T]]
) -> T:
    """The first response; while a broker is slow, others are asked as well.

    Only for requests without effects, which might otherwise happen twice. A broker that failed is
    asked again while others do not respond: it may recover before they do.

    Raises:
        ConnectionFailedError: no broker responds. AuthenticationError: as soon as one returns it.
        EncryptionError: for one address, and no other has responded; it may be a wrong one.
        UnsupportedVersionError: all of them are too old or too new.
    """
    left = deque(candidates)
    running: dict[asyncio.Task[T], Endpoint] = {}  # in the order of asking
    failed: dict[Endpoint, bool] = {}  # and whether a retry may succeed
    last_error: BaseException | None = None
    untrusted: EncryptionError | None = None
    shut_out = too_old = True
    try:
        while True:
            if left:
                endpoint = left.popleft()
                running[asyncio.create_task(ask(endpoint))] = endpoint
            elif not running:
                if untrusted is not None:
                    raise untrusted
                if too_old and last_error is not None:
                    raise last_error
                tried = ", ".join(str(e) for e in candidates[:5])
                attempts = f"tried {tried}; last error: {last_error}"
                nobody = ConnectionFailedError(f"no broker answers; {attempts}")
                nobody.shut_out, nobody._attempts = shut_out, attempts
                raise nobody
            silent = any(endpoint not in failed for endpoint in running.values())
            done, _ = await asyncio.wait(
                running,
                timeout=_HEDGE if left or (failed and silent) else None,
                return_when=asyncio.FIRST_COMPLETED,
            )
            for task in [task for task in running if task in done]:
                endpoint = running.pop(task)
                error = cancelled_request() if task.cancelled() else task.exception()
                if error is None:
                    return task.result()
                if isinstance(error, EncryptionError):
                    untrusted = untrusted or error
                elif isinstance(error, AuthenticationError):
                    raise error  # all brokers have the same users, so the others would agree
                failed[endpoint] = not isinstance(error, PegelError) or error.retriable
                if not hides_refusal(error, last_error):
                    last_error = error
                shut_out &= is_shut_out(error)
                too_old &= isinstance(error, UnsupportedVersionError)
            if not done and not left:
                asked = running.values()
                left.extend(e for e, again in failed.items() if again and e not in asked)
    finally:
        for task in running:
            task.add_done_callback(retrieve)  # a ClosedError if the client is being closed
            task.cancel()
