"""The immutable metadata image; `apply` returns a new one that shares everything unchanged."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from operator import attrgetter, is_
from uuid import UUID

from pegel.monitoring.reasons import Reason
from pegel.protocol.immutable import immutable
from pegel_controller.metadata.extension import SHARED_STATE, ExtensionRecord, ExtensionState
from pegel_controller.metadata.records import (
    NO_RENEWAL,
    UNBOUNDED,
    BrokerFencedRecord,
    BrokerOfflineDirsRecord,
    BrokerRegisteredRecord,
    BrokerShutdownRequestedRecord,
    BrokerUnfencedRecord,
    BrokerUnregisteredRecord,
    Capacity,
    ClusterIdRecord,
    ConfigRecord,
    ControllerRegisteredRecord,
    ControllerUnregisteredRecord,
    EntryTimeRecord,
    FeatureRecord,
    InterBrokerSecretRecord,
    PartitionChangeRecord,
    PartitionRecord,
    ProducerIdsRecord,
    Record,
    ScramCredentialRecord,
    ScramCredentialRemovedRecord,
    SecretRenewal,
    TopicRecord,
    TopicRemovedRecord,
)
from pegel_controller.metadata.wire import Wire

NO_LEADER = -1
RESOURCE_TOPIC = 2
RESOURCE_BROKER = 4
RESOURCE_GROUP = 32
# Deleted topics to remember: a broker that was down may still have their files. When the limit is
# reached, the older half is dropped.
REMOVED_TOPICS_MAX = 10_000
# Unclean elections to remember for each partition.
UNCLEAN_EPOCHS_MAX = 8
# Brokers write these for their own use; clients see them marked as internal.
INTERNAL_TOPICS = frozenset({"__consumer_offsets", "__share_group_state", "__transaction_state"})


@immutable
class PartitionState(Wire):
    """The replicas and the leader of a partition.

    Invariants: leader ∈ ISR or -1; ISR ⊆ replicas; ISR ∩ ELR = ∅.

    During a reassignment (KIP-455), `replicas` has the target's, preferred leader first, followed
    by those in `removing`. `adding` has the target's new replicas, and `original` the ones to go
    back to if the reassignment is cancelled. Otherwise, all three are empty.

    `last_known_elr`: replicas that left ISR or ELR because they lost their page cache, while
    nothing more was acknowledged (KIP-966); the last one to leave comes first. It leads if both are
    empty. `is_last_known_empty`: the only one in it has lost its disk as well.

    `stand_ins`: replicas of the target that the controller put on a rack that had one already,
    because no other rack was available.

    `unclean_epochs`: the latest leader epochs whose leader came from outside ISR and ELR, and so
    may have given the offsets of committed records to new ones. `unclean_times_ms`: when each of
    these leaders was elected. An election has no time (-1) while it is only proposed.

    `unproven_epoch`: the latest of these epochs whose leader gave no proof that it had synced all
    committed records; -1 if there is none.

    `async_replicas`: followers that keep up, but that the leader does not wait for
    (async.brokers). They are outside the ISR, so no election counts on them.
    """

    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    leader: int
    leader_epoch: int = 0
    partition_epoch: int = 0
    elr: tuple[int, ...] = ()
    last_known_elr: tuple[int, ...] = ()
    leader_recovery_state: int = 0
    adding: tuple[int, ...] = ()
    removing: tuple[int, ...] = ()
    reason: str = ""
    original: tuple[int, ...] = ()
    stand_ins: tuple[int, ...] = ()
    is_last_known_empty: bool = False
    unclean_epochs: tuple[int, ...] = ()
    unclean_times_ms: tuple[int, ...] = field(default=(), compare=False)
    unproven_epoch: int = -1
    async_replicas: tuple[int, ...] = ()

    @property
    def keeping_up(self) -> tuple[int, ...]:
        """The ISR and the asynchronous replicas. Clients and tools see all of these as in sync."""
        return self.isr + self.async_replicas

    def last_epoch_before_loss_since(self, wall_ms: int) -> int | None:
        """Like ``last_epoch_before_loss``, for records that the log had at this time."""
        elections = zip(self.unclean_epochs, self.unclean_times_ms, strict=False)
        return next((epoch - 1 for epoch, at_ms in elections if at_ms > wall_ms), None)

    def last_epoch_before_loss(self, epoch: int) -> int | None:
        """Return the epoch at whose end the log may have lost records that it had in ``epoch``.

        Returns None if every later leader was known to have all committed records.
        """
        later = [unclean for unclean in self.unclean_epochs if unclean > epoch]
        if not later:
            return None
        return epoch if len(later) == UNCLEAN_EPOCHS_MAX else later[0] - 1

    def preferred_leader(self, async_brokers: frozenset[int]) -> int:
        """The first replica of the target that is not on one of the topic's ``async_brokers``."""
        return first_choice(self.target, async_brokers) if async_brokers else self.replicas[0]

    @property
    def reassigning(self) -> bool:
        return bool(self.original)

    @property
    def target(self) -> tuple[int, ...]:
        """The replicas that this partition will have once its reassignment is complete."""
        return tuple(r for r in self.replicas if r not in self.removing)

    @property
    def replication_factor(self) -> int:
        """The number of replicas without those that a reassignment adds.

        A reassignment must not change how many replicas have to be in sync.
        """
        return len(self.original) or len(self.replicas)


