"""Commands suggested by messages, examples, alerts and pages exist."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from pegel_tools.cli.main import pegel
from tests.repository.sources import ROOT, nodes

SOURCES = [
    p
    for part in ("client", "tools", "controller", "broker", "bench", "deploy", "addons")
    for p in (ROOT / part).rglob("*.py")
]
PAGES = [ROOT / "README.md", *(ROOT / "docs").rglob("*.md"), *(ROOT / "grafana").rglob("*.y*ml")]
# Up to the start of a sentence, comment, pipe or other column.
COMMAND = re.compile(r"\bpegel ((?:[^\s`'\"|;,()<>#:]| (?! ))+)")

NAMED = re.compile(rf"\bpegel ({'|'.join(pegel.list_commands(click.Context(pegel)))})\b")


def _texts(path: Path) -> Iterator[str]:
    """The strings of a program, with a word for each inserted value; otherwise the file."""
    if path.suffix != ".py":
        yield path.read_text()
        return
    if not NAMED.search(path.read_text()):
        return
    for node in nodes(path):
        if isinstance(node, ast.JoinedStr):
            parts = node.values
            yield "".join(str(p.value) if isinstance(p, ast.Constant) else "1" for p in parts)
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield node.value


def _wrong(words: list[str]) -> str:
    command: click.Command = pegel
    for word in words:
        if word == "--":  # the rest is another program's
            return ""
        if word.startswith("--"):
            if isinstance(command, click.Group) and command.name == "bench":
                command = command.commands["acks"]  # which runs if no command is named
            if (
                not any(word in p.opts + p.secondary_opts for p in command.params)
                and word != "--help"
            ):
                return word
        elif isinstance(command, click.Group):
            found = command.get_command(click.Context(command), word)
            if found is None:
                return word if word.isalpha() and word.islower() else ""
            command = found
    return ""


@pytest.mark.ci
def test_every_suggested_command_exists() -> None:
    wrong, seen = [], 0
    for path in [*SOURCES, *PAGES]:
        for text in _texts(path):
            for found in COMMAND.finditer(text):
                words = found[1].split()
                if not NAMED.match(found[0]):
                    continue  # the package, not the command
                seen += 1
                if word := _wrong([w.split("=")[0].rstrip(".…") for w in words]):
                    wrong.append(f"{path.relative_to(ROOT)}: pegel {found[1]}: {word}")
    assert seen > 100
    assert wrong == []
