"""Moves leadership away from a live leader: it resigns first, then another replica is elected.

A live leader holds a lease. If another replica were elected at once, both would accept writes with
acks=1 until the old leader heard of the election. So the controller first asks the leader, in a
heartbeat response, to hand over the partition. The leader then rejects all further writes and
resigns. Only after that is its successor elected.

With its resignation, the leader reports the followers that lack records which it has acknowledged.
None of them is elected. If that leaves no reason to move, the hand-over is called off: the leader
goes on in a new epoch, and is asked again later. A leader that has to go waits for its followers
first, because distant ones would lack the newest records at every attempt.
"""

from collections.abc import Iterable
from dataclasses import dataclass, replace

from pegel.monitoring.reasons import Reason
from pegel_controller.control.partitions import change_to, next_partition
from pegel_controller.control.proposed_state import PartitionKey, ProposedState
from pegel_controller.control.successors import Handicaps
from pegel_controller.metadata.image import NO_LEADER, PartitionState
from pegel_controller.metadata.records import Record
from pegel_controller.rpc import messages as m

# One heartbeat response asks for at most this many handovers. Later responses ask for the rest.
HAND_OVERS_PER_HEARTBEAT_MAX = 1_000
# Seconds for which a leader that is impaired or moves away stays resigned while its successor
# catches up. The partition accepts no writes meanwhile.
CATCH_UP_MAX = 2.0


@dataclass(slots=True)
class _Request:
    leader_epoch: int
    # When the leader first reported its resignation.
    resigned_at: float = float("inf")


class Handovers:
    """The partitions whose leader was asked to resign, each with the leader epoch of the request.

    These requests are not in the metadata log, so a new active controller starts with none. Still,
    no resignation is lost, because a leader keeps reporting its resignation until its leader epoch
    ends.
    """

    def __init__(self) -> None:
        self._asked: dict[PartitionKey, _Request] = {}

    def __len__(self) -> int:
        return len(self._asked)

    def is_called_off(self, proposed: ProposedState, key: PartitionKey) -> bool:
        """Whether the partition's latest hand-over was called off, and no other has begun."""
        state = proposed.find(key)
        return state is not None and state.reason == Reason.CALLED_OFF and key not in self._asked

    def clear(self) -> None:
        self._asked.clear()

    def ask(self, key: PartitionKey, leader_epoch: int) -> None:
        if key not in self._asked or self._asked[key].leader_epoch != leader_epoch:
            self._asked[key] = _Request(leader_epoch)

    def of(self, proposed: ProposedState, broker: int) -> tuple[tuple[PartitionKey, int], ...]:
        """Return the partitions that ``broker`` should hand over. Forget the finished handovers."""
        found: list[tuple[PartitionKey, int]] = []
        for key, request in list(self._asked.items()):
            state, epoch = proposed.find(key), request.leader_epoch
            if state is None or state.leader_epoch != epoch or state.leader == NO_LEADER:
                del self._asked[key]
            elif state.leader == broker and len(found) < HAND_OVERS_PER_HEARTBEAT_MAX:
                found.append((key, epoch))
        return tuple(found)

    def resigned(
        self,
        now: float,
        proposed: ProposedState,
        broker: int,
        partitions: Iterable[tuple[PartitionKey, int]],
        handicaps: Handicaps,
    ) -> list[Record]:
        """Elect successors for a leader that has resigned, and apply the changes to ``proposed``.

        If the old leader is elected again, it gets a new epoch, because it must not accept any more
        writes in the epoch in which it resigned.
        """
        records: list[Record] = []
        for key, epoch in partitions:
            old = proposed.find(key)
            if old is None or old.leader != broker or old.leader_epoch != epoch:
                continue
            request = self._asked.pop(key, None) or _Request(epoch)
            resigned_at = min(request.resigned_at, now)
            if now < resigned_at + CATCH_UP_MAX and _awaits_successor(proposed, key, handicaps):
                self._asked[key] = _Request(epoch, resigned_at)
                continue
            min_isr, _ = proposed.policy(key[0])
            change = next_partition(
                *key,
                old,
                old.isr,
                proposed.eligible_for(key),
                min_isr=min_isr,
                prefer=_successor(proposed, key, old, handicaps),
                reason=_why(proposed, key, handicaps),
            )
            if change is None or change.leader == broker:
                is_there = proposed.preferred_leader(key) in old.isr
                again = replace(
                    old, reason=Reason.CALLED_OFF if is_there else Reason.PREFERRED_IS_GONE_AGAIN
                )
                change = change_to(*key, old, again, resigned=True)
            proposed.apply([change])
            records.append(change)
        return records


def _awaits_successor(proposed: ProposedState, key: PartitionKey, handicaps: Handicaps) -> bool:
    """Whether the leader has to go, and only missing records keep a follower from taking over."""
    old = proposed.partition(key)
    return (
        _why(proposed, key, handicaps) is not Reason.PREFERRED
        and _successor(proposed, key, old, handicaps) == old.leader
        and _successor(proposed, key, old, replace(handicaps, missing={})) != old.leader
    )


def _successor(
    proposed: ProposedState, key: PartitionKey, old: PartitionState, handicaps: Handicaps
) -> int:
    """Return the next leader, which has every acknowledged record and may be the old leader."""
    eligible = proposed.eligible_for(key)
    in_sync = [r for r in old.target if r in old.isr and eligible(r)]
    complete = [r for r in in_sync if (key, r) not in handicaps.missing]
    if not complete:
        return old.leader
    async_brokers = proposed.async_brokers(key[0])
    best = handicaps.best(key, complete, async_brokers)
    least = handicaps.impairment(best, async_brokers)
    for replica in (old.preferred_leader(async_brokers), old.leader):
        if replica in complete and handicaps.impairment(replica, async_brokers) == least:
            return replica
    return best


def _why(proposed: ProposedState, key: PartitionKey, handicaps: Handicaps) -> Reason:
    old = proposed.partition(key)
    if old.leader in handicaps.full:
        return Reason.LEADER_IS_FULL
    if old.leader in handicaps.slow:
        return Reason.LEADER_IS_SLOW
    if old.leader in old.removing:
        return Reason.LEADER_MOVES_AWAY
    async_brokers = proposed.async_brokers(key[0])
    is_stand_in = old.leader in async_brokers and not async_brokers.issuperset(old.target)
    return Reason.LEADER_IS_ASYNC if is_stand_in else Reason.PREFERRED


def wire(found: Iterable[tuple[PartitionKey, int]]) -> tuple[m.HandOver, ...]:
    return tuple((topic_id, number, epoch) for (topic_id, number), epoch in found)
