"""The commands and metrics around a lost broker and a new replication factor, under load."""

import asyncio
import json
import os
import re
import sys
import urllib.request

import pytest

import pegel
from dev.support.load import PATIENCE, Load, numbered
from dev.support.processes import PATIENT
from pegel.testing import LocalCluster
from tests.system.process.command import pegel_command

pytestmark = [pytest.mark.process, pytest.mark.ci]

PARTITIONS = 4


async def command(cluster, line):
    code, out, err = await asyncio.to_thread(pegel_command, cluster, *line.split())
    return code, out + err


async def says(cluster, line, pattern):
    async with asyncio.timeout(PATIENCE):
        while not re.search(pattern, said := (await command(cluster, line))[1]):
            await asyncio.sleep(0.1)
    return said


def metric(cluster, name):
    """The sum over all series of all running nodes."""
    total = 0.0
    for node in cluster.nodes.values():
        if cluster.is_running(node.node_id):
            with urllib.request.urlopen(f"http://{node.http}/metrics", timeout=PATIENCE) as page:
                values = re.findall(rf"^pegel_{name}(?:{{.*}})? (\S+)$", page.read().decode(), re.M)
            total += sum(map(float, values))
    return total


async def filled(client, replicas):
    """Return a load for a new topic with 3 MB in each partition."""
    await client.create_topic("t", partitions=PARTITIONS, replication=replicas)
    load = Load(client, "t", PARTITIONS)
    for partition in range(PARTITIONS):
        earlier = [numbered(partition, -n).ljust(10_000) for n in range(1, 301)]
        for at in range(0, len(earlier), 20):
            await client.send_many("t", earlier[at : at + 20], partition=partition)
        for value in earlier:
            load.expect(value, partition)
    return load


async def start(cluster, line):
    return await asyncio.create_subprocess_exec(
        *[sys.executable, "-m", "pegel", *line.split()],
        env=os.environ | {"PEGEL_BOOTSTRAP": cluster.bootstrap},
        stdout=asyncio.subprocess.DEVNULL,
        stderr=asyncio.subprocess.PIPE,
    )


@pytest.mark.parametrize("victim", ["receiver", "source"])
async def test_one_replica_becomes_three_although_a_broker_dies(victim):
    with LocalCluster(brokers=3, observers=2, settings=PATIENT) as cluster:
        async with pegel.AsyncClient(cluster.bootstrap) as client:
            load = await filled(client, replicas=1)
            partitions = (await client.admin.describe_topic("t")).partitions
            sources = {p.leader for p in partitions}
            dead = min(sources if victim == "source" else cluster.nodes.keys() - sources)
            async with load, asyncio.timeout(PATIENCE):
                altering = await start(cluster, "topics alter t --replication 3 --limit 1kB/s")
                while len(await client.admin.list_reassignments()) < PARTITIONS:
                    await asyncio.sleep(0.05)
                await load.more(200)
                cluster.kill(dead)
                while f"waiting for broker {dead}".encode() not in await altering.stderr.readline():
                    assert altering.returncode is None
                assert (await command(cluster, "cluster moves --no-limit"))[0] == 0
                if victim == "source":
                    await asyncio.to_thread(cluster.restart, dead)
                else:
                    code, said = await command(cluster, f"cluster drain {dead}")
                    assert code == 0, said
                _, err = await altering.communicate()
                assert altering.returncode == 0, err
                await load.more(200)
                for p in (await client.admin.describe_topic("t")).partitions:
                    assert len(p.replicas) == 3
                await says(cluster, "topics describe --under-replicated", "no partition is")
                code, said = await command(cluster, "topics alter t --replication 2")
                assert (code, said.count("each partition has 2 replicas")) == (0, 1), said
                await load.more(200)
            assert await load.findings(client) == []


async def test_a_lost_broker_is_followed_from_its_countdown_to_its_removal():
    with LocalCluster(brokers=1, observers=2, settings=PATIENT) as cluster:
        async with pegel.AsyncClient(cluster.bootstrap) as client:
            await filled(client, replicas=2)
            held = sum(3 in p.replicas for p in (await client.admin.describe_topic("t")).partitions)
        cluster.kill(3)
        countdown = rf"its {held} replicas will be rebuilt on other brokers in \d+ min"
        for line in "cluster health", "explain t", "cluster balance":
            said = await says(cluster, line, countdown)
            assert said.count("pegel cluster drain 3") == 1
            assert "balanced" not in said
        assert 0 < metric(cluster, "controller_rebuild_countdown_seconds") <= 600
        assert metric(cluster, "controller_replicas_to_rebuild") == held
        _, said = await command(cluster, "topics describe --under-replicated --json")
        assert len(json.loads(said)["partitions"]) == held
        assert "active controller: node 1" in (await command(cluster, "cluster describe"))[1]

        draining = await start(cluster, "cluster drain 3 --limit 1kB/s")
        await says(cluster, "cluster health", f"being rebuilt on other brokers: {held} to go")
        assert metric(cluster, "controller_reassignments") == held
        assert metric(cluster, "controller_partition_reassigning") == held
        assert 0 < metric(cluster, "reassignment_remaining_bytes") < held * 3_100_000
        assert (await command(cluster, "cluster moves --no-limit"))[0] == 0
        await draining.communicate()
        assert draining.returncode == 0

        await says(cluster, "cluster health", "no replicas left(.|\n)*pegel cluster remove 3")
        assert metric(cluster, "controller_reassignments_finished_total") == held
        assert (await command(cluster, "cluster remove 3"))[0] == 0
        await says(cluster, "cluster health", "^healthy")
