"""A real broker without available file descriptors, and one with a full disk: both continue."""

from __future__ import annotations

import asyncio
import os
import resource
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

import pegel
from dev.support.processes import WAIT, create
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.ci]
MIB = 1 << 20


async def _write(
    cluster: LocalCluster, topic: str, size: int, count: int = 1, timeout: float = 30.0
) -> None:
    async with (
        pegel.AsyncClient(cluster.bootstrap) as client,
        client.producer(delivery_timeout=timeout) as producer,
    ):
        for _ in range(count):
            await producer.send(topic, os.urandom(size))


async def _read(cluster: LocalCluster, topic: str) -> int:
    """The number of records that can be read to the end."""
    async with (
        pegel.AsyncClient(cluster.bootstrap) as client,
        client.consumer(partitions=[(topic, 0)], offset_reset="earliest") as reader,
    ):
        ends, found = await reader.end_offsets(), 0
        while not reader.reached(ends):
            batch = await reader.next_batch(timeout=WAIT)
            assert batch is not None, "the log cannot be read to its end"
            found += len(batch.offsets)
        return found


@pytest.mark.skipif(not hasattr(resource, "prlimit"), reason="only Linux changes others' limits")
def test_a_broker_without_file_descriptors_recovers_once_there_are_some() -> None:
    """The limit is lowered while it runs, so that even its reserve is gone."""
    with LocalCluster(brokers=1) as cluster:
        (node,) = cluster.nodes.values()
        create(cluster, "t")
        asyncio.run(_write(cluster, "t", 10))
        soft, hard = resource.prlimit(node.pid, resource.RLIMIT_NOFILE)
        used = max(int(name) for name in os.listdir(f"/proc/{node.pid}/fd")) + 1
        resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (used, hard))
        host, _, port = node.client.rpartition(":")
        idle = [socket.create_connection((host, int(port))) for _ in range(50)]
        log = node.data_dir / "node.log"
        wait_until(lambda: "cannot accept connections" in log.read_text(), "it is out of files")
        resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (soft, hard))
        asyncio.run(_write(cluster, "t", 10))
        assert asyncio.run(_read(cluster, "t")) == 2
        assert cluster.is_running(1)
        for connection in idle:
            connection.close()


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Path]:
    path = tmp_path / "disk"
    path.mkdir()
    mounted = subprocess.run(
        ["mount", "-t", "tmpfs", "-o", "size=40m", "pegel-test", str(path)],
        capture_output=True,
        text=True,
        check=False,
    )
    if mounted.returncode:
        pytest.skip(f"a small file system cannot be mounted here: {mounted.stderr.strip()}")
    yield path
    subprocess.run(["umount", "--lazy", str(path)], check=True)


def test_a_broker_with_a_full_disk_can_serve_reads_restart_and_delete(small_disk: Path) -> None:
    with LocalCluster(brokers=1, data_dir=small_disk / "data") as cluster:
        for topic in ("small", "big"):
            create(cluster, topic)
        asyncio.run(_write(cluster, "small", 10))
        accepted = 0
        while True:
            try:
                asyncio.run(_write(cluster, "big", MIB * 9 // 10, timeout=2))
                accepted += 1
            except pegel.PegelError:  # after a pause of the machine too
                if shutil.disk_usage(small_disk).free < 8 * MIB:
                    break
        assert accepted > 10
        # Another program uses all remaining space.
        with (small_disk / "others").open("wb", buffering=0) as others, suppress(OSError):
            while others.write(bytes(4096)):
                pass
        # What was not acknowledged may be there as well.
        assert asyncio.run(_read(cluster, "big")) >= accepted
        cluster.kill(1)
        cluster.restart(1)
        assert asyncio.run(_read(cluster, "big")) >= accepted
        assert asyncio.run(_read(cluster, "small")) == 1

        async def delete() -> None:
            async with pegel.AsyncClient(cluster.bootstrap) as client:
                await client.delete_topic("big")

        asyncio.run(delete())
        asyncio.run(_write(cluster, "small", 10))
        assert asyncio.run(_read(cluster, "small")) == 2
        cluster.terminate(1)
        assert cluster.nodes[1].data_dir.joinpath("log", ".kafka_cleanshutdown").exists()