def first_choice(brokers: Sequence[int], avoided: frozenset[int]) -> int:
    """The first of the brokers that is not ``avoided``, or else the very first."""
    return next((broker for broker in brokers if broker not in avoided), brokers[0])


def changed_partition(
    old: PartitionState, r: PartitionChangeRecord, at_ms: int = -1
) -> PartitionState:
    """The partition after this change, whose entry has the time ``at_ms``."""
    moves = bool(r.replicas)
    unclean_epochs, unclean_times_ms = old.unclean_epochs, old.unclean_times_ms
    unproven_epoch = old.unproven_epoch
    if r.leader_recovery_state and r.leader not in (NO_LEADER, *old.isr, *old.elr):
        if r.reason != Reason.SYNCED_REPLICA_RETURNED:
            unproven_epoch = r.leader_epoch
        unclean_epochs = (*unclean_epochs, r.leader_epoch)[-UNCLEAN_EPOCHS_MAX:]
        unclean_times_ms = (*unclean_times_ms, at_ms)[-UNCLEAN_EPOCHS_MAX:]
    return PartitionState(
        replicas=r.replicas or old.replicas,
        isr=r.isr,
        leader=r.leader,
        leader_epoch=r.leader_epoch,
        partition_epoch=r.partition_epoch,
        elr=r.elr,
        last_known_elr=r.last_known_elr,
        leader_recovery_state=r.leader_recovery_state,
        adding=r.adding if moves else old.adding,
        removing=r.removing if moves else old.removing,
        reason=r.reason,
        original=r.original if moves else old.original,
        stand_ins=r.stand_ins if moves else old.stand_ins,
        is_last_known_empty=r.is_last_known_empty,
        unclean_epochs=unclean_epochs,
        unclean_times_ms=unclean_times_ms,
        unproven_epoch=unproven_epoch,
        async_replicas=r.async_replicas,
    )


@immutable
class TopicState(Wire):
    name: str
    topic_id: UUID
    partitions: tuple[PartitionState, ...]


@immutable
class BrokerState(Wire):
    node_id: int
    host: str
    port: int
    rack: str | None
    broker_epoch: int
    incarnation: UUID
    boot_id: str
    fenced: bool = True
    shutting_down: bool = False
    log_dirs: tuple[UUID, ...] = ()
    offline_log_dirs: tuple[UUID, ...] = ()
    advertised_http_port: int = -1
    # (topic id, partition) of replicas whose log failed; sorted.
    offline_replicas: tuple[tuple[UUID, int], ...] = ()
    encrypted: bool = False  # clients have to use TLS on `port`
    # Name, host and port of each client listener; empty for releases that had only one.
    listeners: tuple[tuple[str, str, int], ...] = ()
    capacity: Capacity = UNBOUNDED

    @property
    def eligible(self) -> bool:
        """Whether it may join an ISR or lead (KIP-841)."""
        return not self.fenced and not self.shutting_down

    def eligible_for(self, partition: tuple[UUID, int]) -> bool:
        """Whether it may join this partition's ISR or lead it: its log there has not failed."""
        return self.eligible and partition not in self.offline_replicas


