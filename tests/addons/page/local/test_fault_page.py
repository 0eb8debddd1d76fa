"""The parts of the fault page of ``pegel up`` that need no cluster."""

from __future__ import annotations

import asyncio
import base64
import inspect
import os
import runpy
import signal
import socket
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from pegel.admin.events import ClusterEvent
from pegel.errors import PegelError
from pegel.metrics.authenticator import AccessDeniedError, RequestCredentials
from pegel.runtime.disks.disk import RealDisk
from pegel.runtime.networks.network import RealNetwork
from pegel.security.credentials import Scram256
from pegel_addons.page.local.load import PARTITION
from pegel_addons.page.local.owner import OwnerLogin
from pegel_addons.page.local.timeline import failure_timeline
from pegel_addons.page.site.event_summaries import tell
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.membership.removed_brokers_file import BrokerStatus, write_departures
from pegel_broker.node.isolation import IS_POSSIBLE, SeverableNetwork
from pegel_broker.node.run import real_world
from pegel_deploy.local_cluster.cluster_page import NodeAction, NodeCommand
from pegel_deploy.local_cluster.supervisor import ChildProcess, Supervisor


def _changed(at_ms: int, old: int, new: int, topic: str = "try-it") -> ClusterEvent:
    return ClusterEvent(
        at_ms,
        at_ms,
        at_ms,
        "partition changed",
        topic=topic,
        partition=0,
        reason="killed",
        leader=new,
        old_leader=old,
    )


def test_the_timeline_starts_with_the_fault_and_ends_with_the_first_write() -> None:
    news = tell(
        [
            _changed(500, 3, 1),  # of before
            ClusterEvent(2, 2, 1_020, "broker fenced", broker=1, reason="killed"),
            _changed(1_020, 1, 3, topic="other"),
            _changed(1_021, 1, 2),
            ClusterEvent(9, 9, 9_000, "broker fenced", broker=1, reason="hung"),  # another time
            _changed(9_500, 2, 1),
        ]
    )
    acknowledged = [1_001, 1_019, 1_050, 1_055, 9_600]
    steps = failure_timeline(1_000, 1, PARTITION, news, acknowledged)
    assert [(s["what"], s["ms"], s["node"]) for s in steps] == [
        ("pressed", 0, 1),
        ("fenced", 20, 1),
        ("elected", 21, 2),
        ("written", 50, -1),
        ("returned", 8_500, 1),
    ]
    assert [s["what"] for s in failure_timeline(1_000, 3, PARTITION, news, acknowledged)] == [
        "pressed"
    ]


def test_elections_are_timed_until_they_take_effect_and_recovery_is_reported() -> None:
    """Without a majority, an election is decided at once but committed only when the nodes are
    back."""
    news = tell([_changed(1_023, 1, 2)], heard_ms=9_000)
    news += tell([_changed(12_000, 2, 1)], heard_ms=12_010)
    steps = failure_timeline(1_000, 1, PARTITION, news, [9_050])
    assert [(s["what"], s["ms"], s["node"]) for s in steps] == [
        ("pressed", 0, 1),
        ("elected", 8_000, 2),
        ("written", 8_050, -1),
        ("returned", 11_000, 1),
    ]


def test_the_timeline_names_the_leader_under_load_and_not_one_of_fifty_others() -> None:
    news = tell(
        [
            *(_changed(1_020, 1, 3, topic="__consumer_offsets") for _ in range(50)),
            _changed(1_021, 1, 2),
        ]
    )
    steps = failure_timeline(1_000, 1, PARTITION, news, [])
    assert [(s["what"], s["node"]) for s in steps] == [("pressed", 1), ("elected", 2)]


def test_the_timeline_has_an_election_only_if_it_is_that_of_the_partition_under_load() -> None:
    others = [_changed(1_020, 1, 3, topic=f"try-it-{n}") for n in range(9)]
    for events, steps in ((others, 1), ([*others, _changed(1_021, 1, 3)], 2)):
        assert (
            len(failure_timeline(1_000, 1, PARTITION, tell(events, apart=PARTITION), [])) == steps
        )


@pytest.mark.skipif(not IS_POSSIBLE, reason="sockets have no filters here")
async def test_a_cut_link_holds_back_everything_until_it_is_repaired() -> None:
    network = SeverableNetwork(RealNetwork())
    ours, theirs = socket.create_server(("127.0.0.1", 0)), socket.socket()
    theirs.connect(ours.getsockname())
    accepted, _ = ours.accept()
    accepted.setblocking(False)
    network.cut()
    theirs.sendall(b"x")
    connecting = asyncio.ensure_future(network.connect(asyncio.Protocol, *ours.getsockname()[:2]))
    await asyncio.sleep(0)
    with pytest.raises(BlockingIOError):  # sent, and dropped
        accepted.recv(1)
    assert not connecting.done()
    network.join()
    async with asyncio.timeout(120):
        assert await asyncio.get_running_loop().sock_recv(accepted, 1) == b"x"
        transport, _ = await connecting
    transport.close()
    for each in (ours, theirs, accepted):
        each.close()


