"""Keeps a number of replicas that nobody has chosen in step with the brokers of the cluster.

That applies to the internal topics, and to the topics that took the default. They grow when brokers
join, by ordinary reassignments within the limits for rebuilding lost replicas. They shrink only
after an operator has cordoned or unregistered a broker, and never because one has failed.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence, Set
from itertools import islice

from pegel.monitoring.reasons import Reason
from pegel_controller.control import reassignment
from pegel_controller.control.capacity import has_room
from pegel_controller.control.defaults import Defaults
from pegel_controller.control.handover import Handovers
from pegel_controller.control.minimums import configs_of, configure, replicas_for_minimum
from pegel_controller.control.proposed_state import PartitionKey, ProposedState
from pegel_controller.control.replacement import (
    MOVES_PER_RECEIVER_MAX,
    NEVER,
    receivers_of,
    receiving_now,
    room_for_moves,
    stand_ins_of,
)
from pegel_controller.metadata.image import RESOURCE_TOPIC, MetadataImage, TopicState
from pegel_controller.metadata.records import ConfigRecord, PartitionChangeRecord, Record
from pegel_controller.metadata.replication_defaults import (
    CHOSEN,
    FOLLOWS,
    INTERNAL_SETTINGS,
    MIN_ISR,
    MINIMUM_NOTE,
    NO_MINIMUM,
    REPLICAS_NOTE,
    declared_by,
    has_default_minimum,
)
from pegel_controller.rpc.reassignment_messages import AlterReassignmentsRequest

# Seconds between two plans while replicas are being added. Most of these partitions are nearly
# empty, so they are copied at once.
_INTERVAL = 0.1
# Each plan looks for brokers for at most this many partitions.
_PARTITIONS_MAX = 200
_BEGINS_MOVE = Reason.REASSIGNED, Reason.GROWN


class Growth:
    """Plans the moves. ``due_at`` is when ``plan`` should run next, besides the regular upkeep."""

    def __init__(self) -> None:
        self.due_at = NEVER

    def plan(
        self, now: float, proposed: ProposedState, handovers: Handovers, unfit: Set[int]
    ) -> list[Record]:
        """Start as many moves as the limits allow, and apply the records to ``proposed``.

        The brokers in ``unfit`` get no replicas for now, for example because their disk is full.
        """
        self.due_at, image = NEVER, proposed.image
        # The settings that a broker has not declared yet may ask for fewer replicas.
        if any(declared_by(image, b) is None for b in image.brokers if proposed.eligible(b)):
            return []
        records = _drop_unregistered(proposed, handovers)
        records += self._grow(proposed, handovers, unfit)
        moving = map(proposed.partition, proposed.moving)
        if any(len(p.target) > p.replication_factor for p in moving):
            self.due_at = now + _INTERVAL
        return records + _note_resized(proposed, image, records)

    @staticmethod
    def _grow(proposed: ProposedState, handovers: Handovers, unfit: Set[int]) -> list[Record]:
        receivers = [b for b in receivers_of(proposed) if b not in unfit]
        records: list[Record] = []
        receiving, room = receiving_now(proposed), room_for_moves(proposed)
        for key, wanted in islice(_growable(proposed, receivers), _PARTITIONS_MAX):
            old = proposed.partition(key)
            added = _choose(proposed, old.replicas, receivers, wanted)[: max(0, room)]
            if added and all(receiving[broker] < MOVES_PER_RECEIVER_MAX for broker in added):
                target = (*old.replicas, *added)
                stand_ins = stand_ins_of(proposed, old, target)
                records += reassignment.alter(
                    proposed, handovers, key, target, reason=Reason.GROWN, stand_ins=stand_ins
                )
                receiving += Counter(added)
                room -= len(added)
        return records


def _note(topic: str, value: str | None) -> ConfigRecord:
    return ConfigRecord(RESOURCE_TOPIC, topic, REPLICAS_NOTE, value)


def _follows(image: MetadataImage, topic: str) -> bool:
    """Whether nobody has chosen this topic's number of replicas."""
    note = configs_of(image, topic).get(REPLICAS_NOTE)
    return note != CHOSEN if topic in INTERNAL_SETTINGS else note == FOLLOWS