@dataclass(frozen=True, slots=True)
class ScramCredential(Wire):
    """Proof that a user knows the password (RFC 5802); `mechanism` as in Kafka."""

    mechanism: int
    iterations: int
    salt: bytes
    stored_key: bytes = field(repr=False)
    server_key: bytes = field(repr=False)


ConfigKeyPair = tuple[int, str]


@immutable
class MetadataImage:
    """All cluster metadata as of Raft index `index`. Never mutated."""

    cluster_id: str = ""
    index: int = 0
    topics_by_name: Mapping[str, TopicState] = field(default_factory=dict)
    topics_by_id: Mapping[UUID, TopicState] = field(default_factory=dict)
    brokers: Mapping[int, BrokerState] = field(default_factory=dict)
    configs: Mapping[ConfigKeyPair, Mapping[str, str]] = field(default_factory=dict, repr=False)
    features: Mapping[str, int] = field(default_factory=dict)
    next_producer_id: int = 0
    last_broker_epoch: int = 0
    # Controllers that joined or left the running cluster (None: left). The initial ones come from
    # the nodes' configuration.
    controllers: Mapping[int, tuple[str, int] | None] = field(default_factory=dict)
    # By user, then by mechanism.
    credentials: Mapping[str, Mapping[int, ScramCredential]] = field(default_factory=dict)
    inter_broker_secret: bytes = field(default=b"", repr=False)
    secret_renewal: SecretRenewal = NO_RENEWAL
    # Newest last.
    removed_topics: Mapping[UUID, None] = field(default_factory=dict, repr=False)
    # The state of an add-on; None until it has stored something.
    extension: ExtensionState | None = field(default=None, repr=False)

    def apply(self, records: Iterable[Record], index: int) -> "MetadataImage":
        """The image after `records`, atomically. Raises `ValueError` if one does not fit."""
        return _Builder(self).apply(records).build(index)

    def differs_only_in_extension(self, earlier: "MetadataImage") -> bool:
        """Whether the entries since `earlier` have changed the add-on's state, and nothing else."""
        return self.extension is not earlier.extension and all(
            map(is_, _core_fields(self), _core_fields(earlier))
        )

    def with_partitions(
        self, changed: Mapping[tuple[UUID, int], PartitionState]
    ) -> "MetadataImage":
        """The image at the same index, with new states for existing partitions."""
        return _Builder(self).replace_partitions(changed).build(self.index)

    def partition(self, topic: str, partition: int) -> PartitionState | None:
        state = self.topics_by_name.get(topic)
        if state is None or not 0 <= partition < len(state.partitions):
            return None
        return state.partitions[partition]


_core_fields: Callable[[MetadataImage], tuple[object, ...]] = attrgetter(
    *(one.name for one in fields(MetadataImage) if one.name not in {"index", "extension"})
)


