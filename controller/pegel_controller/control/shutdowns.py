"""Decides whether a stopping leader can be replaced without losing acknowledged records.

The broker reports which followers lack records, but only for the partitions that it knows it leads.
If it has just been elected, it may have the only copy of records that its predecessor acknowledged.
So its report counts only once it has applied its latest election.
"""

from pegel_controller.control.proposed_state import PartitionKey, ProposedState
from pegel_controller.metadata.image import NO_LEADER, MetadataImage
from pegel_controller.metadata.records import PartitionChangeRecord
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
        broker = request.broker_id
        led = [k for k in proposed.partitions_of(broker) if proposed.partition(k).leader == broker]
        is_being_elected = any(_leader_in(committed, key) != broker for key in led)
        if is_being_elected or request.applied_index < self._elected_at.get(broker, -1):
            return True
        lacking: dict[PartitionKey, set[int]] = {}
        for one in request.shortfalls:
            lacking.setdefault((one.topic_id, one.partition), set()).add(one.broker_id)
        return any(_lacks_successor(proposed, key, lacking[key]) for key in led if key in lacking)


def _lacks_successor(proposed: ProposedState, key: PartitionKey, incomplete: set[int]) -> bool:
    """Whether other replicas than the leader can be elected, and all of them are incomplete.

    If no such replica is running, any eligible one may be the first to return.
    """
    candidates = set(proposed.successors(key))
    if not candidates:
        candidates = incomplete.intersection(proposed.partition(key).elr)
    return bool(candidates) and candidates <= incomplete


def _leader_in(image: MetadataImage, key: PartitionKey) -> int:
    topic_id, number = key
    topic = image.topics_by_id.get(topic_id)
    if topic is None or number >= len(topic.partitions):
        return NO_LEADER
    return topic.partitions[number].leader
