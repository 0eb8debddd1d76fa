"""What a newcomer reads after a mistake."""

from __future__ import annotations

import socket
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from dev.support.node import running_node
from pegel.protocol.build import ADVICE, BUILD
from pegel_tools.cli import main
from tests.tools.cli.harness import pegel


@pytest.mark.process
async def test_each_mistake_is_named_once(tmp_path: Path) -> None:
    async def body(system: SimpleNamespace) -> None:
        settings = "--config", "min.insync.replicas=5", "--config", "cleanup.policy=compact"
        code, _, err = await pegel(system, "topics", "create", "c", *settings)
        assert code == 0
        assert "min.insync.replicas is 5, but the topic has only 1 replica" in err

        code, _, err = await pegel(system, "produce", "c", stdin=b"a\n")
        assert (code, err.count("each record needs a key")) == (1, 1)

        code, _, err = await pegel(system, "explain", "c-0")
        assert (code, err.count("run `pegel explain c 0`")) == (1, 1)

        missing = str(tmp_path / "missing")
        code, _, err = await pegel(system, "cluster", "kill-leader", "c", "--data-dir", missing)
        assert code == 1
        assert f"there is no directory {missing}: " in err

    async with running_node() as node:
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client
        await body(SimpleNamespace(bootstrap=f"{host}:{port}"))


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        ("health", "Did you mean 'cluster health'?"),
        ("describe orders", "Did you mean 'topics describe' or 'cluster describe'?"),
        ("topcs list", "Did you mean 'topics'?"),
        ("topics orders create", "The command comes first: `pegel topics create …`."),
        ("--bootstrap a:1 topics list", "after the command: `pegel topics list --bootstrap …`."),
        ("cluster --json health", "after the command: `pegel cluster health --json …`."),
        ("--group work consume t", "after the command: `pegel consume --group …`."),
        ("topics --hlep list", "Did you mean '--help'?"),
        ("cluster reassign orders", "`pegel cluster balance` spreads replicas evenly"),
        ("produce orders hello", "records come from files or from standard input"),
        ("explain 0 orders", "'orders' is not a whole number"),
        ("topics create t --replication-factor three", "'three' is not a whole number"),
        ("topics alter t --replication-factor 0", "0 is not in the range"),
    ],
)
def test_a_wrong_command_line_gets_advice(line: str, advice: str) -> None:
    done = CliRunner().invoke(main.pegel, line.split())
    assert done.exit_code == 2
    assert advice in done.output


def test_the_advice_on_the_build_has_real_line_breaks(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setitem(ADVICE, BUILD, "word " * 20)
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    main.pegel.main(["--version"], standalone_mode=False)
    _, *advice = capsys.readouterr().out.splitlines()
    assert [len(line.split()) for line in advice] == [16, 4]


@pytest.mark.process
def test_a_closed_port_may_be_that_of_a_broker_that_waits() -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        address = "{}:{}".format(*closed.getsockname())
        done = CliRunner().invoke(
            main.pegel, ["cluster", "health", "-b", address, "--timeout", "0.3"]
        )
    assert "its log says what it is waiting for" in done.output
    assert done.output.count("pegel up") == 1


def test_the_log_folder_of_a_node_is_not_taken_for_data_of_kafka(tmp_path: Path) -> None:
    log = tmp_path / "log"
    log.mkdir()
    (log / "meta.properties").touch()
    line = ["server", "--check", "--node-id=1", "--controllers=1@localhost:1", f"--data-dir={log}"]
    assert "data of Apache Kafka" in CliRunner().invoke(main.pegel, line).output
    (tmp_path / "raft").mkdir()
    assert f"use --data-dir {tmp_path}\n" in CliRunner().invoke(main.pegel, line).output
