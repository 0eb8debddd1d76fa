"""Updates the partitions of a broker that was fenced, shut down or unfenced, in batches.

A broker may have replicas of thousands of partitions. Each batch is a Raft entry of its own, so
that no single entry keeps a node busy for long.

The entry that fences a broker also changes every partition that the broker led. The remaining
partitions keep the fenced replica in their ISR for now. That is safe: such a replica cannot be
elected, it has everything the other in-sync replicas have, and nothing is acknowledged without it.
If the broker returns before a partition's batch is processed, the replica may stay in the ISR.

The delay does not hold up producers, because the leader of a partition with active producers asks
for the replica's removal itself. A new active controller finds the remaining work in the metadata.
"""

from collections import deque
from collections.abc import Iterable
from itertools import islice

from pegel.monitoring.reasons import Reason
from pegel_controller.control.proposed_state import PartitionKey, ProposedState
from pegel_controller.control.successors import Handicaps
from pegel_controller.metadata.records import Record

# The maximum number of partitions that are examined for one Raft entry.
PIECE = 1_000


class DeferredChanges:
    """The partitions that still have to be updated. Call `next_deferred_batch` while any remain."""

    def __init__(self) -> None:
        # For each absent broker, the reason for its absence and the partitions whose ISR may still
        # include the broker.
        self._gone: dict[int, tuple[Reason, deque[PartitionKey]]] = {}
        self._leaderless: deque[PartitionKey] = deque()

    def __bool__(self) -> bool:
        return bool(self._gone or self._leaderless)

    def is_awaited(self, proposed: ProposedState) -> bool:
        """Whether a leaderless partition or a controlled shutdown is waiting for these changes."""
        return bool(self._leaderless) or any(
            proposed.brokers[broker].shutting_down
            for broker in self._gone
            if broker in proposed.brokers
        )

    def __contains__(self, broker: int) -> bool:
        """Whether this fenced or stopping broker may still have to be removed from some ISRs."""
        return broker in self._gone

    def clear(self) -> None:
        self._gone.clear()
        self._leaderless.clear()

    def take_over(self, proposed: ProposedState) -> None:
        """Search the metadata for any work that the previous controller has left undone."""
        self.clear()
        leaving = [b for b, state in proposed.brokers.items() if state.shutting_down]
        for broker in [*proposed.absent, *leaving]:
            self._leave(broker, Reason.FENCED, proposed.partitions_of(broker))
        self._leaderless.extend(proposed.leaderless)

    def _leave(self, broker: int, reason: Reason, partitions: Iterable[PartitionKey]) -> None:
        self._gone.pop(broker, None)
        if left := deque(partitions):
            self._gone[broker] = reason, left

    def on_broker_left(
        self, proposed: ProposedState, broker: int, reason: Reason, handicaps: Handicaps
    ) -> list[Record]:
        """Apply and return the first batch of changes for a broker that must stop leading."""
        partitions = proposed.partitions_of(broker)
        later: list[PartitionKey] = []
        if len(partitions) > PIECE:
            led: list[PartitionKey] = []
            for key in partitions:
                (led if proposed.partition(key).leader == broker else later).append(key)
            partitions = led
        changes = proposed.without(broker, reason, partitions, handicaps=handicaps)
        proposed.apply(changes)
        self._leave(broker, reason, later)
        return changes

    def on_broker_returned(self, proposed: ProposedState, broker: int) -> list[Record]:
        """Apply and return the first batch of elections that the broker's return makes possible."""
        held = [key for key in proposed.leaderless if broker in proposed.partition(key).replicas]
        changes = proposed.revive(held[:PIECE])
        proposed.apply(changes)
        self._leaderless.extend(held[PIECE:])
        return changes

    def next_deferred_batch(self, proposed: ProposedState) -> list[Record]:
        """Apply and return the next batch. Elections go first, because clients wait for them."""
        while self._leaderless:
            piece = list(islice(self._leaderless, PIECE))
            changes = proposed.revive(piece)
            proposed.apply(changes)
            _drop(self._leaderless, len(piece))
            if changes:
                return changes
        while self._gone:
            broker, (reason, left) = next(iter(self._gone.items()))
            if proposed.eligible(broker):
                del self._gone[broker]  # the broker has returned
                continue
            piece = list(islice(left, PIECE))
            changes = proposed.without(broker, reason, piece)
            proposed.apply(changes)
            _drop(left, len(piece))
            if not left:
                del self._gone[broker]
            if changes:
                return changes
        return []


def _drop(left: deque[PartitionKey], count: int) -> None:
    for _ in range(count):
        left.popleft()
