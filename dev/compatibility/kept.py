"""The latest results for each system."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path

from dev.compatibility.table import Found, Outcome

_FOUND = Path(__file__).with_name("found.json")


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
