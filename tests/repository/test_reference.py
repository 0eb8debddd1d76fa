"""The manual's index is complete, and what it generates or repeats is up to date."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path

import click
import pytest

import pegel
from dev.manual import commands, python_api, site
from dev.manual.prose import paragraphs
from dev.manual.public_names import describe
from dev.manual.signatures import signature
from pegel_tools.cli.main import pegel as root_command

pytestmark = pytest.mark.ci

REFERENCE = site.DOCS / "reference"


@pytest.mark.parametrize(
    ("page", "document"),
    [("commands.md", commands.document), ("python-api.md", python_api.document)],
)
def test_generated_pages_are_up_to_date(page: str, document: Callable[[], str]) -> None:
    is_current = (REFERENCE / page).read_text() == document()
    assert is_current, "run `make docs`"


def test_the_index_leads_to_every_page() -> None:
    listed = {page for pages in site.parts().values() for page in pages}
    assert not set(site.DOCS.glob("*/*.md")) - listed


def test_the_python_api_has_every_exported_name() -> None:
    page = (REFERENCE / "python-api.md").read_text()
    assert not [name for name in pegel.__all__ if f"pegel.{name}" not in page]


def test_the_python_api_names_every_public_member() -> None:
    page = (REFERENCE / "python-api.md").read_text()
    members = {key.partition(":")[2].partition(".")[2] for key in describe()["members"]}
    public = {name for name in members if name and not name.startswith("_")}
    assert len(public) > 500
    assert not public - set(re.findall(r"\w+", page))


def test_each_option_is_with_its_command_or_where_that_refers_to() -> None:
    page = (REFERENCE / "commands.md").read_text()
    parts = re.split(r"^##+ (.*)$", page, flags=re.MULTILINE)[1:]
    sections = dict(zip(parts[::2], parts[1::2], strict=True))
    missing = []
    for context in commands.below(click.Context(root_command, info_name="pegel")):
        path = context.command_path
        models = re.findall(r"The options of \[`(.*?)`", sections[path])
        group = " ".join(path.split()[:2])
        places = [path, group, "Connection options", *(f"pegel {one}" for one in models)]
        shown = set(re.findall(r"--?[\w-]+", "".join(sections[place] for place in places)))
        for option in context.command.params:
            is_listed = isinstance(option, click.Option) and not option.hidden
            if is_listed and not shown & set(option.opts):
                missing.append(f"{path} {option.opts[0]}")
    assert not missing


def test_a_signature_says_nothing_twice() -> None:
    def wait(topic: str, *, key: bytes | None = None, tries: int = 3, limit: float = 1) -> None: ...

    assert signature("wait", wait) == (
        "`wait(topic, *, key: bytes = None, tries=3, limit: float = 1)`"
    )


def test_docstrings_become_markdown() -> None:
    docstring = """Waits for *all* of ``a[0]``::

        wait(<a>)

    Args:
        first, second: if x < 1,
            note: never.
        third: text.
    """
    assert paragraphs(docstring) == [
        r"Waits for \*all\* of ``a[0]``:",
        "```text\nwait(<a>)\n```",
        "*Args:*",
        "- first, second: if x &lt; 1, note: never.\n- third: text.",
    ]


@pytest.mark.long
@pytest.mark.parametrize("link", ["gone.md", "index.md#gone"])
def test_a_broken_link_fails_the_site(
    link: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    docs = tmp_path.resolve() / "docs"
    docs.mkdir()
    monkeypatch.setattr(site, "ROOT", docs.parent)
    monkeypatch.setattr(site, "DOCS", docs)
    (docs / "index.md").write_text("# Index\n\n## Contributing\n\n[Page](page.md)\n")
    (docs / "page.md").write_text("# Page\n\n[Back](index.md#contributing)\n")
    site.build(tmp_path / "site")
    assert (tmp_path / "site" / "page.html").exists()
    (docs / "page.md").write_text(f"# Page\n\n[Back]({link})\n")
    with pytest.raises(SystemExit):
        site.build(tmp_path / "site")
