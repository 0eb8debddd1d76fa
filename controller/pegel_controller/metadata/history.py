"""The history of brokers, topics and partitions, in the order of the metadata log.

Events are derived from each committed record and the image before it, so every controller has the
same history; snapshots include it. The newest `limit` events are kept.
"""

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain, islice, repeat
from uuid import UUID

from pegel.monitoring.reasons import Election, Reason
from pegel.protocol.immutable import immutable
from pegel.text.parsing.addresses import write_address
from pegel.text.secret_settings import HIDDEN
from pegel_controller.metadata import records as r
from pegel_controller.metadata.answers import (
    EXTENSION_ANSWER_BYTES_MAX,
    EXTENSION_ANSWERS_MAX,
    Answer,
    Answers,
)
from pegel_controller.metadata.extension import ExtensionRecord
from pegel_controller.metadata.image import (
    NO_LEADER,
    RESOURCE_BROKER,
    RESOURCE_TOPIC,
    MetadataImage,
    PartitionState,
    changed_partition,
)
from pegel_controller.metadata.log_id import RESOURCE_LOG
from pegel_controller.metadata.replication_defaults import NOTES, RESOURCE_DECLARED
from pegel_controller.metadata.rights import RESOURCE_RIGHTS
from pegel_controller.metadata.wire import Wire

EVENTS_MAX = 10_000
# An event shows so many characters of a setting. A list of throttled replicas can have thousands.
VALUE_LENGTH_MAX = 200
# Entries whose events are derived later, or when somebody asks for them: one entry about a failed
# broker can mean thousands of events, and the whole cluster is waiting for that entry to be
# applied.
ENTRIES_LATE = 8

BROKER_REGISTERED = "broker registered"
BROKER_FENCED = "broker fenced"
BROKER_UNFENCED = "broker unfenced"
BROKER_SHUTTING_DOWN = "broker shutting down"
BROKER_UNREGISTERED = "broker unregistered"
LOG_DIRECTORY_FAILED = "log directory failed"
REPLICA_FAILED = "replica failed"
TOPIC_CREATED = "topic created"
TOPIC_DELETED = "topic deleted"
PARTITIONS_ADDED = "partitions added"
PARTITION_CHANGED = "partition changed"
CONFIG_CHANGED = "config changed"


@immutable
class Event(Wire):
    """One event. Fields that do not apply have their defaults.

    `sequence` counts the events of a cluster from 1. `index` is the Raft entry's, and `at_ms` the
    wall clock (milliseconds) of the controller that proposed it, -1 if unknown. `leader`, `isr`,
    `elr` and `replicas` are the partition's new state, `old_leader` and `old_isr` the previous one.
    `reason` is the controller's keyword for the cause, `detail` anything else that is known about
    it. `election` is an `Election` if the leader has changed, except in events of earlier releases.
    `has_lost_disk`: the new leader was the last complete replica, and has returned empty.
    """

    sequence: int
    index: int
    at_ms: int
    kind: str
    broker: int = -1
    topic: str = ""
    partition: int = -1
    reason: str = ""
    detail: str = ""
    leader: int = -1
    old_leader: int = -1
    leader_epoch: int = -1
    isr: tuple[int, ...] = ()
    old_isr: tuple[int, ...] = ()
    elr: tuple[int, ...] = ()
    replicas: tuple[int, ...] = ()
    election: str = ""
    has_lost_disk: bool = False


