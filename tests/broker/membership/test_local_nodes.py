"""How `pegel server` starts a node of `pegel up` that was removed from the cluster."""

from __future__ import annotations

from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from pegel.runtime.disks.disk import RealDisk
from pegel.text.parsing import properties_file
from pegel_broker.config.server_properties import node_config
from pegel_broker.membership.known_controllers import write_controllers
from pegel_broker.membership.local_nodes import as_still_known
from pegel_broker.membership.removed_brokers_file import BrokerStatus, write_departures
from pegel_broker.node.server_command import server
from pegel_deploy.local_cluster.layout import (
    BOTH,
    OBSERVER,
    Layout,
    NodeLayout,
)


def test_a_removed_broker_only_votes_or_is_not_started(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """It must not register again and get replicas."""
    places = {i: NodeLayout((20_000 + i, 20_010 + i, 20_020 + i), BOTH) for i in (1, 2, 3)}
    places[4] = NodeLayout((20_004, 20_014, 20_024), OBSERVER)
    layout = Layout("c", places)
    layout.save(tmp_path)

    def start(node: int) -> frozenset[str]:
        values = properties_file.parse(layout.properties(tmp_path, node, []))
        home = tmp_path / f"node-{node}"
        home.mkdir(exist_ok=True)
        return node_config(as_still_known(home / "server.properties", values)).roles

    assert start(2) == {"broker", "controller"}
    assert start(4) == {"broker"}
    gone = {i: BrokerStatus(100, gone=True) for i in (2, 4)}
    (tmp_path / "node-1").mkdir()
    write_departures(RealDisk(), str(tmp_path / "node-1"), gone)
    assert start(1) == {"broker", "controller"}
    assert not capsys.readouterr().err
    assert start(2) == {"controller"}
    assert "broker 2 was removed from the cluster, so its node is only a controller now" in (
        capsys.readouterr().err
    )
    with pytest.raises(click.ClickException, match="broker 4 was removed"):
        start(4)
    file = tmp_path / "node-4" / "server.properties"
    file.write_text(layout.properties(tmp_path, 4, []))
    said = CliRunner().invoke(server, ["--config", str(file)]).output
    assert "broker 4 was removed from the cluster: `pegel cluster add` adds another" in said
    write_controllers(RealDisk(), str(tmp_path / "node-1"), {2: None})
    with pytest.raises(click.ClickException, match="broker 2 was removed"):
        start(2)


def test_a_node_without_its_properties_file_is_told_how_to_start_again(tmp_path: Path) -> None:
    file = tmp_path / "node-5" / "server.properties"
    started = CliRunner().invoke(server, ["--config", str(file)])
    assert started.exit_code == 2
    assert started.output.endswith("server.properties does not exist\n")
    (tmp_path / "cluster.json").touch()
    said = CliRunner().invoke(server, ["--config", str(file)]).output
    assert "Restart `pegel up`: it creates node 5 again" in said
