"""Thousands of connections to a real broker: idle ones, bursts, and incomplete requests. Their
resources are released, and other clients are served."""

from __future__ import annotations

import resource
import socket
import struct
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from dev.support.waiting import wait_until
from pegel.testing import LocalCluster
from pegel_bench.shared.processes import resident_mb

pytestmark = [pytest.mark.process, pytest.mark.ci]

IDLE = 2_000
STORMS = 10
IDLE_KIB_MAX = 40  # per connection, in the broker
API_VERSIONS = struct.pack(">ihhih", 10, 18, 0, 1, -1)


@pytest.fixture
def files() -> Iterator[None]:
    """Raises the limit of open files; the broker inherits it."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard != resource.RLIM_INFINITY and hard < IDLE + 500:
        pytest.skip(f"this system allows {hard} open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, IDLE + 500), hard))
    yield
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def _connect(address: tuple[str, int], sent: bytes) -> socket.socket:
    connection = socket.create_connection(address)
    connection.sendall(sent)
    return connection


def _open_files(pid: int) -> list[Path]:
    """What the descriptors refer to; each socket has a name of its own."""
    found = []
    for descriptor in Path(f"/proc/{pid}/fd").iterdir():
        with suppress(FileNotFoundError):  # closed meanwhile
            found.append(descriptor.readlink())
    return found


def _is_answered(connection: socket.socket) -> bool:
    size = struct.unpack(">i", connection.recv(4, socket.MSG_WAITALL))[0]
    return len(connection.recv(size, socket.MSG_WAITALL)) == size


@pytest.mark.linux("reads /proc")
@pytest.mark.usefixtures("files")
def test_idle_connections_use_little_memory_and_bursts_leave_nothing_behind() -> None:
    with LocalCluster(brokers=1) as cluster:
        (node,) = cluster.nodes.values()
        host, _, port = node.client.rpartition(":")
        address = host, int(port)
        files, before = _open_files(node.pid), resident_mb(node.pid)
        idle = [_connect(address, API_VERSIONS) for _ in range(IDLE)]
        assert all(map(_is_answered, idle))
        # Some of the earlier files belong to the start, and may have been closed by now.
        assert len(set(_open_files(node.pid)) - set(files)) >= IDLE
        each = (resident_mb(node.pid) - before) * 1024 / IDLE
        assert each <= IDLE_KIB_MAX
        for _ in range(STORMS):  # complete requests, incomplete ones, and none at all
            storm = [_connect(address, API_VERSIONS[: n % 15]) for n in range(300)]
            for connection in storm:
                connection.close()
        idle[0].sendall(API_VERSIONS)
        assert _is_answered(idle[0])
        for connection in idle:
            connection.close()
        wait_until(
            lambda: len(_open_files(node.pid)) <= len(files),
            "the broker closes what its clients closed",
        )
