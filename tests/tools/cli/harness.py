"""Runs commands as users do: in their own processes, with a fake cluster."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from dev.support.fake_broker import FakeCluster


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
