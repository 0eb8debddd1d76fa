"""Who may run a cluster in a directory."""

from __future__ import annotations

import os
from pathlib import Path

import click
import pytest

from pegel.runtime.disks.disk import RealDisk
from pegel_deploy.local_cluster import directory_lock as claiming
from pegel_deploy.local_cluster.directory_lock import claim, holder


@pytest.mark.parametrize(
    ("nodes", "verb", "advice"),
    [
        ((3,), "is", "stop it first (kill {0})"),
        ((1, 3), "are", "stop them first (kill {0} {0})"),
    ],
)
def test_nodes_that_run_by_themselves_are_named_with_their_processes(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    nodes: tuple[int, ...],
    verb: str,
    advice: str,
) -> None:
    monkeypatch.setattr(claiming, "NODES_WAIT", 0.0)
    locks = []
    for node in (1, 2, 3):
        (tmp_path / f"node-{node}").mkdir()
        locks.append(RealDisk().lock(str(tmp_path / f"node-{node}" / "node.lock")))
        if node not in nodes:
            locks.pop().close()
    with pytest.raises(click.ClickException) as refused:
        claim(tmp_path)
    names = ", ".join(f"node-{node}" for node in nodes)
    assert refused.value.message == (
        f"{names} in {tmp_path} {verb} already running, without a `pegel up`: "
        f"{advice.format(os.getpid())}"
    )
    for lock in locks:
        lock.close()
    assert holder(tmp_path / "node-3" / "node.lock") is None
    for file in tmp_path.glob("node-*/node.lock"):
        assert file.read_text() == "", "the pid may be that of another process by now"
    claim(tmp_path).close()


def test_the_lock_of_a_node_that_does_not_run_names_nobody_else(tmp_path: Path) -> None:
    """Scripts end a node by `kill $(cat node.lock)`."""
    for node, text in ((1, "4194305\n"), (2, "")):  # ended, and never ran
        (tmp_path / f"node-{node}").mkdir()
        (tmp_path / f"node-{node}" / "node.lock").write_text(text)
    claim(tmp_path).close()
    assert (tmp_path / "node-1" / "node.lock").read_text() == "4194305\n"
    assert (tmp_path / "node-2" / "node.lock").read_text() == ""
    assert holder(tmp_path / "node-3" / "node.lock") is None
    assert not (tmp_path / "node-3").exists()
