"""The nodes of a running cluster get a secret, one after another, and no client notices."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

import pegel
from dev.support.load import Load
from dev.support.world import real_world
from pegel.testing import LocalCluster
from pegel_controller.rpc.framing import RpcRefusedError
from pegel_controller.rpc.hello import ROLE_BROKER, HelloRequest, open_rpc
from tests.controller.node.secret_owner import Owner

pytestmark = [pytest.mark.process, pytest.mark.nightly]


async def test_a_secret_can_be_added_while_the_nodes_run(tmp_path: Path) -> None:
    secret = tmp_path / "secret"
    secret.write_text("0123456789abcdef\n")

    with LocalCluster(3) as cluster:
        async with pegel.AsyncClient(cluster.bootstrap) as client:
            await client.create_topic("t", partitions=3, replication=3)
            async with Load(client, "t", 3) as load:
                for required in ("false", "true"):
                    for node_id, node in cluster.nodes.items():
                        await asyncio.to_thread(cluster.terminate, node_id)
                        file = Path(node.data_dir) / "server.properties"
                        file.write_text(
                            f"{file.read_text()}\nnode.secret.file={secret}\n"
                            f"node.secret.required={required}\n"
                        )
                        await asyncio.to_thread(cluster.restart, node_id)
                await load.more(100)
        controllers = (Path(cluster.nodes[1].data_dir) / "server.properties").read_text()
        at = controllers.split("controllers=")[1].split("@")[1].split(",")[0].replace("\\", "")
        host, _, port = at.partition(":")
        with pytest.raises(RpcRefusedError, match="has no secret"):
            await open_rpc(
                real_world(1).network, Owner(), (host, int(port)), HelloRequest(9, ROLE_BROKER)
            )
