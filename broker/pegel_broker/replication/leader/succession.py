"""Lets followers catch up with a leader that leaves, and finds out which could take over."""

from __future__ import annotations

from collections.abc import Iterable
from uuid import UUID

from pegel.runtime import Clock
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica, wait_for_followers
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_controller.rpc.messages import Shortfall


class Succession:
    """Compares the followers' logs with what this broker has acknowledged.

    The results are final only for partitions that accept no more writes.
    """

    def __init__(self, clock: Clock, partitions: LocalReplicas) -> None:
        self._clock = clock
        self._partitions = partitions

    async def acknowledge(self, given_up: Iterable[tuple[UUID, int, int]], timeout: float) -> None:
        """Wait up to ``timeout`` seconds until the ISR has all records of these partitions.

        Without this wait, no follower might have the records that it needs in order to take over.
        Also, a producer with acks=all could learn of the new leader before it gets its response.
        The producer would then consider its writes rejected, and librdkafka may resend them under a
        new producer epoch.
        """
        found = [self._partitions.get_by_id(topic_id, number) for topic_id, number, _ in given_up]
        await self._catch_up([replica for replica in found if replica is not None], timeout)

    async def acknowledge_all(self, timeout: float) -> None:
        """Like ``acknowledge``, for every partition on this broker.

        The broker must have stopped accepting writes.
        """
        await self._catch_up(self._partitions.unsorted(), timeout)

    async def _catch_up(self, replicas: Iterable[LocalReplica], timeout: float) -> None:
        ends = [(replica, replica.log.log_end_offset) for replica in replicas]
        await wait_for_followers(ends, self._clock.monotonic() + timeout)

    def may_any_succeed(self, replica: LocalReplica) -> bool:
        """Whether there are in-sync followers, and each has all acknowledged records."""
        state = replica.core.state
        assert isinstance(state, Leader)
        return len(state.isr) > 1 and _missing_records(replica).keys().isdisjoint(state.maximal_isr)

    def shortfalls(self) -> tuple[Shortfall, ...]:
        """Return the followers that lack acknowledged records, in all partitions led here."""
        return tuple(
            Shortfall(replica.topic_id, replica.core.partition, follower, records)
            for replica in self._partitions.unsorted()
            for follower, records in _missing_records(replica).items()
        )


def _missing_records(replica: LocalReplica) -> dict[int, int]:
    """Return how many acknowledged but uncommitted records each follower lacks, if it lacks any."""
    state, committed = replica.core.state, replica.core.high_watermark
    if not isinstance(state, Leader):
        return {}
    # An earlier leader may have acknowledged any of the records from before this epoch.
    acknowledged = max(replica.acked_early_offset, state.epoch_start_offset)
    acknowledged = min(acknowledged, replica.log.log_end_offset)
    ends = {f: max(progress.log_end_offset, committed) for f, progress in state.followers.items()}
    return {follower: acknowledged - end for follower, end in ends.items() if end < acknowledged}
