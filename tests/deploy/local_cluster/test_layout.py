"""The ports and nodes of a local cluster, from one start to the next."""

from __future__ import annotations

import errno
import os
import socket
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import cast
from unittest.mock import Mock

import click
import pytest

from pegel.runtime.disks.disk import RealDisk
from pegel.runtime.networks.free_ports import RANGE, Ports
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.membership.known_controllers import write_controllers
from pegel_broker.membership.removed_brokers_file import (
    BrokerStatus,
    gone,
    updated_departures,
    write_departures,
)
from pegel_controller.metadata import MetadataDelta
from pegel_controller.metadata.delta import Change
from pegel_controller.metadata.image import BrokerState
from pegel_deploy.local_cluster.directory_lock import NODE_LOCK
from pegel_deploy.local_cluster.layout import (
    ARBITER,
    BOTH,
    FILE,
    OBSERVER,
    Layout,
    NodeLayout,
    load,
    load_current,
    plan,
    write_durably,
)
from pegel_deploy.local_cluster.supervisor import Supervisor
from tests.deploy.local_cluster.fake_ports import Anywhere


def _start(
    directory: Path, ports: Ports, base_port: int | None = None, page_port: int | None = None
) -> int:
    """The port of the live page."""
    return plan(directory, None, None, None, base_port, ports, page_port).page


@pytest.fixture
def taken() -> Iterator[int]:
    """A port that is in use."""
    with socket.create_server(("127.0.0.1", 0)) as other:
        yield other.getsockname()[1]


def test_the_live_page_keeps_its_port(tmp_path: Path, taken: int) -> None:
    with Ports() as ports:  # until the end: another program could take a port between two starts
        first = _start(tmp_path, ports, base_port=0)
        assert first in RANGE
        assert _start(tmp_path, ports) == first
        (chosen,) = ports.find(1)
        assert _start(tmp_path, ports, page_port=chosen) == chosen
        with pytest.raises(
            click.ClickException, match=f"port {taken} is in use: choose another --page"
        ):
            _start(tmp_path, ports, page_port=taken)
        assert _start(tmp_path, ports) == chosen
        assert _start(tmp_path, ports, page_port=0) in RANGE


@pytest.mark.parametrize(
    ("brokers", "more"), [(2, ""), (4, "; `pegel cluster add` adds a node while the cluster runs")]
)
def test_changing_the_number_of_brokers_is_rejected_with_the_alternative(
    tmp_path: Path, brokers: int, more: str
) -> None:
    _start(tmp_path, Anywhere())
    with pytest.raises(click.ClickException) as refused:
        plan(tmp_path, brokers, None, None, None, Anywhere())
    assert refused.value.message == (
        f"{tmp_path} contains a cluster of 3 nodes, with --brokers 3, not {brokers}: leave the "
        f"option out, or use another --data-dir{more}"
    )


def test_the_live_page_uses_the_port_after_those_of_the_first_nodes(tmp_path: Path) -> None:
    """Files of earlier releases contain no port for the page."""
    Layout(
        "c", {1: NodeLayout((20_000, 20_001, 9_000)), 2: NodeLayout((20_002, 20_003, 20_004))}
    ).save(tmp_path)
    assert _start(tmp_path, Anywhere()) == 9_001
    assert _start(tmp_path, Anywhere(), base_port=9_000) == 9_006, "a node has that one now"


def test_the_live_page_port_never_exceeds_the_highest_port(tmp_path: Path) -> None:
    Layout("c", {1: NodeLayout((20_000, 20_001, 65_535))}).save(tmp_path)
    with Anywhere() as ports:
        assert _start(tmp_path, ports) in RANGE


