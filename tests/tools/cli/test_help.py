"""Every help text as shown: examples have their own lines, and there is no raw markup."""

from __future__ import annotations

import inspect

import click
import pytest
from click.testing import CliRunner

from pegel_tools.cli.main import pegel
from pegel_tools.cli.shared.group import ConnectionOption
from tests.tools.cli.commands import COMMANDS


def _verbatim(text: str) -> list[str]:
    r"""The lines of paragraphs that are not to be filled: those that begin with ``\b``."""
    paragraphs = inspect.cleandoc(text).split("\n\n")
    return [
        line.strip()
        for paragraph in paragraphs
        if paragraph.startswith("\b\n")
        for line in paragraph.splitlines()[1:]
    ]


def test_commands_of_the_broker_package_are_included() -> None:
    assert {("up",), ("server",), ("produce",), ("cluster", "health")} <= set(COMMANDS)


@pytest.mark.parametrize("path", COMMANDS, ids=" ".join)
def test_help(path: tuple[str, ...]) -> None:
    shown = CliRunner().invoke(pegel, [*path, "--help"], prog_name="pegel", terminal_width=80)
    assert shown.exit_code == 0
    assert "\\" not in shown.output.replace(r"\t", "").replace(r"\n", "")
    assert "None]" not in shown.output
    lines = [line.strip() for line in shown.output.splitlines()]
    help_text = COMMANDS[path].help or ""
    assert help_text, "a command says what it does"
    for example in _verbatim(help_text):
        assert example in lines
    assert not [line for line in shown.output.splitlines() if len(line) > 80]


@pytest.mark.parametrize("path", COMMANDS, ids=" ".join)
def test_commands_share_one_vocabulary(path: tuple[str, ...]) -> None:
    options = [one for one in COMMANDS[path].params if isinstance(one, click.Option)]
    flags = {flag for one in options for flag in one.opts}
    if flags & {"--dry-run", "--execute"}:
        assert flags >= {"--dry-run", "--execute"}
    assert "--partition" not in flags or "-p" in flags
    are_shared = [isinstance(one, ConnectionOption) for one in options]
    assert are_shared == sorted(are_shared)


@pytest.mark.parametrize(
    ("line", "name", "value"),
    [
        ("cluster balance --execute", "execute", True),
        ("cluster balance --watch --dry-run", "execute", False),
        ("cluster drain 1", "execute", True),
        ("cluster drain 1 --dry-run", "execute", False),
        ("topics trim t --dry-run", "execute", False),
        ("topics trim t --execute", "execute", True),
        ("cluster elect t -p 2", "partition", 2),
        ("cluster elect t", "partition", None),
        ("cluster kill-leader -p 2 t", "partition", 2),
        ("cluster kill-leader t", "partition", 0),
    ],
)
def test_each_spelling_has_its_meaning(line: str, name: str, value: object) -> None:
    group, command, *words = line.split()
    assert COMMANDS[group, command].make_context(command, words).params[name] == value


def test_contradictions_are_refused_and_the_help_shows_one_spelling() -> None:
    for command, line in (
        ("drain", "1 --execute --dry-run"),
        ("elect", "-p 1"),
        ("elect", "t 0 -p1"),
    ):
        with pytest.raises(click.UsageError):
            COMMANDS["cluster", command].make_context(command, line.split())
    assert "--replication-factor" not in CliRunner().invoke(pegel, "topics create --help").output
    assert pegel.get_command(click.Context(pegel), "acls") is COMMANDS["rights",]
