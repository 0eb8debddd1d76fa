"""Locks survive the death of the active controller, and those who wait a broker that hangs."""

from __future__ import annotations

import asyncio

import pytest

import pegel
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.ci]


async def test_a_lock_survives_its_controller_and_goes_to_the_next() -> None:
    with LocalCluster(brokers=3) as cluster:
        async with (
            pegel.AsyncClient(cluster.bootstrap) as one,
            pegel.AsyncClient(cluster.bootstrap) as two,
        ):
            first = await one.lock("x", ttl=60).acquire()
            waiting = asyncio.create_task(two.lock("x", ttl=60).acquire())
            while len((await one.state.entries("locks/x/")).entries) < 2:
                pass
            cluster.kill(cluster.active_controller())
            first.check()
            await one.state.put("a", b"1", lock=first)
            hangs = cluster.active_controller()
            cluster.restart(*(i for i in cluster.nodes if not cluster.is_running(i)))
            cluster.pause(hangs)
            await first.release()
            second = await waiting
            assert second.token > first.token
            await two.state.put("a", b"2", lock=second)
            with pytest.raises(pegel.LockError):
                await one.state.put("a", b"late", lock=first)
            cluster.resume(hangs)
            assert await one.state["a"] == b"2"