def test_a_live_page_whose_port_is_in_use_moves_and_says_so(
    taken: int, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    up = object.__new__(Supervisor)
    up._directory = tmp_path
    up._configs = {1: cast(NodeConfig, SimpleNamespace(tells_users_apart=False))}
    address = up._open_page(Layout("c", {1: NodeLayout((1, 2, 3))}, page=taken))
    assert up._page is not None
    up._page.close()
    assert address.startswith("127.0.0.1:")
    assert not address.endswith(f":{taken}")
    assert f"port {taken} is in use" in capsys.readouterr().err


def test_a_removed_broker_stays_removed_and_votes_until_its_controller_is_removed(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    disk = RealDisk()
    places = {i: NodeLayout((20_000 + i, 20_010 + i, 20_020 + i)) for i in (1, 2, 3)}
    Layout("c", places).save(tmp_path)
    for node in (1, 2, 3):
        (tmp_path / f"node-{node}" / "log").mkdir(parents=True)
    assert load_current(tmp_path) == Layout("c", places)

    write_departures(disk, str(tmp_path / "node-2"), {3: BrokerStatus(100, gone=True)})
    found = load_current(tmp_path)
    assert found is not None
    assert [place.roles for place in found.nodes.values()] == [BOTH, BOTH, ARBITER]
    said = capsys.readouterr().err
    assert "broker 3 was removed. Its node remains a voter" in said
    assert f"its records stay in {tmp_path}/node-3/log until you delete them" in said

    write_controllers(disk, str(tmp_path / "node-1"), {3: None})
    found = load_current(tmp_path)
    assert found is not None
    assert list(found.nodes) == [1, 2]
    assert (
        f"will not be started again, and its files stay in {tmp_path}/node-3"
        in capsys.readouterr().err
    )
    assert load_current(tmp_path) == found
    assert not capsys.readouterr().err, "said once"
    with Ports() as ports:
        assert found.add(OBSERVER, ports) == 4, "node-3 has the files of another"


def test_an_arbiter_that_was_removed_from_the_quorum_is_not_started(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """It would never become ready, and the whole start would fail."""
    places = {i: NodeLayout((20_000 + i, 20_010 + i, 20_020 + i)) for i in (1, 2, 3)}
    places[3].roles = ARBITER
    Layout("c", places).save(tmp_path)
    for node in (1, 3):
        (tmp_path / f"node-{node}").mkdir()
    write_controllers(RealDisk(), str(tmp_path / "node-1"), {2: None, 3: None})
    found = load_current(tmp_path)
    assert found is not None
    assert list(found.nodes) == [1, 2], "node 2 has records"
    assert capsys.readouterr().err == (
        "pegel: arbiter 3 was removed. Its node will not be started again, and its files stay in "
        f"{tmp_path}/node-3 until you delete them. `pegel cluster add --arbiter` adds an arbiter\n"
    )


def test_an_added_node_votes_only_after_the_others_know_it(tmp_path: Path) -> None:
    """A start must not list it as a controller, which would let it vote."""
    layout = Layout("c", {i: NodeLayout((20_000 + i, 20_010 + i, 20_020 + i)) for i in (1, 2, 3)})
    with Ports() as ports:
        assert [layout.add(BOTH, ports), layout.add(OBSERVER, ports)] == [4, 5]
    layout.save(tmp_path)
    (tmp_path / "node-1").mkdir()

    def voters() -> list[str]:
        found = load_current(tmp_path)
        assert found is not None
        return [each.partition("@")[0] for each in found.controllers().split(",")]

    assert voters() == ["1", "2", "3"]
    write_controllers(RealDisk(), str(tmp_path / "node-1"), {4: ("127.0.0.1", 9100)})
    assert voters() == ["1", "2", "3", "4"]


def test_an_arbiter_killed_before_it_joined_the_quorum_is_removed_again(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A later start must not list it as a controller, which would let it vote."""
    layout = Layout("c", {i: NodeLayout((20_000 + i, 20_010 + i, 20_020 + i)) for i in (1, 2)})
    with Ports() as ports:
        assert layout.add(ARBITER, ports) == 3
    layout.save(tmp_path)
    home = tmp_path / "node-3"
    for node in (1, 3):
        (tmp_path / f"node-{node}").mkdir()

    def nodes() -> list[int]:
        found = load_current(tmp_path)
        assert found is not None
        assert load(tmp_path) == found
        return list(found.nodes)

    (home / NODE_LOCK).write_text(f"{os.getppid()}\n")
    assert nodes() == [1, 2, 3], "it runs"
    (home / NODE_LOCK).unlink()
    write_controllers(RealDisk(), str(tmp_path / "node-1"), {3: ("127.0.0.1", 9100)})
    assert nodes() == [1, 2, 3], "the others are told"
    assert load(tmp_path) == layout, "and it has yet to hear of them"
    (tmp_path / "node-1" / "controllers.json").unlink()
    assert not capsys.readouterr().err
    assert nodes() == [1, 2]
    assert not home.exists()
    assert capsys.readouterr().err == (
        "pegel: arbiter 3 was removed: it stopped before `pegel cluster quorum add` gave it a "
        "vote. `pegel cluster add --arbiter` adds an arbiter\n"
    )


def test_missing_files_are_not_listed(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    Layout("c", {i: NodeLayout((20_000 + i, 20_010 + i, 20_020 + i)) for i in (1, 2, 3)}).save(
        tmp_path
    )
    (tmp_path / "node-1").mkdir()
    write_departures(RealDisk(), str(tmp_path / "node-1"), {3: BrokerStatus(100, gone=True)})
    load_current(tmp_path)
    assert capsys.readouterr().err == (
        "pegel: broker 3 was removed. Its node remains a voter, until `pegel cluster quorum remove "
        "3`. `pegel cluster add` adds a broker\n"
    )


def test_the_latest_state_of_a_broker_counts() -> None:
    def change(*, gone: bool) -> MetadataDelta:
        broker = cast(BrokerState, SimpleNamespace())
        return MetadataDelta({}, {}, {3: Change(None, None if gone else broker)}, {})

    assert not updated_departures({}, change(gone=False), 1), "a new one is no news"
    removed = updated_departures({}, change(gone=True), 5)
    back = updated_departures(removed, change(gone=False), 9)
    assert gone([removed, {}]) == {3}
    assert gone([back, removed]) == set()
    assert updated_departures(back, change(gone=False), 10) is back
    assert gone([removed, updated_departures(back, change(gone=True), 11), back]) == {3}


class Beside(Ports):
    def __init__(self, *taken: int) -> None:
        super().__init__()
        self._taken = taken

    def hold(self, port: int) -> bool:
        return port not in self._taken


@pytest.mark.parametrize("existed", [False, True])
def test_only_the_ports_of_debians_monitoring_packages_move(tmp_path: Path, existed: bool) -> None:
    if existed:
        _start(tmp_path, Anywhere())
    with Beside(9090, 9093, 9094, 9100) as ports:
        found = plan(tmp_path, None, None, None, None, ports)
    assert sorted(set(found.ports) - set(RANGE)) == [9092, *range(9095, 9100)]
    assert (len(set(found.ports)), found.page) == (9, 9101)
    assert load(tmp_path) == found


@pytest.mark.parametrize(("port", "base_port"), [(9092, None), (9096, None), (9100, 9092)])
def test_ports_of_another_cluster_and_chosen_ports_do_not_move(
    tmp_path: Path, port: int, base_port: int | None
) -> None:
    with pytest.raises(click.ClickException, match=f"port {port} is in use"):
        _start(tmp_path, Beside(port), base_port)


def test_ports_that_were_chosen_at_an_earlier_start_do_not_move(tmp_path: Path) -> None:
    _start(tmp_path, Anywhere(), 9100)
    with Beside(9100) as ports, pytest.raises(click.ClickException, match="port 9100 is in use"):
        _start(tmp_path, ports)


def test_a_layout_is_read_back_also_from_the_first_release(tmp_path: Path) -> None:
    layout = Layout("id", {4: NodeLayout((1, 2, 3), ARBITER)}, 2, True, 9, [3], [4])
    layout.save(tmp_path)
    assert load(tmp_path) == layout
    (tmp_path / FILE).write_text('{"cluster_id": "id", "ports": {"1": [1, 2, 3]}}')
    assert load(tmp_path) == Layout("id", {1: NodeLayout((1, 2, 3), BOTH)})


def test_taking_a_node_back_leaves_the_others_and_can_be_repeated(tmp_path: Path) -> None:
    node = NodeLayout((1, 2, 3))
    layout = Layout("id", {1: node, 2: node}, joining=[1, 2])
    for name in "node-1", "node-2":
        (tmp_path / name).mkdir()
    for _ in range(2):
        layout.take_back(tmp_path, 2)
    assert load(tmp_path) == Layout("id", {1: node}, joining=[1])
    assert sorted(os.listdir(tmp_path)) == [FILE, "node-1"]


def test_on_a_full_disk_only_an_unchanged_file_counts_as_written(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write_durably(tmp_path / "file", "old")
    monkeypatch.setattr(RealDisk, "write_file", Mock(side_effect=OSError(errno.ENOSPC, "full")))
    write_durably(tmp_path / "file", "old")
    for name in "file", "missing":
        with pytest.raises(OSError, match="full"):
            write_durably(tmp_path / name, "new")
