"""Directories of earlier releases are upgraded node by node while a client writes.

The old release comes from this repository's history; without that, the test is skipped.
"""

from __future__ import annotations

import asyncio
import io
import json
import os
import subprocess
import sys
import tarfile
from contextlib import ExitStack
from pathlib import Path

import pytest

import pegel
from dev.support.load import PATIENCE, Load
from dev.support.node import RawClient
from pegel.protocol.messages.state_transaction import (
    StateOperation,
    StateTransactionRequest,
    StateTransactionResponse,
)
from pegel.protocol.shared_state import OperationKind
from pegel.runtime.free_ports import Ports
from pegel_bench.chaos.releases import RELEASES, SERVER

pytestmark = [pytest.mark.process, pytest.mark.long]

ROOT = Path(__file__).parents[3]
PACKAGES = ("client", "controller", "broker")


def _sources(release: str, folder: Path) -> Path:
    """The packages of this commit."""
    command = ["git", "-C", str(ROOT), "archive", release, *PACKAGES]
    try:
        archive = subprocess.run(command, capture_output=True, check=True).stdout
    except (OSError, subprocess.CalledProcessError) as error:
        pytest.skip(f"this is no checkout with the history of {release}: {error}")
    with tarfile.open(fileobj=io.BytesIO(archive)) as packed:
        packed.extractall(folder, filter="data")
    return folder


class Nodes:
    """Three nodes, each a broker and a controller, each with one of the releases."""

    def __init__(self, folder: Path, ports: Ports) -> None:
        self.folder = folder
        found = ports.find(6)
        self.clients = dict(enumerate(found[:3], 1))
        self.controllers = ",".join(f"{n}@127.0.0.1:{p}" for n, p in enumerate(found[3:], 1))
        self.running: dict[int, subprocess.Popen[str]] = {}

    @property
    def bootstrap(self) -> str:
        return ",".join(f"127.0.0.1:{port}" for port in self.clients.values())

    def start(self, n: int, sources: Path) -> None:
        paths = os.pathsep.join(str(sources / package) for package in PACKAGES)
        command = [
            sys.executable,
            "-c",
            SERVER,
            "--node-id",
            str(n),
            "--data-dir",
            str(self.folder / str(n)),
            "--listen",
            f"127.0.0.1:{self.clients[n]}",
            "--controllers",
            self.controllers,
            "--json",
            "--until-eof",
            "--log-file",
            str(self.folder / f"{n}.log"),
        ]
        self.running[n] = subprocess.Popen(
            command,
            executable=sys.executable,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env=os.environ | {"PYTHONPATH": paths},
        )

    def ready(self, n: int) -> None:
        output = self.running[n].stdout
        assert output is not None
        line = output.readline()
        assert line, (self.folder / f"{n}.log").read_text()[-2000:]
        assert json.loads(line)["id"] == n

    def stop(self, n: int) -> None:
        process = self.running.pop(n)
        process.terminate()
        process.communicate(timeout=PATIENCE)

    def close(self) -> None:
        for n in list(self.running):
            self.stop(n)


async def roll(nodes: Nodes, sources: Path, load: Load) -> None:
    """Upgrades one node after another, while clients write."""
    for n in nodes.clients:
        await asyncio.to_thread(nodes.stop, n)
        nodes.start(n, sources)
        await asyncio.to_thread(nodes.ready, n)
        await load.acknowledged(100)


@pytest.mark.parametrize("release", RELEASES)
def test_an_upgrade(release: str, tmp_path: Path) -> None:
    """Voters have directory ids since format 3; those of older releases get theirs."""

    async def main(nodes: Nodes, old: Path) -> None:
        for n in nodes.clients:
            nodes.start(n, old)
        for n in nodes.clients:
            await asyncio.to_thread(nodes.ready, n)
        async with pegel.AsyncClient(nodes.bootstrap) as client:
            await client.admin.create_topic("t", partitions=3, replication=3)
            async with Load(client, "t", 3) as load:
                await load.acknowledged(100)
                before = await client.admin.describe_quorum()
                if release != "format-3":
                    assert {v.directory_id for v in before.voters} == {None}
                await roll(nodes, ROOT, load)
                async with asyncio.timeout(PATIENCE):
                    while None in {v.directory_id for v in before.voters}:
                        await asyncio.sleep(0.1)
                        before = await client.admin.describe_quorum()
                    while len(ids := list(tmp_path.glob("*/log/metadata-log-id"))) < 3:
                        await asyncio.sleep(0.1)
            assert len({file.read_text() for file in ids}) == 1
            assert len({v.directory_id for v in before.voters}) == 3
            assert await load.missing() == []

    with ExitStack() as stack:
        nodes = Nodes(tmp_path, stack.enter_context(Ports()))
        stack.callback(nodes.close)
        asyncio.run(main(nodes, _sources(RELEASES[release], tmp_path / "old")))


async def share_a_value(nodes: Nodes) -> None:
    """Shared state has records of its own, which older releases do not know."""
    client = RawClient(*await asyncio.open_connection("127.0.0.1", nodes.clients[1]))
    put = StateOperation(kind=OperationKind.PUT, key="a", value=b"1")
    request = StateTransactionRequest(success=[put])
    async with asyncio.timeout(PATIENCE):  # offered soon after the last node was upgraded
        while (await client.ask(request, 0, StateTransactionResponse)).error_code:
            await asyncio.sleep(0.1)
    client.close()


@pytest.mark.parametrize("release", RELEASES)
def test_a_downgrade(release: str, tmp_path: Path) -> None:
    """Features that the old release does not support have to be disabled first."""

    async def main(nodes: Nodes, old: Path) -> None:
        for n in nodes.clients:
            nodes.start(n, old)
        for n in nodes.clients:
            await asyncio.to_thread(nodes.ready, n)
        async with pegel.AsyncClient(nodes.bootstrap) as client:
            await client.admin.create_topic("t", partitions=3, replication=3)
            async with Load(client, "t", 3) as load:
                await roll(nodes, ROOT, load)
                await share_a_value(nodes)
                for feature in await client.admin.describe_features():
                    if feature.level > feature.lowest == 0:
                        await client.admin.update_feature(
                            feature.name, 0, downgrade=True, unsafe=True
                        )
                await roll(nodes, old, load)
            assert await load.missing() == []

    with ExitStack() as stack:
        nodes = Nodes(tmp_path, stack.enter_context(Ports()))
        stack.callback(nodes.close)
        asyncio.run(main(nodes, _sources(RELEASES[release], tmp_path / "old")))
