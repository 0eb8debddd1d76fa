"""Decides whether a stopping leader can be replaced without losing acknowledged records.

The broker reports which followers lack records, but only for the partitions that it knows it leads.
If it has just been elected, it may have the only copy of records that its predecessor acknowledged.
So its report counts only once it has applied its latest election.
"""

from collections.abc import Set

from pegel.monitoring.reasons import Reason
from pegel_controller.control.partitions import next_partition
from pegel_controller.control.proposed_state import PartitionKey, ProposedState
from pegel_controller.control.successors import Handicaps
from pegel_controller.metadata.image import NO_LEADER, MetadataImage
from pegel_controller.metadata.records import PartitionChangeRecord, Record
from pegel_controller.rpc.messages import HeartbeatRequest


class Shutdowns:
    """Remembers the metadata index at which each broker was last elected."""

    def __init__(self) -> None:
        self._elected_at: dict[int, int] = {}

    def take_over(self, image: MetadataImage) -> None:
        """Assume that the previous controller has elected every broker with its last entry."""
        self._elected_at = dict.fromkeys(image.brokers, image.index)

    def on_committed(
        self, before: MetadataImage, change: PartitionChangeRecord, index: int
    ) -> None:
        if change.leader != _leader_in(before, (change.topic_id, change.partition)):
            self._elected_at[change.leader] = index

    def could_lose_records(
        self, proposed: ProposedState, committed: MetadataImage, request: HeartbeatRequest
    ) -> bool:
        """Whether electing successors for this broker now could lose acknowledged records."""
        led = proposed.led_by(request.broker_id)
        if self._is_outdated(committed, request, led):
            return True
        lacking: dict[PartitionKey, set[int]] = {}
        for one in request.shortfalls:
            lacking.setdefault((one.topic_id, one.partition), set()).add(one.broker_id)
        return any(_lacks_successor(proposed, key, lacking[key]) for key in led if key in lacking)

    def move_complete(
        self,
        proposed: ProposedState,
        committed: MetadataImage,
        request: HeartbeatRequest,
        handicaps: Handicaps,
        stopping: Set[int],
    ) -> list[Record]:
        """Elect successors where that loses nothing, while the shutdown waits for other partitions.

        The broker accepts no more writes, and goes on as a follower. The changes are applied to
        ``proposed``.
        """
        led = proposed.led_by(request.broker_id)
        if self._is_outdated(committed, request, led):
            return []
        changes: list[Record] = []
        for key in led:
            old, eligible = proposed.partition(key), proposed.eligible_for(key)
            staying = [r for r in proposed.successors(key) if r in old.isr and r not in stopping]
            best = handicaps.best(key, staying, proposed.async_brokers(key[0]))
            if best == NO_LEADER or (key, best) in handicaps.missing:
                continue
            min_isr, _ = proposed.policy(key[0])
            change = next_partition(
                *key, old, old.isr, eligible, min_isr=min_isr, prefer=best, reason=Reason.SHUTDOWN
            )
            assert change is not None
            changes.append(change)
        proposed.apply(changes)
        return changes

    def _is_outdated(
        self, committed: MetadataImage, request: HeartbeatRequest, led: list[PartitionKey]
    ) -> bool:
        """Whether the broker's report may be from before its latest election."""
        broker = request.broker_id
        is_being_elected = any(_leader_in(committed, key) != broker for key in led)
        return is_being_elected or request.applied_index < self._elected_at.get(broker, -1)


def _lacks_successor(proposed: ProposedState, key: PartitionKey, incomplete: set[int]) -> bool:
    """Whether other replicas than the leader can be elected, and all of them are incomplete.

    If no such replica is running, any eligible one may be the first to return.
    """
    candidates = set(proposed.successors(key))
    if not candidates:
        state = proposed.partition(key)
        may_stay_eligible = state.last_known_elr if proposed.syncs_each_write(key[0]) else ()
        candidates = incomplete.intersection(state.elr + may_stay_eligible)
    return bool(candidates) and candidates <= incomplete


def _leader_in(image: MetadataImage, key: PartitionKey) -> int:
    topic_id, number = key
    topic = image.topics_by_id.get(topic_id)
    if topic is None or number >= len(topic.partitions):
        return NO_LEADER
    return topic.partitions[number].leader
