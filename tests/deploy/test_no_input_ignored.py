"""Each setting of a plan and each option of a script has its effect, is named, or is refused."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

import pegel
from dev.support.node import free_port
from pegel_broker.config.server_properties import node_config
from pegel_broker.config.synonyms import names_of, outranked
from pegel_controller.config import BROKER_CONFIGS
from pegel_deploy.image.environment import CLUSTER_ID, prepare
from pegel_deploy.image.scripts.connecting import ScriptError
from pegel_deploy.image.scripts.table import run_script
from pegel_deploy.image.storage import Format, read_format
from pegel_tools.cli.main import pegel as command
from tests.deploy.fake_host import first_package

SHARED, OF_H1, OF_PODS = "cluster.properties", "h1/etc/server.properties", "server.properties"
ALICE = "SCRAM-SHA-512=[name=alice,password=secret]"
NODE = {"node.id": "1", "data.dir": "/data", "controllers": "1@localhost:9093"}


@pytest.mark.ci
@pytest.mark.parametrize(
    ("lines", "exit_code", "said"),
    [
        ({SHARED: "log.dirs=/disk"}, 1, "set data.dir at the end of HOST/"),
        ({SHARED: "log.dir=/disk"}, 1, "set data.dir at the end of HOST/"),
        ({OF_H1: "log.dirs=/disk"}, 1, "write data.dir instead"),
        ({OF_H1: "broker.id=7"}, 1, "write node.id instead"),
        ({SHARED: "controller.quorum.voters=1@a:1"}, 1, "write controllers instead"),
        ({SHARED: "controller.quorum.bootstrap.servers=a:1"}, 1, "write controllers instead"),
        ({SHARED: "log.retention.ms=5", OF_H1: "log.retention.hours=9"}, 1, "log.retention.ms in"),
        ({SHARED: "log.retention.ms=5\nlog.retention.hours=9"}, 0, "hours has no effect"),
        ({SHARED: "log.retention.hours=9", OF_H1: "log.retention.ms=5"}, 0, "hours has no effect"),
        ({SHARED: "num.io.threads=4"}, 0, "num.io.threads has no effect: a node uses one"),
        ({OF_H1: "data.dir=/disk\nlog.dirs=/disk"}, 0, ""),
        ({OF_H1: "broker.id=1"}, 0, ""),
        ({SHARED: "super.users=User:alice"}, 0, "lacks User:admin"),
        ({OF_PODS: "super.users=User:alice"}, 0, "lacks User:admin"),
        ({OF_PODS: "log.dirs=/tmp/kafka-logs"}, 1, "emptied whenever a pod is replaced"),
        ({OF_PODS: "data.dir=/disk"}, 0, "/disk is not on the volume"),
        ({OF_PODS: "log.dir=/disk"}, 1, "write log.dirs instead"),
        ({OF_PODS: "controller.quorum.voters=1@a:1"}, 1, "write controllers instead"),
        ({OF_PODS: "advertised.listeners=SASL_SSL://a:1"}, 1, "pegel.yaml sets that"),
        ({OF_PODS: "broker.rack=cellar"}, 1, "pegel.yaml sets that"),
        ({OF_PODS: "num.io.threads=4"}, 0, "num.io.threads has no effect"),
    ],
    ids=str,
)
def test_settings_of_a_plan(
    lines: dict[str, str], exit_code: int, said: str, tmp_path: Path
) -> None:
    plan = ["plan", "h1", "h2", *first_package(tmp_path)]
    words = ["kubernetes", "--image=localhost/pegel"] if OF_PODS in lines else plan
    words = ["deploy", *words, "--output", str(tmp_path)]
    assert CliRunner().invoke(command, words).exit_code == 0
    for name, line in lines.items():
        (tmp_path / name).write_text(f"{(tmp_path / name).read_text()}{line}\n")
    done = CliRunner().invoke(command, words)
    assert done.exit_code == exit_code, done.output
    assert said in done.output if said else "no effect" not in done.output


def test_the_manual_knows_no_further_names_for_a_setting() -> None:
    """A setting whose description names another one as the same has to be in the table."""
    for key in BROKER_CONFIGS.values():
        for phrase in "Kafka's name is ", "The same as ", "Also called ":
            if phrase in key.doc:
                other = key.doc.partition(phrase)[2].split()[0].rstrip(".,")
                assert other in names_of(key.name)


@pytest.mark.parametrize(
    "line", ["broker.id=2", "log.dirs=/other", "log.dir=/other", "controller.quorum.voters=2@b:1"]
)
def test_a_node_names_exactly_the_settings_that_it_passes_over(line: str) -> None:
    name, _, value = line.partition("=")
    plain, config = node_config(NODE), node_config(NODE | {name: value})
    assert (config.node_id, config.data_dir) == (plain.node_id, plain.data_dir)
    assert config.controllers == plain.controllers
    assert config.outranked == {name: names_of(name)[0]}
    assert outranked(NODE) == {}


def test_the_id_that_kafkas_image_ignores_is_named() -> None:
    found = prepare({"KAFKA_CLUSTER_ID": "other"}, None, str)
    assert (found.settings["cluster.id"], found.ignored) == (CLUSTER_ID, ("cluster.id",))


def _script(line: str, capsys: pytest.CaptureFixture[str]) -> tuple[bool, str]:
    """Whether the script succeeded, and all that it said."""
    name, *arguments = shlex.split(line)
    try:
        run_script(name, arguments, print)
    except (ScriptError, SystemExit) as error:
        return False, f"{capsys.readouterr().err}{error}"
    return True, capsys.readouterr().out


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("kafka-topics --delete --topic a --unavailable-partitions", "with --delete"),
        ("kafka-topics --list --under-replicated-partitions", "with --list"),
        ("kafka-topics --describe --config a=b", "--config cannot be used"),
        ("kafka-topics --delete --topic a --partitions 3", "--partitions cannot be used"),
        ("kafka-topics --delete --topic a --if-not-exists", "--if-not-exists cannot be used"),
        ("kafka-topics --create --topic a --if-exists", "--if-exists cannot be used"),
        ("kafka-topics --create --topic a --topic b", "--topic is given twice"),
        ("kafka-topics --create --topic a --config cleanup.policy", "is not KEY=VALUE"),
        ("kafka-topics --create --topic a --replica-assignment 1", "--replica-assignment"),
        ("kafka-topics --alter --topic a --partitions 0 --config a=b", "a positive number"),
        ("kafka-configs --describe --topic a --add-config a=b", "with --describe"),
        ("kafka-configs --alter --topic a --add-config a=b --all", "--all cannot be used"),
        ("kafka-configs --alter --topic a --topic b --add-config a=b", "handles one topic"),
        ("kafka-console-producer --topic a --property null.marker=x", "lacks null.marker"),
        ("kafka-console-producer --topic a --property parse.key", "is not KEY=VALUE"),
        ("kafka-console-producer --topic a --compression-codec gzip", "--compression-codec"),
        ("kafka-consumer-groups --list --state", "--state"),
    ],
)
def test_options_that_a_script_cannot_follow_are_refused(
    line: str, said: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(pegel, "Client", None)
    succeeded, output = _script(f"{line} --bootstrap-server 127.0.0.1:{free_port()}", capsys)
    assert not succeeded
    assert said in output


def test_a_script_names_what_it_does_not_follow_in_its_file(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    given = {}

    def client(_bootstrap, **options):
        given.update(options)
        raise ValueError("it goes no further")

    monkeypatch.setattr(pegel, "Client", client)
    file = tmp_path / "client.properties"
    file.write_text(
        "security.protocol=SSL\nssl.endpoint.identification.algorithm=\nclient.id=check\nacks=0"
    )
    line = f"kafka-topics --list -b a:1 --command-config {file}"
    assert "without effect here: acks\n" in _script(line, capsys)[1]
    assert (given["tls"].check_names, given["options"].client_id) == (False, "check")
    file.write_text("security.protocol=TLS")
    assert "security.protocol must be one of" in _script(line, capsys)[1]


@pytest.fixture
def settings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.delenv("CLUSTER_ID", raising=False)
    file = tmp_path / "server.properties"
    file.write_text(
        f"node.id=1\nlog.dirs={tmp_path}/data\ncontroller.quorum.bootstrap.servers=a:1,b:1\n"
    )
    return file


# Options, what they leave for the first start (None: they are refused), and what is said.
@pytest.mark.parametrize(
    ("options", "left", "said"),
    [
        ("-t -begins-with-a-hyphen -g", Format("-begins-with-a-hyphen"), ""),
        (f"-S {ALICE} -S {ALICE.replace('512', '256')}", Format(users={"alice": "secret"}), ""),
        ('-S \'SCRAM-SHA-256=[name="a",password="b="]\'', Format(users={"a": "b="}), ""),
        ("-S SCRAM-SHA-256=[name=a,password=b,iterations=8192]", Format(users={"a": "b"}), "salt"),
        ("-S SCRAM-SHA-256=[name=a,salt=N3E=,saltedpassword=YCE=]", None, "needs the password"),
        ("-S SCRAM-SHA-256=[name=a,pasword=b]", None, "--add-scram: write"),
        ("-S PLAIN=[name=a,password=b]", None, "--add-scram: write"),
        (f"-S {ALICE} -S SCRAM-SHA-256=[name=alice,password=b]", None, "one password"),
        ("-I 1@a:1:first,2@b:1:second", Format(voters="1@a:1,2@b:1"), ""),
        ("-I 1@a:9093", None, "ID@HOST:PORT:DIRECTORY"),
        ("-t ''", Format(), "--cluster-id is missing or empty"),
        ("--standalone", Format(), ""),
        ("--release-version 3.9", Format(), "--release-version and --feature have no effect"),
        ("--feature share.version=1", Format(), "--release-version and --feature have no effect"),
        ("--feature group.version=0", None, "features downgrade group.version 0"),
        ("--add-user a", None, "--add-user"),
    ],
)
def test_options_of_format(
    options: str, left: Format | None, said: str, settings: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    succeeded, output = _script(f"kafka-storage format -c {settings} {options}", capsys)
    assert said in output if said else "no effect" not in output
    assert succeeded == _script(f"kafka-storage.sh info -c {settings}", capsys)[0] == bool(left)
    assert read_format(settings.parent / "data") == (left or Format())


def test_only_the_first_format_counts(
    settings: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CLUSTER_ID", "given")
    line = f"kafka-storage format -c {settings} -t"
    assert "--cluster-id has no effect" in _script(f"{line} first", capsys)[1]
    assert "already formatted" in _script(f"{line} second", capsys)[1]
    formatted = read_format(settings.parent / "data")
    assert formatted.additions(prepare({}, None, str)) == {"cluster.id": "first"}
    for given in "given", CLUSTER_ID:
        assert formatted.additions(prepare({"CLUSTER_ID": given}, None, str)) == {}


def test_the_default_id_outranks_format_too_if_it_is_set(
    settings: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Files copy that id from Kafka's examples, and format each node with a random one besides."""
    monkeypatch.setenv("CLUSTER_ID", CLUSTER_ID)
    line = f"kafka-storage format -c {settings} -t random"
    assert "--cluster-id has no effect" in _script(line, capsys)[1]


