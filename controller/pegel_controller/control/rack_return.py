"""Moves replicas back to separate racks after a replacement had to put two on one rack.

While a whole rack is down, a second replica on another rack is better than none. Such a replica is
recorded as a *stand-in* (``PartitionState.stand_ins``). The stand-in is moved once there is a live
broker on a rack that has no replica of the partition. No other replica is moved, because an
operator may have chosen its place.
"""

from collections.abc import Set

from pegel.monitoring.reasons import Reason
from pegel_controller.control.handover import Handovers
from pegel_controller.control.proposed_state import PartitionKey, ProposedState
from pegel_controller.control.replacement import TIMEOUT_KEY, Slot, room_for_moves, start_moves
from pegel_controller.metadata.image import PartitionState
from pegel_controller.metadata.records import Record


class RackReturn:
    """Plans moves that spread a partition's replicas over separate racks again.

    A replica is moved only if it is a stand-in, which means that the controller had to put it on a
    rack that already had a replica of the partition. If a scan finds nothing to move, the next scan
    waits until either the metadata or the set of brokers that may receive replicas has changed.
    """

    def __init__(self) -> None:
        self._in_vain: tuple[object, object, Set[int]] | None = None

    def plan(self, proposed: ProposedState, handovers: Handovers, unfit: Set[int]) -> list[Record]:
        """Start as many moves as possible, and apply the records to ``proposed``.

        The limits for replacing replicas apply to these moves too. The argument ``unfit`` lists the
        brokers that must get no replicas for now, for example because their disk is full.
        """
        has_racks = any(broker.rack is not None for broker in proposed.brokers.values())
        if not has_racks or proposed.number_now(TIMEOUT_KEY) < 0 or room_for_moves(proposed) <= 0:
            return []
        topics, brokers, before = proposed.image.topics_by_id, proposed.brokers, self._in_vain
        if before and before[0] is topics and before[1] is brokers and before[2] == unfit:
            return []
        slots = [
            slot
            for topic_id, topic in topics.items()
            for number, state in enumerate(topic.partitions)
            if state.stand_ins and (slot := _slot(proposed, (topic_id, number), state, unfit))
        ]
        records = start_moves(proposed, handovers, slots, Reason.RACK_IS_BACK)
        self._in_vain = None if records else (topics, brokers, unfit)
        return records


def _slot(
    proposed: ProposedState, key: PartitionKey, state: PartitionState, unfit: Set[int]
) -> Slot | None:
    """Return the partition's next replica that shares a rack and should move, or None.

    Nothing is moved unless all replicas are in sync, because the move could not finish otherwise.
    """
    brokers = proposed.brokers
    if state.reassigning or not all(r in state.keeping_up and r in brokers for r in state.replicas):
        return None
    racks = {brokers[replica].rack for replica in state.replicas}
    able = tuple(
        node_id
        for node_id, broker in sorted(brokers.items())
        if broker.eligible and broker.rack not in {*racks, None} and node_id not in unfit
    )
    if not able or len(racks) == len(state.replicas):
        return None
    return Slot(key, state.replicas, state.replicas.index(state.stand_ins[0]), able)
