"""docs/reference/public-interface.md and the exports for type checkers agree with the source."""

from __future__ import annotations

from pathlib import Path

import pytest

from dev.generate.facade import EXPORTS, exports, formatted
from dev.manual.public_names import DOCUMENTED_MODULES
from pegel_bench.chaos.releases import COMMITS

pytestmark = pytest.mark.ci

ROOT = Path(__file__).parents[2]


def test_the_page_names_every_release_and_documented_module() -> None:
    page = (ROOT / "docs/reference/public-interface.md").read_text()
    assert not [one for one in (*COMMITS.values(), *DOCUMENTED_MODULES) if f"`{one}`" not in page]


@pytest.mark.process
def test_type_checkers_see_the_same_exports() -> None:
    assert formatted(exports(), EXPORTS) == EXPORTS.read_text(), "run `make docs`"
