"""Automatic replacement of lost brokers: which replicas to rebuild, where, and how many at a time.

A broker that has been fenced for ``replica.replacement.timeout.ms`` counts as lost. A broker that
was unregistered while it still had replicas counts as lost at once.

The active controller measures the time itself, so after a controller failover every broker gets the
full timeout again. That is deliberate. When a whole cluster was down, the brokers that start last
must not count as lost, and the metadata log cannot distinguish them from lost brokers.

The rebuild is an ordinary reassignment. So a broker that returns late keeps its replicas until the
new ones are in sync, and deletes them then.
"""

from collections import Counter, deque
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from pegel.monitoring.reasons import Reason
from pegel_controller.control import reassignment
from pegel_controller.control.capacity import has_room
from pegel_controller.control.handover import Handovers
from pegel_controller.control.placement import avoided_brokers
from pegel_controller.control.proposed_state import PartitionKey, ProposedState
from pegel_controller.control.topics import TopicError
from pegel_controller.metadata.image import NO_LEADER, MetadataImage, PartitionState
from pegel_controller.metadata.records import Record

NEVER = float("inf")
# An unregistered broker is treated as absent since this time. The time lies infinitely far in the
# past, so the broker counts as lost at once.
_FOR_GOOD = float("-inf")
TIMEOUT_KEY = "replica.replacement.timeout.ms"
MOVES_KEY = "replica.replacement.moves.max"
# The maximum number of replicas that one broker receives at a time. The limit keeps a single broker
# from becoming the bottleneck of the whole rebuild.
MOVES_PER_RECEIVER_MAX = 4


class Replacements:
    """Plans replacements for lost replicas, and tracks how long each broker has been absent."""

    def __init__(self) -> None:
        self._gone_since: dict[int, float] = {}
        self._timeout = NEVER  # as of the latest call of ``plan``
        # If the latest call of ``plan`` found nothing to do, this attribute holds the set of lost
        # brokers and the metadata image from that call. Planning is skipped until the set or the
        # image has changed.
        self._in_vain: tuple[set[int], MetadataImage] | None = None

    def clear(self) -> None:
        self._gone_since.clear()
        self._in_vain = None

    def plan(self, now: float, proposed: ProposedState, handovers: Handovers) -> list[Record]:
        """Start to rebuild as many replicas as the limits allow.

        The records are applied to ``proposed``.
        """
        brokers = proposed.image.brokers
        known = {b: since for b, since in self._gone_since.items() if since != _FOR_GOOD}
        self._gone_since = {
            b: known.get(b, now) if b in brokers else _FOR_GOOD
            for b in sorted(proposed.absent)
            if proposed.partitions_of(b)
        }
        timeout = self._timeout = _timeout(proposed)
        lost = {b for b, since in self._gone_since.items() if now >= since + timeout}
        if not lost or self._was_in_vain(lost, proposed.image):
            return []
        records = _rebuild(proposed, handovers, lost)
        self._in_vain = None if records else (lost, proposed.image)
        return records

    def countdowns(self, now: float) -> dict[int, float]:
        """Return the seconds until each absent broker that has replicas counts as lost.

        The value is 0 for a broker that is lost already, and ``NEVER`` if replacement is turned
        off. The thread of the metrics page may call this.
        """
        timeout = self._timeout
        return {
            broker: NEVER if timeout == NEVER else max(0.0, since + timeout - now)
            for broker, since in self._gone_since.copy().items()
        }

    def _was_in_vain(self, lost: set[int], image: MetadataImage) -> bool:
        if self._in_vain is None or self._in_vain[0] != lost:
            return False
        # The parts of two images can be compared by identity, because images share their unchanged
        # parts.
        before = self._in_vain[1]
        return (
            before.topics_by_id is image.topics_by_id
            and before.brokers is image.brokers
            and before.configs is image.configs
        )

    def is_behind(self, proposed: ProposedState) -> bool:
        """Whether ``plan`` has to run again, because a broker has returned in the meantime.

        Only the method ``plan`` resets the timeout after which an absent broker counts as lost. If
        the broker left again before ``plan`` ran, the old timeout would keep running.
        """
        return any(broker not in proposed.absent for broker in self._gone_since)

    def next_deadline(self, proposed: ProposedState) -> float:
        """Return when the next absent broker will count as lost, if it does not return."""
        timeout = _timeout(proposed)
        return min((since + timeout for since in self._gone_since.values()), default=NEVER)


