"""Finds out which followers could take over from this leader without losing a record."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from pegel.runtime import Clock
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_controller.rpc.messages import Shortfall

# Seconds between two checks of the followers while a stopping broker waits for successors.
CHECK_INTERVAL = 0.020


class Succession:
    """Compares the followers' logs with what this broker has acknowledged.

    The results are final only for partitions that accept no more writes.
    """

    def __init__(self, clock: Clock, metadata: MetadataCache, partitions: LocalReplicas) -> None:
        self._clock = clock
        self._metadata = metadata
        self._partitions = partitions

    def shortfalls(self) -> tuple[Shortfall, ...]:
        """Return the followers that lack acknowledged records, in all partitions led here."""
        return tuple(
            Shortfall(replica.topic_id, replica.core.partition, follower, records)
            for replica in self._partitions.unsorted()
            for follower, records in _missing_records(replica).items()
        )

    async def wait_for_successors(self, timeout: float) -> list[str]:
        """Wait up to ``timeout`` seconds until no partition would lose records in an election.

        Returns the names of the partitions that still would.
        """
        deadline = self._clock.monotonic() + timeout
        while True:
            at_risk = [r.name for r in self._partitions.unsorted() if self._would_lose_records(r)]
            if not at_risk or self._clock.monotonic() >= deadline:
                return at_risk
            await asyncio.sleep(CHECK_INTERVAL)

    def _would_lose_records(self, replica: LocalReplica) -> bool:
        """Whether other replicas can be elected, and all of them lack acknowledged records."""
        missing = _missing_records(replica)
        state = self._metadata.image.partition(*replica.key) if missing else None
        if state is None:
            return False
        candidates = self._live_others(state.isr) or self._live_others(state.elr)
        return bool(candidates) and all(candidate in missing for candidate in candidates)

    def _live_others(self, ids: Iterable[int]) -> list[int]:
        own, brokers = self._metadata.node_id, self._metadata.image.brokers
        return [i for i in ids if i != own and i in brokers and brokers[i].eligible]


def _missing_records(replica: LocalReplica) -> dict[int, int]:
    """Return how many acknowledged but uncommitted records each follower lacks, if it lacks any."""
    state, committed = replica.core.state, replica.core.high_watermark
    if not isinstance(state, Leader):
        return {}
    # An earlier leader may have acknowledged any of the records from before this epoch.
    acknowledged = max(replica.alone_until, state.epoch_start_offset)
    acknowledged = min(acknowledged, replica.log.log_end_offset)
    ends = {f: max(progress.log_end_offset, committed) for f, progress in state.followers.items()}
    return {follower: acknowledged - end for follower, end in ends.items() if end < acknowledged}
