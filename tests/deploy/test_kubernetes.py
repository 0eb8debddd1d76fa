"""The files of `pegel deploy kubernetes`: they are valid, and their pods work."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import kubernetes_validate
import pytest
import yaml
from click.testing import CliRunner

import pegel_deploy
from pegel.cli.main import pegel as command
from pegel_bench.chaos.lan import why_not
from pegel_broker.config import properties_file
from pegel_broker.config.server_properties import node_config
from pegel_deploy.container import prepare

IMAGE = "registry.example/pegel:0.2.0"


def _plan(output: Path, *options: str) -> str:
    words = ["deploy", "kubernetes", "--image", IMAGE, "--output", str(output), *options]
    done = CliRunner().invoke(command, words)
    return "" if done.exit_code == 0 else done.output


@pytest.mark.parametrize("version", ["1.31", "1.35"])
def test_kubernetes_knows_every_field(tmp_path: Path, version: str) -> None:
    assert _plan(tmp_path) == ""
    documents = list(yaml.safe_load_all((tmp_path / "pegel.yaml").read_text()))
    kinds = [one["kind"] for one in documents]
    assert kinds == ["Service", "Service", "PodDisruptionBudget", "StatefulSet"]
    for document in documents:
        kubernetes_validate.validate(document, version, strict=True)


def test_all_source_files_exist(tmp_path: Path) -> None:
    assert _plan(tmp_path) == ""
    found = yaml.safe_load((tmp_path / "kustomization.yaml").read_text())
    (settings,), (secrets,) = found["configMapGenerator"], found["secretGenerator"]
    for name in found["resources"] + settings["files"] + secrets["files"]:
        assert (tmp_path / name).is_file()
    assert {f"secrets/{one.name}" for one in (tmp_path / "secrets").iterdir()} == set(
        secrets["files"]
    )
    assert all(not path.stat().st_mode & 0o077 for path in (tmp_path / "secrets").iterdir())


def test_the_prometheus_operator_gets_all_rules(tmp_path: Path) -> None:
    assert _plan(tmp_path, "--namespace", "logs") == ""
    for file in (Path(pegel_deploy.__file__).parent / "rules").iterdir():
        found = yaml.safe_load((tmp_path / "monitoring" / file.name).read_text())
        assert found["kind"] == "PrometheusRule"
        assert found["metadata"] == {"name": f"pegel-{file.stem}", "namespace": "logs"}
        assert found["spec"] == yaml.safe_load(file.read_text())
    # As the alert PegelBrokerDown expects, the job has the name of the nodes' label "app".
    monitor = yaml.safe_load((tmp_path / "monitoring" / "service-monitor.yaml").read_text())
    nodes, *_ = yaml.safe_load_all((tmp_path / "pegel.yaml").read_text())
    assert nodes["metadata"]["labels"][monitor["spec"]["jobLabel"]] == "pegel"
    dashboards = Path(pegel_deploy.__file__).parent / "dashboards"
    assert sorted(os.listdir(tmp_path / "grafana")) == sorted(os.listdir(dashboards)) != []


def test_the_entry_point_knows_every_setting(tmp_path: Path) -> None:
    assert _plan(tmp_path, "--namespace", "logs") == ""
    text = (tmp_path / "server.properties").read_text()
    found = prepare({"KAFKA_NODE_ID": "2", "KAFKA_BROKER_RACK": ""}, text, lambda name: name)
    assert found.ignored == ()
    config = node_config(found.settings)
    assert config.cluster_id == properties_file.parse(text)["cluster.id"]
    assert config.controllers[3] == ("pegel-3.pegel-nodes.logs.svc", 9093)
    assert config.rack is None


def test_generating_the_files_again_keeps_the_cluster(tmp_path: Path) -> None:
    assert _plan(tmp_path) == ""
    settings = tmp_path / "server.properties"
    settings.write_text(settings.read_text() + "log.retention.hours=24\n")
    kept = ["server.properties", "authority.key", "secrets/users", "secrets/prometheus.token"]
    before = [(tmp_path / name).read_text() for name in kept]
    assert _plan(tmp_path, "--storage", "1Ti") == ""
    assert [(tmp_path / name).read_text() for name in kept] == before
    assert "both stay" in _plan(tmp_path, "--nodes", "5")


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        (["--namespace", "Logs"], "cannot be a namespace"),
        (["--storage", "20 GB"], "such as 20Gi"),
        (["--storage", "20"], "would be bytes: write 20Gi"),
        (["--image", ""], "the name of the image is empty"),
        (["--nodes", "2"], "'2' is not one of"),
    ],
)
def test_names_and_sizes_that_kubernetes_would_reject_are_rejected(
    tmp_path: Path, options: list[str], problem: str
) -> None:
    assert problem in _plan(tmp_path / "new", *options)
    assert not (tmp_path / "new").exists()


def test_files_that_cannot_be_written_are_reported_and_written_later(tmp_path: Path) -> None:
    in_the_way = tmp_path / "secrets"
    in_the_way.write_text("")
    assert f"Error: {in_the_way}: File exists; solve this and run it again" in _plan(tmp_path)
    in_the_way.unlink()
    assert _plan(tmp_path) == ""


@pytest.mark.process
@pytest.mark.long
@pytest.mark.skipif(bool(why_not()), reason=why_not())
def test_pods_survive_a_rolling_restart(tmp_path: Path) -> None:
    assert _plan(tmp_path / "plan") == ""
    done = subprocess.run(
        [sys.executable, "-m", "tests.deploy.pods", str(tmp_path / "plan"), str(tmp_path / "pods")],
        capture_output=True, text=True, timeout=500, check=False,
    )  # fmt: skip
    logs = "".join(log.read_text() for log in (tmp_path / "pods").glob("*.log"))
    assert done.returncode == 0, done.stderr + logs
    assert json.loads(done.stdout) == {
        "exits": [0, 0, 0], "in sync": [3, 3, 3], "lost": 0, "health": "healthy"
    }  # fmt: skip
