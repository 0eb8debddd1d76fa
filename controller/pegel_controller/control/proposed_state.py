"""The metadata with all committed and proposed records, plus indexes to look up partitions."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import cache
from uuid import UUID

from pegel.monitoring.reasons import Reason
from pegel_controller.config import Value, async_brokers_of, is_synced_topic, topic_value, value_now
from pegel_controller.control.partitions import copy_change, election_inputs, next_partition
from pegel_controller.control.successors import NO_HANDICAPS, Handicaps
from pegel_controller.metadata.image import (
    NO_LEADER,
    BrokerState,
    MetadataImage,
    PartitionState,
    changed_partition,
)
from pegel_controller.metadata.quorum_recovery import awaits_first_leader
from pegel_controller.metadata.records import (
    UNBOUNDED,
    BrokerFencedRecord,
    BrokerRegisteredRecord,
    BrokerUnfencedRecord,
    BrokerUnregisteredRecord,
    Capacity,
    PartitionChangeRecord,
    PartitionRecord,
    Record,
    TopicRemovedRecord,
)
from pegel_controller.metadata.replication_defaults import members

PartitionKey = tuple[UUID, int]


class ProposedState:
    """Applies records to the metadata image as soon as they are proposed.

    An image keeps all partitions of a topic in one tuple, which would have to be copied for each of
    the thousands of changes that a request may make. So changed partitions are collected
    separately, and are merged into the image only when `image` is read. Code that changes
    partitions in a loop should therefore use the other methods instead of `image`.
    """

    def __init__(self, image: MetadataImage, static: Mapping[str, str]) -> None:
        self._image = image
        # Changed partitions that are not in ``_image`` yet.
        self._changed: dict[PartitionKey, PartitionState] = {}
        self.static = static
        self._partitions_of: dict[int, dict[PartitionKey, None]] = {}
        # Partitions with a reassignment in progress, oldest first.
        self.moving: dict[PartitionKey, None] = {}
        self.leaderless: dict[PartitionKey, None] = {}
        # The damaged replicas, by topic name and partition, in each broker's latest heartbeat.
        self.damaged: dict[int, set[tuple[str, int]]] = {}
        # The brokers that are fenced, and those that are no longer registered but still have
        # replicas.
        self.absent: dict[int, None] = {b: None for b, s in image.brokers.items() if s.fenced}
        for topic in image.topics_by_id.values():
            for number, partition in enumerate(topic.partitions):
                self._index(topic.topic_id, number, partition.replicas)
                if partition.reassigning:
                    self.moving[topic.topic_id, number] = None
                if partition.leader == NO_LEADER:
                    self.leaderless[topic.topic_id, number] = None
        for broker in self._partitions_of:
            if broker not in image.brokers:
                self.absent[broker] = None

    @property
    def image(self) -> MetadataImage:
        """The image with everything applied so far."""
        if self._changed:
            self._image = self._image.with_partitions(self._changed)
            self._changed = {}
        return self._image

    @property
    def brokers(self) -> Mapping[int, BrokerState]:
        """The brokers of the image."""
        return self._image.brokers

    @property
    def members(self) -> list[int]:
        """The brokers that are not cordoned."""
        return members(self._image)

    def apply(self, records: Sequence[Record]) -> None:
        """Apply the records.

        Raises ``ValueError`` if a record does not fit the current state. The state is then
        unchanged.
        """
        changes = [record for record in records if isinstance(record, PartitionChangeRecord)]
        if len(changes) == len(records):
            self._change(changes)
            return
        image = self.image.apply(records, self.image.index)
        for record in records:
            if isinstance(record, PartitionChangeRecord):
                self._index_change(record)
            elif isinstance(record, PartitionRecord):
                self._index(record.topic_id, record.partition, record.replicas)
            elif isinstance(record, TopicRemovedRecord):
                topic = self.image.topics_by_id[record.topic_id]
                for number, partition in enumerate(topic.partitions):
                    self.moving.pop((topic.topic_id, number), None)
                    self.leaderless.pop((topic.topic_id, number), None)
                    for broker in partition.replicas:
                        self._partitions_of[broker].pop((topic.topic_id, number), None)
            elif isinstance(
                record, BrokerRegisteredRecord | BrokerFencedRecord | BrokerUnregisteredRecord
            ):
                self.absent[record.node_id] = None
            elif isinstance(record, BrokerUnfencedRecord):
                self.absent.pop(record.node_id, None)
        self._image = image

    def _change(self, records: Sequence[PartitionChangeRecord]) -> None:
        """Do the work of ``apply`` for records that change only partitions."""
        changed: dict[PartitionKey, PartitionState] = {}
        for record in records:
            key = (record.topic_id, record.partition)
            try:
                old = changed.get(key) or self.partition(key)
            except LookupError:
                raise ValueError(f"there is no partition {key[1]} of {key[0]}") from None
            changed[key] = changed_partition(old, record)
        for record in records:
            self._index_change(record)
        self._changed |= changed

    def _index(self, topic_id: UUID, number: int, replicas: Sequence[int]) -> None:
        for broker in replicas:
            self._partitions_of.setdefault(broker, {})[topic_id, number] = None

    def _index_change(self, record: PartitionChangeRecord) -> None:
        """Update the lookup tables, such as the partitions of each broker, for one change.

        This assumes that a partition's replicas change at most once in each call of ``apply``.
        """
        key = (record.topic_id, record.partition)
        if record.replicas:
            for broker in self.partition(key).replicas:
                if broker not in record.replicas:
                    self._partitions_of[broker].pop(key, None)
            self._index(*key, record.replicas)
            if record.original:
                self.moving[key] = None
            else:
                self.moving.pop(key, None)
        if record.leader == NO_LEADER:
            self.leaderless[key] = None
        elif self.leaderless:
            self.leaderless.pop(key, None)

    def partitions_of(self, broker: int) -> list[PartitionKey]:
        """Partitions with a replica on `broker`, in order of creation."""
        return list(self._partitions_of.get(broker, ()))

    def replica_count(self, broker: int) -> int:
        """The replicas on `broker`, including those that are moving to it or away from it."""
        return len(self._partitions_of.get(broker, ()))

    def capacity(self, broker: int) -> Capacity:
        state = self._image.brokers.get(broker)
        return UNBOUNDED if state is None else state.capacity

    def room(self, planned: Mapping[int, int]) -> dict[int, int]:
        """How many more replicas each broker with a bound can take, after the ``planned`` ones."""
        return {
            broker: max(0, most - self.replica_count(broker) - planned.get(broker, 0))
            for broker, state in self._image.brokers.items()
            if (most := state.capacity.replicas_max) >= 0
        }

    def led_by(self, broker: int) -> list[PartitionKey]:
        return [key for key in self.partitions_of(broker) if self.partition(key).leader == broker]

    def eligible(self, broker: int) -> bool:
        state = self._image.brokers.get(broker)
        return state is not None and state.eligible

    def eligible_for(self, key: PartitionKey) -> Callable[[int], bool]:
        """Return a function that tells whether a broker may lead this partition or join its ISR."""

        def eligible(broker: int) -> bool:
            state = self._image.brokers.get(broker)
            return state is not None and state.eligible_for(key)

        return eligible

    def partition(self, key: PartitionKey) -> PartitionState:
        """Return the partition's state. Raises ``LookupError`` if it does not exist."""
        changed = self._changed.get(key) if self._changed else None
        return changed or self._image.topics_by_id[key[0]].partitions[key[1]]

    def find(self, key: PartitionKey) -> PartitionState | None:
        """Like `partition`, but None if it does not exist."""
        topic = self._image.topics_by_id.get(key[0])
        known = topic is not None and 0 <= key[1] < len(topic.partitions)
        return self.partition(key) if known else None

    def value_now(self, name: str) -> Value:
        """Return the cluster-wide value of a broker config."""
        return value_now(self._image, self.static, name)

    def number_now(self, name: str) -> int:
        value = self.value_now(name)
        assert isinstance(value, int)
        return value

    def policy(self, topic_id: UUID) -> tuple[int, bool]:
        """Return the topic's min.insync.replicas and unclean.leader.election.enable."""
        name = self._image.topics_by_id[topic_id].name
        min_isr = topic_value(self._image, name, "min.insync.replicas", self.static)
        key = "unclean.leader.election.enable"
        unclean = topic_value(self._image, name, key, self.static)
        assert isinstance(min_isr, int)
        return min_isr, bool(unclean)

    def async_brokers(self, topic_id: UUID) -> frozenset[int]:
        """Return the brokers that lead the topic's partitions only if no other can."""
        return async_brokers_of(self._image, self._image.topics_by_id[topic_id].name, self.static)

    def preferred_leader(self, key: PartitionKey) -> int:
        return self.partition(key).preferred_leader(self.async_brokers(key[0]))

    def syncs_each_write(self, topic_id: UUID) -> bool:
        """Whether the topic's replicas may prove that a power cut has cost them nothing."""
        name = self._image.topics_by_id[topic_id].name
        return is_synced_topic(self._image, name, self.static)

    def is_damaged(self, key: PartitionKey, broker: int) -> bool:
        """Whether the broker has reported damage in its replica of this partition."""
        topic_id, number = key
        return (self._image.topics_by_id[topic_id].name, number) in self.damaged.get(broker, ())

    def successors(self, key: PartitionKey) -> list[int]:
        """Return the live followers in the ISR or, if there are none, those in the ELR."""
        state, eligible = self.partition(key), self.eligible_for(key)
        live = [r for r in state.replicas if r != state.leader and eligible(r)]
        return [r for r in live if r in state.isr] or [r for r in live if r in state.elr]

    def without(
        self,
        broker: int,
        reason: Reason,
        partitions: Iterable[PartitionKey] | None = None,
        *,
        lost: bool = False,
        emptied: bool = False,
        handicaps: Handicaps = NO_HANDICAPS,
    ) -> list[Record]:
        """Return the changes that remove an ineligible broker from ISRs and from leadership.

        Of the given ``partitions``, only those that still have a replica on the broker are
        examined. If ``partitions`` is None, all of the broker's partitions are examined.

        The flag ``lost`` is true if the broker has lost its page cache. The flag ``emptied`` is
        true if the broker has lost a log directory as well. Where the broker led, its successor is
        the candidate with the smallest of the ``handicaps``.
        """
        changes: list[Record] = []
        cause = _Cause(self, reason, lost=broker if lost else NO_LEADER, emptied=emptied)
        held, async_brokers = self._partitions_of.get(broker, {}), cache(self.async_brokers)
        # Other ineligible brokers are removed from these ISRs at the same time, even if
        # ``DeferredChanges`` has not processed those brokers yet.
        stay = {b for b, state in self.brokers.items() if state.eligible and b != broker}
        for key in held if partitions is None else partitions:
            if key not in held:
                continue
            old = self.partition(key)
            if not (
                broker in old.keeping_up
                or (lost and broker in old.elr)
                or (emptied and broker in old.last_known_elr)
            ):
                continue
            isr = tuple([r for r in old.isr if r in stay])
            prefer = NO_LEADER
            if old.leader == broker and (handicaps or async_brokers(key[0])):
                prefer = handicaps.best(key, self.successors(key), async_brokers(key[0]))
            change = cause.change(key, old, isr, prefer)
            if change is not None:
                changes.append(_with_who_is_needed(change) if lost else change)
        return changes

    def revive(self, partitions: Iterable[PartitionKey]) -> list[Record]:
        """Return the elections that have become possible because a broker was unfenced."""
        changes: list[Record] = []
        cause = _Cause(self, Reason.RETURNED)
        for key in partitions:
            if key in self.leaderless:
                old = self.partition(key)
                if awaits_first_leader(old):
                    continue  # the logs have to be compared first
                is_only_one_lost = len(old.replicas) == 1 and bool(old.last_known_elr)
                if is_only_one_lost and self.syncs_each_write(key[0]):
                    continue  # The only replica's report decides whether the election is clean.
                change = cause.change(key, old, old.isr)
                if change is not None:
                    changes.append(change)
        return changes


