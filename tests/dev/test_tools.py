"""``make tool`` finds each tool, and the manual names only targets and tools that exist."""

from __future__ import annotations

import re
import subprocess
from importlib.util import find_spec

import pytest

from dev.__main__ import main
from dev.tools import TOOLS, Tool
from tests.repository.sources import ROOT


def test_each_step_runs_a_module():
    steps = [step for tool in TOOLS.values() for step in tool.commands({})]
    modules = {next(word for word in step if "=" not in word) for step in steps}
    assert [module for module in modules if not find_spec(module)] == []


def test_a_step_reads_variables():
    tool = Tool("", "m --rounds {ROUNDS:-20} {KAFKA:+--kafka} {ONLY:-} -m 'a or b'")
    assert tool.commands({}) == [["m", "--rounds", "20", "-m", "a or b"]]
    assert tool.commands({"ROUNDS": "5", "KAFKA": "1", "ONLY": "x y"}) == [
        ["m", "--rounds", "5", "--kafka", "x", "y", "-m", "a or b"]
    ]


def test_a_limit_that_a_tool_would_ignore_is_refused(monkeypatch, capsys):
    monkeypatch.setenv("GIVEN_LIMITS", " MINUTES SEEDS ")
    assert main("soak") == 2
    assert "soak does not read SEEDS." in capsys.readouterr().err


@pytest.mark.process
def test_a_tool_is_run_with_its_arguments():
    command = ["make", "--dry-run", "tool", "NAME=soak", "MINUTES=1", "ARGS=--json"]
    printed = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout
    assert re.search(r"GIVEN_LIMITS=' *MINUTES *' exec \S+ -m dev 'soak' --json", printed)


def test_a_missing_name_lists_the_tools_and_a_wrong_one_gets_advice(capsys):
    assert main("") == 0
    assert re.findall(r"^  (\S+) ", capsys.readouterr().out, re.MULTILINE) == list(TOOLS)
    assert main("regsitry") == 2
    assert "Did you mean registry?" in capsys.readouterr().err


def test_the_manual_names_only_targets_and_tools_that_exist():
    targets = re.findall(r"^([a-z-]+):", (ROOT / "Makefile").read_text(), re.MULTILINE)
    pages = [ROOT / "README.md", ROOT / "ARCHITECTURE.md", *(ROOT / "docs").rglob("*.md")]
    text = "\n".join(page.read_text() for page in pages)
    assert set(re.findall(r"`make ([a-z-]+)", text)) <= set(targets)
    assert set(re.findall(r"`make tool NAME=([a-z-]+)", text)) <= TOOLS.keys()
