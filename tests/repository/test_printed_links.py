"""The pages of the manual that messages and alert rules name exist."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

pytestmark = pytest.mark.ci

ROOT = Path(__file__).resolve().parents[2]
_SHIPPED = ("client", "tools", "controller", "broker", "bench", "deploy", "addons", "grafana")


def test_pages_that_the_source_names_exist() -> None:
    named = {
        page
        for folder in _SHIPPED
        for path in (ROOT / folder).rglob("*")
        if path.suffix in {".py", ".yml", ".json", ".sh", ".service", ".js"}
        for page in re.findall(r"\bdocs/[\w/-]+\.md", path.read_text())
    }
    assert "docs/runbook.md" in named
    assert not [page for page in sorted(named) if not (ROOT / page).is_file()]
