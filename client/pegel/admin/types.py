"""The types that admin calls return."""

from __future__ import annotations

import uuid
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from enum import IntEnum
from typing import Literal, TypeVar

from pegel.errors import PegelError
from pegel.security.acl.authorizer import Decision
from pegel.text.plurals import disambiguate
from pegel.types import CommittedOffset, TopicPartition

# After this many seconds without a heartbeat, a classic member counts as lost.
_CLASSIC_SILENCE_MAX = 10.0

_Entry = TypeVar("_Entry")


class ConfigResourceType(IntEnum):
    """The kind of resource that a config belongs to."""

    TOPIC = 2
    BROKER = 4
    BROKER_LOGGER = 8
    GROUP = 32


ConfigResource = ConfigResourceType | Literal["topic", "broker", "broker-logger", "group"]
CONFIG_RESOURCES: Mapping[ConfigResource, ConfigResourceType] = {
    **{kind: kind for kind in ConfigResourceType},
    "topic": ConfigResourceType.TOPIC,
    "broker": ConfigResourceType.BROKER,
    "broker-logger": ConfigResourceType.BROKER_LOGGER,
    "group": ConfigResourceType.GROUP,
}


class ConfigSource(IntEnum):
    """The source of a config value; from TOPIC to DEFAULT, in order of precedence.

    GROUP means that the value is set on the group itself.
    """

    UNKNOWN = 0
    TOPIC = 1
    DYNAMIC_BROKER = 2
    DYNAMIC_DEFAULT_BROKER = 3
    STATIC_BROKER = 4
    DEFAULT = 5
    BROKER_LOGGER = 6
    GROUP = 8


@dataclass(frozen=True, slots=True)
class ConfigEntry:
    """One config of a resource; the value is ``None`` if it is sensitive."""

    name: str
    value: str | None
    source: ConfigSource
    read_only: bool
    sensitive: bool
    documentation: str | None = None


@dataclass(frozen=True, slots=True)
class BrokerDescription:
    """One broker of a cluster."""

    node_id: int
    host: str
    port: int
    rack: str | None
    fenced: bool


@dataclass(frozen=True, slots=True)
class ClusterDescription:
    """A cluster and its brokers.

    ``controller_id`` is the broker that accepts admin requests, -1 if unknown.
    """

    cluster_id: str
    controller_id: int
    brokers: tuple[BrokerDescription, ...]


@dataclass(frozen=True, slots=True)
class PartitionDescription:
    """One partition; ``leader`` is -1 if there is none.

    ``eligible_leader_replicas`` (KIP-966) is ``None`` if the broker does not report it;
    ``start_offset`` and ``end_offset`` are ``None`` unless requested and known.
    ``async_replicas`` are those in ``isr`` that writes do not wait for, and that cannot be elected.
    """

    partition: int
    leader: int
    leader_epoch: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    offline_replicas: tuple[int, ...]
    eligible_leader_replicas: tuple[int, ...] | None = None
    start_offset: int | None = None
    end_offset: int | None = None
    async_replicas: tuple[int, ...] = ()

    @property
    def awaited(self) -> tuple[int, ...]:
        """The in-sync replicas that have every record which was acknowledged with acks=all."""
        return tuple(replica for replica in self.isr if replica not in self.async_replicas)


@dataclass(frozen=True, slots=True)
class TopicDescription:
    """A topic and its partitions. ``async_brokers`` is its setting ``async.brokers``."""

    name: str
    topic_id: uuid.UUID
    is_internal: bool
    partitions: tuple[PartitionDescription, ...]
    async_brokers: tuple[int, ...] = ()

    @property
    def replication(self) -> int:
        """Replicas of the first partition; all partitions are created with the same number."""
        return len(self.partitions[0].replicas) if self.partitions else 0


class TopicList(list[TopicDescription]):
    """A list of topics, in which ``in`` also finds a topic by its name."""

    def __contains__(self, wanted: object) -> bool:
        if isinstance(wanted, str):
            return any(topic.name == wanted for topic in self)
        return super().__contains__(wanted)


@dataclass(frozen=True, slots=True)
class LogDirReplica:
    """One replica in a broker's log directory."""

    topic: str
    partition: int
    size_bytes: int
    offset_lag: int


@dataclass(frozen=True, slots=True)
class LogDir:
    """A log directory of one broker; ``error`` says why it is offline, if it is."""

    node_id: int
    path: str
    error: str | None
    total_bytes: int
    usable_bytes: int
    replicas: tuple[LogDirReplica, ...]


