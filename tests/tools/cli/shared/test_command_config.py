"""Options override a client.properties file, and the file overrides variables."""

from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from pegel_tools.cli.shared.client_properties import read_client_properties
from pegel_tools.cli.shared.group import Group
from pegel_tools.cli.shared.login import chosen_login
from pegel_tools.cli.shared.options import chosen_tls, cluster_options
from tests.tools.cli.commands import COMMANDS

JAVA = """bootstrap.servers=file:1
security.protocol=SASL_SSL
sasl.mechanism=PLAIN
sasl.jaas.config=Module required username="alice" password="a";"""
KCAT = """metadata.broker.list=file:1
security.protocol=sasl_ssl
sasl.mechanisms=PLAIN
sasl.username=alice
sasl.password=a"""


@click.command()
@cluster_options
def show(bootstrap, timeout):
    login = chosen_login()
    print(bootstrap, login["user"], login["password"], login["mechanism"], bool(chosen_tls()))


@pytest.mark.parametrize("text", [JAVA, KCAT], ids=["java", "kcat"])
def test_precedence(text, tmp_path):
    (file := tmp_path / "client.properties").write_text(text)
    runner = CliRunner(env={"PEGEL_BOOTSTRAP": "env:1", "PEGEL_USER": "eve", "PEGEL_PASSWORD": "e"})
    assert runner.invoke(show, f"-F {file}").output == "file:1 alice a PLAIN True\n"
    assert runner.invoke(show, f"-b b:1 --user bob -F {file}").output == "b:1 bob e PLAIN True\n"


@pytest.mark.parametrize("text", ["", "nonsense", JAVA.replace("PLAIN", "GSSAPI")])
def test_a_bad_file_never_leads_to_the_default_cluster(text, tmp_path):
    (file := tmp_path / "client.properties").write_text(text)
    assert CliRunner(env={"PEGEL_BOOTSTRAP": None}).invoke(show, f"-F {file}").exit_code == 2


def test_every_command_that_connects_takes_the_file():
    needs = {
        "--bootstrap": "-F",
        "--from-user": "--from-command-config",
        "--to-user": "--to-command-config",
    }
    for path, command in COMMANDS.items():
        flags = {flag for parameter in command.params for flag in parameter.opts}
        assert {needs[flag] for flag in flags & needs.keys()} <= flags, path


@pytest.mark.parametrize(("text", "told"), [(JAVA, "PLAINTEXT"), ("", "no bootstrap.servers")])
def test_testing_refuses_a_file_that_it_cannot_follow(text, told, tmp_path):
    (file := tmp_path / "client.properties").write_text(text)
    runner = CliRunner(env={"PEGEL_BOOTSTRAP": "127.0.0.1:1"})
    done = runner.invoke(COMMANDS["testing",], f"-F {file} true")
    assert done.exit_code == 2
    assert told in done.output


def test_testing_takes_the_brokers_from_the_file(tmp_path):
    (file := tmp_path / "client.properties").write_text("bootstrap.servers=file:1")
    context = COMMANDS["testing",].make_context("testing", ["-F", str(file)])
    assert context.params["bootstrap"] == "file:1"


@pytest.mark.parametrize("line", ["hunter2", '"hunter2";', "hunter2 more", "hunter2=="])
def test_a_password_on_a_line_of_its_own_is_not_printed(line: str, tmp_path: Path) -> None:
    (file := tmp_path / "client.properties").write_text(f"{KCAT}\nlinger.ms=5\n{line}")
    output = CliRunner().invoke(show, f"-F {file}").output
    assert "hunter2" not in output
    assert "line 7 is not key=value" in output or "linger.ms, 1 line with" in output


@click.group(cls=Group, commands=[show])
@cluster_options
def outer(bootstrap: str, timeout: float) -> None:
    """Like ``pegel cluster quorum``, this group takes the connection options of its commands."""


@pytest.mark.parametrize(
    ("line", "shown"),
    [
        ("show", "env:1 eve e"),
        ("show -F FILE", "file:1 alice a"),
        ("-F FILE show", "file:1 alice a"),
        ("-b b:1 --timeout 2m --user bob show", "b:1 bob e"),
        ("-b b:1 show -b c:1", "c:1 eve e"),
        ("-b b:1 --user bob show -F FILE", "b:1 bob e"),
        ("-F FILE show -F FILE", "give only one file"),
    ],
)
def test_options_count_before_and_after_a_subcommand(line: str, shown: str, tmp_path: Path) -> None:
    (file := tmp_path / "client.properties").write_text(KCAT)
    variables = {"BOOTSTRAP": "env:1", "USER": "eve", "PASSWORD": "e", "MECHANISM": "PLAIN"}
    runner = CliRunner(env={f"PEGEL_{name}": value for name, value in variables.items()})
    assert shown in runner.invoke(outer, line.replace("FILE", str(file))).output


@pytest.mark.parametrize(
    ("text", "password"),
    [
        (KCAT.replace("password=a", "password=x7\\Qp9\\") + "\nclient.id=me", "x7\\Qp9\\"),
        (JAVA.replace('password="a"', 'password="\\u0061"'), "a"),
    ],
    ids=["kcat", "java"],
)
def test_a_backslash_is_an_escape_only_in_a_file_for_java(text, password, tmp_path):
    (file := tmp_path / "client.properties").write_text(text)
    assert CliRunner().invoke(show, f"-F {file}").output.split()[2] == password


@pytest.mark.parametrize(
    ("line", "checks"),
    [("", True), ("=https", True), ("=", False), ("=none", False)],
)
def test_the_name_of_a_broker_is_checked_unless_the_file_says_otherwise(line, checks, tmp_path):
    setting = line and f"ssl.endpoint.identification.algorithm{line}"
    (file := tmp_path / "client.properties").write_text(f"{JAVA}\n{setting}")
    assert read_client_properties(str(file)).tls.check_names is checks