async def test_a_page_whose_password_file_is_missing_rejects_everybody_with_the_reason(
    tmp_path: Path,
) -> None:
    file = tmp_path / "admin.password"
    owner = OwnerLogin("admin", file)
    config = NodeConfig(
        1, "", {1: ("127.0.0.1", 1)}, settings={"sasl.enabled.mechanisms": "SCRAM-SHA-256"}
    )
    shown = RequestCredentials(b"Basic " + base64.b64encode(b"admin:secret"), None, "127.0.0.1:1")
    with pytest.raises(PegelError, match=r"admin\.password must contain the password of admin: No"):
        owner.credentials(config)

    authenticator = owner.authenticator(real_world(), AsyncMock(return_value=None), AsyncMock())
    with pytest.raises(AccessDeniedError, match="must contain the password") as refused:
        await authenticator.admit(shown)
    assert refused.value.status == 503
    file.write_text("secret\n")
    assert await authenticator.admit(shown) == "admin"
    with pytest.raises(AccessDeniedError) as asked:
        await authenticator.admit(RequestCredentials(b"", None, "127.0.0.1:1"))
    assert str(asked.value) == (
        "authentication is required: reload the page, and your browser asks for the name admin "
        f"and its password, at first the one in {file} (with curl: -u admin:PASSWORD)"
    )
    assert owner.credentials(config) == Scram256("admin", "secret")


async def test_the_brokers_decide_on_the_password_and_their_verdict_outlasts_them(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def ask_brokers(password: str) -> bool | None:
        return None if valid is None else password == valid

    async def admitted() -> list[str]:
        found = []
        for login in "admin:old", "admin:new", "other:new", "admin:wrong":
            shown = RequestCredentials(b"Basic " + base64.b64encode(login.encode()), None, "h:1")
            with suppress(AccessDeniedError):
                await authenticator.admit(shown)
                found.append(login)
        return found

    monkeypatch.setattr("pegel_addons.page.local.owner._VERDICT_SECONDS", 0)
    (file := tmp_path / "admin.password").write_text("old\n")
    on_changed = AsyncMock()
    authenticator = OwnerLogin("admin", file).authenticator(real_world(), ask_brokers, on_changed)
    for valid, expected in (
        ("old", ["admin:old"]),
        ("unknown", []),
        (None, []),
        ("new", ["admin:new"]),
        (None, ["admin:new"]),
    ):
        assert await admitted() == expected, valid
    on_changed.assert_awaited_once()


_BUSY_PAGE = """
import signal, socket
from pegel_addons.page.local.host import PageHost

host = PageHost(0, lambda order: None, lambda listening, orders: signal.pause())
address, _, port = host.address.partition(":")
browser = socket.create_connection((address, int(port)))
host.on_readable()
host.close()
"""


@pytest.mark.process
def test_a_page_that_waits_for_paused_nodes_does_not_delay_the_shutdown() -> None:
    subprocess.run([sys.executable, "-c", _BUSY_PAGE], timeout=120, check=True)


def test_a_killed_process_that_does_not_exit_delays_nothing(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """The kernel keeps a process whose disk hangs; the node is restarted once it is gone."""
    ended: list[int] = []
    started: list[int] = []

    def waitpid(pid: int, options: int) -> tuple[int, int]:
        assert options == os.WNOHANG
        return (pid, signal.SIGKILL) if pid in ended else (0, 0)

    monkeypatch.setattr(os, "waitpid", waitpid)
    monkeypatch.setattr(os, "kill", lambda _pid, _number: None)
    monkeypatch.setattr(Supervisor, "_fork", lambda _self, node: started.append(node))
    up = object.__new__(Supervisor)
    up._directory, up._page, up._stopping, up._log_format = tmp_path, None, False, "text"
    up._configs = {1: NodeConfig(1, "", {1: ("127.0.0.1", 1)})}
    up._registry = None
    up._children = {1: ChildProcess(1, 4711, -1)}
    for act in (NodeAction.KILL, NodeAction.START, NodeAction.TELL):
        assert up._carry_out(NodeCommand(act=act, node=1)) == {"error": "", "nodes": {"1": "dead"}}
        up._reap()
    assert "is not running" in up._carry_out(NodeCommand(act=NodeAction.PAUSE, node=1))["error"]
    assert not started
    ended.append(4711)
    up._reap()
    assert started == [1]

    (tmp_path / "node-2").mkdir()
    write_departures(RealDisk(), str(tmp_path / "node-2"), {1: BrokerStatus(9, gone=True)})
    assert (
        "broker 1 was removed" in up._carry_out(NodeCommand(act=NodeAction.START, node=1))["error"]
    )


def test_no_cut_is_offered_if_the_kernel_refuses_filters(monkeypatch) -> None:
    def refuse(*_):
        raise PermissionError

    monkeypatch.setattr(socket.socket, "setsockopt", refuse)
    assert runpy.run_path(inspect.getfile(SeverableNetwork))["IS_POSSIBLE"] is False