def _timeout(proposed: ProposedState) -> float:
    milliseconds = proposed.number_now(TIMEOUT_KEY)
    return NEVER if milliseconds < 0 else milliseconds / 1000


def room_for_moves(proposed: ProposedState) -> int:
    """Return how many more replica moves the controller may start by itself."""
    return proposed.number_now(MOVES_KEY) - receiving_now(proposed).total()


def receiving_now(proposed: ProposedState) -> Counter[int]:
    """Count, by broker, the replicas that are being moved to it."""
    return Counter(broker for key in proposed.moving for broker in proposed.partition(key).adding)


def _rebuild(proposed: ProposedState, handovers: Handovers, lost: set[int]) -> list[Record]:
    """Choose a broker for every lost replica, and start the most urgent of those moves."""
    if room_for_moves(proposed) <= 0:
        return []
    slots = [
        Slot(key, old.target, place, _able(proposed, key, lost))
        for key in endangered(proposed, lost)
        for old in [proposed.partition(key)]
        for place, replica in enumerate(old.target)
        if replica in lost
    ]
    return start_moves(proposed, handovers, slots, Reason.REPLACED)


def start_moves(
    proposed: ProposedState, handovers: Handovers, slots: Sequence["Slot"], reason: Reason
) -> list[Record]:
    """Start moving as many of the replicas in ``slots`` as the limits allow.

    The resulting records are applied to ``proposed``.
    """
    receiving, room = receiving_now(proposed), room_for_moves(proposed)
    load = {b: proposed.replica_count(b) for b in receivers_of(proposed)}
    added = Counter[int]()
    targets: dict[PartitionKey, list[int]] = {}
    for slot, broker in zip(slots, spread(slots, load), strict=True):
        target = targets.setdefault(slot.key, list(slot.target))
        if broker is None or room <= 0 or receiving[broker] >= MOVES_PER_RECEIVER_MAX:
            continue
        if broker not in target and has_room(proposed, broker, added[broker] + 1):
            target[slot.place] = broker
            added[broker] += 1
            receiving[broker] += 1
            room -= 1
    records: list[Record] = []
    for key, chosen in targets.items():
        old = proposed.partition(key)
        if tuple(chosen) == old.target:
            continue
        stand_ins = stand_ins_of(proposed, old, chosen)
        try:
            records += reassignment.alter(
                proposed, handovers, key, tuple(chosen), reason=reason, stand_ins=stand_ins
            )
        except TopicError:
            # No broker is suitable for this partition. The health checks report that.
            continue
    return records


def receivers_of(proposed: ProposedState) -> list[int]:
    """Return the live brokers that are not cordoned, and have the memory for another replica."""
    return [b for b in proposed.members if proposed.eligible(b) and has_room(proposed, b)]


def stand_ins_of(
    proposed: ProposedState, old: PartitionState, target: Sequence[int]
) -> tuple[int, ...]:
    """Return the replicas in ``target`` that the controller has placed on a shared rack."""
    racks = {r: proposed.brokers[r].rack for r in target if r in proposed.brokers}
    shared = {rack for rack, count in Counter(racks.values()).items() if count > 1} - {None}
    chosen = (r for r in target if r in old.stand_ins or r not in old.target)
    return tuple(r for r in chosen if racks.get(r) in shared)