@dataclass(frozen=True, slots=True)
class ElectionResult:
    """The result of a leader election for one partition.

    ``error`` is ``None`` if a new leader was elected or none was needed.
    """

    topic: str
    partition: int
    error: str | None
    elected: bool


class CoordinatedList(list[_Entry]):
    """A list of groups or transactions.

    ``offline`` has the partitions of the coordinators' topic whose entries are missing. Apache
    Kafka names none.
    """

    def __init__(self, entries: Iterable[_Entry] = (), offline: Iterable[int] = ()) -> None:
        super().__init__(entries)
        self.offline = frozenset(offline)


@dataclass(frozen=True, slots=True)
class GroupListing:
    """One group; ``type`` and ``state`` are "" if an old broker does not report them."""

    group: str
    state: str
    type: str
    protocol_type: str


@dataclass(frozen=True, slots=True)
class GroupMember:
    """One member; ``instance_id`` is set for static members (KIP-345).

    Attributes:
        type: "classic", "consumer" or "share", the group protocol that the member uses.
        epoch: the member epoch, unless the group uses the classic protocol.
        target: the partitions that the member will have after the rebalance, if the coordinator
            reports them.
    """

    member_id: str
    instance_id: str | None
    client_id: str
    host: str
    partitions: tuple[TopicPartition, ...]
    type: str = "classic"
    epoch: int | None = None
    target: tuple[TopicPartition, ...] | None = None


@dataclass(frozen=True, slots=True)
class GroupDescription:
    """A group and its members.

    ``assignor`` is "" if the group has none; ``coordinator`` is a broker id.

    Attributes:
        type: "classic" or "consumer", the group protocol, or "share".
        epoch: the group epoch, which each rebalance increases; ``None`` in the classic protocol.
    """

    group: str
    state: str
    protocol_type: str
    assignor: str
    coordinator: int
    members: tuple[GroupMember, ...]
    type: str = "classic"
    epoch: int | None = None

    def member_names(self) -> dict[str, str]:
        """Map each member id to a readable name that is unique within the group."""
        return disambiguate({m.member_id: m.instance_id or m.client_id for m in self.members})


@dataclass(frozen=True, slots=True)
class MemberActivity:
    """When the coordinator last heard from a member; all times are in seconds.

    Attributes:
        silence: time since the member's last heartbeat, or since the coordinator took over the
            group.
        session_left: time until the group removes the member if it stays silent; ``None`` during a
            rebalance.
        heartbeat_interval: time between two heartbeats; 0 if the member chooses it.
        is_connected: false if the connection of the member's last heartbeat has closed.
        was_heard: false if the coordinator has not heard from the member since taking over.
        age: time since the coordinator first heard from the member; ``None`` if unknown.
    """

    silence: float
    session_left: float | None
    heartbeat_interval: float
    is_connected: bool
    was_heard: bool = True
    age: float | None = None

    @property
    def is_lost(self) -> bool:
        """Whether the member appears to have been killed, to hang or to be cut off."""
        if not self.is_connected:
            return True
        if self.session_left is None:
            return False
        # By default, classic members send a heartbeat every 3 s.
        silence_max = 1.5 * self.heartbeat_interval or min(
            _CLASSIC_SILENCE_MAX, (self.silence + self.session_left) / 2
        )
        return self.silence > silence_max


@dataclass(frozen=True, slots=True)
class GroupActivity:
    """When each group member was last heard from, and how long offsets have been unchanged.

    ``members`` is keyed by member id; ``unchanged`` is in seconds.
    """

    members: Mapping[str, MemberActivity]
    unchanged: Mapping[TopicPartition, float]


@dataclass(frozen=True, slots=True)
class JobError:
    """The error that a worker reported for the job at ``offset``, ``age`` seconds ago."""

    offset: int
    text: str
    age: float