def test_format_leaves_the_id_of_an_earlier_release(
    settings: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (settings.parent / "data/raft").mkdir(parents=True)
    assert _script(f"kafka-storage format -c {settings} -t other", capsys)[0]
    assert read_format(settings.parent / "data") == Format()


@pytest.mark.process
def test_a_formatted_node_has_its_id_and_its_user(
    settings: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    clients, controller = free_port(), free_port()
    settings.write_text(
        f"{settings.read_text()}listeners=SASL_PLAINTEXT://127.0.0.1:{clients}\n"
        "sasl.enabled.mechanisms=SCRAM-SHA-512\n"
    )
    options = f"-t shop -S {ALICE} -I 1@127.0.0.1:{controller}:first"
    assert _script(f"kafka-storage format -c {settings} {options}", capsys)[0]
    start = [sys.executable, "-m", "pegel", "deploy", "kafka-script", "kafka-server-start"]
    with subprocess.Popen([*start, str(settings)], stdout=subprocess.PIPE, text=True) as node:
        try:
            assert any("Kafka Server started" in line for line in node.stdout)
            alice = pegel.Scram512("alice", "secret")
            with pegel.Client(f"127.0.0.1:{clients}", credentials=alice) as client:
                assert client.admin.describe_cluster().cluster_id == "shop"
        finally:
            node.kill()


@pytest.mark.process
def test_the_start_command_refuses_arguments_that_are_no_variables() -> None:
    script = Path(__file__).parents[2] / "deploy/image/etc/kafka/docker/run"
    done = subprocess.run(
        ["/bin/sh", script, "--override", "a=b"],
        env={"PATH": os.devnull},
        capture_output=True,
        check=False,
    )
    assert done.returncode == 2
    assert b"--override is not a variable" in done.stderr


@pytest.mark.process
@pytest.mark.parametrize("mark", ["KAFKA_ZOOKEEPER_CONNECT", "KAFKA_PROCESS_ROLES"])
def test_a_broker_may_share_its_variables_with_an_old_registry(mark: str, tmp_path: Path) -> None:
    (tmp_path / "pegel").write_text('#!/bin/sh\necho "$@"\n')
    (tmp_path / "pegel").chmod(0o755)
    script = Path(__file__).parents[2] / "deploy/image/etc/kafka/docker/run"
    variables = {"PATH": str(tmp_path), mark: "x", "SCHEMA_REGISTRY_KAFKASTORE_CONNECTION_URL": "x"}
    assert subprocess.check_output(["/bin/sh", script], env=variables) == b"deploy container\n"
