"""``make tool`` finds each tool, and the manual names only targets and tools that exist."""

from __future__ import annotations

import re
from importlib.util import find_spec

from dev.__main__ import TOOLS, main
from tests.repository.sources import ROOT


def test_each_tool_has_a_module():
    assert [name for name, tool in TOOLS.items() if not find_spec(tool.command.split()[0])] == []


def test_a_missing_or_wrong_name_lists_the_tools(capsys):
    for name, code in (("", 0), ("regsitry", 2)):
        assert main(name) == code
        listed = re.findall(r"^  (\S+) ", capsys.readouterr().out, re.MULTILINE)
        assert listed == list(TOOLS)


def test_the_manual_names_only_targets_and_tools_that_exist():
    targets = re.findall(r"^([a-z-]+):", (ROOT / "Makefile").read_text(), re.MULTILINE)
    pages = [ROOT / "README.md", ROOT / "ARCHITECTURE.md", *(ROOT / "docs").rglob("*.md")]
    text = "\n".join(page.read_text() for page in pages)
    assert set(re.findall(r"`make ([a-z-]+)", text)) <= set(targets)
    assert set(re.findall(r"`make tool NAME=([a-z-]+)", text)) <= TOOLS.keys()
