"""Nodes are added to a running cluster as brokers and voters, with the commands and real
processes."""

from __future__ import annotations

import asyncio
import json
import re
import shutil
import sys
from contextlib import chdir
from pathlib import Path

import pytest

import pegel
from dev.support.load import Load, ThreadedLoad
from dev.support.processes import WAIT, create, view
from pegel.runtime.networks.free_ports import Ports
from pegel.testing import LocalCluster
from pegel_deploy.local_cluster.layout import BOTH, load
from tests.system.process.command import cluster_command
from tests.tools.cli import harness

pytestmark = [pytest.mark.process, pytest.mark.ci]


async def added(cluster: LocalCluster, *options: str) -> asyncio.subprocess.Process:
    return await asyncio.create_subprocess_exec(
        sys.executable,
        "-m",
        "pegel",
        "cluster",
        "add",
        "--data-dir",
        str(cluster.data_dir),
        "--json",
        *options,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
    )


async def line(stream: asyncio.StreamReader | None) -> str:
    assert stream is not None
    async with asyncio.timeout(WAIT):
        return (await stream.readline()).decode()


async def end(process: asyncio.subprocess.Process) -> None:
    if process.returncode is None:
        process.terminate()
    await process.communicate()


@pytest.mark.nightly
async def test_a_new_node_is_a_broker_at_once_and_votes_on_request() -> None:
    with LocalCluster(brokers=3) as cluster:
        process = await added(cluster, "--controller")
        try:
            hint = await line(process.stderr)
            assert "pegel cluster quorum add 4@" in hint
            assert json.loads(await line(process.stdout))["id"] == 4
            async with pegel.AsyncClient(cluster.bootstrap) as client:
                await client.admin.create_topic("t", partitions=3, replication=3)
                async with Load(client, "t", 3) as load:
                    await load.more(100)
                    code, out, err = await cluster_command(
                        cluster, "quorum", "add", hint.split()[-1]
                    )
                    assert (code, out, err) == (0, "controller 4 has a vote\n", "")
                    found = await client.admin.describe_quorum()
                    assert sorted(v.node_id for v in found.voters) == [1, 2, 3, 4]
                    assert all(v.log_end_offset > 0 and v.address for v in found.voters)
                    code, _, err = await cluster_command(cluster, "quorum", "remove", "9")
                    assert code == 1
                    assert "voters are 1, 2, 3, 4" in err
                    leader = found.leader_id
                    code, out, err = await cluster_command(cluster, "quorum", "remove", str(leader))
                    assert (code, err) == (0, ""), err
                    await load.more(100)
                    found = await client.admin.describe_quorum()
                    assert leader not in [v.node_id for v in found.voters]
                    async with asyncio.timeout(WAIT):  # it is one once it follows the next leader
                        while leader not in [o.node_id for o in found.observers]:
                            await asyncio.sleep(0.05)
                            found = await client.admin.describe_quorum()
                assert await load.findings(client) == []
        finally:
            await end(process)


def test_a_node_added_as_a_voter_is_listed_until_it_votes(tmp_path: Path) -> None:
    with LocalCluster(brokers=1, data_dir=tmp_path / "pegel-data") as cluster, chdir(tmp_path):
        layout = load(cluster.data_dir)
        assert layout is not None
        with Ports() as ports:
            assert layout.add(BOTH, ports) == 2
        layout.save(cluster.data_dir)
        (cluster.data_dir / "node-2").mkdir()
        (cluster.data_dir / "node-2" / "server.properties").touch()
        code, out, err = asyncio.run(cluster_command(cluster, "quorum"))
    address = f"2@127.0.0.1:{layout.nodes[2].controller}"
    assert (code, err) == (0, "")
    assert out.endswith(f"give node 2 its vote with: pegel cluster quorum add {address}\n")


