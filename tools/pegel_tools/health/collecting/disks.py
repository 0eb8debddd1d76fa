"""Asks a broker about its disks, and tells a disk that hangs from a broker that is busy."""

from __future__ import annotations

import asyncio
from enum import Enum, auto
from typing import NamedTuple

from pegel.admin.types import ConfigResourceType, LogDir
from pegel.client import AsyncClient
from pegel.errors import AuthorizationError, PegelError, RequestTimeoutError
from pegel.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pegel.runtime.scheduling.timeouts import retrieve
from pegel_tools.health.collecting.optional_apis import if_supported

# A disk is to blame if it takes this many times as long as a response that needs no disk.
_BUSY = 4
# After a time-out, the second attempt gets this share of the time.
_SECOND_CHANCE = 1 / 3
# Seconds between the requests that show whether a broker runs while its disk is asked.
_PING_INTERVAL = 0.02


class DiskState(Enum):
    """``UNKNOWN``: there was no response, but the broker or the network may be the cause."""

    WORKING = auto()
    SLOW = auto()
    STUCK = auto()
    UNKNOWN = auto()


class Disks(NamedTuple):
    """``log_dirs`` is None if the broker has not described them. ``why`` explains UNKNOWN."""

    state: DiskState
    log_dirs: list[LogDir] | None = None
    why: str = ""


async def probe_disks(client: AsyncClient, broker: int, timeout: float, slow: float) -> Disks:
    """Ask how much room the disks have. A response after ``slow`` seconds is late.

    One late response is no proof, and neither are many of a broker that is busy. A disk is blamed
    only if its broker answers another request promptly between two that are late, and for the
    part of the second wait in which the broker and this process were running. A process that is
    short of processor time runs in bursts, so it can be prompt at one moment and late at the next.
    """
    try:
        first, took = await _ask_disks(client, broker, timeout)
        if first is not None and took < slow:
            return Disks(DiskState.WORKING, first)
        round_trip = await _time_without_disk(client, broker, timeout)
        excused = _BUSY * round_trip
        if first is not None and took < excused:
            return Disks(DiskState.WORKING, first)
        wait = timeout * _SECOND_CHANCE if first is None else timeout
        second, took, paused = await _ask_disks_and_ping(client, broker, wait, timeout, round_trip)
    except AuthorizationError:
        raise
    except PegelError as error:
        return Disks(DiskState.UNKNOWN, why=str(error))
    if first is None and second is None:
        if excused < wait and paused < wait / 2:
            return Disks(DiskState.STUCK)
        return Disks(DiskState.UNKNOWN, why=f"broker {broker} did not respond in time")
    is_slow = took - paused >= max(slow, excused, paused)
    return Disks(DiskState.SLOW if is_slow else DiskState.WORKING, second or first)


async def _ask_disks(
    client: AsyncClient, broker: int, timeout: float
) -> tuple[list[LogDir] | None, float]:
    """Return the log directories, or None after a time-out, and the seconds that have passed."""
    now = asyncio.get_running_loop().time
    began = now()
    try:
        asking = client.admin.describe_log_dirs(brokers=[broker], timeout=timeout)
        return await if_supported(asking, []), now() - began
    except RequestTimeoutError:
        return None, timeout


async def _ask_disks_and_ping(
    client: AsyncClient, broker: int, wait: float, timeout: float, round_trip: float
) -> tuple[list[LogDir] | None, float, float]:
    """Like ``_ask_disks``, and also return the seconds by which pings were late meanwhile."""
    now = asyncio.get_running_loop().time
    await _ping(client, broker, timeout)  # opens the connection
    rounds: list[float] = []
    asking = asyncio.create_task(_ask_disks(client, broker, wait))
    asking.add_done_callback(retrieve)
    try:
        while not asking.done():
            began = now()
            await _ping(client, broker, timeout)
            await asyncio.wait([asking], timeout=_PING_INTERVAL)
            rounds.append(now() - began)
    finally:
        asking.cancel()
    usual = round_trip + _PING_INTERVAL
    return *asking.result(), sum(max(0.0, seconds - usual) for seconds in rounds)


async def _ping(client: AsyncClient, broker: int, timeout: float) -> None:
    """Use a connection of its own, because responses keep their order. Raises PegelError."""
    cluster = client._cluster
    if (endpoint := cluster.metadata.view.brokers.get(broker)) is None:
        raise PegelError(f"broker {broker} is no longer live")
    request = ApiVersionsRequest()
    await cluster.pool.ask(
        endpoint, request, ApiVersionsResponse, purpose="ping", timeout=timeout, max_version=0
    )


async def _time_without_disk(client: AsyncClient, broker: int, timeout: float) -> float:
    """Time a request that needs no disk. Raises PegelError."""
    admin, now = client.admin, asyncio.get_running_loop().time

    async def ask() -> None:
        if await if_supported(admin.levels(broker, timeout=timeout), None) is None:  # not Pegel
            await admin.describe_config(ConfigResourceType.BROKER, str(broker), timeout=timeout)

    await ask()  # A time-out is followed by a new connection, whose handshake must not count.
    began = now()
    await ask()
    return now() - began
