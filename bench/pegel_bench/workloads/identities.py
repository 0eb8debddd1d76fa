"""Many transactional ids: of producers that write nothing, and taken over by other coordinators."""

from __future__ import annotations

import asyncio
import time
import uuid
from collections.abc import Iterator

import pegel
from pegel.errors import PegelError
from pegel.testing import ClusterError
from pegel_bench.load.encryption import authority
from pegel_bench.systems.targets import Target

_AT_ONCE = 32
_TAKEN_OVER_WITHIN = 120.0


def make_identities(target: Target, count: int) -> None:
    """Raises PegelError."""
    asyncio.run(_make(target.bootstrap, count))


async def _make(bootstrap: str, count: int) -> None:
    run = uuid.uuid4().hex[:12]
    names = (f"pegel-bench-{run}-{number}" for number in range(count))
    async with pegel.AsyncClient(bootstrap, tls=authority()) as client:
        await asyncio.gather(*(_use_ids(client, names) for _ in range(_AT_ONCE)))


async def _use_ids(client: pegel.AsyncClient, names: Iterator[str]) -> None:
    for name in names:
        async with client.producer(transactional_id=name):
            pass


def seconds_taken_over(target: Target, count: int) -> float:
    """Seconds from stopping one broker until the others have taken over all transactional ids.

    Raises:
        ClusterError: they do not, or the broker does not come back.
    """
    cluster = target.cluster
    assert cluster is not None
    node = min(cluster.nodes)
    others = ",".join(one.client for one in cluster.nodes.values() if one.node_id != node)
    began = time.monotonic()
    cluster.terminate(node)
    with pegel.Client(others, tls=authority()) as client:
        for known in _known(client):
            seconds = time.monotonic() - began
            if known >= count:
                break
            if seconds > _TAKEN_OVER_WITHIN:
                raise ClusterError(f"{known:,} of {count:,} transactional ids after {seconds:g} s")
    cluster.restart(node)
    return seconds


def _known(client: pegel.Client) -> Iterator[int]:
    while True:
        try:
            yield len(client.admin.list_transactions())
        except PegelError:  # a coordinator is still loading, or a broker is gone
            yield 0
        time.sleep(0.01)
