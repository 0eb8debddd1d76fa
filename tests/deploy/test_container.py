"""The environment variables of `apache/kafka` containers, as Compose files and Testcontainers
set them."""

from __future__ import annotations

import io
import json
import os
import re
import subprocess
import sys
import threading
import tomllib
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest

import pegel
from dev.support.node import free_port
from dev.support.tiers import marked
from pegel.security import jaas
from pegel_bench.chaos.lan import why_not
from pegel_broker.config.server_properties import node_config
from pegel_controller.config import broker_key
from pegel_deploy.image.conventions import ContainerError
from pegel_deploy.image.environment import CLUSTER_ID, prepare, setting_name
from pegel_deploy.image.membership import membership
from pegel_deploy.image.scripts.connecting import ScriptError, with_hosts
from pegel_deploy.image.scripts.table import INSTEAD, SCRIPTS, run_script
from pegel_deploy.image.volumes import EarlierRun
from pegel_deploy.image.zookeeper import ZooKeeper
from tests.deploy.compose_file import CONVENTIONS, FOLDER, kafka_settings, services
from tests.deploy.compose_up import GOOD

IMAGE = Path(__file__).resolve().parents[2] / "deploy/image"
DATA = {"log.dirs": "/data"}
THREE = {
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093",
    "KAFKA_LISTENERS": "PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://:9092",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,"
    "PLAINTEXT_HOST:PLAINTEXT",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "PLAINTEXT",
    "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://kafka-2:19092,PLAINTEXT_HOST://localhost:39092",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR": "1",
    "KAFKA_NODE_ID": "2",
    "KAFKA_HEAP_OPTS": "-Xmx1g",
    "KAFKA_ZOOKEEPER_CONNECT": "",
    "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw",
    "PATH": "/bin",
}


def _nothing(name: str) -> str:
    raise FileNotFoundError(name)


@pytest.mark.parametrize(
    ("variable", "name"),
    [
        ("KAFKA_LOG_RETENTION_MS", "log.retention.ms"),
        ("KAFKA_A__B", "a_b"),
        ("KAFKA_LISTENER_NAME_SASL___SSL_X", "listener.name.sasl-ssl.x"),
    ],
)
def test_names_are_translated_as_in_apache_kafka(variable: str, name: str) -> None:
    assert setting_name(variable) == name


def test_one_of_three_nodes_with_two_listeners() -> None:
    found = prepare(THREE, None, _nothing)
    assert found.ignored == ("zookeeper.connect",)
    config = node_config(found.settings | DATA)
    assert (config.node_id, config.cluster_id) == (2, "4L6g3nShT-eMCtK--X86sw")
    assert config.controllers[2] == ("kafka-2", 9093)
    assert config.controller_listen == ("0.0.0.0", 9093)
    inside, outside = config.listeners
    assert (inside.address, inside.advertise) == (("0.0.0.0", 19092), ("kafka-2", 19092))
    assert (outside.address, outside.advertise) == (("0.0.0.0", 9092), ("localhost", 39092))


def test_without_settings_there_is_a_single_node() -> None:
    config = node_config(prepare({"PATH": "/bin"}, None, _nothing).settings | DATA)
    assert config.listen == ("0.0.0.0", 9092)
    assert config.advertise == ("localhost", 9092)
    assert config.controllers == {1: ("localhost", 9093)}


def test_the_controller_takes_the_place_of_a_zookeeper_in_the_same_container() -> None:
    port = free_port()
    told = {"KAFKA_ZOOKEEPER_CONNECT": f"localhost:{port}", "KAFKA_BROKER_ID": "1"}
    found = prepare(told, None, _nothing)
    with membership(found.zookeeper, found.settings, EarlierRun()) as missing:
        config = node_config(found.settings | missing | DATA)
    assert config.controllers == {1: ("localhost", port)}
    assert config.controller_listen == ("0.0.0.0", port)


