"""Runs commands as users do: in their own processes, with a fake cluster or one node."""

from __future__ import annotations

import asyncio
import shlex
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from types import SimpleNamespace

from dev.support.fake_broker import FakeCluster
from dev.support.node import TIMEOUT, NodeUnderTest, running_node
from pegel import AsyncClient


@asynccontextmanager
async def fake_cluster(brokers: int = 1) -> AsyncIterator[FakeCluster]:
    async with FakeCluster(brokers) as cluster:
        async with asyncio.timeout(500):  # only if it hangs
            yield cluster


async def start(cluster: FakeCluster, *arguments: str) -> asyncio.subprocess.Process:
    return await asyncio.create_subprocess_exec(
        sys.executable,
        "-m",
        "pegel",
        *arguments,
        env={"PEGEL_BOOTSTRAP": cluster.bootstrap, "PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8"},
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
    )


async def pegel(cluster: FakeCluster, *arguments: str, stdin: bytes = b"") -> tuple[int, str, str]:
    """Exit code, standard output, standard error."""
    process = await start(cluster, *arguments)
    out, err = await process.communicate(stdin)
    assert process.returncode is not None
    return process.returncode, out.decode(), err.decode()


async def on_node(node: NodeUnderTest, line: str) -> str:
    """Run a command that has to succeed with a real node, and return its output."""
    bootstrap = "{}:{}".format(*node.node.addresses.client)
    command = [sys.executable, "-m", "pegel", *line.split(), "-b", bootstrap]
    return await asyncio.to_thread(subprocess.check_output, command, text=True, timeout=TIMEOUT)


@asynccontextmanager
async def node_and_commands(**settings):
    """Yield a real node's client, and a function that runs a line and checks its exit code."""

    async def run(line, code=0, stdin=b""):
        found, out, err = await pegel(cluster, *shlex.split(line), stdin=stdin)
        assert found == code, out + err
        return SimpleNamespace(out=out, err=err)

    async with running_node(**settings) as node:
        cluster = SimpleNamespace(bootstrap="{}:{}".format(*node.node.addresses.client))
        async with AsyncClient(cluster.bootstrap) as client:
            yield client, run
