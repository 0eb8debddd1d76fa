"""Checks that writes go on when a host fails that `pegel cluster health` says may fail."""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from dataclasses import dataclass
from random import Random

import pegel
from pegel.errors import PegelError
from pegel_bench.chaos.hosts import HostsCluster
from pegel_bench.load.access import access
from pegel_tools.health.collecting.examination import Examination, examine

# Time for other nodes to take over from a vanished host, whose session expires after two seconds.
GOES_ON_WITHIN = 6.0
ASK_TIMEOUT = 5.0
RECOVERS_WITHIN = 30.0


@dataclass(slots=True)
class Span:
    """A period in which no record may wait longer than ``limit``; times of ``time.time``."""

    began: float
    limit: float
    what: str
    ended: float = float("inf")


def ask_health(bootstrap: str) -> Examination:
    """What `pegel cluster health` says. Raises PegelError if the cluster does not respond."""

    async def ask() -> Examination:
        async with pegel.AsyncClient(bootstrap, **access()) as client:
            return await examine(client, ASK_TIMEOUT)

    return asyncio.run(ask())


def wait_until_spared(cluster: HostsCluster, host: int) -> None:
    """Return when ``host`` may fail, or after ``RECOVERS_WITHIN`` seconds.

    After an earlier fault, a replaced disk needs a moment to get its vote back.
    """
    ends = time.monotonic() + RECOVERS_WITHIN
    while time.monotonic() < ends:
        with suppress(PegelError):
            if host in (ask_health(cluster.bootstrap).can_lose or ()):
                return
        time.sleep(0.2)


def take_at_its_word(cluster: HostsCluster, random: Random) -> Span | None:
    """Take down a host that may fail, for some seconds; returns None if none may."""
    try:
        allowed = ask_health(cluster.bootstrap).can_lose
    except PegelError:
        return None
    if not allowed:
        return None
    host = random.choice(allowed)
    span = Span(
        time.time(),
        GOES_ON_WITHIN,
        f"after the loss of host {host}, which `health` had called safe",
    )
    cluster.vanish(host)
    time.sleep(GOES_ON_WITHIN + 1)
    span.ended = time.time()
    cluster.begin(host)
    cluster.network.heal()  # a broker cannot register while its link to the controller is cut
    cluster.await_ready(host)
    return span
