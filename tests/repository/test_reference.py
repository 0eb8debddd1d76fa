"""The manual's index is complete, and what it generates or repeats is up to date."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

import pegel
from dev.manual import commands, python_api, site
from dev.manual.prose import paragraphs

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


def test_the_readme_repeats_only_current_figures() -> None:
    section = (site.ROOT / "README.md").read_text().split("\n## Performance\n")[1].split("\n## ")[0]
    rows = {line for line in section.splitlines() if line.startswith("|")}
    assert rows
    assert not rows - set((REFERENCE / "performance.md").read_text().splitlines())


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
