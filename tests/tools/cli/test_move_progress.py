"""The progress of reassignments."""

from __future__ import annotations

import time

from pegel_tools.cli.move_progress import pace_text

NOON = time.mktime((2026, 3, 1, 12, 0, 0, 0, 0, -1))


def test_progress_shows_the_rate_the_remaining_bytes_and_the_estimated_end() -> None:
    assert pace_text(45e6, 84, NOON) == "45 MB/s, 1:24 left, done at 12:01"
    assert pace_text(1e6, 90_000, NOON) == "1 MB/s, 1500:00 left, done at 2026-03-02 13:00"
    assert pace_text(0, None, NOON) == "nothing copied recently"
