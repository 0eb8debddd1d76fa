"""The manual stays correct: its links work, and the command line accepts its commands."""

from __future__ import annotations

import re
import shlex
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

import click
import pytest

from pegel_tools.cli.main import pegel
from pegel_tools.cli.shared import value_types

pytestmark = pytest.mark.ci

ROOT = Path(__file__).resolve().parents[2]
PAGES = [
    *(ROOT / f"{name}.md" for name in ("README", "ARCHITECTURE", "CONTRIBUTING", "SECURITY")),
    *sorted(ROOT.glob("[!.]*/README.md")),
    *sorted(ROOT.glob("addons/*/*/README.md")),
    *sorted((ROOT / "docs").rglob("*.md")),
]
_FENCE = re.compile(r"^```.*?^```", re.DOTALL | re.MULTILINE)
_LINK = re.compile(r"\]\(([^)\s]+)\)")
_COMMAND = re.compile(r"^(?:\$ |.*\| )?(pegel [a-z].*)$")
# After every time in the examples, whatever the date is here.
TODAY = datetime(2026, 12, 31, 23, 59, tzinfo=UTC)
_ENDS = {"|", ">", ">>", "<", "&&", ";", "&"}


def _anchors(page: Path) -> set[str]:
    """The anchors of headings, as repository websites generate them."""
    text = _FENCE.sub("", page.read_text())
    heads = re.findall(r"^#+ (.*)$", text, re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", head.lower()).replace(" ", "-") for head in heads}


def _broken(page: Path) -> list[str]:
    found = []
    for link in _LINK.findall(_FENCE.sub("", page.read_text())):
        if re.match(r"[a-z]+:", link):
            continue
        name, _, anchor = link.partition("#")
        target = (page.parent / name).resolve() if name else page
        if not target.exists() or (anchor and anchor not in _anchors(target)):
            found.append(f"{page.relative_to(ROOT) if page.is_relative_to(ROOT) else page}: {link}")
    return found


def _commands(text: str) -> list[str]:
    """Each ``pegel …`` in the console examples, without the surrounding shell syntax."""
    found = []
    for block in re.findall(r"^```console\n(.*?)^```", text, re.DOTALL | re.MULTILINE):
        for line in block.replace("\\\n", " ").splitlines():
            if line.startswith("$ ") and (match := _COMMAND.match(line)):
                words = shlex.split(match[1], comments=True)
                end = next((i for i, word in enumerate(words) if word in _ENDS), len(words))
                found.append(shlex.join(words[:end]))
    return found


def _refusal(line: str) -> str | None:
    """Why the command line rejects ``line``; nothing is executed."""
    words = shlex.split(line.replace("PARTITION", "0"))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(click.Command, "invoke", lambda _command, _context: None)
        patch.setattr(value_types, "datetime", SimpleNamespace(now=lambda _zone: TODAY))
        try:
            pegel.main(words[1:], standalone_mode=False)
        except click.UsageError as error:
            return f"{line}: {error.format_message()}"
    return None


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_links_work(page: Path) -> None:
    assert not _broken(page)


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_commands_are_accepted_as_written(
    page: Path, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.chdir(tmp_path)
    for node in (1, 2):  # files that the examples use
        (tmp_path / "pegel-data" / f"node-{node}").mkdir(parents=True)
        (tmp_path / "pegel-data" / f"node-{node}" / "server.properties").write_text("")
    (tmp_path / "alice.password").write_text("secret\n")
    (tmp_path / "mirror.toml").write_text("")
    (tmp_path / "topics.toml").write_text("")
    (tmp_path / "shipping.csv").write_text("")
    (tmp_path / "orders.jsonl").write_text("")
    (tmp_path / "producer.properties").write_text("")
    refused = [why for line in _commands(page.read_text()) if (why := _refusal(line))]
    assert not refused, "\n".join(refused)


def test_broken_links_and_commands_are_detected(tmp_path: Path) -> None:
    page = tmp_path / "page.md"
    page.write_text("# A head: two `words`\n[a](#a-head-two-words) [b](#gone) [c](gone.md)\n")
    assert [found.rpartition(" ")[2] for found in _broken(page)] == ["#gone", "gone.md"]
    lines = "$ seq 3 | pegel produce a --no-such | wc -l   # why\n$ pegel topicz list\n"
    shown = f"```console\n{lines}```\n"
    assert _commands(shown) == ["pegel produce a --no-such", "pegel topicz list"]
    assert all(map(_refusal, _commands(shown)))
