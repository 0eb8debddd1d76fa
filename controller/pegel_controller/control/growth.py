"""Adds replicas to the topics that have too few only because brokers had not joined yet.

These are the internal topics, and the topics that took the default number while the cluster was
smaller. An operator who lowers a topic's number of replicas has chosen it, and it stays. The new
replicas are added by ordinary reassignments, within the limits for rebuilding lost ones.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence, Set
from itertools import islice

from pegel.monitoring.reasons import Reason
from pegel_controller.control import reassignment
from pegel_controller.control.capacity import has_room
from pegel_controller.control.defaults import Defaults
from pegel_controller.control.handover import Handovers
from pegel_controller.control.minimums import configs_of, configure, fewest_replicas
from pegel_controller.control.proposed_state import PartitionKey, ProposedState
from pegel_controller.control.replacement import (
    MOVES_PER_RECEIVER_MAX,
    NEVER,
    receiving_now,
    room_for_moves,
    stand_ins_of,
)
from pegel_controller.metadata.image import RESOURCE_TOPIC, MetadataImage, TopicState
from pegel_controller.metadata.records import ConfigRecord, PartitionChangeRecord, Record
from pegel_controller.metadata.replication_defaults import (
    CHOSEN,
    INTERNAL_SETTINGS,
    MIN_ISR,
    MINIMUM_NOTE,
    NO_MINIMUM,
    REPLICAS_NOTE,
    SHORT,
    declared_by,
)

# Seconds between two plans while replicas are being added. Most of these partitions are nearly
# empty, so they are copied at once.
_INTERVAL = 0.1
# Each plan looks for brokers for at most this many partitions.
_PARTITIONS_MAX = 200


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
        live = [broker for broker in sorted(image.brokers) if proposed.eligible(broker)]
        # A broker of 0.8.0 does not declare its settings, and those may ask for fewer replicas.
        if len(live) < 2 or any(declared_by(image, broker) is None for broker in live):
            return []
        short = dict(_short_topics(image, Defaults.of(proposed)))
        receivers = [b for b in live if b not in unfit and has_room(proposed, b)]
        records: list[Record] = []
        receiving, room = receiving_now(proposed), room_for_moves(proposed)
        growing: dict[str, None] = {}
        for name, key, wanted in islice(_growable(image, short, receivers), _PARTITIONS_MAX):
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
                growing[name] = None
        if any(image.topics_by_id[topic_id].name in short for topic_id, _ in proposed.moving):
            self.due_at = now + _INTERVAL
        # The note tells ``on_reassigned`` to raise the minimum of an internal topic too.
        notes = [_note(n, SHORT) for n in growing if REPLICAS_NOTE not in configs_of(image, n)]
        proposed.apply(notes)
        return [*records, *notes]


def _note(topic: str, value: str | None) -> ConfigRecord:
    return ConfigRecord(RESOURCE_TOPIC, topic, REPLICAS_NOTE, value)


def _short_topics(image: MetadataImage, defaults: Defaults) -> Iterator[tuple[str, int]]:
    """Yield the topics that are to grow, each with the replicas that it can have now."""
    for name in INTERNAL_SETTINGS:
        if name in image.topics_by_name and configs_of(image, name).get(REPLICAS_NOTE) != CHOSEN:
            yield name, min(defaults.wanted_replicas(name), len(image.brokers))
    usual = min(defaults.wanted_replicas(""), len(image.brokers))
    for (_, name), configs in image.configs.items():
        if (
            configs.get(REPLICAS_NOTE) == SHORT
            and name in image.topics_by_name
            and name not in INTERNAL_SETTINGS
        ):
            yield name, usual


def _growable(
    image: MetadataImage, short: dict[str, int], receivers: Sequence[int]
) -> Iterator[tuple[str, PartitionKey, int]]:
    """Yield the partitions that lack a replica. Their present ones must be in sync."""
    for name, wanted in short.items():
        topic = image.topics_by_name[name]
        for number, p in enumerate(topic.partitions):
            is_ready = len(p.isr) == len(p.replicas) < wanted and not p.reassigning
            if (
                is_ready
                and all(r in image.brokers for r in p.replicas)
                and any(broker not in p.replicas for broker in receivers)
            ):
                yield name, (topic.topic_id, number), wanted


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


def on_requested(
    proposed: ProposedState, before: MetadataImage, changes: Iterable[Record]
) -> list[Record]:
    """Stop adding replicas to the topics from which an operator's ``changes`` remove some."""
    lowered = {
        before.topics_by_id[change.topic_id].name: None
        for change in changes
        if isinstance(change, PartitionChangeRecord) and _lowers(before, change)
    }
    notes: list[Record] = [
        _note(name, CHOSEN if name in INTERNAL_SETTINGS else None)
        for name in lowered
        if name in INTERNAL_SETTINGS or REPLICAS_NOTE in configs_of(before, name)
    ]
    proposed.apply(notes)
    return notes


def _lowers(before: MetadataImage, change: PartitionChangeRecord) -> bool:
    old = before.topics_by_id[change.topic_id].partitions[change.partition]
    left = len(change.replicas) - len(change.removing)
    return change.reason == Reason.REASSIGNED and 0 < left < old.replication_factor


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
    configs = [record for topic in topics for record in _grown(image, defaults, topic)]
    return configure(proposed, configs, [topic.name for topic in topics])


def _grown(image: MetadataImage, defaults: Defaults, topic: TopicState) -> Iterator[Record]:
    """Yield the changes to the configs of a topic that has just got more replicas."""
    name, own = topic.name, configs_of(image, topic.name)
    if own.get(REPLICAS_NOTE) != SHORT:
        return
    replicas = fewest_replicas(topic)
    if replicas >= defaults.wanted_replicas(name):
        yield _note(name, None)
    if name not in INTERNAL_SETTINGS:
        return
    if setting := INTERNAL_SETTINGS[name][1]:
        minimum = defaults.internal_minimum(setting, replicas)
        if minimum > int(own.get(MIN_ISR, defaults.cluster_minimum)):
            yield ConfigRecord(RESOURCE_TOPIC, name, MIN_ISR, str(minimum))
    elif MIN_ISR not in own and MINIMUM_NOTE not in own:  # 0.8.0 has created the topic
        yield ConfigRecord(RESOURCE_TOPIC, name, MINIMUM_NOTE, NO_MINIMUM)
