"""`pegel cluster quorum recover` leaves a quorum alone that still has a leader."""

from __future__ import annotations

from pathlib import Path

import pytest
from click.testing import CliRunner

from pegel.testing import LocalCluster
from pegel_deploy.local_cluster.recover_quorum import recover

pytestmark = [pytest.mark.process, pytest.mark.ci]


def test_recovery_is_refused_while_the_other_voters_have_a_leader(tmp_path: Path) -> None:
    secret = tmp_path / "secret"
    secret.write_text("0123456789abcdef\n")
    with LocalCluster(brokers=3, settings={"node.secret.file": str(secret)}, tls=True) as cluster:
        follower = cluster.active_controller() % 3 + 1
        cluster.terminate(follower)
        home = cluster.nodes[follower].data_dir
        config = ["--config", f"{home}/server.properties"]
        directory = ["--data-dir", str(home), "--node-id", str(follower)]
        for words in (config, [*config, "--restored"], directory):
            done = CliRunner().invoke(recover, [*words, "--execute"])
            assert done.exit_code == 1, done.output
            assert "its voters are 1, 2, 3" in done.output
            assert f"nothing was changed. Start node {follower} as it is" in done.output
        (home / "server.properties").unlink()
        done = CliRunner().invoke(recover, [*directory, "--execute"])
        assert done.exit_code == 1, done.output
        assert "does not report whether it has a leader, so nothing was changed" in done.output


def test_the_data_directory_is_enough_to_find_the_other_voters() -> None:
    with LocalCluster(brokers=1, arbiters=2) as cluster:
        follower = cluster.active_controller() % 3 + 1
        cluster.terminate(follower)
        home = cluster.nodes[follower].data_dir
        (home / "server.properties").unlink()
        words = ["--data-dir", str(home), "--node-id", str(follower), "--execute"]
        done = CliRunner().invoke(recover, words)
        assert done.exit_code == 1, done.output
        assert "the quorum works, so nothing was changed" in done.output