@dataclass(frozen=True, slots=True)
class ShareProgress:
    """The progress of a share group in one partition.

    Attributes:
        held: how many records each member holds, by member id.
        in_flight: records that were delivered and are not done, including released records.
        max_in_flight: the group's ``share.partition.max.record.locks``.
        given_up: since the broker was started, how many records were delivered as often as
            ``share.delivery.count.limit`` allows, and never accepted.
        last_given_up: the highest offset of a record that was given up; -1 if there is none.
        redelivered: since the broker was started, how many deliveries were not a record's first.
        rejected: since the broker was started, how many records were rejected.
        lock_timeouts: since the broker was started, how many records members have lost because they
            neither acknowledged them nor renewed their locks in time.
        idle: seconds since a member last got a record; ``None`` if unknown, or if none has since
            this broker became the leader.
        longest: by member id, the offset of the record that the member has been working on longest,
            and for how many seconds.
        failing: the offset of the record in flight with the most failed deliveries, or -1 if there
            is none; ``failed_deliveries`` is their number.
        max_deliveries: the group's ``share.delivery.count.limit``; 0 if unknown.
        held_back: records that an open transaction holds back, if the group reads only committed
            records.
        skipped: records that were there when the group began at the end of the partition, if that
            was since the broker was started; ``None`` if the broker does not count them.
        dead_letter_topic: where brokers write the group's dead letters; "" if they write none.
        archiving: records that were given up or rejected, and wait for their dead letters.
        archiving_problem: why the dead letters cannot be written; "" if nothing has failed.
        retrying: held records that have failed, and wait for another attempt; ``None`` if the
            broker does not count them.
        failed_in_a_row: attempts that have failed since a record was last accepted.
        last_error: the latest error that a worker has reported to this broker, if the user may read
            the topic.
        workers_dead_letter_topic: where the workers write dead letters themselves; "" if unknown.
    """

    held: Mapping[str, int]
    in_flight: int
    max_in_flight: int
    given_up: int
    last_given_up: int
    redelivered: int = 0
    rejected: int = 0
    lock_timeouts: int = 0
    idle: float | None = None
    longest: Mapping[str, tuple[int, float]] = field(default_factory=dict)
    failing: int = -1
    failed_deliveries: int = 0
    max_deliveries: int = 0
    held_back: int = 0
    skipped: int | None = None
    dead_letter_topic: str = ""
    archiving: int = 0
    archiving_problem: str = ""
    retrying: int | None = None
    failed_in_a_row: int = 0
    last_error: JobError | None = None
    workers_dead_letter_topic: str = ""

    @property
    def in_progress(self) -> int:
        """Records that members hold now: taken, or waiting for another attempt."""
        return sum(self.held.values())

    @property
    def taken(self) -> int:
        """Records that members work on now, or have fetched ahead."""
        return self.in_progress - (self.retrying or 0)


@dataclass(frozen=True, slots=True)
class PartitionLag:
    """A group's lag in one partition.

    ``committed`` is ``None`` if the group has no offset there; ``records`` then counts from the
    start. ``records`` is 0 if only transaction markers and aborted records are left. ``seconds`` is
    the age of the oldest unread record's batch, 0.0 if there is none, ``None`` if it was not
    requested or cannot be read. If the partition has no leader, the start and end offsets and
    ``records`` are ``None`` as well.

    In a share group, everything before ``committed`` is done, and ``records`` is the number of
    records that are not done. ``progress`` is ``None`` for other groups, and if the brokers do not
    report it.

    ``lost`` is an upper bound on the records that were deleted before a consumer group had
    committed them. If ``seconds`` was requested, Pegel's brokers add those that the group has
    skipped within the last hour.

    ``seconds`` goes by the record's timestamp, which a backfill sets far into the past. ``waited``
    is for how long the record has been waiting, by the brokers' clock. It is found along with
    ``seconds``, and is ``None`` if no broker saw it arrive. ``error`` says why the record
    could not be read, if so.
    """

    topic: str
    partition: int
    committed: CommittedOffset | None
    start_offset: int | None
    end_offset: int | None
    records: int | None
    seconds: float | None
    progress: ShareProgress | None = None
    lost: int = 0
    waited: float | None = None
    error: PegelError | None = field(default=None, compare=False)


@dataclass(frozen=True, slots=True)
class Reassignment:
    """A reassignment in progress; ``replicas`` lists the target replicas, then ``removing``."""

    partition: TopicPartition
    replicas: tuple[int, ...]
    adding: tuple[int, ...]
    removing: tuple[int, ...]

    @property
    def target(self) -> tuple[int, ...]:
        return tuple(r for r in self.replicas if r not in self.removing)


@dataclass(frozen=True, slots=True)
class ReassignmentResult:
    """Whether the reassignment of one partition was accepted.

    ``error`` is the broker's reason if it rejected the reassignment, else ``None``.
    """

    partition: TopicPartition
    error: str | None


