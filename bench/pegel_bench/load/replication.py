"""Waits for replication after a load, which acks=0 and acks=1 do not."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping

from pegel.errors import PegelError
from pegel_bench.load.blocking_client import BlockingClient

_SHORTEST_PAUSE = 0.001
# As a share of the time waited so far: each request costs processor time on the brokers, which is
# being measured.
_PAUSE_SHARE = 0.02


def await_replicas(
    client: BlockingClient,
    topic: str,
    ends: Mapping[int, int],
    longest_wait: float,
    pause: Callable[[float], None] = time.sleep,
) -> tuple[float, int]:
    """Wait until the high watermark of each partition has reached its end in ``ends``.

    Returns:
        The seconds it took, and how many records were still missing after ``longest_wait``.

    Raises:
        PegelError: no broker responds, or a partition has no leader for a long time.
    """
    started = time.perf_counter()
    lacking = {partition: end for partition, end in ends.items() if end}
    while lacking:
        try:
            reached = client.end_offsets(topic, lacking)
            lacking = {p: ends[p] - end for p, end in reached.items() if end < ends[p]}
        except (OSError, PegelError):  # a leader has just changed
            client.leaders(topic, max(lacking) + 1)
        waited = time.perf_counter() - started
        if not lacking or waited > longest_wait:
            break
        pause(max(_SHORTEST_PAUSE, _PAUSE_SHARE * waited))
    return time.perf_counter() - started, sum(lacking.values())
