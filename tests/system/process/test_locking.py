"""A plain cluster is locked while it runs, as the runbook says, and no client notices."""

from __future__ import annotations

import asyncio
import os
import re
import shlex
import ssl
import subprocess
import sys
from collections.abc import Mapping
from contextlib import closing
from http.client import HTTPSConnection
from operator import gt
from pathlib import Path

import pytest

import pegel
from dev.support.certificates import AUTHORITY, NODE
from dev.support.load import BATCHES, PATIENCE, ConfluentLoad, Load
from dev.support.node import free_port
from pegel.testing import LocalCluster
from pegel.text.parsing.properties_file import parse

pytestmark = [pytest.mark.process, pytest.mark.nightly]

RUNBOOK = Path(__file__).parents[3] / "docs" / "runbook.md"
SECTION = RUNBOOK.read_text().split("\n## Lock a running cluster\n")[1].split("\n## ")[0]
BOTH_DOORS, LOCKED = re.findall(r"^```properties\n(.*?)^```", SECTION, re.DOTALL | re.MULTILINE)
COMMANDS = re.findall(r"^\$ (.*)$", SECTION, re.MULTILINE)
PASSWORD = "a secret"


class Nodes:
    """The nodes of ``cluster`` as an operator keeps them: a file of properties, and a restart."""

    def __init__(self, cluster: LocalCluster) -> None:
        self._cluster = cluster
        self.old = cluster.bootstrap
        self._files = {
            node_id: Path(node.data_dir) / "server.properties"
            for node_id, node in cluster.nodes.items()
        }
        self._plain = {node_id: file.read_text() for node_id, file in self._files.items()}
        self._doors = {node_id: free_port() for node_id in cluster.nodes}
        self.new = ",".join(f"127.0.0.1:{port}" for port in self._doors.values())

    async def give(self, operator: pegel.AsyncClient, load: Load, *blocks: str) -> None:
        """Each node the lines of these blocks beside its first ones, one after another.

        Each leads again, and all follow it, before the next: an operator may take hours.
        """
        for node_id, file in self._files.items():
            lines = parse(self._plain[node_id])
            for block in blocks:
                lines |= parse(self._here(node_id, block))
            await asyncio.to_thread(self._cluster.terminate, node_id)
            file.write_text("".join(f"{key}={value}\n" for key, value in lines.items()))
            await asyncio.to_thread(self._cluster.restart, node_id)
            async with asyncio.timeout(PATIENCE):
                while not await leads_as_before(operator):
                    await asyncio.sleep(0.1)
                goals = [count + 2 * BATCHES.burst for count in load.sent]
                while any(map(gt, goals, load.sent)):
                    await asyncio.sleep(0.02)

    def _here(self, node_id: int, block: str) -> str:
        """The manual's hosts, ports and files are those of this machine."""
        node = self._cluster.nodes[node_id]
        for theirs, ours in {
            "broker-1.example": "127.0.0.1",
            "://:": "://127.0.0.1:",
            ":9092": f":{node.client.rpartition(':')[2]}",
            ":9094": f":{self._doors[node_id]}",
            ":9644": f":{node.http.rpartition(':')[2]}",
            "/etc/pegel/node.pem": NODE,
            "/etc/pegel/authority.pem": AUTHORITY,
        }.items():
            block = block.replace(theirs, ours)
        return block


async def leads_as_before(operator: pegel.AsyncClient) -> bool:
    """Whether all replicas are in sync, and the preferred ones lead."""
    await operator.admin.elect_leaders()
    topics = [await operator.admin.describe_topic(name) for name in ("orders", "payments")]
    found = [p for topic in topics for p in topic.partitions]
    return all(p.leader == p.replicas[0] and set(p.isr) == set(p.replicas) for p in found)


class Reader:
    """``async with Reader(client)``: a member of the group reads all the time, and never fails."""

    def __init__(self, client: pegel.AsyncClient, found: set[bytes]) -> None:
        self._client, self._found = client, found
        self._stop = asyncio.Event()

    async def __aenter__(self) -> Reader:
        self._task = asyncio.create_task(self._read())
        return self

    async def __aexit__(self, *_: object) -> None:
        self._stop.set()
        await self._task

    async def _read(self) -> None:
        async with self._client.consumer(
            "orders", group="billing", offset_reset="earliest"
        ) as consumer:
            while not self._stop.is_set():
                batch = await consumer.next_batch(timeout=0.2)
                self._found |= {bytes(value or b"") for value in batch.values} if batch else set()


def run(commands: list[str], bootstrap: str, directory: Path) -> None:
    """As an operator types them."""
    for command in commands:
        words, _, file = command.partition(" < ")
        done = subprocess.run(
            [sys.executable, "-m", *shlex.split(words)],
            text=True,
            check=False,
            input=(directory / file).read_text() if file else "",
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env={**os.environ, "PEGEL_BOOTSTRAP": bootstrap},
        )
        assert done.returncode == 0, (command, done.stdout)


