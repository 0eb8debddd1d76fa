"""Chooses the data files that a backup reads again before it builds on them. Pure."""

from __future__ import annotations

from collections.abc import Mapping

# Hourly backups read everything once a day, and a small backup is read completely each time.
_RUNS, _BYTES_MIN = 24, 256 << 20


def next_share(sizes: Mapping[int, int], last_checked: int) -> list[int]:
    """The numbers of the files whose turn it is, given the sizes of all by their numbers.

    The turn goes from newer to older files, and then starts again. In the other direction, new
    files could keep it from ever returning to the old ones.
    """
    left = max(sum(sizes.values()) // _RUNS, _BYTES_MIN)
    share = []
    for number in sorted(sizes, key=lambda number: (number >= last_checked, -number)):
        if left <= 0:
            break
        share.append(number)
        left -= sizes[number]
    return share
