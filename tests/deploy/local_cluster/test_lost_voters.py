"""`pegel up` reports when too many voters have lost their disks; a single one recovers by
itself."""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Sequence
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from pegel.runtime.disks.disk import RealDisk
from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.raft.voters import Membership
from pegel_controller.raft.wal import WriteAheadLog
from pegel_deploy.local_cluster.layout import OBSERVER, Layout, NodeLayout
from pegel_deploy.local_cluster.lost_voters import require_majority
from pegel_deploy.local_cluster.recover_quorum import recover


def _cluster(directory: Path, nodes: int, voters: Sequence[int] = ()) -> Layout:
    """A cluster with committed entries; ``voters``: the members after a change of the quorum."""
    for node in range(1, nodes + 1):
        log = WriteAheadLog(RealDisk(), str(directory / f"node-{node}" / "raft"), 1 << 20)
        log.recover()
        entries = [Entry(1, 1, EntryKind.COMMAND, b"")]
        if voters:
            entries.append(Entry(2, 1, EntryKind.MEMBERSHIP, Membership(tuple(voters)).encode()))
        log.append(None, entries, None, sync=False)
        log.close()
    return Layout("c", {i: NodeLayout((i, 100 + i, 200 + i)) for i in range(1, nodes + 1)})


@pytest.mark.parametrize(("nodes", "spare"), [(1, 0), (2, 1), (3, 1), (4, 1), (5, 2)])
def test_a_minority_of_disks_may_be_lost(tmp_path: Path, nodes: int, spare: int) -> None:
    layout = _cluster(tmp_path, nodes)
    for node in range(1, spare + 1):
        shutil.rmtree(tmp_path / f"node-{node}")
    require_majority(tmp_path, layout)
    if spare + 1 < nodes:
        shutil.rmtree(tmp_path / f"node-{spare + 1}")
        left = nodes - spare - 1
        with pytest.raises(click.ClickException, match=f"{left} out of {nodes} voters"):
            require_majority(tmp_path, layout)


def test_the_controller_with_the_most_recent_log_can_continue_alone(tmp_path: Path) -> None:
    layout = _cluster(tmp_path, 5)
    log = WriteAheadLog(RealDisk(), str(tmp_path / "node-4" / "raft"), 1 << 20)
    log.recover()
    log.append(None, [Entry(2, 1, EntryKind.COMMAND, b"")], None, sync=False)
    log.close()
    for node in (1, 2, 3):
        shutil.rmtree(tmp_path / f"node-{node}")
    command = f"pegel cluster quorum recover --config {tmp_path}/node-4/server.properties"
    with pytest.raises(click.ClickException, match=re.escape(command)):
        require_majority(tmp_path, layout)


def test_recovery_by_another_user_is_rejected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It would leave the log unreadable for the node: for example, root on a host where the
    service has its own user."""
    _cluster(tmp_path, 1)
    home = tmp_path / "node-1"
    config = tmp_path / "server.properties"
    config.write_text(
        f"node.id=1\ndata.dir={home}\ncontrollers=1@127.0.0.1:9093\n"
        "listeners=PLAINTEXT://127.0.0.1:9092\n"
    )
    before = [file.stat() for file in sorted(home.glob("raft/*"))]
    runner, arguments = CliRunner(), ["--config", str(config)]
    with monkeypatch.context() as patch:
        patch.setattr(os, "geteuid", lambda: home.stat().st_uid + 1)
        refused = runner.invoke(recover, arguments)
        assert refused.exit_code == 1
        assert "sudo -u" in refused.output
    assert [file.stat() for file in sorted(home.glob("raft/*"))] == before
    assert "only voter already" in runner.invoke(recover, arguments).output


def test_a_lost_disk_of_a_non_voter_does_not_matter(tmp_path: Path) -> None:
    layout = _cluster(tmp_path, 4, voters=[1, 2, 4])
    layout.nodes[5] = NodeLayout((5, 105, 205), OBSERVER)
    for node in (3, 4):
        shutil.rmtree(tmp_path / f"node-{node}")
    require_majority(tmp_path, layout)


def test_an_interrupted_first_start_is_still_a_first_start(tmp_path: Path) -> None:
    layout = _cluster(tmp_path, 3)
    for node in (1, 2, 3):
        shutil.rmtree(tmp_path / f"node-{node}" / "raft")
    shutil.rmtree(tmp_path / "node-3")
    require_majority(tmp_path, layout)


def test_brokers_without_any_metadata_log_are_not_a_first_start(tmp_path: Path) -> None:
    """A new log would not contain their topics."""
    layout = _cluster(tmp_path, 3)
    for node in (1, 2, 3):
        shutil.rmtree(tmp_path / f"node-{node}" / "raft")
        (tmp_path / f"node-{node}" / "log" / "orders-0").mkdir(parents=True)
    with pytest.raises(click.ClickException, match="0 out of 3 voters is not enough"):
        require_majority(tmp_path, layout)
