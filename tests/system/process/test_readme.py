"""The README's examples, in its order, against the cluster that it starts."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
from contextlib import contextmanager
from functools import partial
from pathlib import Path

import pytest

import pegel
from dev.support.manual import PAGES
from dev.support.processes import PATIENT
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster
from tests.system.process.command import pegel_command

pytestmark = [pytest.mark.process, pytest.mark.long]

README = (PAGES.parent / "README.md").read_text()
LOCAL_CLUSTERS = (PAGES / "guides" / "local-clusters.md").read_text()


def _example(heading: str, page: str = README) -> str:
    section = page.split(f"## {heading}\n")[1].split("\n##", maxsplit=1)[0]
    (code,) = re.findall(r"^```\w+\n(.*?)^```", section, re.DOTALL | re.MULTILINE)
    return str(code)


def _shell(example, cluster, directory):
    """Run the example's commands in the environment of the tests, and return their output."""
    commands = re.findall(r"^\$ (?!\. \.venv)(.*)$", example, re.MULTILINE)
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    return subprocess.check_output(
        ["sh", "-ec", "\n".join(commands)],
        cwd=directory,
        env=os.environ | {"PATH": path, "PEGEL_BOOTSTRAP": cluster.bootstrap},
        text=True,
    )


def test_a_record_is_read_back_and_a_killed_leader_loses_nothing(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with LocalCluster(brokers=3, settings=PATIENT, data_dir=tmp_path / "pegel-data") as cluster:
        (first,) = re.findall(r"^\$ \. \.venv.*?^```", README, re.DOTALL | re.MULTILINE)
        assert _shell(first, cluster, tmp_path).splitlines()[-1] == first.splitlines()[-2]

        two = ",".join(cluster.nodes[node].client for node in (1, 2))
        program = _example("Produce and consume").replace("localhost:9092,localhost:9093", two)
        assert two in program
        exec(program, {})
        assert capsys.readouterr().out.endswith(" 0 b'alice' b'hello'\n")

        elsewhere = "--data-dir", str(tmp_path)
        code, _, said = pegel_command(cluster, "cluster", "kill-leader", "greetings", *elsewhere)
        assert code == 1
        assert "is not the one in" in said

        shown = _shell(_example("Kill a leader"), cluster, tmp_path)
        killed = re.search(r"^killed broker (\d), the leader of orders-0$", shown, re.MULTILINE)
        assert killed is not None, shown
        assert f"pegel server --config pegel-data/node-{killed[1]}/server.properties" in shown
        assert "2000" in shown.split()
        assert f"because broker {killed[1]}, the previous leader, was killed" in shown

        with _replaced(cluster, tmp_path, int(killed[1])):
            exec(program, {})
            assert capsys.readouterr().out.endswith(" 1 b'alice' b'hello'\n")


@contextmanager
def _replaced(cluster, directory, lost):
    """Follow "Replace a lost broker" word for word; the spare runs until the block ends."""
    example = _example("Replace a lost broker", LOCAL_CLUSTERS)
    add, replace, health = (
        [sys.executable, "-m", *shlex.split(line, comments=True)]
        for line in re.findall(r"^\$ (.*)$", example, re.MULTILINE)
    )
    environment = os.environ | {"PEGEL_BOOTSTRAP": cluster.bootstrap}
    run = partial(subprocess.run, cwd=directory, env=environment, capture_output=True, text=True)
    assert "pegel cluster add --controller" in run(replace).stderr
    with subprocess.Popen(add, cwd=directory, stdout=subprocess.PIPE, text=True) as spare:
        try:
            assert any("node 4 serves" in line for line in spare.stdout)
            assert "is running" in run([*replace, str(lost % 3 + 1)]).stderr
            assert f"node {lost} would be removed" in run([*replace, "--dry-run"]).stdout
            done = run(replace)
            assert (done.returncode, f"removed node {lost}" in done.stdout) == (0, True), done
            done = run(health)
            assert (done.returncode, done.stdout) == (0, "healthy\n")
            yield
        finally:
            spare.terminate()


@pytest.mark.parametrize("lost", [1, 2, 3])
def test_any_lost_broker_is_replaced(tmp_path, lost):
    with (
        LocalCluster(brokers=3, settings=PATIENT, data_dir=tmp_path / "pegel-data") as cluster,
        pegel.Client(cluster.bootstrap) as client,
    ):
        client.create_topic("orders", partitions=3)
        client.send("orders", b"kept")
        cluster.kill(lost)
        wait_until(
            lambda: any(b.fenced for b in client.admin.describe_cluster().brokers), "it is fenced"
        )
        with _replaced(cluster, tmp_path, lost):
            left = {1, 2, 3, 4} - {lost}
            assert {v.node_id for v in client.admin.describe_quorum().voters} == left
            assert {b.node_id for b in client.admin.describe_cluster().brokers} == left
            with client.consumer("orders", offset_reset="earliest") as consumer:
                assert next(consumer).value == b"kept"
