"""The commands that balance a cluster, with real brokers and a client that writes."""

from __future__ import annotations

import asyncio
import json
import signal
import sys
from collections.abc import Iterator

import pytest

import pegel
from dev.support.load import PATIENCE, ConfluentLoad, Load
from dev.support.processes import PATIENT
from pegel.testing import LocalCluster
from pegel_tools.balance.limit import read_limit
from tests.system.process.command import cluster_command

pytestmark = [pytest.mark.nightly, pytest.mark.process]

PARTITIONS = 9


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster(brokers=4, settings=PATIENT) as cluster:
        yield cluster


async def shares(client: pegel.AsyncClient, what: str) -> dict[int, int]:
    """The replicas, or led partitions, of each broker."""
    found = dict.fromkeys(range(1, 5), 0)
    for p in (p for topic in await client.admin.list_topics() for p in topic.partitions):
        for broker in p.replicas if what == "replicas" else [p.leader]:
            found[broker] += 1
    return found


async def test_watch_keeps_the_cluster_balanced_after_a_controller_failover_and_reports_changes(
    cluster: LocalCluster,
) -> None:
    watching = await asyncio.create_subprocess_exec(
        sys.executable,
        "-m",
        "pegel",
        "cluster",
        "balance",
        "--watch",
        "--interval",
        "0.2",
        "--bootstrap",
        cluster.bootstrap,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
    )
    assert watching.stdout is not None
    try:
        async with asyncio.timeout(PATIENCE), pegel.AsyncClient(cluster.bootstrap) as client:
            assert b"balanced" in await watching.stdout.readline()
            live = sorted(cluster.nodes)
            for topic in ("first", "second"):
                crowded = dict.fromkeys(range(6), live[:2])
                await client.admin.create_topic(topic, assignment=crowded)
                # It may first move other partitions, if it has seen a broker go or come.
                await watching.stdout.readuntil(f"{topic}-".encode())
                await watching.stdout.readuntil(b"moved ")
                await watching.stdout.readuntil(b"balanced")
                held = await shares(client, "replicas")
                assert max(held[b] for b in live) - min(held[b] for b in live) <= 1
                if topic == "first":
                    active = cluster.active_controller()
                    cluster.kill(active)
                    await asyncio.to_thread(cluster.active_controller)
                    await asyncio.to_thread(cluster.restart, active)
            watching.send_signal(signal.SIGINT)
            assert await watching.wait() == 0
            assert b"balanced" not in await watching.stdout.read(), "said once"
            for topic in ("first", "second"):  # one alone would have to be balanced again
                await client.admin.delete_topic(topic)
    finally:
        if watching.returncode is None:
            watching.kill()
            await watching.communicate()


async def test_a_new_broker_gets_its_share_and_another_is_drained_under_load() -> None:
    """All replicas are on three of four brokers; then they are balanced; then a broker is drained,
    stopped and removed.

    Our client and librdkafka write all the time, and none of their requests fail.
    """
    # Its own topic: the order of tests is random when workers take them from each other.
    with LocalCluster(brokers=4, settings=PATIENT) as cluster:
        async with pegel.AsyncClient(cluster.bootstrap) as client:
            for topic in ("t", "librdkafka"):
                assignment = {n: [1, 2, 3] for n in range(PARTITIONS)}
                await client.admin.create_topic(topic, assignment=assignment)
            async with (
                Load(client, "t", PARTITIONS) as load,
                ConfluentLoad(cluster.bootstrap, "librdkafka", PARTITIONS) as librdkafka,
            ):
                await load.more(500)
                code, out, _ = await cluster_command(cluster, "balance", "--json")
                planned = json.loads(out)
                assert code == 0
                assert all(move["reasons"] for move in planned["moves"])
                assert (await shares(client, "replicas"))[4] == 0, "a plan changes nothing"
                code, out, err = await cluster_command(cluster, "balance", "--execute")
                assert (code, err) == (0, ""), err
                for what in ("replicas", "leaders"):
                    found = (await shares(client, what)).values()
                    assert max(found) - min(found) <= 1, what
                code, out, err = await cluster_command(cluster, "balance")
                assert (code, out, err) == (0, "balanced: nothing to move\n", "")
                code, _, err = await cluster_command(cluster, "remove", "2")
                assert code == 1
                assert "pegel cluster drain 2" in err
                code, out, err = await cluster_command(cluster, "drain", "2")
                assert (code, err) == (0, ""), err
                assert (await shares(client, "replicas"))[2] == 0
                assert (await shares(client, "leaders"))[2] == 0
                code, _, err = await cluster_command(cluster, "remove", "2")
                assert code == 1
                assert "is running" in err
                await asyncio.to_thread(cluster.terminate, 2)
                while "is running" in err:  # until the controller has noticed
                    code, _, err = await cluster_command(cluster, "remove", "2")
                assert (code, err) == (0, ""), err
                code, _, err = await cluster_command(cluster, "drain", "3")
                assert code == 1
                assert (
                    "has 3 replicas (2 such topics), and only 2 live brokers would be left" in err
                )
                await load.more(500)
            assert await load.findings(client) == []
            assert min(librdkafka.sent) > 0
            assert await librdkafka.findings(client) == []
            brokers = (await client.admin.describe_cluster()).brokers
            assert [b.node_id for b in brokers] == [1, 3, 4]


async def test_a_limit_outlives_its_command_and_is_removed_after_the_moves() -> None:
    with LocalCluster(brokers=3, settings=PATIENT) as cluster:
        async with asyncio.timeout(PATIENCE), pegel.AsyncClient(cluster.bootstrap) as client:
            await client.admin.create_topic("t", assignment={0: [1, 2]})
            for _ in range(20):
                await client.send_many("t", [bytes(1000)] * 500, partition=0)
            moving = await asyncio.create_subprocess_exec(
                sys.executable,
                "-m",
                "pegel",
                "cluster",
                "drain",
                "2",
                "--limit",
                "100 kB/s",
                "--bootstrap",
                cluster.bootstrap,
                stdout=asyncio.subprocess.DEVNULL,
            )
            while not await client.admin.list_reassignments():
                await asyncio.sleep(0.01)
            moving.kill()
            await moving.wait()
            code, out, err = await cluster_command(cluster, "moves")
            assert (code, err) == (0, "")
            assert "each broker copies at most 100 kB/s" in out
            assert await client.admin.list_reassignments(), "10 MB take longer"
            code, out, err = await cluster_command(cluster, "moves", "--limit", "1GB/s")
            assert (code, err) == (0, ""), out
            while await client.admin.list_reassignments():
                await asyncio.sleep(0.1)
            while await read_limit(client.admin, 10.0) is not None:
                await asyncio.sleep(0.1)
            code, _, err = await cluster_command(cluster, "moves", "--limit", "1GB/s")
            assert code == 1
            assert "no replicas are moving" in err


async def test_moves_are_shown_and_cancelled(cluster: LocalCluster) -> None:
    code, out, err = await cluster_command(cluster, "moves")
    assert (code, out, err) == (0, "no replicas are moving\n", "")
    code, out, err = await cluster_command(cluster, "moves", "--cancel")
    assert (code, out, err) == (0, "cancelled 0 moves\n", "")
    code, _, err = await cluster_command(cluster, "elect", "nowhere")
    assert code == 1
    assert "nowhere" in err
    code, out, err = await cluster_command(cluster, "elect", "--json")
    assert (code, err) == (0, ""), err
    assert json.loads(out)["failed"] == []