def login(user: str) -> Mapping[str, object]:
    """For librdkafka."""
    return {
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": AUTHORITY,
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": user,
        "sasl.password": PASSWORD,
    }


def visit(address: str) -> int:
    """The status that a node's page has for a stranger."""
    trusting = ssl.create_default_context(cafile=AUTHORITY)
    connection = HTTPSConnection(address, context=trusting, timeout=PATIENCE)
    with closing(connection):
        connection.request("GET", "/metrics")
        return connection.getresponse().status


async def command(address: str) -> None:
    """Connect to a controller without a certificate."""
    trusting = ssl.create_default_context(cafile=AUTHORITY)
    reader, _ = await asyncio.open_connection(*address.split(":"), ssl=trusting)
    await reader.read()


async def refusals(cluster: LocalCluster, nodes: Nodes) -> None:
    """No door is open to a stranger, and a user has just the rights that were given."""
    for node in cluster.nodes.values():
        with pytest.raises(ssl.SSLError, match="certificate required"):
            await command(node.controller)
        assert await asyncio.to_thread(visit, node.http) == 401
    for address in nodes.old.split(","):
        with pytest.raises(ConnectionRefusedError):
            await asyncio.open_connection(*address.split(":"))
    with pytest.raises(pegel.EncryptionError):
        async with pegel.AsyncClient(nodes.new) as plain:
            await plain.admin.list_topics()
    with pytest.raises(pegel.ConnectionFailedError, match="if it requires authentication"):
        async with pegel.AsyncClient(nodes.new, tls=AUTHORITY) as stranger:
            await stranger.admin.list_topics()
    eve = pegel.Scram512("eve", PASSWORD)
    with pytest.raises(pegel.AuthenticationError):
        async with pegel.AsyncClient(nodes.new, tls=AUTHORITY, credentials=eve) as stranger:
            await stranger.admin.list_topics()
    alice = pegel.Scram512("alice", PASSWORD)
    async with pegel.AsyncClient(nodes.new, tls=AUTHORITY, credentials=alice) as client:
        with pytest.raises(pegel.AuthorizationError):
            await client.send("payments", b"not hers")
        with pytest.raises(pegel.AuthorizationError):
            await client.admin.delete_topic("orders")
        with pytest.raises(pegel.AuthorizationError):
            async with client.consumer("orders", group="another") as consumer:
                await consumer.next_batch(timeout=PATIENCE)


async def test_a_running_cluster_is_locked_as_the_runbook_says(tmp_path: Path) -> None:
    for user in ("admin", "alice", "bob"):
        (tmp_path / f"{user}.password").write_text(f"{PASSWORD}\n")
    found: set[bytes] = set()

    with LocalCluster(3) as cluster:
        nodes = Nodes(cluster)

        def client_of(user: str) -> pegel.AsyncClient:
            own = pegel.Scram512(user, PASSWORD)
            return pegel.AsyncClient(nodes.new, tls=AUTHORITY, credentials=own)

        async with pegel.AsyncClient(nodes.old) as plain:
            for topic in ("orders", "payments", "moved"):
                await plain.create_topic(topic, partitions=3, replication=3)
            async with (
                Load(plain, "orders", 3) as load,
                Reader(plain, found),
                ConfluentLoad(nodes.old, "payments", 3) as other,
            ):
                await nodes.give(plain, load, BOTH_DOORS)
                await asyncio.to_thread(run, COMMANDS, nodes.old, tmp_path)
                again = [c.replace("alice", "bob").replace("orders", "payments") for c in COMMANDS]
                await asyncio.to_thread(run, again[1:], nodes.old, tmp_path)
                async with (
                    client_of("admin") as early,  # each moves when it suits
                    Load(early, "moved", 3) as moved,
                ):
                    await load.more(100)
                    await moved.more(100)
        async with (
            client_of("admin") as admin,
            client_of("alice") as alice,
            Load(alice, "orders", load) as load,
            Reader(alice, found),
            ConfluentLoad(nodes.new, "payments", other, login("bob")) as other,
        ):
            await nodes.give(admin, load, BOTH_DOORS, LOCKED)
            await refusals(cluster, nodes)
            await nodes.give(admin, load, BOTH_DOORS)
        async with (
            pegel.AsyncClient(nodes.old) as plain,
            Load(plain, "orders", load) as load,
            Reader(plain, found),
            ConfluentLoad(nodes.old, "payments", other) as other,
        ):
            await nodes.give(plain, load)
            sent = {b"%d:%d" % (p, i) for p, count in enumerate(load.sent) for i in range(count)}
            async with asyncio.timeout(PATIENCE):
                while not sent <= found:
                    await asyncio.sleep(0.1)
        async with pegel.AsyncClient(nodes.old) as plain:
            assert await load.findings(plain) == []
            assert await other.findings(plain) == []
