"""The schema registry on hosts, on Kubernetes, and in place of Confluent's image."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner
from cryptography import x509

from dev.support.node import free_port
from dev.support.processes import PATIENT
from dev.support.registry_client import RegistryClient
from pegel.config import parse_bootstrap
from pegel.testing import LocalCluster
from pegel_addons.registry.cli.command import registry
from pegel_addons.registry.deploy import container
from pegel_addons.registry.deploy.container import translate
from pegel_addons.registry.deploy.variables import treatment
from pegel_tools.cli.main import pegel
from tests.deploy.fake_host import HOSTS, FakeHost, first_package

UNIT = "pegel-registry.service"


def deploy(*words: str | Path) -> str:
    done = CliRunner().invoke(pegel, ["deploy", *map(str, words)])
    assert done.exit_code == 0, done.output
    return done.output


@pytest.mark.ci
def test_hosts_get_a_service_until_it_is_taken_away(tmp_path: Path) -> None:
    host = FakeHost(tmp_path / "root", tmp_path / "plan")
    deploy("plan", *HOSTS, *first_package(host.plan), "--registry", "--output", host.plan)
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
    deploy("plan", *HOSTS, *first_package(host.plan), "--registry", "--output", host.plan)
    host.pages = ["", None]
    assert f"journalctl --unit {UNIT}" in host.install()


@pytest.mark.long
def test_kubernetes_gets_pods_whose_name_is_in_the_certificate(tmp_path: Path) -> None:
    import kubernetes_validate  # `make test` does not install it

    deploy(
        "kubernetes",
        "--image=localhost/pegel",
        "--namespace=logs",
        "--registry",
        "--output",
        tmp_path,
    )
    documents = yaml.safe_load_all((tmp_path / "pegel.yaml").read_text())
    own = [each for each in documents if each["metadata"]["name"] == "pegel-registry"]
    assert [each["kind"] for each in own] == ["Service", "PodDisruptionBudget", "Deployment"]
    for document in own:
        kubernetes_validate.validate(document, "1.31", strict=True)
    (pod,) = own[2]["spec"]["template"]["spec"]["containers"]
    words = [word.replace("/etc/kafka", str(tmp_path)) for word in pod["command"]]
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


WITH_PASSWORD = {
    "KAFKASTORE_SECURITY_PROTOCOL": "SASL_PLAINTEXT",
    "KAFKASTORE_SASL_JAAS_CONFIG": 'PlainLoginModule required username="sr" password="secret";',
}
WITH_CERTIFICATE = {"KAFKASTORE_SECURITY_PROTOCOL": "SSL", "KAFKASTORE_SSL_KEYSTORE_LOCATION": "a"}


@pytest.mark.parametrize("login", [WITH_PASSWORD, WITH_CERTIFICATE])
def test_a_container_lends_its_login_to_strangers_on_request(login):
    given = variables(**login, AUTHENTICATION_METHOD="none")
    assert "--open" in translate(given, lambda path, _password: path).arguments


def test_a_container_that_logs_in_asks_its_clients_to():
    found = translate(variables(**WITH_PASSWORD), lambda path, _password: path)
    assert "--open" not in found.arguments
    assert "AUTHENTICATION_METHOD=NONE" in found.note


@pytest.mark.parametrize(
    "values",
    [
        WITH_CERTIFICATE,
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


@pytest.mark.parametrize(
    ("servers", "protocol", "used"),
    [
        ("PLAINTEXT://a:1, PLAINTEXT_HOST://localhost:2", "", "PLAINTEXT://a:1"),
        ("PLAINTEXT://a:1,SSL://a:2,b:3", "ssl", "SSL://a:2,b:3"),
        ("INTERNAL://a:1", "", "INTERNAL://a:1"),
    ],
)
def test_listeners_of_another_protocol_are_left_out(servers: str, protocol: str, used: str) -> None:
    given = variables(KAFKASTORE_BOOTSTRAP_SERVERS=servers, KAFKASTORE_SECURITY_PROTOCOL=protocol)
    assert translate(given, lambda path, _password: path).arguments[:2] == ["--bootstrap", used]
    assert parse_bootstrap(used)[0][0] == "a"


# A variable, and what becomes of it: words of the arguments, of the reason to ignore it, or None if
# it is refused.
@pytest.mark.parametrize(
    ("variable", "outcome"),
    [
        ("KAFKASTORE_TOPIC=own", "--topic own"),
        ("SCHEMA_COMPATIBILITY_LEVEL=full", "--compatibility full"),
        ("AVRO_COMPATIBILITY_LEVEL=none", "--compatibility none"),
        ("LISTENERS=http://0.0.0.0:8085", "--listen 0.0.0.0:8085"),
        ("KAFKASTORE_SECURITY_PROTOCOL=SSL", "--tls"),
        ("KAFKASTORE_SECURITY_PROTOCOL=TLS", None),
        ("AUTHENTICATION_METHOD=BEARER", None),
        ("MODE_MUTABILITY=True", "can change modes"),
        ("MODE_MUTABILITY=false", None),
        ("SCHEMA_VALIDATE_NEW_SCHEMAS=false", None),
        ("SCHEMA_VALIDATE_FIELDS=false", "does not have this check"),
        ("SCHEMA_VALIDATE_FIELDS=true", None),
        ("RESOURCE_EXTENSION_CLASS=", "Java classes"),
        ("RESOURCE_EXTENSION_CLASS=x.Security", None),
        ("CONFLUENT_SCHEMA_REGISTRY_AUTHORIZER_CLASS=x.Acls", None),
        ("METADATA_ENCODER_SECRET=hidden", None),
        ("ENABLE_FIPS=true", None),
        ("SSL_ENABLED_PROTOCOLS=TLSv1.2,TLSv1.3", "both allowed"),
        ("SSL_ENABLED_PROTOCOLS=TLSv1.3", None),
        ("KAFKASTORE_TOPIC_REPLICATION_FACTOR=1", "three replicas"),
        ("KAFKASTORE_TOPIC_REPLICATION_FACTOR=5", None),
        ("PORT=tcp://10.0.0.1:8081", "SCHEMA_REGISTRY_LISTENERS"),
        ("PORT=8085", None),
        ("LEADER_ELIGIBILITY=false", "no leader"),
        ("ACCESS_CONTROL_ALLOW_ORIGIN=*", "browsers"),
        ("AUTHENTICATION_ROLES=admin", "ACLs"),
        ("KAFKASTORE_SSL_TRUSTSTORE_LOCATION=x", "does not use it"),
        ("KAFKASTORE_CONNECTION_URL=zookeeper:2181", "take precedence"),
        ("KAFKASTORE_INIT_TIMEOUT_MS=1", "own timeouts"),
        ("HEAP_OPTS=-Xmx1g", "no JVM"),
        ("LISTENER=http://0.0.0.0:1", "no such setting"),
    ],
)
def test_each_variable_is_followed_named_or_refused(variable: str, outcome: str | None) -> None:
    name, _, value = variable.partition("=")
    given = variables(**{"SCHEMA_COMPATIBILITY_LEVEL": "forward", name: value})
    if outcome is None:
        with pytest.raises(ValueError, match=f"SCHEMA_REGISTRY_{name} "):
            translate(given, lambda path, _password: path)
        return
    found = translate(given, lambda path, _password: path)
    is_followed = outcome.startswith("--")
    assert found.ignored == ([] if is_followed else [f"SCHEMA_REGISTRY_{name}"])
    assert outcome in (shlex.join(found.arguments) if is_followed else treatment(name).why)


def test_a_listener_takes_precedence_over_the_port() -> None:
    given = variables(PORT="8085", LISTENERS="http://0.0.0.0:8085")
    found = translate(given, lambda path, _password: path)
    assert "0.0.0.0:8085" in found.arguments
    assert found.ignored == ["SCHEMA_REGISTRY_PORT"]


def test_a_registry_that_names_only_zookeeper_finds_a_broker_there(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    started = []
    monkeypatch.setattr(os, "environ", {"SCHEMA_REGISTRY_KAFKASTORE_CONNECTION_URL": "zk:2181"})
    monkeypatch.setattr(os, "execve", lambda _path, words, _environment: started.extend(words))
    monkeypatch.setattr(container, "broker_in", lambda at, *_, **__: {"zk:2181": "kafka:1"}[at])
    monkeypatch.setattr(container.signal, "signal", lambda *_: None)
    container.main()
    assert "--bootstrap kafka:1" in shlex.join(started)


@pytest.mark.process
@pytest.mark.long
def test_the_images_start_script_runs_a_registry() -> None:
    script = (Path(__file__).parents[4] / "deploy/image/etc/kafka/docker/run").read_text()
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