class History:
    """The newest events of one cluster, and the responses to its newest metadata changes."""

    def __init__(
        self,
        events: Sequence[Event] = (),
        next_sequence: int = 1,
        limit: int = EVENTS_MAX,
        answers: Sequence[Answer] = (),
        extension_answers: Sequence[Answer] = (),
    ) -> None:
        self.answers = Answers(answers)
        # Separate, because an add-on makes so many changes that they would push out the others.
        self.extension_answers = Answers(
            extension_answers, EXTENSION_ANSWERS_MAX, EXTENSION_ANSWER_BYTES_MAX
        )
        self._events = deque(events, maxlen=limit)
        self._next_sequence = next_sequence
        self._late: deque[Callable[[], None]] = deque()

    def _catch_up(self) -> None:
        while self._late:
            self._late.popleft()()

    @property
    def events(self) -> tuple[Event, ...]:
        """Oldest first."""
        self._catch_up()
        return tuple(self._events)

    @property
    def next_sequence(self) -> int:
        """The sequence number of the next event."""
        self._catch_up()
        return self._next_sequence

    @property
    def first_sequence(self) -> int:
        """The sequence number of the oldest event kept, or `next_sequence` if there is none."""
        self._catch_up()
        return self._events[0].sequence if self._events else self._next_sequence

    def after(
        self, sequence: int, *, topic: str = "", partition: int = -1, limit: int = EVENTS_MAX
    ) -> tuple[tuple[Event, ...], int]:
        """Events after `sequence`, oldest first, at most `limit`; and the sequence to go on from.

        With `topic` (and `partition`), only its own events and those of brokers, which may be their
        cause.
        """
        chosen: list[Event] = []
        # Clients may send any number, however large.
        skip = min(max(0, sequence + 1 - self.first_sequence), len(self._events))
        last = max(sequence, self.first_sequence - 1)
        for event in islice(self._events, skip, None):
            if len(chosen) == limit:
                break
            last = event.sequence
            of_a_broker = event.broker >= 0 and not event.topic
            if not topic or of_a_broker or _concerns(event, topic, partition):
                chosen.append(event)
        return tuple(chosen), last

    def append(
        self,
        before: MetadataImage,
        records: Sequence[r.Record],
        index: int,
        is_secret: Callable[[str], bool] = lambda _: False,
    ) -> None:
        """Take a committed entry; `before` is the image without it.

        `is_secret`: whether the value of a broker setting must be hidden.
        """
        self._remember_answer(records, index)
        if all(isinstance(record, r.EntryTimeRecord | ExtensionRecord) for record in records):
            return  # it has no events, and must not bring forward the work on those of a failover
        before = replace(before, extension=None)  # that may be large, and this is kept for long
        self._late.append(partial(self._derive_events, before, records, index, is_secret))
        if len(self._late) > ENTRIES_LATE:
            self._late.popleft()()

    def _remember_answer(self, records: Sequence[r.Record], index: int) -> None:
        for record in records:
            if isinstance(record, r.EntryTimeRecord) and record.request_id:
                of_extension = isinstance(records[-1], ExtensionRecord)
                answers = self.extension_answers if of_extension else self.answers
                answers.add(Answer(record.request_id, index, record.answer))

    def _derive_events(
        self,
        before: MetadataImage,
        records: Sequence[r.Record],
        index: int,
        is_secret: Callable[[str], bool],
    ) -> None:
        at_ms = -1
        names = {}  # topics created in this entry
        grown: dict[UUID, int] = {}
        states = PreviousStates(before)
        for record in records:
            match record:
                case r.EntryTimeRecord(at_ms=time):
                    at_ms = time
                case r.TopicRecord(name, topic_id):
                    names[topic_id] = name
                    self._add(index, at_ms, TOPIC_CREATED, topic=name)
                case r.PartitionRecord() if record.topic_id not in names:
                    grown[record.topic_id] = grown.get(record.topic_id, 0) + 1
                case r.TopicRemovedRecord(topic_id):
                    name = _topic_name(before, names, topic_id)
                    self._add(index, at_ms, TOPIC_DELETED, topic=name)
                case r.PartitionChangeRecord():
                    name = _topic_name(before, names, record.topic_id)
                    self._change(name, states.replace(record), record, index, at_ms)
                case r.ConfigRecord():
                    self._configure(record, index, at_ms, is_secret)
                case _:
                    self._broker(before, record, index, at_ms)
        for topic_id, count in grown.items():
            name = _topic_name(before, names, topic_id)
            self._add(index, at_ms, PARTITIONS_ADDED, topic=name, detail=str(count))

    def _add(self, index: int, at_ms: int, kind: str, **fields: object) -> None:
        event = Event(self._next_sequence, index, at_ms, kind, **fields)  # type: ignore[arg-type]
        self._events.append(event)
        self._next_sequence += 1

    def _change(
        self,
        name: str,
        old: PartitionState | None,
        record: r.PartitionChangeRecord,
        index: int,
        at_ms: int,
    ) -> None:
        if old is not None and _is_silent(old, record):
            return
        self._add(
            index,
            at_ms,
            PARTITION_CHANGED,
            topic=name,
            partition=record.partition,
            reason=record.reason,
            detail=record.detail,
            leader=record.leader,
            old_leader=-1 if old is None else old.leader,
            leader_epoch=record.leader_epoch,
            isr=record.isr + record.async_replicas,
            old_isr=() if old is None else old.keeping_up,
            elr=record.elr,
            replicas=record.replicas or (() if old is None else old.replicas),
            election="" if old is None else election_type(old, record) or "",
            has_lost_disk=old is not None and _elects_empty_disk(old, record),
        )

    def _configure(
        self, record: r.ConfigRecord, index: int, at_ms: int, is_secret: Callable[[str], bool]
    ) -> None:
        if record.resource_type in {RESOURCE_LOG, RESOURCE_DECLARED} or record.key in NOTES:
            return  # not a setting
        value = "unset" if record.value is None else record.value
        if record.value is not None and record.resource_type == RESOURCE_BROKER:
            value = HIDDEN if is_secret(record.key) else value
        if len(value) > VALUE_LENGTH_MAX:
            value = f"{value[:VALUE_LENGTH_MAX]}..."
        detail = f"{record.key}={value}"
        if record.resource_type == RESOURCE_RIGHTS:  # an ACL exists or not; it has no value
            detail = f"{'removed' if record.value is None else 'added'}: {record.key}"
        if record.resource_type == RESOURCE_TOPIC:
            self._add(index, at_ms, CONFIG_CHANGED, topic=record.resource_name, detail=detail)
        else:
            # A newer release may have further resources, with names that are no broker's id.
            broker = int(record.resource_name) if record.resource_name.isdecimal() else -1
            self._add(index, at_ms, CONFIG_CHANGED, broker=broker, detail=detail)

    def _broker(self, before: MetadataImage, record: r.Record, index: int, at_ms: int) -> None:
        match record:
            case r.BrokerRegisteredRecord(node_id=node):
                where = write_address(record.host, record.port)
                self._add(index, at_ms, BROKER_REGISTERED, broker=node, detail=where)
            case r.BrokerFencedRecord(node_id=node, reason=reason):
                self._add(index, at_ms, BROKER_FENCED, broker=node, reason=reason)
            case r.BrokerUnfencedRecord(node_id=node):
                self._add(index, at_ms, BROKER_UNFENCED, broker=node)
            case r.BrokerShutdownRequestedRecord(node_id=node):
                self._add(index, at_ms, BROKER_SHUTTING_DOWN, broker=node)
            case r.BrokerUnregisteredRecord(node_id=node):
                self._add(index, at_ms, BROKER_UNREGISTERED, broker=node)
            case r.BrokerOfflineDirsRecord(node_id=node):
                self._fail_replicas(before, record, index, at_ms)
            case _:
                pass  # nobody asks about producer ids and features

    def _fail_replicas(
        self, before: MetadataImage, record: r.BrokerOfflineDirsRecord, index: int, at_ms: int
    ) -> None:
        """One event per replica that failed on its own, and one for a whole failed directory."""
        node = record.node_id
        known = before.brokers.get(node)
        old = () if known is None else known.offline_replicas
        reasons = chain(record.reasons, repeat(""))
        reported = zip(record.offline_replicas, reasons, strict=False)
        new = {key: reason for key, reason in reported if key not in old}
        for (topic_id, partition), reason in new.items():
            if reason:
                name = _topic_name(before, {}, topic_id)
                self._add(
                    index,
                    at_ms,
                    REPLICA_FAILED,
                    broker=node,
                    topic=name,
                    partition=partition,
                    detail=reason,
                )
        if not all(new.values()):
            self._add(index, at_ms, LOG_DIRECTORY_FAILED, broker=node)


