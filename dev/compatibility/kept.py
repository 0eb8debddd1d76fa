"""The latest results for each system, and the page that shows them."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path

from dev.compatibility import client_results
from dev.compatibility.table import Found, Outcome, fill

_FOLDER = Path(__file__).parent
_FOUND = _FOLDER / "found.json"
PAGE = _FOLDER.parents[1] / "docs/contributing/compatibility.md"


def load() -> dict[str, Mapping[str, Outcome]]:
    """The results by system and test."""
    if not _FOUND.exists():
        return {}
    document = json.loads(_FOUND.read_text())
    return {
        system: {thing: Outcome(*outcome) for thing, outcome in outcomes.items()}
        for system, outcomes in document.items()
    }


def save(found: Found) -> None:
    _FOUND.write_text(json.dumps(found, indent=1, ensure_ascii=False) + "\n")


def page() -> str:
    """The text of docs/contributing/compatibility.md, up to date."""
    text = (
        (_FOLDER / "page.md")
        .read_text()
        .replace("<clients>", client_results.table(client_results.load()))
    )
    return fill(text, load())