def test_a_broker_of_a_cluster_never_takes_the_place_of_zookeeper(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """On the host's network, its ZooKeeper is at localhost too, and may start later."""
    monkeypatch.setattr(ZooKeeper, "wait", lambda _self: False)
    told = {"KAFKA_ZOOKEEPER_CONNECT": f"localhost:{free_port()}", "KAFKA_BROKER_ID": "2"}
    found = prepare(told, None, _nothing)
    joining = membership(found.zookeeper, found.settings, EarlierRun(2, was_controller=False))
    with pytest.raises(ContainerError, match="Start ZooKeeper"), joining:
        pass


def test_a_node_that_finds_another_cluster_while_it_starts_fails(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Until the node runs, SIGTERM ends the process with code 0."""
    stopped = threading.Event()

    def keep_claim(*_: object) -> None:
        raise ContainerError("separate clusters")

    def start() -> None:
        with membership(found.zookeeper, found.settings, EarlierRun()):
            assert stopped.wait(300)
            sys.exit(0)

    monkeypatch.setattr(ZooKeeper, "wait", lambda _self: False)
    monkeypatch.setattr("pegel_deploy.image.membership._CHECK_INTERVAL", 0)
    monkeypatch.setattr("pegel_deploy.image.forming.keep_claim", keep_claim)
    monkeypatch.setattr(os, "kill", lambda *_: stopped.set())
    found = prepare({"KAFKA_ZOOKEEPER_CONNECT": f"127.0.0.1:{free_port()}"}, None, _nothing)
    with pytest.raises((ContainerError, SystemExit), match="separate clusters"):
        start()


def test_environment_variables_override_the_mounted_file() -> None:
    file = "node.id=1\nlog.dirs=/data\ncontroller.quorum.voters=7@localhost:9093\n"
    found = prepare({"KAFKA_NODE_ID": "7"}, file, _nothing).settings
    assert (found["node.id"], found["log.dirs"]) == ("7", "/data")


@pytest.mark.parametrize("name", ["KAFKA_LOG_DIR", "KAFKA_LOG_DIRS"])
def test_both_names_of_the_data_directory(name: str) -> None:
    assert prepare({name: "/data"}, None, _nothing).settings["log.dirs"] == "/data"


def test_listeners_are_derived_from_advertised_listeners() -> None:
    told = {"KAFKA_ADVERTISED_LISTENERS": "IN://kafka:1,OUT://localhost:2"}
    assert prepare(told, None, _nothing).settings["listeners"] == "IN://0.0.0.0:1,OUT://0.0.0.0:2"


ALONE = {
    "KAFKA_NODE_ID": "1",
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@kafka:9093",
}


@pytest.mark.parametrize(
    ("environment", "listeners"),
    [
        pytest.param(
            {
                **ALONE,
                "KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093",
                "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092",
                "CLUSTER_ID": "shop-kafka-cluster-001",
                "KAFKA_JMX_PORT": "9101",
            },
            ["PLAINTEXT://localhost:9092"],
            id="no-protocol-map",
        ),
        pytest.param(
            {
                **ALONE,
                "KAFKA_LISTENERS": "IN://0.0.0.0:29092, CONTROLLER://0.0.0.0:9093, OUT://:9092",
                "KAFKA_ADVERTISED_LISTENERS": "IN://kafka:29092,OUT://localhost:9092",
                "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "IN:PLAINTEXT,OUT:PLAINTEXT,"
                "CONTROLLER:PLAINTEXT\n",
                "KAFKA_INTER_BROKER_LISTENER_NAME": "IN",
                "KAFKA_BROKER_ID": "1",
            },
            ["IN://kafka:29092", "OUT://localhost:9092"],
            id="host-and-containers",
        ),
        pytest.param(
            {
                **ALONE,
                "KAFKA_PROCESS_ROLES": "broker",
                "KAFKA_NODE_ID": "4",
                "KAFKA_LISTENERS": "PLAINTEXT://:9092",
                "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://kafka-1:9092",
            },
            ["PLAINTEXT://kafka-1:9092"],
            id="only-a-broker",
        ),
        pytest.param(
            {
                **ALONE,
                "KAFKA_LISTENERS": "TC-0://kafka:19092,PLAINTEXT://:9092,BROKER://:9093,"
                "CONTROLLER://:9094",
                "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094",
                "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,"
                "CONTROLLER:PLAINTEXT,TC-0:PLAINTEXT",
                "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER",
                "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:32768,BROKER://1a2b:9093,"
                "TC-0://kafka:19092",
                "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": str(2**63 - 1),
            },
            ["BROKER://1a2b:9093", "TC-0://kafka:19092", "PLAINTEXT://localhost:32768"],
            id="testcontainers",
        ),
    ],
)
def test_what_compose_files_have_in_common(
    environment: dict[str, str], listeners: list[str]
) -> None:
    config = node_config(prepare(environment, None, _nothing).settings | DATA)
    found = [(one.name, one.advertise) for one in config.listeners]
    assert [f"{name}://{at[0]}:{at[1]}" for name, at in found if at] == listeners


@pytest.mark.parametrize("file", sorted(FOLDER.glob("*.yml")), ids=lambda file: file.stem)
def test_settings_are_the_same_as_in_apache_kafka(file: Path) -> None:
    """``kafka_settings`` has those that Apache Kafka's own image made of these files."""
    for service in services(file):
        if not service.is_kafka or service.command:
            continue
        found = prepare(service.environment, service.mounted, service.read)
        expected = kafka_settings()[file.stem][service.name]
        for name in [name for name in expected if name.endswith("sasl.jaas.config")]:
            assert found.users == jaas.users(expected.pop(name))
        if "KAFKA_LOG_DIRS" not in service.environment and not service.mounted:
            expected.pop("log.dirs", None)  # it follows from the volumes
        known = {name: key for name in expected if (key := broker_key(name))}
        ours = {name: found.settings.get(name, key.default) for name, key in known.items()}
        assert ours == {name: expected[name] for name in known}
        assert found.settings.keys() - known.keys() <= {"cluster.id", "log.dirs", "node.id"}


def _up(file: Path, root: Path) -> set[str]:
    done = subprocess.run(
        [sys.executable, "-m", "tests.deploy.compose_up", str(file), str(root)],
        capture_output=True,
        text=True,
        timeout=500,
        check=False,
    )
    logs = "".join(log.read_text() for log in root.glob("*.log"))
    assert done.returncode == 0, done.stderr + logs
    found = json.loads(done.stdout)
    assert len(found) >= len(services(file))
    assert set(found.values()) <= GOOD, logs
    return set(found.values())


@pytest.mark.process
@pytest.mark.long
@pytest.mark.skipif(bool(why_not()), reason=why_not())
@pytest.mark.parametrize(
    "file",
    marked(
        sorted(FOLDER.glob("*.yml")), pytest.mark.nightly, except_for=[FOLDER / "three-nodes.yml"]
    ),
    ids=lambda file: file.stem,
)
def test_compose_files_run_unchanged(file: Path, tmp_path: Path) -> None:
    _up(file, tmp_path / "run")


@pytest.mark.process
@pytest.mark.nightly
@pytest.mark.skipif(bool(why_not()), reason=why_not())
@pytest.mark.parametrize("file", sorted(CONVENTIONS.glob("*.yml")), ids=lambda file: file.stem)
def test_files_for_other_images_run_and_keep_their_records(file: Path, tmp_path: Path) -> None:
    assert "10 euros" in _up(file, tmp_path / "first")
    assert "10 euros again" in _up(file, tmp_path / "recreated")


@pytest.mark.parametrize(
    ("value", "password"),
    [
        ("0a1b", "0a1b"),
        ("'a \"b\"'", 'a "b"'),
        (r'"c\"d\\"', 'c"d\\'),
        ('"//"', "//"),
        (r'"\n\t\x\101\1234\777"', "\n\txAS4?7"),
        ('""', ""),
    ],
)
def test_passwords_are_read_like_in_java(value: str, password: str) -> None:
    """Other than in Java, values need no quotes."""
    gone = "// user_eve=1\n /* user_mallory=2 */"
    text = f"x.PlainLoginModule required username=app {gone} user_app={value};"
    assert jaas.users(text) == {"app": password}


def test_users_and_passwords_are_read_from_jaas_files() -> None:
    files: Mapping[str, str] = {
        "/etc/kafka/secrets/jaas.conf": 'KafkaServer { x required user_admin="a b" user_al="c"; };',
        "/etc/kafka/secrets/creds": "hidden\n",
    }
    environment = {
        "KAFKA_OPTS": "-Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf -Dx=y",
        "KAFKA_SSL_KEYSTORE_FILENAME": "kafka.p12",
        "KAFKA_SSL_KEYSTORE_CREDENTIALS": "creds",
        "KAFKA_LISTENER_NAME_OUT_PLAIN_SASL_JAAS_CONFIG": 'y required user_bob="d";',
    }
    found = prepare(environment, None, files.__getitem__)
    assert found.users == {"admin": "a b", "al": "c", "bob": "d"}
    assert found.settings["ssl.keystore.location"] == "/etc/kafka/secrets/kafka.p12"
    assert found.settings["ssl.keystore.password"] == "hidden"
    assert repr(found) == "Prepared(ignored=())"
    assert found.ignored == ()


def test_the_image_is_built_from_all_packages_and_without_keys() -> None:
    root = IMAGE.parents[1]
    lines = (root / ".dockerignore").read_text().splitlines()
    copied = {line[1:] for line in lines if line.startswith("!")}
    build = tomllib.loads((root / "pyproject.toml").read_text())["tool"]["hatch"]["build"]
    assert "*" in lines
    assert set(build["dev-mode-dirs"]) < copied
    assert all((root / name).exists() for name in copied)


def test_the_image_keeps_the_user_of_earlier_releases() -> None:
    """Without capabilities, root can neither read that user's files nor become that user."""
    text = (IMAGE.parent / "Containerfile").read_text()
    assert re.findall(r"^USER (.*)", text, re.MULTILINE) == ["1000"]


def test_an_address_without_a_host_is_the_local_one() -> None:
    given = ":9092, :9093,PLAINTEXT://:9094,kafka:9092,[::1]:9092"
    hosts = "localhost:9092,localhost:9093,PLAINTEXT://localhost:9094,kafka:9092,[::1]:9092"
    assert with_hosts(given) == hosts


def test_each_script_of_the_image_is_known() -> None:
    runner = (IMAGE / "opt/kafka/bin/kafka-run").resolve()

    def scripts(folder: str) -> set[str]:
        return {one.name for one in (IMAGE / folder).iterdir() if one.resolve() == runner}

    with_suffix = {f"{name}.sh" for name in (*SCRIPTS, *INSTEAD) if name.startswith("kafka-")}
    assert scripts("usr/bin") == {*SCRIPTS, *INSTEAD, *with_suffix}
    for folder in "opt/kafka/bin", "opt/bitnami/kafka/bin":
        assert scripts(folder) == {"kafka-run", *with_suffix}
    with pytest.raises(ScriptError, match="use `pegel consume`"):
        run_script("kafka-console-consumer", [], print)


@pytest.fixture(scope="module")
def container(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[str, str]]:
    """A node started as in the image; yields where clients log in, and where they need not."""
    folder = tmp_path_factory.mktemp("container")
    outside, inside, controller = free_port(), free_port(), free_port()
    environment = {
        **os.environ,
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "KAFKA_PROCESS_ROLES": "broker,controller",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": f"1@localhost:{controller}",
        "KAFKA_LISTENERS": f"OUT://:{outside},IN://:{inside},CONTROLLER://:{controller}",
        "KAFKA_ADVERTISED_LISTENERS": f"OUT://localhost:{outside},IN://127.0.0.1:{inside}",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": (
            "OUT:SASL_PLAINTEXT,IN:PLAINTEXT,CONTROLLER:PLAINTEXT"
        ),
        "KAFKA_INTER_BROKER_LISTENER_NAME": "IN",
        "KAFKA_LOG_DIRS": str(folder / "data"),
        "KAFKA_OPTS": f"-Djava.security.auth.login.config={folder}/jaas.conf",
        "KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN",
    }
    (folder / "jaas.conf").write_text('KafkaServer { x required user_alice="alice-secret"; };')
    with subprocess.Popen(
        [IMAGE / "etc/kafka/docker/run", "KAFKA_NODE_ID=1"],
        env=environment,
        stdout=subprocess.PIPE,
        text=True,
    ) as node:
        try:
            assert node.stdout is not None
            assert any("Transitioning from RECOVERY to RUNNING" in line for line in node.stdout)
            yield f"localhost:{outside}", f"127.0.0.1:{inside}"
            node.terminate()
            node.communicate(timeout=300)
            assert node.returncode == 0
        finally:
            node.kill()


@pytest.mark.process
def test_a_container_serves_on_each_listener(container: tuple[str, str]) -> None:
    outside, inside = container
    with pegel.Client(outside, credentials=pegel.Plain("alice", "alice-secret")) as client:
        client.create_topic("orders")
        assert client.send("orders", b"10 euros").offset == 0
    with pegel.Client(inside) as client:
        assert client.send("orders", b"20 euros").offset == 1


@pytest.mark.process
def test_scripts_for_health_checks_and_new_topics(
    container: tuple[str, str], tmp_path: Path
) -> None:
    login = tmp_path / "client.properties"
    login.write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
        'sasl.jaas.config=x required username="alice" password="alice-secret";\n'
    )
    outside, inside = container

    def script(name: str, *arguments: str, at: str = inside) -> list[str]:
        said: list[str] = []
        run_script(name, [*arguments, "--bootstrap-server", at], said.append)
        return said

    config = "--command-config", str(login)
    versions = script("kafka-broker-api-versions", *config, at=outside)
    assert versions == [f"{outside} (id: 1 rack: None)"]
    new = "--create", "--topic", "invoices", "--partitions", "3", "--config=retention.ms=1000"
    assert script("kafka-topics", *new, "--replication-factor", "1") == ["Created topic invoices."]
    assert script("kafka-topics", *new, "--if-not-exists") == []
    with pytest.raises(pegel.TopicExistsError):
        script("kafka-topics", *new)
    assert "invoices" in script("kafka-topics", "--list")
    (described,) = script("kafka-topics", "--describe", "--topic", "inv.*")
    assert "PartitionCount: 3\tReplicationFactor: 1" in described
    script("kafka-topics", "--delete", "--topic", "invoices")
    with pytest.raises(ScriptError, match="does not exist"):
        script("kafka-topics", "--describe", "--topic", "invoices")
    assert script("kafka-topics", "--describe", "--topic", "invoices", "--if-exists") == []


