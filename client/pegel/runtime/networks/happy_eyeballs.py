"""Connects to a host name with several addresses ("Happy Eyeballs", RFC 8305)."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Coroutine, Sequence
from contextvars import ContextVar
from itertools import chain, zip_longest
from typing import NamedTuple, Protocol, TypeVar

# Seconds after which the next address is tried as well, as RFC 8305 recommends.
ATTEMPT_DELAY = 0.25
# How many of a name's addresses the current task tries last. An address may accept connections and
# never respond, which only the protocol above can tell. That protocol then tries again with a
# higher number.
SKIPPED_ADDRESSES = ContextVar("skipped_addresses", default=0)


class Address(NamedTuple):
    """A result of ``getaddrinfo``: socket family and address."""

    family: int
    place: tuple[str | int, ...] | tuple[int, bytes]


class Connected(Protocol):
    """A connected socket, as far as needed here."""

    def close(self) -> None: ...


S = TypeVar("S", bound=Connected)


def in_turn(addresses: Sequence[Address]) -> list[Address]:
    """Alternate between the families: if one of them does not work, the other is tried second."""
    addresses = list(dict.fromkeys(addresses))
    first = [a for a in addresses if a.family == addresses[0].family]
    others = [a for a in addresses if a.family != addresses[0].family]
    return [a for a in chain(*zip_longest(first, others)) if a is not None]


async def first_to_connect(
    addresses: Sequence[Address],
    attempt: Callable[[Address], Coroutine[None, None, S]],
    delay: float = ATTEMPT_DELAY,
) -> S:
    """The first successful connection; each address gets a head start of ``delay`` seconds.

    Raises:
        ConnectionRefusedError: all addresses refuse. OSError: none can be reached, with the
            reasons.
    """
    left = deque(addresses)
    left.rotate(-SKIPPED_ADDRESSES.get())
    running: dict[asyncio.Task[S], None] = {}
    errors: list[OSError] = []
    try:
        while left or running:
            if left:
                running[asyncio.create_task(attempt(left.popleft()))] = None
            done, _ = await asyncio.wait(
                running, timeout=delay if left else None, return_when=asyncio.FIRST_COMPLETED
            )
            for task in [task for task in running if task in done]:
                del running[task]
                error = task.exception()
                if error is None:
                    return task.result()
                if not isinstance(error, OSError):
                    raise error
                errors.append(error)
    finally:
        for task in running:
            task.add_done_callback(_drop)
            task.cancel()
    if all(isinstance(error, ConnectionRefusedError) for error in errors):
        raise errors[0]
    raise OSError("; ".join(dict.fromkeys(str(error) for error in errors)))


def _drop(task: asyncio.Task[S]) -> None:
    """Close a connection that succeeded at the same moment as another."""
    if not task.cancelled() and task.exception() is None:
        task.result().close()