class PreviousStates:
    """Finds the state that each change of one entry replaces. A partition may change twice."""

    def __init__(self, before: MetadataImage) -> None:
        self._before = before
        self._latest: dict[tuple[UUID, int], tuple[PartitionState, r.PartitionChangeRecord]] = {}

    def replace(self, record: r.PartitionChangeRecord) -> PartitionState | None:
        """Return the state before ``record``; None if this entry has created the partition."""
        key = record.topic_id, record.partition
        latest = self._latest.get(key)
        old = changed_partition(*latest) if latest else _partition(self._before, record)
        if old is not None:
            self._latest[key] = old, record
        return old


def election_type(old: PartitionState, new: r.PartitionChangeRecord) -> Election | None:
    """How the leader was chosen; None if it did not change.

    A leader from outside ISR and ELR is *unclean*: it may be missing acknowledged records, unless
    syncs have proved the opposite.
    """
    if new.leader == old.leader:
        return None
    if new.leader == NO_LEADER:
        return Election.OFFLINE
    if new.reason == Reason.PREFERRED:
        return Election.PREFERRED
    if new.leader in old.isr:
        return Election.CLEAN
    is_complete = new.leader in old.elr or new.reason == Reason.SYNCED_REPLICA_RETURNED
    return Election.ELIGIBLE if is_complete else Election.UNCLEAN


def _elects_empty_disk(old: PartitionState, new: r.PartitionChangeRecord) -> bool:
    return old.is_last_known_empty and old.leader == NO_LEADER and new.leader in old.last_known_elr


def _concerns(event: Event, topic: str, partition: int) -> bool:
    return event.topic == topic and (
        partition < 0 or event.partition < 0 or event.partition == partition
    )


def _is_silent(old: PartitionState, record: r.PartitionChangeRecord) -> bool:
    """Whether only the partition epoch changes; whatever bumped it has an event of its own."""
    new = (record.leader_epoch, record.isr, record.elr, record.last_known_elr)
    return (
        new == (old.leader_epoch, old.isr, old.elr, old.last_known_elr)
        and record.leader_recovery_state == old.leader_recovery_state
        and record.async_replicas == old.async_replicas
        and not record.replicas
    )


def _topic_name(before: MetadataImage, made: dict[UUID, str], topic_id: UUID) -> str:
    if topic_id in made:
        return made[topic_id]
    topic = before.topics_by_id.get(topic_id)
    return "" if topic is None else topic.name


def _partition(before: MetadataImage, record: r.PartitionChangeRecord) -> PartitionState | None:
    topic = before.topics_by_id.get(record.topic_id)
    if topic is None or record.partition >= len(topic.partitions):
        return None
    return topic.partitions[record.partition]
