"""A node whose disk fails exits, but is scraped once more before that."""

from __future__ import annotations

import asyncio
import contextlib
import json
import signal
import urllib.error
import urllib.request

import pytest

import pegel
from dev.support.processes import WAIT
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.ci]
OFFLINE = 'pegel_log_dir_offline{dir="'


def _page(cluster: LocalCluster, path: str) -> tuple[int, str]:
    url = f"http://{cluster.nodes[1].http}{path}"
    try:
        with urllib.request.urlopen(url, timeout=WAIT) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def _is_healthy(cluster: LocalCluster) -> bool:
    try:
        return _page(cluster, "/healthz")[0] == 200
    except OSError:  # it has exited
        return False


def _fail_the_disk(cluster: LocalCluster) -> None:
    """The device disappears: its files no longer exist. Returns when the node has noticed."""
    logs = cluster.nodes[1].data_dir / "log"
    logs.rename(logs.with_name("gone"))

    async def write() -> None:
        async with (
            pegel.AsyncClient(cluster.bootstrap) as client,
            client.producer(delivery_timeout=2) as producer,
        ):
            await producer.send("t", b"x" * 1000)

    while _is_healthy(cluster):  # on a busy machine a write may time out before it is sent
        with contextlib.suppress(pegel.PegelError):
            asyncio.run(write())


async def _create(cluster: LocalCluster) -> None:
    async with pegel.AsyncClient(cluster.bootstrap) as client:
        await client.create_topic("t", partitions=1, replication=1)


def test_the_last_scrape_of_a_node_shows_that_its_disk_has_failed() -> None:
    with LocalCluster(brokers=1) as cluster:
        asyncio.run(_create(cluster))
        before = _page(cluster, "/metrics")[1]
        assert f'{OFFLINE}{cluster.nodes[1].data_dir}/log"}} 0.0' in before
        assert f'{OFFLINE}{cluster.nodes[1].data_dir}/raft"}} 0.0' in before
        _fail_the_disk(cluster)
        status, health = _page(cluster, "/healthz")
        assert status == 503
        # Which file is the first to fail is random.
        reason = json.loads(health)["reason"]
        which = "raft" if "the metadata log failed" in reason else "log"
        last = _page(cluster, "/metrics")[1]
        assert f'{OFFLINE}{cluster.nodes[1].data_dir}/{which}"}} 1.0' in last
        assert "pegel_controller_active" not in last
        wait_until(lambda: not cluster.is_running(1), "its end")


@pytest.mark.parametrize("scraped", [False, True])
def test_a_node_waits_for_a_last_scrape_only_if_it_was_scraped_and_not_when_stopped(
    scraped: bool,
) -> None:
    with LocalCluster(brokers=1) as cluster:
        asyncio.run(_create(cluster))
        if scraped:
            _page(cluster, "/metrics")
        _fail_the_disk(cluster)
        if scraped:
            assert _page(cluster, "/healthz")[0] == 503
            cluster._signal(1, signal.SIGTERM)
        wait_until(lambda: not cluster.is_running(1), "its end")