def _able(proposed: ProposedState, key: PartitionKey, lost: set[int]) -> tuple[int, ...]:
    """Return the brokers that could replace a lost replica, preferring racks without a replica."""
    brokers, old = proposed.image.brokers, proposed.partition(key)
    able = [b for b in receivers_of(proposed) if b not in old.replicas]
    racks = {brokers[r].rack for r in old.target if r in brokers and r not in lost}
    apart = [b for b in able if brokers[b].rack is None or brokers[b].rack not in racks]
    staying = [r for r in old.target if r not in lost]
    avoided = avoided_brokers(staying, len(old.target), proposed.async_brokers(key[0]))
    return tuple([b for b in apart or able if b not in avoided] or apart or able)


@dataclass(frozen=True, slots=True)
class Slot:
    """One replica to replace: its position in the replica list, and the brokers that could take it.

    The replacement takes the same position in the order of preference, so that leadership stays as
    evenly spread as before.
    """

    key: PartitionKey
    target: tuple[int, ...]
    place: int
    able: tuple[int, ...]


def spread(slots: Sequence[Slot], load: Mapping[int, int]) -> list[int | None]:
    """Choose a broker for each replica to replace (a slot), spreading the replicas evenly.

    The result has None for a slot that no broker can take.

    The search starts with a greedy plan. It assigns the slots of preferred leaders first, so that
    leaders are spread evenly too. The plan is then improved for as long as one broker has at least
    two replicas more than another. For each improvement, the search looks for an augmenting path: a
    chain of brokers in which each can pass one of its slots to the next. If there is no such path,
    no better plan exists.
    """
    total = dict(load)
    chosen: list[int | None] = [None] * len(slots)
    holds: dict[int, list[int]] = {broker: [] for broker in load}
    for number in sorted(range(len(slots)), key=lambda n: slots[n].place):
        able = (b for b in slots[number].able if b in total)
        broker = chosen[number] = min(able, key=lambda b: (total[b], b), default=None)
        if broker is not None:
            total[broker] += 1
            holds[broker].append(number)
    for giver in sorted(holds, key=lambda b: (-total[b], b)):
        while holds[giver] and (chain := _chain(slots, chosen, holds, total, giver)):
            for number, receiver in chain:
                before = chosen[number]
                assert before is not None
                holds[before].remove(number)
                holds[receiver].append(number)
                chosen[number] = receiver
            total[giver] -= 1
            total[chain[0][1]] += 1
    return chosen


def _chain(
    slots: Sequence[Slot],
    chosen: Sequence[int | None],
    holds: Mapping[int, Sequence[int]],
    total: Mapping[int, int],
    giver: int,
) -> list[tuple[int, int]]:
    """Find a chain of moves that shifts one replica from `giver` to a less loaded broker.

    Returns the moves in reverse order. Each move is a pair of a slot's index and the slot's new
    broker. The list is empty if there is no such chain.
    """
    came_by: dict[int, int | None] = {giver: None}
    queue = deque([giver])
    while queue:
        broker = queue.popleft()
        if total[broker] <= total[giver] - 2:
            chain = []
            while (number := came_by[broker]) is not None:
                chain.append((number, broker))
                before = chosen[number]
                assert before is not None
                broker = before
            return chain
        for number in holds[broker]:
            for able in slots[number].able:
                if able in total and able not in came_by:
                    came_by[able] = number
                    queue.append(able)
    return []


def endangered(proposed: ProposedState, lost: Iterable[int]) -> list[PartitionKey]:
    """Return the partitions with a replica on a lost broker, smallest ISR first.

    Leaderless partitions are left out: there is nothing to copy from until a replica returns.
    """
    found: dict[PartitionKey, tuple[int, int]] = {}
    for broker in sorted(lost):
        for key in proposed.partitions_of(broker):
            state = proposed.partition(key)
            if state.leader != NO_LEADER and broker in state.target:
                min_isr, _ = proposed.policy(key[0])
                found[key] = (len(state.isr), len(state.isr) - min_isr)
    return sorted(found, key=lambda key: (found[key], key))
