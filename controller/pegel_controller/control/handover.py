"""Moves leadership away from a live leader: it resigns first, then another replica is elected.

A live leader holds a lease. If another replica were elected at once, both would accept writes with
acks=1 until the old leader heard of the election. So the controller first asks the leader, in a
heartbeat response, to hand over the partition. The leader then rejects all further writes and
resigns. Only after that is its successor elected.
"""

from collections.abc import Iterable
from dataclasses import dataclass, replace

from pegel_controller.control.partitions import change_to, next_partition
from pegel_controller.control.proposed_state import PartitionKey, ProposedState
from pegel_controller.metadata.image import NO_LEADER, PartitionState
from pegel_controller.metadata.records import Record
from pegel_controller.rpc import messages as m

# One heartbeat response asks for at most this many handovers. Later responses ask for the rest.
HAND_OVERS_PER_HEARTBEAT_MAX = 1_000


@dataclass(frozen=True, slots=True)
class Impaired:
    """The live brokers that are slow or have a full disk. They lead only as a last resort."""

    full: frozenset[int] = frozenset()
    slow: frozenset[int] = frozenset()

    @property
    def brokers(self) -> frozenset[int]:
        return self.full | self.slow

    def rank(self, broker: int) -> int:
        """Return how impaired the broker is; lower is better.

        A full disk ranks worse than slowness, because a slow leader still accepts writes, but a
        leader with a full disk does not.
        """
        return 2 if broker in self.full else int(broker in self.slow)


_NONE_IMPAIRED = Impaired()


class Handovers:
    """The partitions whose leader was asked to resign, each with the leader epoch of the request.

    These requests are not in the metadata log, so a new active controller starts with none. Still,
    no resignation is lost, because a leader keeps reporting its resignation until its leader epoch
    ends.
    """

    def __init__(self) -> None:
        self._asked: dict[PartitionKey, int] = {}

    def __len__(self) -> int:
        return len(self._asked)

    def clear(self) -> None:
        self._asked.clear()

    def ask(self, key: PartitionKey, leader_epoch: int) -> None:
        self._asked[key] = leader_epoch

    def of(self, proposed: ProposedState, broker: int) -> tuple[tuple[PartitionKey, int], ...]:
        """Return the partitions that ``broker`` should hand over. Forget the finished handovers."""
        found: list[tuple[PartitionKey, int]] = []
        for key, epoch in list(self._asked.items()):
            state = proposed.find(key)
            if state is None or state.leader_epoch != epoch or state.leader == NO_LEADER:
                del self._asked[key]
            elif state.leader == broker and len(found) < HAND_OVERS_PER_HEARTBEAT_MAX:
                found.append((key, epoch))
        return tuple(found)

    def resigned(
        self,
        proposed: ProposedState,
        broker: int,
        partitions: Iterable[tuple[PartitionKey, int]],
        impaired: Impaired = _NONE_IMPAIRED,
    ) -> list[Record]:
        """Elect successors for a leader that has resigned, and apply the changes to ``proposed``.

        If the old leader is elected again, it gets a new epoch, because it must not accept any more
        writes in the epoch in which it resigned.
        """
        records: list[Record] = []
        for key, epoch in partitions:
            self._asked.pop(key, None)
            old = proposed.find(key)
            if old is None or old.leader != broker or old.leader_epoch != epoch:
                continue
            min_isr, _ = proposed.policy(key[0])
            change = next_partition(
                *key,
                old,
                old.isr,
                proposed.eligible_for(key),
                min_isr=min_isr,
                prefer=_successor(proposed, key, old, impaired),
                reason=_why(old, impaired),
            )
            if change is None or change.leader == broker:
                again = replace(old, reason="preferred is gone again")
                change = change_to(*key, old, again, resigned=True)
            proposed.apply([change])
            records.append(change)
        return records


def _successor(
    proposed: ProposedState, key: PartitionKey, old: PartitionState, impaired: Impaired
) -> int:
    """Return the first replica in ``old.target`` that is eligible and in sync.

    Replicas on slow brokers or on full disks are chosen only as a last resort.
    """
    eligible = proposed.eligible_for(key)
    fit = [r for r in old.target if r in old.isr and eligible(r)]
    return min(fit, key=impaired.rank, default=old.preferred_leader)


def _why(old: PartitionState, impaired: Impaired) -> str:
    if old.leader in impaired.full:
        return "the disk of the leader is full"
    if old.leader in impaired.slow:
        return "the leader is slow"
    return "the leader moves away" if old.leader in old.removing else "preferred"


def wire(found: Iterable[tuple[PartitionKey, int]]) -> tuple[m.HandOver, ...]:
    return tuple((topic_id, number, epoch) for (topic_id, number), epoch in found)