@pytest.mark.nightly
def test_an_added_arbiter_belongs_to_the_restarted_cluster(tmp_path) -> None:  # type: ignore[no-untyped-def]
    async def grow(cluster: LocalCluster) -> None:
        process = await added(cluster, "--arbiter")
        try:
            hint = await line(process.stderr)
            code, _, err = await cluster_command(cluster, "quorum", "add", hint.split()[-1])
            assert (code, err) == (0, ""), err
            assert json.loads(await line(process.stdout))["client"] is None
        finally:
            await end(process)

    with LocalCluster(brokers=2, data_dir=tmp_path) as cluster:
        asyncio.run(grow(cluster))
    with LocalCluster(brokers=2, arbiters=1, data_dir=tmp_path) as cluster:
        cluster.active_controller()
        assert view(cluster, 3)["controller"]["voters"] == [1, 2, 3]
        cluster.kill(1)
        assert cluster.active_controller() in {2, 3}


def test_without_a_majority_of_controllers_the_missing_ones_are_reported(tmp_path: Path) -> None:
    """The remaining brokers keep old metadata, in which the dead ones count as live."""

    async def main(cluster: LocalCluster) -> None:
        _, out, err = await cluster_command(cluster, "describe", "--json")
        assert (json.loads(out)["may_be_outdated"], err) == (False, "")
        cluster.kill(2)
        cluster.kill(3)
        code = 0
        while not code:  # the leader needs a moment to notice
            code, _, err = await cluster_command(cluster, "quorum")
        assert re.search(r"controllers 2 \(\S+\) and 3 \(\S+\) do not answer, and 2 of 3", err)
        code, out, err = await cluster_command(cluster, "describe", "--json")
        assert code == 0
        assert json.loads(out)["may_be_outdated"]
        assert "no active controller, so this may be out of date" in err
        assert "may be out of date" in (await harness.pegel(cluster, "topics", "list"))[2]
        code, out, _ = await cluster_command(cluster, "health", "--json")
        assert code == 2
        problems = json.loads(out)["problems"]  # more may result from the first
        problem = next(each for each in problems if "no controller leads" in each["text"])
        files = [f"pegel server --config pegel-data/node-{i}/server.properties" for i in (2, 3)]
        assert problem["command"] == " and, in another terminal, ".join(files)

    with LocalCluster(brokers=3, data_dir=tmp_path / "pegel-data") as cluster, chdir(tmp_path):
        asyncio.run(main(cluster))


@pytest.mark.nightly
def test_one_controller_continues_if_the_others_lost_their_disks(tmp_path: Path) -> None:
    data_dir = tmp_path / "pegel-data"
    files = {i: str(data_dir / f"node-{i}" / "server.properties") for i in (1, 2, 3)}

    async def recover(node: int, *options: str) -> tuple[int, str]:
        process = await asyncio.create_subprocess_exec(
            sys.executable,
            "-m",
            "pegel",
            "cluster",
            "quorum",
            "recover",
            "--config",
            files[node],
            *options,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
        )
        out, _ = await process.communicate()
        return process.returncode or 0, out.decode()

    async def give_votes_back(cluster: LocalCluster) -> None:
        assert cluster.active_controller() == 1
        layout = load(data_dir)
        assert layout is not None
        for node in (2, 3):
            address = f"{node}@127.0.0.1:{layout.nodes[node].controller}"
            assert (await cluster_command(cluster, "quorum", "add", address))[0] == 0
        assert view(cluster, 1)["controller"]["voters"] == [1, 2, 3]

    with LocalCluster(brokers=3, data_dir=data_dir) as cluster:
        create(cluster, "t")
        with ThreadedLoad(cluster.bootstrap, "t") as writer:
            writer.more(100)
        code, out = asyncio.run(recover(1))
        assert (code, "stop it first" in out) == (1, True), out
    for node in (2, 3):
        shutil.rmtree(data_dir / f"node-{node}" / "raft")
    code, out = asyncio.run(recover(2))
    assert (code, "has no metadata log" in out) == (1, True), out
    code, out = asyncio.run(recover(1))
    assert (code, "its voters are 1, 2, 3" in out) == (0, True), out
    code, out = asyncio.run(recover(1, "--execute"))
    assert (code, "node 1 is the only voter now" in out) == (0, True), out
    with LocalCluster(brokers=3, data_dir=data_dir) as cluster:
        asyncio.run(give_votes_back(cluster))
        writer.assert_nothing_lost(cluster.bootstrap)