class _Builder:
    """Copies each map on its first change, and a topic's partitions once per entry."""

    __slots__ = (
        "_at_ms",
        "_base",
        "_brokers",
        "_cluster_id",
        "_configs",
        "_controllers",
        "_copied",
        "_credentials",
        "_extension",
        "_features",
        "_last_broker_epoch",
        "_next_producer_id",
        "_open",
        "_removed",
        "_renewal",
        "_secret",
    )

    def __init__(self, base: MetadataImage) -> None:
        self._base = base
        self._at_ms = -1
        self._brokers: dict[int, BrokerState] | None = None
        self._configs: dict[ConfigKeyPair, Mapping[str, str]] | None = None
        self._copied: dict[ConfigKeyPair, dict[str, str]] = {}  # already copied
        self._features: dict[str, int] | None = None
        self._controllers = base.controllers
        self._credentials: dict[str, Mapping[int, ScramCredential]] | None = None
        self._secret = base.inter_broker_secret
        self._renewal = base.secret_renewal
        self._open: dict[UUID, tuple[str, list[PartitionState]]] = {}
        self._removed: dict[UUID, None] = {}
        self._cluster_id = base.cluster_id
        self._next_producer_id = base.next_producer_id
        self._last_broker_epoch = base.last_broker_epoch
        self._extension = base.extension

    def apply(self, records: Iterable[Record]) -> "_Builder":
        for record in records:
            self._apply_one(record)
        return self

    def replace_partitions(self, changed: Mapping[tuple[UUID, int], PartitionState]) -> "_Builder":
        for (topic_id, number), state in changed.items():
            self._partitions(topic_id)[number] = state
        return self

    def _apply_one(self, record: Record) -> None:
        match record:
            case PartitionChangeRecord():
                self._change_partition(record)
            case PartitionRecord(topic_id, partition, replicas, isr, leader, epoch, part_epoch):
                partitions = self._partitions(topic_id)
                if partition != len(partitions):
                    raise ValueError(f"partition {partition} does not follow {len(partitions)}")
                partitions.append(PartitionState(replicas, isr, leader, epoch, part_epoch))
            case TopicRecord(name, topic_id):
                self._open[topic_id] = (name, [])
            case TopicRemovedRecord(topic_id):
                name = self._name(topic_id)
                self._open.pop(topic_id, None)
                self._removed[topic_id] = None
                self._config_map().pop((RESOURCE_TOPIC, name), None)
                self._copied.pop((RESOURCE_TOPIC, name), None)
            case ConfigRecord():
                self._change_config(record)
            case ProducerIdsRecord():
                self._next_producer_id = record.next_producer_id
            case ClusterIdRecord(cluster_id):
                self._cluster_id = cluster_id
            case EntryTimeRecord():
                self._at_ms = record.at_ms
            case FeatureRecord(name, level):
                if self._features is None:
                    self._features = dict(self._base.features)
                self._features[name] = level
                if name == SHARED_STATE and level <= 0 and self._extension is not None:
                    self._extension = self._extension.cleared()
            case ControllerRegisteredRecord(node_id, host, port):
                self._controllers = {**self._controllers, node_id: (host, port)}
            case ControllerUnregisteredRecord(node_id):
                self._controllers = {**self._controllers, node_id: None}
            case ScramCredentialRecord() | ScramCredentialRemovedRecord():
                self._change_credential(record)
            case InterBrokerSecretRecord(secret, renewal):
                self._secret, self._renewal = secret, renewal
            case ExtensionRecord():
                self._extension = record.applied_to(self._extension)
            case _:
                self._change_broker(record)

    def _change_partition(self, r: PartitionChangeRecord) -> None:
        partitions = self._partitions(r.topic_id)
        partitions[r.partition] = changed_partition(partitions[r.partition], r, self._at_ms)

    def _change_config(self, r: ConfigRecord) -> None:
        configs, resource = self._config_map(), (r.resource_type, r.resource_name)
        values = self._copied.get(resource)
        if values is None:
            values = self._copied[resource] = dict(configs.get(resource, {}))
        if r.value is None:
            values.pop(r.key, None)
        else:
            values[r.key] = r.value
        if values:
            configs[resource] = values
        else:
            configs.pop(resource, None)

    def _change_credential(self, r: ScramCredentialRecord | ScramCredentialRemovedRecord) -> None:
        if self._credentials is None:
            self._credentials = dict(self._base.credentials)
        own = dict(self._credentials.get(r.user, {}))
        if isinstance(r, ScramCredentialRecord):
            own[r.mechanism] = ScramCredential(
                r.mechanism, r.iterations, r.salt, r.stored_key, r.server_key
            )
        else:
            own.pop(r.mechanism, None)
        if own:
            self._credentials[r.user] = own
        else:
            self._credentials.pop(r.user, None)

    def _change_broker(self, record: Record) -> None:
        if self._brokers is None:
            self._brokers = dict(self._base.brokers)
        brokers = self._brokers
        match record:
            case BrokerRegisteredRecord() as r:
                brokers[r.node_id] = BrokerState(
                    node_id=r.node_id,
                    host=r.host,
                    port=r.port,
                    rack=r.rack,
                    broker_epoch=r.broker_epoch,
                    incarnation=r.incarnation,
                    boot_id=r.boot_id,
                    log_dirs=r.log_dirs,
                    advertised_http_port=r.advertised_http_port,
                    encrypted=r.encrypted,
                    listeners=r.listeners,
                    capacity=r.capacity,
                )
                self._last_broker_epoch = r.broker_epoch
            case BrokerFencedRecord(node_id):
                brokers[node_id] = replace(self._broker(node_id), fenced=True)
            case BrokerUnfencedRecord(node_id):
                brokers[node_id] = replace(self._broker(node_id), fenced=False)
            case BrokerShutdownRequestedRecord(node_id):
                brokers[node_id] = replace(self._broker(node_id), shutting_down=True)
            case BrokerOfflineDirsRecord(node_id, _, dirs, failed):
                brokers[node_id] = replace(
                    self._broker(node_id), offline_log_dirs=dirs, offline_replicas=failed
                )
            case BrokerUnregisteredRecord(node_id):
                brokers.pop(node_id, None)
            case _:
                raise ValueError(f"record {type(record).__name__} has no rule")

    def _broker(self, node_id: int) -> BrokerState:
        assert self._brokers is not None
        broker = self._brokers.get(node_id)
        if broker is None:
            raise ValueError(f"broker {node_id} is not registered")
        return broker

    def _config_map(self) -> dict[ConfigKeyPair, Mapping[str, str]]:
        if self._configs is None:
            self._configs = dict(self._base.configs)
        return self._configs

    def _name(self, topic_id: UUID) -> str:
        if topic_id in self._open:
            return self._open[topic_id][0]
        topic = self._base.topics_by_id.get(topic_id)
        if topic is None or topic_id in self._removed:
            raise ValueError(f"topic id {topic_id} does not exist")
        return topic.name

    def _partitions(self, topic_id: UUID) -> list[PartitionState]:
        opened = self._open.get(topic_id)
        if opened is None:
            name = self._name(topic_id)
            opened = (name, list(self._base.topics_by_id[topic_id].partitions))
            self._open[topic_id] = opened
        return opened[1]

    def build(self, index: int) -> MetadataImage:
        base = self._base
        by_name, by_id = base.topics_by_name, base.topics_by_id
        removed = base.removed_topics
        if self._removed:
            removed = {**removed, **self._removed}
            if len(removed) > REMOVED_TOPICS_MAX:
                removed = dict.fromkeys([*removed][-REMOVED_TOPICS_MAX // 2 :])
        if self._open or self._removed:
            new_name, new_id = dict(by_name), dict(by_id)
            for topic_id in self._removed:
                old = new_id.pop(topic_id, None)
                if old is not None:
                    del new_name[old.name]
            for topic_id, (name, partitions) in self._open.items():
                topic = TopicState(name, topic_id, tuple(partitions))
                new_name[name] = topic
                new_id[topic_id] = topic
            by_name, by_id = new_name, new_id
        return MetadataImage(
            cluster_id=self._cluster_id,
            index=index,
            topics_by_name=by_name,
            topics_by_id=by_id,
            brokers=base.brokers if self._brokers is None else self._brokers,
            configs=base.configs if self._configs is None else self._configs,
            features=base.features if self._features is None else self._features,
            next_producer_id=self._next_producer_id,
            last_broker_epoch=self._last_broker_epoch,
            controllers=self._controllers,
            credentials=base.credentials if self._credentials is None else self._credentials,
            inter_broker_secret=self._secret,
            secret_renewal=self._renewal,
            removed_topics=removed,
            extension=self._extension,
        )
