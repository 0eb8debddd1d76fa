"""After any history, the newest value of each key can be read, and no deleted one returns."""

from __future__ import annotations

import pytest

from dev.support.compaction_history import History
from dev.support.tiers import quick_first


@pytest.mark.parametrize("seed", quick_first(range(48), quick=4, ci=17))
async def test_the_newest_values_survive_any_history(seed: int) -> None:
    await History(seed).run(150)