@pytest.mark.process
def test_scripts_that_configure_and_fill_topics(
    container: tuple[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def script(line: str) -> list[str]:
        said: list[str] = []
        name, *arguments = line.split()
        run_script(name, [*arguments, "--bootstrap-server", container[1]], said.append)
        return said

    script("kafka-topics --create --topic prices --config retention.ms=1000000")
    script("kafka-topics --alter --topic prices --partitions 2")
    assert "PartitionCount: 2" in script("kafka-topics --describe --topic prices")[0]
    assert script("kafka-topics --describe --topic prices --under-replicated-partitions") == []
    prices = "kafka-configs --entity-type topics --entity-name prices"
    added = "cleanup.policy=[compact,delete],segment.ms=60000"
    script(f"{prices} --alter --add-config {added} --delete-config retention.ms")
    assert script(f"{prices} --describe")[1:] == [
        "  cleanup.policy=compact,delete",
        "  segment.ms=60000",
    ]
    with pytest.raises(ScriptError, match="`pegel users`"):
        script("kafka-configs --entity-type users --entity-name bob --describe")
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b"tea:3:50\r\n")))
    keys = "--property parse.key=true --property key.separator=:"
    script(f"kafka-console-producer --topic prices {keys}")
    with (
        pegel.Client(container[1]) as client,
        client.consumer("prices", offset_reset="earliest") as consumer,
    ):
        assert next((record.key, record.value) for record in consumer) == (b"tea", b"3:50")


