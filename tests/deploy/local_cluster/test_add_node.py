"""`pegel cluster add`, until it starts the node."""

from __future__ import annotations

from pathlib import Path

import pytest
from click.testing import CliRunner, Result

import pegel.runtime.logging.log_events
import pegel_broker.node.run
from pegel.runtime.disks.disk import RealDisk
from pegel.runtime.networks.free_ports import Ports
from pegel_deploy.local_cluster.add_node import add
from pegel_deploy.local_cluster.layout import REPLICAS, load, plan, settings_before


@pytest.fixture
def directory(tmp_path: Path) -> Path:
    with Ports() as ports:
        plan(tmp_path, 3, None, None, 0, ports)
    return tmp_path


def _add(directory: Path, *options: str) -> Result:
    return CliRunner().invoke(add, ["--data-dir", str(directory), *options])


def _files(directory: Path) -> dict[str, bytes]:
    return {str(path): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def test_a_stopped_cluster_gets_no_new_node(directory: Path) -> None:
    before = _files(directory)
    done = _add(directory)
    assert done.exit_code == 1
    assert done.output == (
        f"Error: the cluster in {directory} is not running, so no node can join: start it "
        f"with `pegel up --data-dir {directory}` first\n"
    )
    assert _files(directory) == before


@pytest.mark.parametrize("option", ["--rack=a", "--controller", "--arbiter"])
def test_a_node_that_fails_to_start_is_removed_again(
    directory: Path, monkeypatch: pytest.MonkeyPatch, option: str
) -> None:
    def run_node(*_: object) -> int:
        (directory / "node-4" / "node.log").write_text("12:00 CRITICAL no port\n")
        return 1

    monkeypatch.setattr(pegel.runtime.logging.log_events, "set_up_logging", lambda *_: None)
    monkeypatch.setattr(pegel_broker.node.run, "run_node", run_node)
    lock = RealDisk().lock(str(directory / "up.lock"))
    before = _files(directory)
    done = _add(directory, option)
    assert done.exit_code == 1
    assert done.output.endswith("node 4 did not start, and was removed again: no port\n")
    assert _files(directory) == before
    found = load(directory)
    assert found is not None
    assert list(found.nodes) == [1, 2, 3]
    lock.close()


@pytest.mark.parametrize(("options", "replicas"), [([], "2"), ([f"--set={REPLICAS}=1"], "1")])
def test_a_spare_takes_the_configured_number_of_replicas(tmp_path, monkeypatch, options, replicas):
    with Ports() as ports:
        layout = plan(tmp_path, 2, 1, None, 0, ports)
    (tmp_path / "node-1").mkdir(exist_ok=True)
    configured = layout.properties(tmp_path, 1, [f"{REPLICAS}=2"])
    (tmp_path / "node-1/server.properties").write_text(configured)
    started = []

    def run_node(*_):
        started.append(settings_before(tmp_path, load(tmp_path))[-1])
        return 0

    monkeypatch.setattr(pegel.runtime.logging.log_events, "set_up_logging", lambda *_: None)
    monkeypatch.setattr(pegel_broker.node.run, "run_node", run_node)
    lock = RealDisk().lock(str(tmp_path / "up.lock"))
    _add(tmp_path, "--controller", *options)
    lock.close()
    assert [(own["node.id"], own[REPLICAS]) for own in started] == [("4", replicas)]
