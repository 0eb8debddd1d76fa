"""What a newcomer reads after a mistake, on a real node."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import pytest

from dev.support.node import running_node
from tests.tools.cli.harness import pegel


@pytest.mark.process
async def test_each_mistake_is_named_once(tmp_path: Path) -> None:
    async def body(system: SimpleNamespace) -> None:
        settings = "--config", "min.insync.replicas=5", "--config", "cleanup.policy=compact"
        code, _, err = await pegel(system, "topics", "create", "c", *settings)
        assert code == 0
        assert "min.insync.replicas is 5, but the topic has only 1 replica" in err

        code, _, err = await pegel(system, "produce", "c", stdin=b"a\n")
        assert (code, err.count("each record needs a key")) == (1, 1)

        missing = str(tmp_path / "missing")
        code, _, err = await pegel(system, "cluster", "kill-leader", "c", "--data-dir", missing)
        assert code == 1
        assert f"there is no directory {missing}: " in err

    async with running_node() as node:
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client
        await body(SimpleNamespace(bootstrap=f"{host}:{port}"))
