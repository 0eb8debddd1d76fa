"""How much a search reads at once."""

from __future__ import annotations

from pegel_addons.page.site.search import SECONDS, next_step


def test_a_search_reads_as_much_as_takes_a_moment() -> None:
    steps = [200]
    for _ in range(6):
        steps.append(next_step(steps[-1], 0.01))
    assert steps == [200, 1_600, 12_800, 102_400, 819_200, 4_000_000, 4_000_000]
    assert next_step(200, SECONDS) == 50, "large records"
    assert next_step(1, 60.0) == 1
