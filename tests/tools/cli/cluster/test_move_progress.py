"""The progress of reassignments."""

from __future__ import annotations

import time

from pegel_tools.balance.execution import Progress
from pegel_tools.cli.cluster.move_progress import bar_state, pace_text

NOON = time.mktime((2026, 3, 1, 12, 0, 0, 0, 0, -1))


def test_progress_shows_the_rate_the_remaining_bytes_and_the_estimated_end() -> None:
    assert pace_text(45e6, 84, NOON) == "45 MB/s, 1:24 left, done at 12:01"
    assert pace_text(1e6, 90_000, NOON) == "1 MB/s, 1500:00 left, done at 2026-03-02 13:00"
    assert pace_text(0, None, NOON) == "nothing copied recently"


def test_the_bar_and_its_text_fit_80_columns() -> None:
    share, text = bar_state(Progress(10, 48, 229_050_000, 916_200_000, 84, 28.97e6))
    assert share == 0.25
    assert text.startswith("10/48 partitions, 25% of 916 MB, 28.97 MB/s, 1:24 left")
    assert len(f"moving ━ {text}") <= 80


def test_moves_that_copy_nothing_count_only_partitions() -> None:
    assert bar_state(Progress(1, 2, 0, 0, 0)) == (0.5, "1/2 partitions")