@dataclass(frozen=True, slots=True)
class QuorumReplica:
    """A controller that votes, or a node that only follows the metadata log.

    ``address`` is host:port if known. Times are wall clock milliseconds, or -1 for never or unknown
    (the leader fetches from nobody). A vote belongs to a node and its ``directory_id`` (KIP-853),
    which is None if unknown, or if no directory of the node has the vote.
    """

    node_id: int
    address: str | None
    log_end_offset: int
    last_fetch_ms: int
    last_caught_up_ms: int
    directory_id: uuid.UUID | None = None


@dataclass(frozen=True, slots=True)
class QuorumDescription:
    """The controller quorum. ``leader_id`` is -1 if there is no leader."""

    leader_id: int
    leader_epoch: int
    high_watermark: int
    voters: tuple[QuorumReplica, ...]
    observers: tuple[QuorumReplica, ...]

    def silence_ms(self, replica: QuorumReplica) -> int:
        """Milliseconds since the leader last heard from ``replica``; 0 if no times are reported.

        Measured by the leader's clock, taken from the latest time in its response.
        """
        if replica.node_id == self.leader_id:
            return 0
        return max((v.last_fetch_ms for v in self.voters), default=-1) - replica.last_fetch_ms


@dataclass(frozen=True, slots=True)
class DamagedReplica:
    """A replica whose repair has not finished. ``finding`` names the file and the offsets.

    ``obstacle`` says why the repair waits, and ``advice`` what to do about that. Both are empty
    while the repair goes on.
    """

    topic: str
    partition: int
    finding: str
    obstacle: str = ""
    advice: str = ""


@dataclass(frozen=True, slots=True)
class ReplicaCheck:
    """The result of a check: ``state`` is "intact", "damaged" or "unchecked".

    ``detail`` names the damaged file and offsets, or says why there was no check.
    """

    topic: str
    partition: int
    broker: int
    state: str
    detail: str = ""


@dataclass(frozen=True, slots=True)
class NodeDescription:
    """A live node's view of the other nodes.

    ``clock_ahead_ms`` is a lower bound on how far the node's clock is ahead of the active
    controller's (negative if behind), or 0 for a node that is not a broker. ``unreachable`` lists
    the live nodes that do not respond to this node. ``version`` is the node's release.

    ``set_aside_count`` is the number of directories with records that the node has set aside;
    ``set_aside`` has the paths of the first five. ``second_process`` is the host, if any, from
    which another process tries to register with this node's id. ``slow`` describes the evidence
    that this broker keeps holding up writes, or is empty. ``damaged`` has up to ten of its
    damaged replicas.

    ``disk_full`` is true while the broker refuses records for lack of space. Data expires
    ``expiry_held_back_ms`` later while the broker doubts the time. ``correction_count`` is the
    number of offsets and transactions that the broker has recently corrected because a log lost its
    end; ``corrections`` describes the last five.

    ``overloaded`` takes the place of ``slow`` if load explains the delays. No leader moves then.
    ``replicas_max`` is the most replicas that the broker gets, or -1 if it has no bound.
    ``is_cordoned`` is true from the beginning of the broker's drain until its next start.

    ``behind_client_ms`` is a lower bound on how far the node's time is behind this client's clock,
    and ``ahead_of_client_ms`` on how far it is ahead. Both are 0 for all nodes but the one that has
    responded.
    """

    node_id: int
    clock_ahead_ms: int = 0
    unreachable: tuple[int, ...] = ()
    version: str = ""
    set_aside_count: int = 0
    set_aside: tuple[str, ...] = ()
    second_process: str = ""
    slow: str = ""
    disk_full: bool = False
    expiry_held_back_ms: int = 0
    correction_count: int = 0
    corrections: tuple[str, ...] = ()
    behind_client_ms: int = 0
    ahead_of_client_ms: int = 0
    overloaded: str = ""
    damaged: tuple[DamagedReplica, ...] = ()
    replicas_max: int = -1
    is_cordoned: bool = False


@dataclass(frozen=True, slots=True)
class PlacementDescription:
    """The limits within which the controller places replicas.

    ``replicas_max`` has the most replicas of each live broker that has a bound. The ``cordoned``
    brokers get no new replicas. Nobody has chosen the number of replicas of the
    ``shrinkable_topics``, so they may lose one if too few brokers remain.
    """

    replicas_max: Mapping[int, int] = field(default_factory=dict)
    cordoned: frozenset[int] = frozenset()
    shrinkable_topics: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True, order=True)