class _Cause:
    """One event that changes many partitions. Partitions in the same state share one result.

    When a broker fails, thousands of partitions change, but they are in only a few different
    states.
    """

    def __init__(
        self,
        proposed: ProposedState,
        reason: Reason,
        *,
        lost: int = NO_LEADER,
        emptied: bool = False,
    ) -> None:
        self._proposed = proposed
        self._reason, self._lost, self._emptied = reason, lost, emptied
        self._policies: dict[UUID, tuple[int, bool]] = {}
        # The partitions with a failed replica. The change for such a partition is always computed
        # separately, because a broker may be able to lead one partition but not another.
        self._failed = {k for b in proposed.image.brokers.values() for k in b.offline_replicas}
        self._known: dict[object, PartitionChangeRecord | None] = {}

    def change(
        self, key: PartitionKey, old: PartitionState, isr: tuple[int, ...], prefer: int = NO_LEADER
    ) -> PartitionChangeRecord | None:
        """Call ``next_partition``, or reuse its result for a partition in the same state."""
        policy = self._policies.get(key[0])
        if policy is None:
            policy = self._policies[key[0]] = self._proposed.policy(key[0])
        if not isr and awaits_first_leader(old):
            policy = policy[0], False  # no unclean election before the logs are compared
        if key in self._failed:
            return self._work_out(key, old, isr, prefer, policy)
        alike = (isr, prefer, policy, election_inputs(old))
        if alike not in self._known:
            self._known[alike] = self._work_out(key, old, isr, prefer, policy)
        found = self._known[alike]
        return None if found is None else copy_change(found, *key, old)

    def _work_out(
        self,
        key: PartitionKey,
        old: PartitionState,
        isr: tuple[int, ...],
        prefer: int,
        policy: tuple[int, bool],
    ) -> PartitionChangeRecord | None:
        min_isr, unclean = policy
        return next_partition(
            *key,
            old,
            isr,
            self._proposed.eligible_for(key),
            min_isr=min_isr,
            unclean=unclean,
            lost=self._lost,
            emptied=self._emptied,
            prefer=prefer,
            reason=self._reason,
        )


def _with_who_is_needed(change: PartitionChangeRecord) -> PartitionChangeRecord:
    """If the ISR and the ELR are both empty, explain in the change which broker has to return.

    The explanation goes into the field ``detail``. Operators need it, because the two empty lists
    do not show which broker the partition is waiting for. Tools read it (``awaited_broker``).
    """
    if change.isr or change.elr or not change.last_known_elr:
        return change
    first = change.last_known_elr[0]
    detail = (
        f"the longest log is chosen when broker {first} is back, and the others are back or have "
        "timed out"
    )
    if change.is_last_known_empty:
        detail = (
            f"broker {first} has lost its disk; the longest log is chosen when a replica with "
            "records is back, or all are"
        )
    return replace(change, detail=detail)