def shrinkable_topics(proposed: ProposedState) -> list[str]:
    """Return the topics that may lose a replica if too few brokers remain.

    A topic keeps as many replicas as a minimum that somebody has chosen for it.
    """
    image, defaults = proposed.image, Defaults.of(proposed)
    may_shrink = {name: defaults.may_shrink(name) for name in ("", *INTERNAL_SETTINGS)}
    return [
        name
        for name, topic in image.topics_by_name.items()
        if _follows(image, name) and may_shrink.get(name, may_shrink[""])
        for minimum in [_chosen_minimum(image, defaults, name)]
        if minimum == 1 or any(len(p.target) > minimum for p in topic.partitions)
    ]


def _chosen_minimum(image: MetadataImage, defaults: Defaults, topic: str) -> int:
    """Return the topic's min.insync.replicas, unless that would fall with its replicas."""
    own = configs_of(image, topic)
    setting = INTERNAL_SETTINGS[topic][1] if topic in INTERNAL_SETTINGS else None
    if setting and own.get(MINIMUM_NOTE) != CHOSEN:
        return defaults.configured(setting) or defaults.cluster_minimum
    if has_default_minimum(own):
        return defaults.cluster_minimum
    return int(own.get(MIN_ISR, defaults.cluster_minimum))


def _drop_unregistered(proposed: ProposedState, handovers: Handovers) -> list[Record]:
    """Remove the replicas of unregistered brokers, where no other broker is left to take them.

    ``pegel cluster drain`` does the same for a cordoned broker, as part of its plan.
    """
    image = proposed.image
    gone = [b for b in proposed.absent if b not in image.brokers]
    keys = dict.fromkeys(key for broker in gone for key in proposed.partitions_of(broker))
    if not keys:
        return []
    shrinkable, remaining = set(shrinkable_topics(proposed)), set(proposed.members)
    defaults = Defaults.of(proposed)
    records: list[Record] = []
    for key in keys:
        old, name = proposed.partition(key), image.topics_by_id[key[0]].name
        target = tuple(replica for replica in old.target if replica in image.brokers)
        if (
            name in shrinkable
            and len(target) >= _chosen_minimum(image, defaults, name)
            and remaining.issubset(target)
            and old.leader in target
            and target != old.target
        ):
            records += reassignment.alter(proposed, handovers, key, target)
    return records


def _growable(
    proposed: ProposedState, receivers: Sequence[int]
) -> Iterator[tuple[PartitionKey, int]]:
    """Yield the partitions that lack a replica, with the number that they can have now.

    Their present replicas must be in sync, and on brokers that stay.
    """
    image, defaults = proposed.image, Defaults.of(proposed)
    staying = set(proposed.members)
    usual = defaults.wanted_replicas("", len(staying))
    for name, topic in image.topics_by_name.items():
        if not _follows(image, name):
            continue
        is_internal = name in INTERNAL_SETTINGS
        wanted = defaults.wanted_replicas(name, len(staying)) if is_internal else usual
        for number, p in enumerate(topic.partitions):
            if (
                len(p.keeping_up) == len(p.replicas) < wanted
                and not p.reassigning
                and staying.issuperset(p.replicas)
                and any(broker not in p.replicas for broker in receivers)
            ):
                yield (topic.topic_id, number), wanted


def _choose(
    proposed: ProposedState, replicas: Sequence[int], receivers: Sequence[int], wanted: int
) -> list[int]:
    """Return the brokers to add: those in other racks first, and then the least loaded."""
    brokers = proposed.brokers
    able = [b for b in receivers if b not in replicas and has_room(proposed, b)]
    racks = {brokers[replica].rack for replica in replicas} - {None}
    added: list[int] = []
    while able and len(replicas) + len(added) < wanted:
        best = min(able, key=lambda b: (brokers[b].rack in racks, proposed.replica_count(b)))
        able.remove(best)
        added.append(best)
        racks |= {brokers[best].rack} - {None}
    return added


