"""The commands, also between clusters that require the rights that the manual lists."""

from __future__ import annotations

import json
import re
import shlex
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest
from click.testing import CliRunner

import pegel
from dev.support.processes import PATIENT
from pegel.testing import LocalCluster
from pegel_addons.mirror.cli.command import mirror

MANUAL = (Path(__file__).resolve().parents[4] / "docs/operations/mirror.md").read_text()
PEGEL = [sys.executable, "-m", "pegel"]


def run(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([*PEGEL, *words], capture_output=True, text=True, check=False)


def admit(cluster: LocalCluster, rights: str, folder: Path) -> None:
    """Add the user of the mirror, and run the manual's commands for it."""
    (folder / "admin").write_text(cluster.credentials.password)
    admin = ["-b", cluster.bootstrap, "--user", cluster.credentials.user]
    admin += ["--password-file", str(folder / "admin"), "--tls-ca", cluster.authority]
    with pegel.Client(
        cluster.bootstrap, credentials=cluster.credentials, tls=cluster.authority
    ) as client:
        client.admin.set_user("mirror", "secret")
    for line in rights.splitlines():
        done = run(*shlex.split(line, comments=True)[2:], *admin)
        assert done.returncode == 0, done.stderr


@pytest.mark.process
def test_a_route_is_run_checked_and_switched() -> None:
    small = {"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"}
    with (
        LocalCluster(1, settings=PATIENT | small) as edge,
        LocalCluster(1, settings=PATIENT | small) as centre,
        pegel.Client(edge.bootstrap) as client,
    ):
        client.create_topic("orders", partitions=1)
        client.send_many("orders", [b"1", b"2", b"3"])
        client.admin.alter_group_offsets("billing", {("orders", 0): 2})
        route = [f"edge={edge.bootstrap}", f"centre={centre.bootstrap}", "--timeout", "60"]
        assert "it has never run" in run("mirror", "status", *route).stdout
        command = [*PEGEL, "mirror", "run", *route, "--listen", "127.0.0.1:0"]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as running:
            try:
                assert any("edge -> centre: connected" in line for line in running.stderr)
                assert "equal, 3 records in 1 partition" in run("mirror", "check", *route).stdout
                moved = run("mirror", "switch", *route, "--group", "billing", "--quiet-for", "0.1")
                assert "moved billing: 1 partition" in moved.stdout, moved.stderr
            finally:
                running.kill()


@pytest.mark.long
@pytest.mark.process
def test_a_route_with_the_rights_of_the_manual(tmp_path: Path) -> None:
    rights = re.findall(r"```console\n(\$ pegel rights.*?)```", MANUAL, re.DOTALL)
    (password := tmp_path / "password").write_text("secret\n")
    with (
        LocalCluster(1, settings=PATIENT, rights=True, tls=True) as edge,
        LocalCluster(1, settings=PATIENT, rights=True, tls=True) as centre,
        pegel.Client(edge.bootstrap, credentials=edge.credentials, tls=edge.authority) as client,
    ):
        admit(edge, rights[0], tmp_path)
        admit(centre, rights[1], tmp_path)
        client.create_topic("orders", partitions=1)
        client.send_many("orders", [b"1", b"2", b"3"])
        client.admin.alter_group_offsets("billing", {("orders", 0): 2})
        route = [f"edge={edge.bootstrap}", f"centre={centre.bootstrap}", "--timeout", "60"]
        route += ["--from-user", "mirror", "--from-password-file", str(password)]
        route += ["--from-tls-ca", edge.authority, "--to-tls-ca", centre.authority]
        refused = run(
            "mirror", "run", *route, "--to-user", "nobody", "--to-password-file", str(password)
        )
        assert (refused.returncode, "cannot reach centre" in refused.stderr) == (1, True)
        route += ["--to-user", "mirror", "--to-password-file", str(password)]
        before = run("mirror", "status", *route)
        assert (before.returncode, "it has never run" in before.stdout) == (1, True), before.stderr
        command = [*PEGEL, "mirror", "run", *route, "--listen", "127.0.0.1:0"]
        command += ["--topic", "orders", "--topic", "odrers"]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as first:
            try:
                page = first.stderr.readline().split()[-1]
                assert any("edge -> centre: connected" in line for line in first.stderr)
                assert "equal, 3 records in 1 partition" in run("mirror", "check", *route).stdout
                (status,) = json.loads(run("mirror", "status", *route, "--json").stdout)
                assert [(t["copy"], t["lag_records"]) for t in status["topics"]] == [
                    ("edge.orders", 0)
                ]
                with urllib.request.urlopen(page) as response:
                    assert b'records_total{source="edge",destination="centre"} 3' in response.read()
                moved = run("mirror", "switch", *route, "--group", "billing", "--quiet-for", "0.1")
                assert "moved billing: 1 partition" in moved.stdout, moved.stderr
                assert any("no topic of edge matches odrers" in line for line in first.stderr)
                with subprocess.Popen(command) as second:
                    try:
                        assert first.wait() == 3
                    finally:
                        second.terminate()
                assert second.returncode == 0
            finally:
                first.kill()


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("run localhost:1 localhost:2", "give two sites with names"),
        ("run a=localhost:1 a=localhost:2", "two sites with different names"),
        ("run a=localhost:1 b=localhost:2 --same-names --both-ways", "would be copied in a loop"),
        ("run a=localhost:1 b=localhost:2 --to-user alice", "site b: a login needs both"),
        ("run a=localhost:1 b=localhost:2 --from-tls-ca missing.pem", "site a: .*missing.pem"),
        ("run --routes mirror.toml --topic t", "put topics into the file"),
        ("status --routes mirror.toml edge elsewhere", "has no route edge -> elsewhere"),
        ("check --routes mirror.toml", "site centre: .*centre.password"),
        ("switch --routes mirror.toml", "a switch has one direction"),
    ],
)
def test_wrong_usage_is_explained_before_anything_connects(
    line: str, message: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "mirror.toml").write_text(re.findall(r"```toml\n(.*?)```", MANUAL, re.DOTALL)[0])
    result = CliRunner().invoke(mirror, line.split())
    assert result.exit_code == 2
    assert re.search(message, result.output), result.output