@pytest.mark.process
def test_health_checks_succeed_only_if_what_they_ask_is_so(container: tuple[str, str]) -> None:
    def script(line: str) -> str:
        said: list[str] = []
        name, *arguments = line.split()
        run_script(name, arguments, said.append)
        return "\n".join(said)

    at = f"--bootstrap-server {container[1]}"
    assert script(f"kafka-cluster cluster-id {at}") == f"Cluster ID: {CLUSTER_ID}"
    assert re.search(r"LeaderId: +1\n", script(f"kafka-metadata-quorum {at} describe --status"))
    assert "Leader" in script(f"kafka-metadata-quorum {at} describe --replication")
    assert script(f"kafka-consumer-groups {at} --list") == ""
    with pytest.raises(ScriptError, match="only --list: use `pegel groups`"):
        script(f"kafka-consumer-groups {at} --describe --group g")
    script(f"cub kafka-ready -b {container[1]} 1 60")
    script(f"dub wait {container[1].replace(':', ' ')} 60")
    with pytest.raises((ScriptError, pegel.PegelError)):
        script(f"cub kafka-ready -b {container[1]} 2 0.2")
    with pytest.raises(ScriptError, match="not ready"):
        script(f"dub wait 127.0.0.1 {free_port()} 0")


def test_numbers_that_no_request_can_hold_are_refused(capsys: pytest.CaptureFixture[str]) -> None:
    new = ["--bootstrap-server", "127.0.0.1:9", "--create", "--topic", "t"]
    for option, most in ("--partitions", 2**31 - 1), ("--replication-factor", 2**15 - 1):
        with pytest.raises(SystemExit):
            run_script("kafka-topics", [*new, option, str(most + 1)], print)
        assert f"{most + 1} is more than {most}" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("name", "arguments"),
    [
        ("kafka-topics", []),
        ("kafka-topics", ["--partitions", "0"]),
        ("kafka-topics", ["--partitions", "6", "--replication-factor", "3"]),
        ("kafka-configs", []),
    ],
)
def test_a_change_that_would_not_be_made_is_refused(
    name: str, arguments: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delattr("pegel_deploy.image.scripts.topics.client_for")
    with pytest.raises(ScriptError, match="--alter"):
        run_script(name, ["-b", "localhost:1", "--alter", "--topic", "a", *arguments], print)


def test_listeners_follow_from_advertised_ipv6_addresses() -> None:
    variables = {
        "KAFKA_NODE_ID": "1",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@[fd00::1]:9093",
        "KAFKA_ADVERTISED_LISTENERS": "IN://[fd00::1]:9092,OUT://:9094",
    }
    found = prepare(variables, None, str).settings
    assert found["listeners"] == "IN://0.0.0.0:9092,OUT://0.0.0.0:9094"