def _resized(before: MetadataImage, changes: Iterable[Record]) -> Iterable[str]:
    """Return the topics in which these ``changes`` begin to give a partition another size."""
    names: dict[str, None] = {}
    for change in changes:
        if isinstance(change, PartitionChangeRecord) and change.reason in _BEGINS_MOVE:
            topic = before.topics_by_id[change.topic_id]
            size = len(change.replicas) - len(change.removing)
            if size and size != topic.partitions[change.partition].replication_factor:
                names[topic.name] = None
    return names


def _note_resized(
    proposed: ProposedState, before: MetadataImage, changes: Iterable[Record]
) -> list[Record]:
    """Tell ``on_reassigned`` which internal topics need another minimum after these moves."""
    notes: list[Record] = [
        _note(name, FOLLOWS)
        for name in _resized(before, changes)
        if name in INTERNAL_SETTINGS and REPLICAS_NOTE not in configs_of(before, name)
    ]
    proposed.apply(notes)
    return notes


def on_requested(
    proposed: ProposedState,
    before: MetadataImage,
    request: AlterReassignmentsRequest,
    changes: Iterable[Record],
) -> list[Record]:
    """Note the topics whose number of replicas an operator has chosen with this request.

    Unless the request says otherwise, those are the topics whose number its ``changes`` alter.
    """
    if request.keeps_defaults:
        return _note_resized(proposed, before, changes)
    named = dict.fromkeys(p.topic for p in request.partitions if p.topic in before.topics_by_name)
    notes: list[Record] = [
        _note(name, CHOSEN if name in INTERNAL_SETTINGS else None)
        for name in (named if request.chooses_replicas else _resized(before, changes))
        if _follows(before, name)
    ]
    proposed.apply(notes)
    return notes


def on_reassigned(proposed: ProposedState, changes: Iterable[Record]) -> list[Record]:
    """Adjust the minimum of each topic in which these ``changes`` have finished a move."""
    moved = {
        change.topic_id: None
        for change in changes
        if isinstance(change, PartitionChangeRecord) and change.reason == Reason.MOVED
    }
    if not moved:
        return []
    image, defaults = proposed.image, Defaults.of(proposed)
    topics = [image.topics_by_id[topic_id] for topic_id in moved]
    configs = [record for topic in topics for record in _internal_minimum(image, defaults, topic)]
    return configure(proposed, configs, [topic.name for topic in topics])


def _internal_minimum(
    image: MetadataImage, defaults: Defaults, topic: TopicState
) -> Iterator[Record]:
    """Yield the changes to the configs of an internal topic that has grown or shrunk."""
    name, own = topic.name, configs_of(image, topic.name)
    is_resized = name in INTERNAL_SETTINGS and own.get(REPLICAS_NOTE) == FOLLOWS
    if not is_resized or own.get(MINIMUM_NOTE) == CHOSEN:
        return
    if setting := INTERNAL_SETTINGS[name][1]:
        present = int(own.get(MIN_ISR, defaults.cluster_minimum))
        replicas = replicas_for_minimum(topic, has_minimum=present > 1)
        minimum = defaults.internal_minimum(setting, replicas)
        # The controller has not given the topic a minimum that exceeds the setting.
        if minimum > present or minimum < present <= defaults.number(setting):
            yield ConfigRecord(RESOURCE_TOPIC, name, MIN_ISR, str(minimum))
    elif MIN_ISR not in own and MINIMUM_NOTE not in own:  # 0.8.0 has created the topic
        yield ConfigRecord(RESOURCE_TOPIC, name, MINIMUM_NOTE, NO_MINIMUM)
