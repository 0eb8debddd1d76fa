"""The commands for a node that `pegel up` ran in this directory."""

from __future__ import annotations

import fcntl
import json
from dataclasses import replace
from pathlib import Path

import pytest

from pegel.admin.types import QuorumDescription, QuorumReplica
from pegel_tools.health.judging.checks.quorum import quorum_problems
from pegel_tools.health.local_nodes import NOWHERE, LocalNodes, local_nodes


@pytest.fixture
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> LocalNodes:
    """Nodes 1 to 5: the files of 2 are missing, 4 only votes, and 5 was added as a voter."""
    monkeypatch.chdir(tmp_path)
    assert local_nodes("c") == NOWHERE
    both = "broker,controller"
    saved = {
        "cluster_id": "c",
        "ports": {i: [10 * i, 10 * i + 1, 10 * i + 2] for i in range(1, 6)},
        "roles": {1: both, 2: both, 3: both, 4: "controller", 5: both},
        "joining": [5],
    }
    for i in (1, 3, 5):
        (tmp_path / "pegel-data" / f"node-{i}").mkdir(parents=True)
        (tmp_path / "pegel-data" / f"node-{i}" / "server.properties").touch()
    (tmp_path / "pegel-data" / "cluster.json").write_text(json.dumps(saved))
    assert local_nodes("another") == NOWHERE
    return local_nodes("c")


def test_a_dead_node_is_restarted_or_created_again(here: LocalNodes) -> None:
    assert here.way_back(1) == "pegel server --config pegel-data/node-1/server.properties"
    assert here.way_back(2) == "restart `pegel up`: it creates node 2 again"
    assert here.way_back(6) == here.start(2) == NOWHERE.way_back(1) == ""


def test_the_command_quotes_a_folder_with_a_space(here: LocalNodes) -> None:
    here = replace(here, directory=Path("pegel-data").rename("my data"))
    assert here.start(1) == "pegel server --config 'my data/node-1/server.properties'"


def test_a_silent_node_that_still_has_a_process_is_resumed(here: LocalNodes) -> None:
    with open("pegel-data/node-1/node.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        print(4711, file=lock, flush=True)
        assert here.way_back(1).startswith("kill -CONT 4711 (if node 1 is paused")
        assert NOWHERE.way_back(1) == ""
    assert here.way_back(1) == here.start(1)


def test_an_existing_node_is_suggested_as_the_third_voter(here: LocalNodes) -> None:
    def advice(voters: tuple[int, ...], alive: tuple[int, ...]) -> str:
        members = (tuple(QuorumReplica(i, None, 9, 5, 5) for i in ids) for ids in (voters, alive))
        (problem,) = quorum_problems(QuorumDescription(1, 4, 9, *members), here)
        return problem.command

    assert advice((1, 3), (5,)) == "make node 5 a voter (pegel cluster quorum add 5@127.0.0.1:51)"
    assert advice((1, 5), (3,)) == "make node 3 a voter (pegel cluster quorum add 3@127.0.0.1:31)"
    assert advice((1, 5), ()).startswith("add a third voter (pegel cluster add --arbiter")
