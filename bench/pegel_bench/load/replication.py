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
    missing = 0
    for partition, end in sorted(ends.items()):
        while (reached := _high_watermark(client, topic, partition)) < end:
            waited = time.perf_counter() - started
            if waited > longest_wait:
                missing += end - reached
                break
            pause(max(_SHORTEST_PAUSE, _PAUSE_SHARE * waited))
    return time.perf_counter() - started, missing


def _high_watermark(client: BlockingClient, topic: str, partition: int) -> int:
    """0 if the leader has just changed: ask again. Raises PegelError."""
    try:
        return client.end_offset(topic, partition)
    except (OSError, PegelError):
        client.leaders(topic, partition + 1)
        return 0
