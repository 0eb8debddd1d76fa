"""Reports partitions in which an open transaction keeps committed records from the reader."""

from __future__ import annotations

import logging
from collections.abc import Iterable

from pegel.consumer.subscription import PartitionState
from pegel.runtime.clock import Clock
from pegel.runtime.logging.limited_log import LimitedLog
from pegel.types import TopicPartition

_log = logging.getLogger("pegel.consumer")

# Seconds for which a transaction may hold a reader up in silence, and between two checks.
REPORT_AFTER, _CHECK_EVERY = 5.0, 1.0


def describe_hold_up(tp: TopicPartition, offset: int) -> str:
    return (
        f"an open transaction holds back the records of {tp} from offset {offset} on; "
        "`pegel transactions list --open` shows who has to end it"
    )


class OpenTransactions:
    """Watches the partitions of one ``read_committed`` consumer or worker."""

    def __init__(self, clock: Clock) -> None:
        self._log = LimitedLog(_log, clock)
        self._next_check = 0.0
        # When the reader began to wait at each of these offsets.
        self._waiting: dict[tuple[TopicPartition, int], float] = {}

    def check(self, states: Iterable[PartitionState], now: float) -> None:
        if now < self._next_check:
            return
        self._next_check = now + _CHECK_EVERY
        held = [(s.topic_partition, s.last_stable_offset) for s in states if s.is_held_up]
        self.on_held_up(held, now)

    def on_held_up(self, places: Iterable[tuple[TopicPartition, int]], now: float) -> None:
        """The reader waits at these offsets; warn of those at which it has done so for long."""
        self._waiting = {place: self._waiting.get(place, now) for place in places}
        for (tp, offset), since in self._waiting.items():
            if now - since >= REPORT_AFTER:
                self.report(tp, offset)

    def report(self, tp: TopicPartition, offset: int) -> None:
        """Warn at most once a minute for each topic."""
        self._log.warning("topic %r: %s", tp.topic, describe_hold_up(tp, offset))
