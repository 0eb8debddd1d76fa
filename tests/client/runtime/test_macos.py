"""System calls that differ on macOS, which is imitated here as its manual pages describe it."""

from __future__ import annotations

import asyncio
import errno
import fcntl
import os
import resource
import socket
import sys
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import psutil
import pytest

from pegel.runtime.disks.disk import RealDisk, SyncError
from pegel.runtime.networks import network
from pegel.runtime.processes.file_limit import raise_limit
from pegel_bench.shared.processes import resident_mb

F_FULLFSYNC = 51
IDLE = getattr(socket, "TCP_KEEPIDLE", None) or socket.TCP_KEEPALIVE


def _syncs(monkeypatch: pytest.MonkeyPatch, *errors: int) -> list[str]:
    """Collects the calls; the first ones of F_FULLFSYNC fail with these errors."""
    calls, failures = [], list(errors)

    def control(_fd: int, command: int) -> None:
        assert command == F_FULLFSYNC
        calls.append("full")
        if failures:
            raise OSError(failures.pop(0), "as the test wants")

    monkeypatch.setattr(fcntl, "F_FULLFSYNC", F_FULLFSYNC, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", control)
    monkeypatch.delattr(os, "fdatasync", raising=False)
    monkeypatch.setattr(os, "fsync", lambda _fd: calls.append("plain"))
    return calls


def test_small_files_and_directories_get_a_full_sync(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    calls = _syncs(monkeypatch)
    RealDisk().write_file(str(tmp_path / "vote"), b"1")
    assert calls == ["full", "full"]


@pytest.mark.parametrize(
    ("errors", "expected"),
    [
        ([], ["full"]),
        ([errno.EINTR], ["full", "full"]),
        ([errno.ENOTSUP], ["full", "plain"]),
        ([errno.EIO], ["full", "failed"]),
    ],
)
def test_only_a_file_system_without_full_syncs_gets_a_plain_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, errors: list[int], expected: list[str]
) -> None:
    calls = _syncs(monkeypatch, *errors)
    file = RealDisk().open(str(tmp_path / "segment"), create=True)
    try:
        file.sync()
    except SyncError:
        calls.append("failed")
    file.close()
    assert calls == expected


def test_a_connection_that_was_reset_can_be_discarded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "platform", "darwin")
    transport = Mock()
    refusing = transport.get_extra_info("socket").setsockopt
    refusing.side_effect = OSError(errno.EINVAL, "the socket has been shut down")
    network.discard_unsent(transport)
    refusing.assert_called_once()


async def test_accepted_connections_get_their_own_keepalives(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    found: asyncio.Future[int] = asyncio.get_running_loop().create_future()

    class Accepted(asyncio.Protocol):
        def connection_made(self, transport: Any) -> None:
            accepted = transport.get_extra_info("socket")
            found.set_result(accepted.getsockopt(socket.IPPROTO_TCP, IDLE))
            transport.close()

    monkeypatch.setattr(sys, "platform", "darwin")
    # Without options that could be inherited.
    listener = network.accept_at(Accepted, [socket.create_server(("127.0.0.1", 0))])
    with socket.create_connection(listener.address):
        await found
    listener.close()
    assert found.result() == network.KEEPALIVE_IDLE


@pytest.mark.parametrize(
    ("soft", "expected"), [(256, 10_240), (50_000, 50_000), (resource.RLIM_INFINITY, 10_240)]
)
def test_no_limit_of_open_files_is_not_taken_literally(
    monkeypatch: pytest.MonkeyPatch, soft: int, expected: int
) -> None:
    monkeypatch.setattr(sys, "platform", "darwin")
    monkeypatch.setattr(resource, "getrlimit", lambda _: (soft, resource.RLIM_INFINITY))
    monkeypatch.setattr(resource, "setrlimit", Mock())
    assert raise_limit() == expected


@pytest.mark.process
def test_the_demo_knows_the_memory_of_a_process(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "platform", "darwin")
    expected = psutil.Process().memory_info().rss / (1 << 20)
    assert resident_mb(os.getpid()) == pytest.approx(expected, rel=0.2)
