"""Every help text as shown: examples have their own lines, and there is no raw markup."""

from __future__ import annotations

import inspect

import pytest
from click.testing import CliRunner

from pegel_tools.cli.main import pegel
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
    assert "\\" not in shown.output.replace(r"\t", "")
    assert "None]" not in shown.output
    lines = [line.strip() for line in shown.output.splitlines()]
    help_text = COMMANDS[path].help or ""
    assert help_text, "a command says what it does"
    for example in _verbatim(help_text):
        assert example in lines
    assert not [line for line in shown.output.splitlines() if len(line) > 80]
