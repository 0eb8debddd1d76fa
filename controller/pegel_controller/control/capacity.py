"""Refuses new replicas that a broker has no memory for.

A broker that is killed for memory is killed again at each start, and nobody could then delete the
topics. Replicas that exist are never affected, even if a broker has more than its bound.
"""

from collections import Counter
from collections.abc import Iterable

from pegel.protocol.errors import ErrorCode
from pegel.text.plurals import counted
from pegel_controller.control.proposed_state import ProposedState
from pegel_controller.control.topics import TopicError
from pegel_controller.metadata.records import Capacity, PartitionRecord, Record

REPLICAS_MAX = "broker.replicas.max"


def has_room(proposed: ProposedState, broker: int, added: int = 1) -> bool:
    """Whether the broker can take so many more replicas."""
    replicas_max = proposed.capacity(broker).replicas_max
    return replicas_max < 0 or proposed.replica_count(broker) + added <= replicas_max


def check_room(proposed: ProposedState, needed: Counter[int], planned: Counter[int]) -> None:
    """Raise ``TopicError`` unless each broker can take the replicas that are ``needed`` of it.

    ``planned`` has the replicas from earlier parts of the request, which ``proposed`` lacks.
    """
    for broker, count in sorted(needed.items()):
        if not has_room(proposed, broker, planned[broker] + count):
            held = proposed.replica_count(broker) + planned[broker]
            message = _refusal(broker, proposed.capacity(broker), held, count)
            raise TopicError(ErrorCode.POLICY_VIOLATION, message)


def new_replicas(records: Iterable[Record]) -> Counter[int]:
    """Count, by broker, the replicas of the partitions that these records create."""
    return Counter(b for r in records if isinstance(r, PartitionRecord) for b in r.replicas)


def _refusal(broker: int, capacity: Capacity, held: int, needed: int) -> str:
    if capacity.memory_bytes < 0:
        cause, remedy = f"{REPLICAS_MAX} allows", "raise that setting if it has the memory"
    else:
        cause = f"its {capacity.memory_bytes // 1_000_000:,} MB of memory hold"
        remedy = "give it more memory"
    return (
        f"Broker {broker} has no room for {counted(needed, 'more replica')}: it has "
        f"{held:,}, and {cause} at most {capacity.replicas_max:,}. "
        f"Delete topics, {remedy}, or add brokers and run `pegel cluster balance`."
    )
