"""What a node tells the service manager: ready, alive, stopping."""

from __future__ import annotations

import asyncio
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from dev.support.node import free_port
from pegel_broker.node import service_manager as module
from pegel_broker.node.service_manager import ServiceManager, service_manager

pytestmark = pytest.mark.linux("systemd runs only there")


async def test_watchdog_messages_come_from_the_event_loop(monkeypatch: pytest.MonkeyPatch) -> None:
    sent: list[str] = []
    pauses: list[float] = []

    states = iter(["not ready: a", "not ready: a", "not ready: b", "serving", "serving"])
    service = ServiceManager(sent.append, watchdog=9)
    turns = asyncio.Event()

    async def sleep(seconds: float) -> None:
        pauses.append(seconds)
        if len(pauses) == 3:
            service.ready("serving")
        if len(pauses) == 5:
            turns.set()
            await asyncio.Event().wait()

    monkeypatch.setattr(module.asyncio, "sleep", sleep)
    following = asyncio.create_task(service.follow(lambda: next(states)))
    await turns.wait()
    following.cancel()
    service.stopping("stopping\nnow")
    starting = "WATCHDOG=1\nEXTEND_TIMEOUT_USEC=60000000"
    assert sent == [
        f"{starting}\nSTATUS=not ready: a",
        starting,
        f"{starting}\nSTATUS=not ready: b",
        "READY=1\nSTATUS=serving",
        "WATCHDOG=1",
        "WATCHDOG=1",
        "STOPPING=1\nSTATUS=stopping now",
    ]
    assert set(pauses) == {3.0}, "three within the time of the watchdog"


@pytest.mark.parametrize(
    ("environment", "watchdog"),
    [
        ({"WATCHDOG_USEC": "30000000"}, 30.0),
        ({"WATCHDOG_USEC": "30000000", "WATCHDOG_PID": str(os.getpid())}, 30.0),
        ({"WATCHDOG_USEC": "30000000", "WATCHDOG_PID": "1"}, None),  # it watches the parent process
        ({}, None),
    ],
)
def test_the_service_manager_is_found_through_the_environment(
    tmp_path: Path, environment: dict[str, str], watchdog: float | None
) -> None:
    assert service_manager(environment) is None
    assert service_manager({"NOTIFY_SOCKET": "vsock:2:1234", **environment}) is None
    found = service_manager({"NOTIFY_SOCKET": str(tmp_path / "gone"), **environment})
    assert found is not None
    assert found._watchdog == watchdog
    found.ready("nobody hears it, which does no harm")


def test_a_busy_service_manager_hears_later_that_the_node_is_ready(tmp_path: Path) -> None:
    """Its socket takes only a few messages that it has not read; without this one, it would end the
    node."""
    address = str(tmp_path / "notify")
    service = service_manager({"NOTIFY_SOCKET": address})
    assert service is not None

    async def one_message() -> None:
        following = asyncio.create_task(service.follow(lambda: "serving"))
        await asyncio.sleep(0)
        following.cancel()

    with (
        socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager,
        socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as others,
    ):
        manager.bind(address)
        manager.setblocking(False)
        others.setblocking(False)
        with suppress(BlockingIOError):
            while True:
                others.sendto(b"WATCHDOG=1", address)
        service.ready("serving")
        asyncio.run(one_message())
        with suppress(BlockingIOError):
            while True:
                assert manager.recv(4096) == b"WATCHDOG=1"
        asyncio.run(one_message())
        assert manager.recv(4096) == b"READY=1\nSTATUS=serving"
        asyncio.run(one_message())
        with pytest.raises(BlockingIOError):
            manager.recv(4096)


@pytest.mark.process
def test_a_node_reports_that_it_is_ready_and_that_it_stops(tmp_path: Path) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(tmp_path / "notify"))
        manager.settimeout(120)

        def lines() -> Iterator[str]:
            while True:
                yield from manager.recv(4096).decode().splitlines()

        node = subprocess.Popen(
            [
                sys.executable,
                "-m",
                "pegel",
                "server",
                "--node-id",
                "1",
                "--data-dir",
                str(tmp_path / "data"),
                "--listen",
                f"127.0.0.1:{free_port()}",
                "--controllers",
                f"1@127.0.0.1:{free_port()}",
            ],
            env={
                **os.environ,
                "NOTIFY_SOCKET": str(tmp_path / "notify"),
                "WATCHDOG_USEC": "3000000",
            },
            stderr=subprocess.PIPE,
            text=True,
        )
        heard = lines()
        try:
            assert next(line for line in heard if line.startswith("STATUS=")).startswith(
                "STATUS=not ready: "
            )
            assert next(line for line in heard if line == "READY=1")
            assert next(line for line in heard if line == "WATCHDOG=1")
            node.send_signal(signal.SIGTERM)
            assert next(line for line in heard if line == "STOPPING=1")
            _, log = node.communicate(timeout=120)
        finally:
            node.kill()
            node.wait()
        assert node.returncode == 0
        assert "starts version=" in log.splitlines()[0]


@pytest.mark.process
def test_the_signal_of_the_watchdog_leaves_a_stack_trace(tmp_path: Path) -> None:
    with subprocess.Popen(
        [
            sys.executable,
            "-m",
            "pegel",
            "server",
            "--node-id",
            "1",
            "--json",
            "--data-dir",
            str(tmp_path / "data"),
            "--listen",
            f"127.0.0.1:{free_port()}",
            "--controllers",
            f"1@127.0.0.1:{free_port()}",
        ],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        cwd=tmp_path,
    ) as node:
        assert node.stdout is not None
        node.stdout.readline()
        node.send_signal(signal.SIGABRT)
        _, log = node.communicate(timeout=120)
    assert "Fatal Python error: Aborted" in log
    assert "in run_node" in log
