"""The files of `pegel deploy kubernetes`: they are valid, and their pods work."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml
from click.testing import CliRunner
from cryptography import x509

import pegel_deploy
from dev.support.earlier_release import WITH_DEPLOY, deploy_of
from pegel.text.parsing import properties_file
from pegel_bench.chaos.lan import why_not
from pegel_bench.chaos.releases import RELEASES, missing
from pegel_broker.config.server_properties import node_config
from pegel_deploy.image.environment import prepare
from pegel_tools.cli.main import pegel as command
from tests.repository.sources import ROOT

IMAGE = "registry.example/pegel:0.3.0"


def _plan(output: Path, *options: str) -> str:
    words = ["deploy", "kubernetes", "--image", IMAGE, "--output", str(output), *options]
    done = CliRunner().invoke(command, words)
    return "" if done.exit_code == 0 else done.output


@pytest.mark.long
@pytest.mark.parametrize("version", ["1.31", "1.35"])
def test_kubernetes_knows_every_field(tmp_path: Path, version: str) -> None:
    import kubernetes_validate  # `make test` does not install it

    assert _plan(tmp_path, "--storage-class", "fast") == ""
    documents = list(yaml.safe_load_all((tmp_path / "pegel.yaml").read_text()))
    kinds = [one["kind"] for one in documents]
    assert kinds == ["Service", "Service", "PodDisruptionBudget", "StatefulSet"]
    for document in documents:
        kubernetes_validate.validate(document, version, strict=True)


def test_pods_that_are_not_ready_can_be_evicted(tmp_path: Path) -> None:
    assert _plan(tmp_path, "--registry") == ""
    documents = yaml.safe_load_all((tmp_path / "pegel.yaml").read_text())
    budgets = [one["spec"] for one in documents if one["kind"] == "PodDisruptionBudget"]
    found = [(one["maxUnavailable"], one["unhealthyPodEvictionPolicy"]) for one in budgets]
    assert found == [(1, "AlwaysAllow")] * 2


def test_only_the_headless_service_has_pods_that_are_not_ready(tmp_path: Path) -> None:
    assert _plan(tmp_path) == ""
    nodes, clients, *_ = yaml.safe_load_all((tmp_path / "pegel.yaml").read_text())
    assert (nodes["spec"]["clusterIP"], nodes["spec"]["publishNotReadyAddresses"]) == ("None", True)
    assert "publishNotReadyAddresses" not in clients["spec"]
    (container,) = _stateful_set(tmp_path)["template"]["spec"]["containers"]
    variables = {one["name"]: one.get("value") for one in container["env"]}
    assert variables["PEGEL_BOOTSTRAP"] == "pegel-nodes.default.svc:9092,localhost:9092"


def test_nobody_relies_on_a_new_pod_while_caches_have_its_old_address(tmp_path: Path) -> None:
    assert _plan(tmp_path) == ""
    (container,) = _stateful_set(tmp_path)["template"]["spec"]["containers"]
    assert container["readinessProbe"]["initialDelaySeconds"] > 30
    settings = properties_file.parse((tmp_path / "server.properties").read_text())
    assert int(settings["leader.imbalance.check.interval.seconds"]) > 30


def test_the_hook_leaves_time_for_a_clean_stop(tmp_path: Path) -> None:
    assert _plan(tmp_path) == ""
    spec = _stateful_set(tmp_path)["template"]["spec"]
    _, *words, seconds = spec["containers"][0]["lifecycle"]["preStop"]["exec"]["command"]
    assert spec["terminationGracePeriodSeconds"] - int(seconds) >= 60
    assert "can spare" in CliRunner().invoke(command, [*words, "--help"]).output


def test_the_next_run_gives_the_certificate_all_usual_names(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as earlier:
        earlier.setattr("pegel_deploy.kubernetes.certificate_names", lambda *_, **__: ["pegel"])
        assert _plan(tmp_path, "--namespace=shop", "--registry") == ""
    authority = (tmp_path / "secrets" / "authority.pem").read_text()
    assert _plan(tmp_path) == ""
    assert (tmp_path / "secrets" / "authority.pem").read_text() == authority
    certificate = x509.load_pem_x509_certificate((tmp_path / "secrets" / "node.pem").read_bytes())
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert set(names.get_values_for_type(x509.DNSName)) >= {
        f"{service}.shop{ending}"
        for service in ("pegel", "pegel-nodes", "*.pegel-nodes", "pegel-registry")
        for ending in ("", ".svc", ".svc.cluster.local")
    }


def test_the_image_can_back_up_to_s3() -> None:
    recipe = (ROOT / "deploy" / "Containerfile").read_text()
    assert "s3" in recipe.partition("'/src[")[2].partition("]")[0].split(",")


def test_all_source_files_exist(tmp_path: Path) -> None:
    assert _plan(tmp_path) == ""
    found = yaml.safe_load((tmp_path / "kustomization.yaml").read_text())
    (settings,) = found["configMapGenerator"]
    secrets = [name for secret in found["secretGenerator"] for name in secret["files"]]
    for name in found["resources"] + settings["files"]:
        assert (tmp_path / name).is_file()
    assert sorted(secrets) == sorted(f"secrets/{f.name}" for f in (tmp_path / "secrets").iterdir())
    assert all(not path.stat().st_mode & 0o077 for path in (tmp_path / "secrets").iterdir())


def test_prometheus_needs_no_secret_with_a_key_or_a_password(tmp_path: Path) -> None:
    assert _plan(tmp_path) == ""
    generated = yaml.safe_load((tmp_path / "kustomization.yaml").read_text())["secretGenerator"]
    files = {secret["name"]: secret["files"] for secret in generated}
    monitor = yaml.safe_load((tmp_path / "monitoring" / "service-monitor.yaml").read_text())
    (endpoint,) = monitor["spec"]["endpoints"]
    for used in endpoint["authorization"]["credentials"], endpoint["tlsConfig"]["ca"]["secret"]:
        assert files[used["name"]] == [f"secrets/{used['key']}"]


def test_the_prometheus_operator_gets_all_rules(tmp_path: Path) -> None:
    assert _plan(tmp_path, "--namespace", "logs") == ""
    for file in (Path(pegel_deploy.__file__).parents[2] / "grafana/prometheus/rules").iterdir():
        found = yaml.safe_load((tmp_path / "monitoring" / file.name).read_text())
        assert found["kind"] == "PrometheusRule"
        assert found["metadata"] == {"name": f"pegel-{file.stem}", "namespace": "logs"}
        assert found["spec"] == yaml.safe_load(file.read_text())
    # As the alert PegelBrokerDown expects, the job has the name of the nodes' label "app".
    monitor = yaml.safe_load((tmp_path / "monitoring" / "service-monitor.yaml").read_text())
    nodes, *_ = yaml.safe_load_all((tmp_path / "pegel.yaml").read_text())
    assert nodes["metadata"]["labels"][monitor["spec"]["jobLabel"]] == "pegel"
    (label,) = monitor["spec"]["endpoints"][0]["relabelings"]
    assert label == {"sourceLabels": ["__meta_kubernetes_namespace"], "targetLabel": "cluster"}
    dashboards = Path(pegel_deploy.__file__).parents[2] / "grafana/dashboards"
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
    assert "stays there" in _plan(tmp_path, "--namespace", "logs")


def _again(output: Path, *options: str) -> str:
    """Everything that it says, without ``--image``."""
    words = ["deploy", "kubernetes", "--output", str(output), *options]
    return CliRunner().invoke(command, words).output


def _stateful_set(output: Path) -> dict[str, Any]:
    *_, found = yaml.safe_load_all((output / "pegel.yaml").read_text())
    return found["spec"]


def test_options_stay_until_they_are_given_again(tmp_path: Path) -> None:
    chosen = "--namespace=logs --nodes=5 --storage=1Ti --storage-class=fast --no-sync"
    assert "give it with --image" in _again(tmp_path)
    assert _plan(tmp_path, *chosen.split()) == ""
    files = [tmp_path / name for name in ("pegel.yaml", "server.properties", "kustomization.yaml")]
    before = [file.read_text() for file in files]
    assert "may be lost (write.caching=true)" in _again(tmp_path)
    assert [file.read_text() for file in files] == before
    assert "--cascade=orphan" in _again(tmp_path, "--storage=2Ti")
    (claim,) = _stateful_set(tmp_path)["volumeClaimTemplates"]
    assert claim["spec"]["storageClassName"] == "fast"


@pytest.mark.ci
@pytest.mark.process
@pytest.mark.skipif(bool(missing(RELEASES["format-3"])), reason="needs the project's history")
@pytest.mark.parametrize("release", WITH_DEPLOY)
def test_a_folder_of_an_earlier_release_keeps_its_options(release: str, tmp_path: Path) -> None:
    output = tmp_path / "plan"
    chosen = f"--image={IMAGE} --namespace=logs --nodes=5 --storage=1Ti --output={output}"
    deploy_of(release, tmp_path, "kubernetes", *chosen.split())
    before = properties_file.parse((output / "server.properties").read_text())
    for key in "default.replication.factor", "min.insync.replicas":  # the defaults since 0.9.0
        before.pop(key, None)
    assert "now run" in _again(output)
    assert (
        before.items() <= properties_file.parse((output / "server.properties").read_text()).items()
    )
    found = _stateful_set(output)
    assert found["replicas"] == 5
    assert found["template"]["spec"]["containers"][0]["image"] == IMAGE
    assert found["volumeClaimTemplates"][0]["spec"] == {
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Ti"}},
    }


@pytest.mark.process
def test_added_pods_only_have_a_broker_and_restart_no_others(tmp_path: Path) -> None:
    assert _plan(tmp_path) == ""
    settings, pod = (
        (tmp_path / "server.properties").read_text(),
        _stateful_set(tmp_path)["template"],
    )
    assert "pegel cluster balance" in _again(tmp_path, "--nodes=5")
    assert (tmp_path / "server.properties").read_text() == settings
    assert (_stateful_set(tmp_path)["template"], _stateful_set(tmp_path)["replicas"]) == (pod, 5)
    assert "pegel cluster drain" in _again(tmp_path, "--nodes=4")
    *shell, script = pod["spec"]["containers"][0]["command"]
    script = script.replace("exec pegel deploy container", "echo $KAFKA_PROCESS_ROLES")
    for node, roles in ("3", {"broker", "controller"}), ("4", {"broker"}):
        own = {"KAFKA_NODE_ID": node}
        if chosen := subprocess.check_output([*shell, script], env=own, text=True).strip():
            own["KAFKA_PROCESS_ROLES"] = chosen
        assert node_config(prepare(own, settings, str).settings).roles == roles


def test_a_setting_that_pods_would_ignore_is_rejected(tmp_path: Path) -> None:
    assert _plan(tmp_path) == ""
    with (tmp_path / "server.properties").open("a") as file:
        file.write("log.retention.hourz=-1\n")
    assert "did you mean log.retention.hours?" in _plan(tmp_path)


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        (["--namespace", "Logs"], "cannot be a namespace"),
        (["--storage", "20 GB"], "such as 20Gi"),
        (["--storage", "20"], "would be bytes: write 20Gi"),
        (["--image", ""], "the name of the image is empty"),
        (["--nodes", "2"], "choose 1, or 3 or more"),
        (["--storage-class", "Fast SSD"], "cannot be a storage class"),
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
    assert f"Error: {in_the_way}: File exists; fix this, and run the command again" in _plan(
        tmp_path
    )
    in_the_way.unlink()
    assert _plan(tmp_path) == ""


@pytest.mark.process
@pytest.mark.nightly
@pytest.mark.skipif(bool(why_not()), reason=why_not())
def test_pods_survive_a_rolling_restart_and_another_joins(tmp_path: Path) -> None:
    assert _plan(tmp_path / "plan") == ""
    done = subprocess.run(
        [sys.executable, "-m", "tests.deploy.pods", str(tmp_path / "plan"), str(tmp_path / "pods")],
        capture_output=True,
        text=True,
        timeout=500,
        check=False,
    )
    logs = "".join(log.read_text() for log in (tmp_path / "pods").glob("*.log"))
    assert done.returncode == 0, done.stderr + logs
    assert json.loads(done.stdout) == {
        "exits": [0, 0, 0],
        "hooks": [0, 0, 0, 1, None, 0],
        "in sync": [3, 3, 3],
        "lost": 0,
        "health": "healthy",
        "brokers": [1, 2, 3, 4],
        "voters": [1, 2, 3],
    }


@pytest.mark.parametrize("namespace", ["123", "no", "1e3"])
def test_a_namespace_stays_a_string(tmp_path, namespace):
    assert _plan(tmp_path, "--namespace", namespace) == ""
    assert yaml.safe_load((tmp_path / "kustomization.yaml").read_text())["namespace"] == namespace
    for file in (tmp_path / "monitoring").iterdir():
        assert yaml.safe_load(file.read_text())["metadata"]["namespace"] == namespace


def test_the_manifests_say_what_a_power_failure_costs(tmp_path):
    words = ["deploy", "kubernetes", "--image", "localhost/pegel", "--output", str(tmp_path)]
    assert "acks=all is kept" in CliRunner().invoke(command, words).output


@pytest.mark.parametrize("image", ["pegel", "pegel:0.9.0"])
def test_an_image_that_would_come_from_docker_hub_is_refused(image: str, tmp_path: Path) -> None:
    words = ["deploy", "kubernetes", "--image", image, "--output", str(tmp_path / "plan")]
    done = CliRunner().invoke(command, words)
    assert (done.exit_code, f"--image REGISTRY/{image}" in done.output) == (1, True)