class Feature:
    """A versioned feature of the brokers; ``level`` is the version that the cluster uses.

    ``lowest`` and ``highest`` are the levels that the brokers' release supports; level 0 means that
    the feature is off.
    """

    name: str
    level: int
    lowest: int
    highest: int


@dataclass(frozen=True, slots=True)
class UserCredential:
    """One way for a user to authenticate; each password guess costs ``iterations`` hashes."""

    mechanism: str
    iterations: int


@dataclass(frozen=True, slots=True)
class UserDescription:
    """A user who can log in."""

    name: str
    credentials: tuple[UserCredential, ...]


@dataclass(frozen=True, slots=True)
class TransactionListing:
    """One transactional id; ``state`` as in Kafka, such as "Ongoing" and "CompleteCommit"."""

    transactional_id: str
    state: str
    producer_id: int
    coordinator: int


@dataclass(frozen=True, slots=True)
class TransactionDescription:
    """What a coordinator knows about a transactional id.

    ``started_ms`` is ``None`` if no transaction is open; ``partitions`` are the partitions of the
    open transaction. The coordinator aborts a transaction after ``timeout`` seconds.
    """

    transactional_id: str
    state: str
    producer_id: int
    producer_epoch: int
    timeout: float
    started_ms: int | None
    partitions: tuple[TopicPartition, ...]
    coordinator: int

    @property
    def is_open(self) -> bool:
        """Whether a transaction has begun and has not yet ended in all of its partitions."""
        return self.state in OPEN_STATES


# States in which a transaction may hold back ``read_committed`` consumers.
OPEN_STATES = ("Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence")


@dataclass(frozen=True, slots=True)
class ProducerDescription:
    """A producer that writes to a partition, idempotently or in transactions.

    ``open_since_offset`` is where its open transaction starts, ``None`` if there is none.
    ``last_written_ms`` is the timestamp of its last record or marker, -1 if unknown; in a
    ``HeldBack``, it is the broker's time instead.
    """

    producer_id: int
    producer_epoch: int
    last_sequence: int
    last_written_ms: int
    coordinator_epoch: int
    open_since_offset: int | None


@dataclass(frozen=True, slots=True)
class HeldBack:
    """A transaction that holds back ``read_committed`` consumers in a partition.

    ``transaction`` is the coordinator's description, or ``None`` if no coordinator knows the
    transaction, which will then never end (it *hangs*). ``records`` is the number of records, from
    the transaction's first offset on, that such consumers do not get yet.

    ``transaction`` is ``None`` too if a coordinator may know the transaction but has not listed it,
    for example because the coordinator is offline. ``why_unknown`` then has the reason.

    ``producer.last_written_ms`` is the time of the transaction's latest write, by the leader's
    clock. Apache Kafka reports only the timestamp of its last record.
    """

    partition: TopicPartition
    producer: ProducerDescription
    transaction: TransactionDescription | None
    records: int
    why_unknown: str = ""

    @property
    def hangs(self) -> bool:
        """Whether the transaction is known never to end on its own."""
        return self.transaction is None and not self.why_unknown


@dataclass(frozen=True, slots=True)
class Explanation:
    """The decision for one of the requested resources; ``about`` says which one."""

    about: str
    decision: Decision


@dataclass(frozen=True, slots=True)
class ClientQuota:
    """The quota of a user, a client id, both combined, or an address; the others are ``None``.

    ``""`` is the default for each user, client id or address without a quota of its own. ``limits``
    are by Kafka's keys, such as ``producer_byte_rate``, all per second.
    """

    limits: dict[str, float]
    user: str | None = None
    client_id: str | None = None
    address: str | None = None


@dataclass(frozen=True, slots=True)
class ThrottledClient:
    """A client that a broker throttles because it exceeds its quota.

    ``user`` or ``client_id`` is ``None`` if the quota applies only to the other. ``rate`` and
    ``quota`` are per second, ``wait`` is in seconds. ``rate`` is the average above ``quota`` that
    caused the throttling; the current rate may already be lower.
    """

    node_id: int
    key: str
    user: str | None
    client_id: str | None
    rate: float
    quota: float
    wait: float
