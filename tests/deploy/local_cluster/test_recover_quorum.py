"""`pegel cluster quorum recover` reads a node's settings as the node itself does."""

from __future__ import annotations

import socket
from contextlib import closing
from pathlib import Path
from unittest.mock import patch

from click.testing import CliRunner

from pegel.runtime.disks.disk import RealDisk
from pegel_broker.membership.known_controllers import write_controllers
from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.raft.synced_end import Position, SyncedEnd
from pegel_controller.raft.voters import Membership
from pegel_controller.raft.wal import WriteAheadLog
from pegel_deploy.local_cluster.recover_quorum import recover


def test_a_controller_that_joined_later_can_continue_alone(tmp_path: Path) -> None:
    """Its properties file names only the first controllers."""
    log = WriteAheadLog(RealDisk(), str(tmp_path / "raft"), 1 << 20)
    log.recover()
    voters = Membership((2, 4)).encode()
    log.append(None, [Entry(1, 1, EntryKind.MEMBERSHIP, voters)], None, sync=False)
    log.close()
    write_controllers(RealDisk(), str(tmp_path), {4: ("127.0.0.1", 9193)})
    config = tmp_path / "server.properties"
    with socket.create_server(("127.0.0.1", 0)) as silent:  # the other controller hangs
        other = f"2@127.0.0.1:{silent.getsockname()[1]}"
        config.write_text(f"node.id=4\ndata.dir={tmp_path}\ncontrollers={other}\n")
        with patch("pegel_deploy.local_cluster.other_controllers.TIMEOUT", 0.05):
            done = CliRunner().invoke(recover, ["--config", str(config)])
    assert done.exit_code == 0, done.output
    assert "ends at epoch 1, offset 1; its voters are 2, 4" in done.output


def test_an_invalid_line_in_the_properties_file_is_reported(tmp_path: Path) -> None:
    config = tmp_path / "server.properties"
    config.write_text("node.id=4\nnonsense\n")
    done = CliRunner().invoke(recover, ["--config", str(config)])
    assert done.exit_code == 2
    assert "line 2: 'nonsense' is not key=value" in done.output


def test_a_container_has_no_properties_file_and_names_its_data_directory(tmp_path: Path) -> None:
    log = WriteAheadLog(RealDisk(), str(tmp_path / "raft"), 1 << 20)
    log.recover()
    voters = Membership((1, 2, 3)).encode()
    log.append(None, [Entry(1, 1, EntryKind.MEMBERSHIP, voters)], None, sync=False)
    log.close()
    (tmp_path / "log").mkdir()
    (tmp_path / "log" / "meta.properties").write_text("version=1\nnode.id=3\n")

    def run(*words: str) -> str:
        return CliRunner().invoke(recover, ["--data-dir", str(tmp_path), *words]).output

    assert "or --data-dir and --node-id" in run("--execute")
    assert "belongs to node 3, not 2" in run("--node-id", "2", "--execute")
    said = run("--node-id", "3", "--execute")
    assert "node 3 is the only voter now" in said
    assert "cannot check whether 1, 2 still have a leader" in said
    assert "move its directory `raft` away" in said
    assert "node 3 is the only voter already" in run("--node-id", "3")
    # In a copy of a running node, the note may be ahead of the log.
    with closing(SyncedEnd(RealDisk(), str(tmp_path / "raft"))) as note:
        note.write(Position(99, 1))
    assert "copied from a running node" in run("--node-id", "3")
    assert "--execute makes node 3 the only voter" in run("--node-id", "3", "--restored")
    assert "the only voter now" in run("--node-id", "3", "--restored", "--execute")
