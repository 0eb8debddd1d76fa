"""The schema registry on hosts, on Kubernetes, and in place of Confluent's image."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
from pathlib import Path

import kubernetes_validate
import pytest
import yaml
from click.testing import CliRunner
from cryptography import x509

from dev.support.node import free_port
from dev.support.processes import PATIENT
from dev.support.registry_client import RegistryClient
from pegel.testing import LocalCluster
from pegel_deploy.addons.registry.container import translate
from pegel_tools.addons.registry.command import registry
from pegel_tools.cli.main import pegel
from tests.deploy.test_install import HOSTS, FakeHost

UNIT = "pegel-registry.service"


def deploy(*words: str | Path) -> str:
    done = CliRunner().invoke(pegel, ["deploy", *map(str, words)])
    assert done.exit_code == 0, done.output
    return done.output


def test_hosts_get_a_service_until_it_is_taken_away(tmp_path: Path) -> None:
    host = FakeHost(tmp_path / "root", tmp_path / "plan")
    deploy("plan", *HOSTS, "--registry", "--output", host.plan)
    deploy("plan", "--output", host.plan)  # the option stays
    assert "[schemas]" in (host.plan / "h1/requirements.txt").read_text()
    assert "8081" in (host.plan / "h1/ufw.profile").read_text()
    jobs = yaml.safe_load((host.plan / "prometheus/prometheus.yml").read_text())["scrape_configs"]
    assert jobs[1]["static_configs"][0]["targets"] == [f"{name}:8081" for name in HOSTS]
    assert host.install() == ""
    assert "the schema registry is ready" in host.said

    unit = host.root / "etc/systemd/system" / UNIT
    text = unit.read_text().replace("\\\n", "").replace("/etc/", f"{host.root}/etc/")
    settings = dict(line.split("=", 1) for line in text.splitlines() if line.startswith("E"))
    assert "PEGEL_BOOTSTRAP=h1:9092" in Path(settings["EnvironmentFile"]).read_text()
    registry.make_context("registry", shlex.split(settings["ExecStart"])[2:])  # its files exist

    deploy("plan", "--no-registry", "--output", host.plan)
    assert host.install() == ""
    assert not unit.exists()
    assert not list(host.root.glob("etc/pegel/registry.*"))


def test_an_installation_fails_if_the_registry_does_not_come_up(tmp_path: Path) -> None:
    host = FakeHost(tmp_path / "root", tmp_path / "plan")
    deploy("plan", *HOSTS, "--registry", "--output", host.plan)
    host.pages = ["", None]
    assert f"journalctl --unit {UNIT}" in host.install()


def test_kubernetes_gets_pods_whose_name_is_in_the_certificate(tmp_path: Path) -> None:
    deploy("kubernetes", "--image=pegel", "--namespace=logs", "--registry", "--output", tmp_path)
    documents = yaml.safe_load_all((tmp_path / "pegel.yaml").read_text())
    own = [each for each in documents if each["metadata"]["name"] == "pegel-registry"]
    assert [each["kind"] for each in own] == ["Service", "PodDisruptionBudget", "Deployment"]
    for document in own:
        kubernetes_validate.validate(document, "1.31", strict=True)
    (container,) = own[2]["spec"]["template"]["spec"]["containers"]
    words = [word.replace("/etc/kafka", str(tmp_path)) for word in container["command"]]
    registry.make_context("registry", words[2:])
    certificate = x509.load_pem_x509_certificate((tmp_path / "secrets/node.pem").read_bytes())
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert x509.DNSName("pegel-registry.logs.svc") in names
    assert "kubectl delete" in deploy("kubernetes", "--no-registry", "--output", tmp_path)


def variables(**values: str) -> dict[str, str]:
    values.setdefault("KAFKASTORE_BOOTSTRAP_SERVERS", "PLAINTEXT://kafka:9092")
    return {f"SCHEMA_REGISTRY_{name}": value for name, value in values.items()}


def test_the_variables_of_a_secured_container() -> None:
    environment = variables(
        KAFKASTORE_SECURITY_PROTOCOL="SASL_SSL",
        KAFKASTORE_SASL_MECHANISM="SCRAM-SHA-256",
        KAFKASTORE_SASL_JAAS_CONFIG='ScramLoginModule required username="sr" password="a b";',
        KAFKASTORE_SSL_TRUSTSTORE_LOCATION="trust.p12",
        KAFKASTORE_SSL_TRUSTSTORE_PASSWORD="one",
        LISTENERS="https://0.0.0.0:8085",
        SSL_KEYSTORE_LOCATION="own.p12",
        SSL_KEYSTORE_PASSWORD="two",
        AUTHENTICATION_METHOD="BASIC",
        DEBUG="true",
    )
    found = translate(environment, lambda path, password: f"{path}/{password}")
    assert shlex.join(found.arguments[6:]) == (
        "--tls --tls-ca trust.p12/one --user sr --mechanism SCRAM-SHA-256 "
        "--listen 0.0.0.0:8085 --web-certificate own.p12/two"
    )
    assert found.environment == {"PEGEL_PASSWORD": "a b"}
    assert found.ignored == ["SCHEMA_REGISTRY_DEBUG"]


@pytest.mark.parametrize(
    "values",
    [
        {"AUTHENTICATION_METHOD": "BASIC"},
        {"SSL_CLIENT_AUTHENTICATION": "REQUIRED"},
        {"LISTENERS": "https://0.0.0.0:8081"},
        {"LISTENERS": "http://0.0.0.0:8081,https://0.0.0.0:8082"},
        {"KAFKASTORE_SECURITY_PROTOCOL": "SASL_PLAINTEXT"},
    ],
    ids=str,
)
def test_protection_that_cannot_be_given_is_refused(values: dict[str, str]) -> None:
    with pytest.raises(ValueError, match="SCHEMA_REGISTRY_"):
        translate(variables(**values), lambda path, _password: path)


@pytest.mark.process
@pytest.mark.long
def test_the_images_start_script_runs_a_registry() -> None:
    script = (Path(__file__).parents[2] / "deploy/image/etc/kafka/docker/run").read_text()
    url = f"http://127.0.0.1:{free_port()}"
    with LocalCluster(brokers=1, settings=PATIENT) as cluster:
        environment = variables(
            HOST_NAME="schema-registry",
            KAFKASTORE_BOOTSTRAP_SERVERS=f"PLAINTEXT://{cluster.bootstrap}",
            LISTENERS=url,
            SCHEMA_COMPATIBILITY_LEVEL="full",
        )
        with subprocess.Popen(
            ["sh", "-c", script.replace("/opt/pegel/bin/python", sys.executable)],
            env=os.environ | environment,
            stdout=subprocess.PIPE,
        ) as process:
            try:
                assert any(b"Server started, listening" in line for line in process.stdout or ())
                assert RegistryClient(url).ok("GET /config") == {"compatibilityLevel": "FULL"}
                assert RegistryClient(url).register("s", '"int"') == 1
            finally:
                process.terminate()
        assert process.returncode == 0
