"""Messages of the controller RPC: one request and one response per method. Pure.

Each is sent as a msgpack array of its fields in this order (`to_wire`, `from_wire`); new fields are
only ever appended, with a default. `error` is a Kafka error code (0 = none), `message` its text
for it.
"""

from collections.abc import Mapping
from dataclasses import field
from uuid import UUID

from pegel.protocol.immutable import immutable
from pegel_controller.metadata.history import Event
from pegel_controller.metadata.records import UNBOUNDED, Capacity
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc.change import Change
from pegel_controller.rpc.credential_messages import (
    AlterCredentialsRequest,
    AlterCredentialsResponse,
)
from pegel_controller.rpc.feature_messages import (
    UpdateFeaturesRequest,
    UpdateFeaturesResponse,
)
from pegel_controller.rpc.node_messages import (
    NO_LOAD,
    NO_PRECAUTIONS,
    AddressCheck,
    ClusterTime,
    NodesRequest,
    NodesResponse,
    Precautions,
    ProcessorLoad,
    SetAside,
)
from pegel_controller.rpc.quorum_messages import (
    AddVoterRequest,
    ChangeVoterResponse,
    RemoveVoterRequest,
)
from pegel_controller.rpc.quota_messages import AlterQuotasRequest, AlterQuotasResponse, QuotaClient
from pegel_controller.rpc.reassignment_messages import (
    AlterReassignmentsRequest,
    AlterReassignmentsResponse,
)
from pegel_controller.rpc.recovery_messages import (
    ReportLogEndsRequest,
    ReportLogEndsResponse,
    Wanted,
)
from pegel_controller.rpc.rights_messages import AlterRightsRequest, AlterRightsResponse

NO_UUID = UUID(int=0)
# Topic id, partition, leader epoch.
HandOver = tuple[UUID, int, int]
# A broker that keeps holding up writes, and the evidence in words.
SlowBroker = tuple[int, str]


@immutable
class RegisterBrokerRequest(Wire):
    """A new process of a broker asks to be registered. `boot_id` and `clean_shutdown` are unused.

    `features`: the highest levels that the broker supports, by name (KIP-584). `encrypted`: clients
    and other brokers must use TLS on `host` and `port`. `listeners`: name, host and port of each
    client listener. `known_incarnations`: the latest processes that may have registered with this
    log directory, according to the directory; empty if it does not know. `verdict`: the broker's
    `DirectoryVerdict`.
    """

    broker_id: int
    incarnation: UUID
    host: str
    port: int
    rack: str | None = None
    boot_id: str = ""
    clean_shutdown: bool = False
    cluster_id: str = ""
    log_dirs: tuple[UUID, ...] = ()
    advertised_http_port: int = -1
    features: tuple[tuple[str, int], ...] = ()
    encrypted: bool = False
    listeners: tuple[tuple[str, str, int], ...] = ()
    known_incarnations: tuple[UUID, ...] = ()
    address_check: AddressCheck = AddressCheck.NOT_NEEDED
    capacity: Capacity = UNBOUNDED
    verdict: str = ""


@immutable
class RegisterBrokerResponse(Wire):
    """`has_rival`: the registered process with this id is alive, so this is not its restart.

    `verdict`: the final `DirectoryVerdict`, if this request has replaced an earlier process.
    """

    error: int = 0
    message: str = ""
    broker_epoch: int = -1
    cluster_id: str = ""
    has_rival: bool = False
    verdict: str = ""


@immutable
class Shortfall(Wire):
    """A follower lacks so many of the `records` that leaders may have acknowledged with acks=1."""

    topic_id: UUID
    partition: int
    broker_id: int
    records: int


@immutable
class HeartbeatRequest(Wire):
    """`applied_index`: the metadata index that this broker has applied.

    `lease_remaining_ms` is for information only. `disk_full`: the broker rejects records, and a
    replica with free space should lead instead. `features`: as in the registration, which only an
    earlier controller may have received. `clock_ahead_ms` and `unreachable`: see `NodeStatus`.
    `loading`: (topic id, partition) whose standby coordinators have much left to replay, or whose
    replicas await a repair.
    `slow_brokers`: as measured in the partitions that this broker leads. `is_punctual` is unused.
    `wall_ms`: its host's clock.
    `shortfalls`: of its followers, if it asks to be fenced or to shut down. `may_wait`: its
    shutdown may be put off until each of its partitions has a complete successor.
    `capacity`: as in the registration.
    `slow_disk_ms`: the longest recent disk operation, or 0 if none has taken a quarter of
    `broker.disk.timeout.ms`.
    `replication`: the broker's own settings for the replicas and the minimum of topics.
    """

    broker_id: int
    broker_epoch: int
    applied_index: int
    wants_fence: bool = False
    wants_shutdown: bool = False
    lease_remaining_ms: int = -1
    disk_full: bool = False
    features: tuple[tuple[str, int], ...] = ()
    clock_ahead_ms: int = 0
    unreachable: tuple[int, ...] = ()
    loading: tuple[tuple[UUID, int], ...] = ()
    set_aside: SetAside | None = None
    slow_brokers: tuple[SlowBroker, ...] = ()
    is_punctual: bool = True
    wall_ms: int = -1
    precautions: Precautions = NO_PRECAUTIONS
    shortfalls: tuple[Shortfall, ...] = ()
    may_wait: bool = False
    load: ProcessorLoad = NO_LOAD
    capacity: Capacity = UNBOUNDED
    replication: tuple[tuple[str, str], ...] | None = None
    slow_disk_ms: int = 0


@immutable
class HeartbeatResponse(Wire):
    """The lease of `lease_ms` counts from when the broker SENT the heartbeat.

    `hand_over`: (topic id, partition, leader epoch) that another replica should lead. The broker
    stops accepting writes for them and confirms with `resign`. `ends_wanted`: partitions that have
    no leader in that leader epoch; the broker reports their log ends with `report_log_ends`.
    `wall_ms`: the controller's wall clock. `has_rival`: another process with this id has found that
    this broker's advertised address leads to that process.
    `slow_brokers`: the controller's verdict. `cluster_time`: None if too few are compared.
    `awaits_successors`: the shutdown was put off, because it could lose acknowledged records.
    `should_try_disk`: another broker's disk is slow, so this broker has to find out about its own.
    `should_keep_partitions`: this broker's disk is slow, but no other replica is better off.
    """

    error: int = 0
    message: str = ""
    caught_up: bool = False
    fenced: bool = True
    should_shut_down: bool = False
    lease_ms: int = 0
    hand_over: tuple[HandOver, ...] = ()
    ends_wanted: tuple[Wanted, ...] = ()
    wall_ms: int = -1
    has_rival: bool = False
    slow_brokers: tuple[SlowBroker, ...] = ()
    cluster_time: ClusterTime | None = None
    awaits_successors: bool = False
    should_try_disk: bool = False
    should_keep_partitions: bool = False


@immutable
class ResignRequest(Wire):
    """`partitions`: (topic id, partition, leader epoch) that the broker no longer leads.

    `shortfalls`: the followers that must not take over.
    """

    broker_id: int
    broker_epoch: int
    partitions: tuple[HandOver, ...]
    shortfalls: tuple[Shortfall, ...] = ()


@immutable
class ResignResponse(Wire):
    error: int = 0
    message: str = ""


@immutable
class IsrMember(Wire):
    """`broker_epoch` -1: unknown to the leader, not checked (KIP-903)."""

    broker_id: int
    broker_epoch: int = -1


@immutable
class AlterPartitionItem(Wire):
    """`detail`: what the leader knows about the cause, for people.

    `async_replicas`: the followers outside the new ISR that keep up.
    """

    topic_id: UUID
    partition: int
    leader_epoch: int
    partition_epoch: int
    new_isr: tuple[IsrMember, ...]
    leader_recovery_state: int = 0
    detail: str = ""
    async_replicas: tuple[int, ...] = ()


@immutable
class AlterPartitionRequest(Wire):
    broker_id: int
    broker_epoch: int
    partitions: tuple[AlterPartitionItem, ...]


@immutable
class AlterPartitionResult(Wire):
    topic_id: UUID
    partition: int
    error: int = 0
    leader: int = -1
    leader_epoch: int = -1
    isr: tuple[int, ...] = ()
    leader_recovery_state: int = 0
    partition_epoch: int = -1
    async_replicas: tuple[int, ...] = ()


@immutable
class AlterPartitionResponse(Wire):
    error: int = 0
    message: str = ""
    partitions: tuple[AlterPartitionResult, ...] = ()


@immutable
class CreatableTopic(Wire):
    """-1 / -1 use the defaults. `assignments`: (partition, replicas)."""

    name: str
    num_partitions: int = -1
    replication_factor: int = -1
    assignments: tuple[tuple[int, tuple[int, ...]], ...] = ()
    configs: tuple[tuple[str, str | None], ...] = ()


@immutable
class CreateTopicsRequest(Change):
    topics: tuple[CreatableTopic, ...]
    validate_only: bool = False
    timeout_ms: int = 60_000
    request_id: bytes = b""
    quota_client: QuotaClient | None = None


@immutable
class CreateTopicResult(Wire):
    """`configs`: with `validate_only`, those that the topic would get."""

    name: str
    topic_id: UUID = NO_UUID
    error: int = 0
    message: str | None = None
    num_partitions: int = -1
    replication_factor: int = -1
    configs: tuple[tuple[str, str], ...] = ()


@immutable
class CreateTopicsResponse(Wire):
    topics: tuple[CreateTopicResult, ...] = ()
    error: int = 0
    message: str = ""
    throttle_ms: int = 0


@immutable
class DeletableTopic(Wire):
    """By name, or by id when the name is None."""

    name: str | None = None
    topic_id: UUID = NO_UUID


@immutable
class DeleteTopicsRequest(Change):
    topics: tuple[DeletableTopic, ...]
    timeout_ms: int = 60_000
    request_id: bytes = b""
    quota_client: QuotaClient | None = None


@immutable
class DeleteTopicResult(Wire):
    name: str | None
    topic_id: UUID = NO_UUID
    error: int = 0
    message: str | None = None


@immutable
class DeleteTopicsResponse(Wire):
    topics: tuple[DeleteTopicResult, ...] = ()
    error: int = 0
    message: str = ""
    throttle_ms: int = 0


@immutable
class CreatePartitionsTopic(Wire):
    """`count` is the new total; `assignments` (or None) has the replicas of new partitions."""

    name: str
    count: int
    assignments: tuple[tuple[int, ...], ...] | None = None


@immutable
class CreatePartitionsRequest(Change):
    topics: tuple[CreatePartitionsTopic, ...]
    validate_only: bool = False
    timeout_ms: int = 60_000
    request_id: bytes = b""
    quota_client: QuotaClient | None = None


@immutable
class TopicResult(Wire):
    name: str
    error: int = 0
    message: str | None = None


@immutable
class CreatePartitionsResponse(Wire):
    topics: tuple[TopicResult, ...] = ()
    error: int = 0
    message: str = ""
    throttle_ms: int = 0


@immutable
class ConfigOperation(Wire):
    """`operation` as in Kafka: 0 set, 1 delete, 2 append, 3 subtract (ignored in full mode)."""

    key: str
    operation: int = 0
    value: str | None = None


@immutable
class ConfigResource(Wire):
    """`resource_type` as in Kafka: 2 topic, 4 broker (name "" = cluster default)."""

    resource_type: int
    resource_name: str
    operations: tuple[ConfigOperation, ...]


@immutable
class AlterConfigsRequest(Change):
    """`full`: the legacy AlterConfigs, which replaces all dynamic configs of the resource."""

    resources: tuple[ConfigResource, ...]
    validate_only: bool = False
    full: bool = False
    request_id: bytes = b""


@immutable
class ConfigResourceResult(Wire):
    resource_type: int
    resource_name: str
    error: int = 0
    message: str = ""


@immutable
class AlterConfigsResponse(Wire):
    resources: tuple[ConfigResourceResult, ...] = ()
    error: int = 0
    message: str = ""


@immutable
class ElectLeadersRequest(Change):
    """`election_type` 0 preferred, 1 unclean. `partitions` None: all."""

    election_type: int
    partitions: tuple[tuple[str, int], ...] | None = None
    timeout_ms: int = 60_000
    request_id: bytes = b""


@immutable
class ElectLeaderResult(Wire):
    topic: str
    partition: int
    error: int = 0
    message: str | None = None


@immutable
class ElectLeadersResponse(Wire):
    """`awaited`: (topic, partition) whose live leader was asked to hand over first."""

    partitions: tuple[ElectLeaderResult, ...] = ()
    error: int = 0
    message: str = ""
    awaited: tuple[tuple[str, int], ...] = ()


@immutable
class AllocateProducerIdsRequest(Wire):
    broker_id: int
    broker_epoch: int


@immutable
class AllocateProducerIdsResponse(Wire):
    error: int = 0
    message: str = ""
    first_producer_id: int = -1
    count: int = 0


@immutable
class UnregisterBrokerRequest(Change):
    broker_id: int
    request_id: bytes = b""


@immutable
class UnregisterBrokerResponse(Wire):
    error: int = 0
    message: str = ""


@immutable
class UpdateOfflineReplicasRequest(Wire):
    """All failed log directories and replicas (topic id, partition) of a broker.

    `reasons`: why, for each of the replicas; "" if its whole directory failed.
    """

    broker_id: int
    broker_epoch: int
    offline_log_dirs: tuple[UUID, ...] = ()
    partitions: tuple[tuple[UUID, int], ...] = ()
    reasons: tuple[str, ...] = ()


@immutable
class UpdateOfflineReplicasResponse(Wire):
    error: int = 0
    message: str = ""


@immutable
class MetadataFetchRequest(Wire):
    """Committed entries after `from_index` (exclusive); waits up to `max_wait_ms` for one.

    `applied_index`: how far the broker has applied what it fetched. `values_wait_ms` is unused.
    """

    broker_id: int
    from_index: int
    max_wait_ms: int = 10_000
    max_bytes: int = 4_194_304
    applied_index: int = -1
    values_wait_ms: int = 0


@immutable
class MetadataEntry(Wire):
    index: int
    term: int
    data: bytes = field(repr=False)


@immutable
class MetadataFetchResponse(Wire):
    """Either entries, or a snapshot (its index in `snapshot_index`) to start from."""

    error: int = 0
    message: str = ""
    entries: tuple[MetadataEntry, ...] = ()
    snapshot: bytes | None = field(default=None, repr=False)
    snapshot_index: int = -1
    commit_index: int = -1


@immutable
class EventsRequest(Wire):
    """Events after event `after`; `topic` "" and `partition` -1 for all of them.

    Waits up to `max_wait_ms` if there are none yet.
    """

    after: int = 0
    topic: str = ""
    partition: int = -1
    limit: int = 1_000
    max_wait_ms: int = 0


@immutable
class EventsResponse(Wire):
    """`last`: the event to continue from. `first`: the oldest event that is still kept."""

    error: int = 0
    message: str = ""
    events: tuple[Event, ...] = ()
    last: int = 0
    first: int = 1


@immutable
class StatusRequest(Wire):
    pass


@immutable
class VoterStatus(Wire):
    """One directory of a node. Times are milliseconds before the response; -1: never, or unknown.

    `directory` is its id; empty if unknown, or if no directory of the node has the vote.
    """

    node_id: int
    host: str = ""
    port: int = -1
    log_end_index: int = -1
    last_heard_ms: int = -1
    is_voter: bool = True
    last_caught_up_ms: int = -1
    directory: bytes = b""


@immutable
class StatusResponse(Wire):
    """Response of describe_quorum / status."""

    error: int = 0
    message: str = ""
    leader_id: int = -1
    term: int = -1
    commit_index: int = -1
    voters: tuple[VoterStatus, ...] = ()
    observers: tuple[VoterStatus, ...] = ()
    cluster_id: str = ""


Methods = Mapping[str, tuple[type[Wire], type[Wire]]]

METHODS: Methods = {
    "register_broker": (RegisterBrokerRequest, RegisterBrokerResponse),
    "heartbeat": (HeartbeatRequest, HeartbeatResponse),
    "resign": (ResignRequest, ResignResponse),
    "report_log_ends": (ReportLogEndsRequest, ReportLogEndsResponse),
    "alter_partition": (AlterPartitionRequest, AlterPartitionResponse),
    "create_topics": (CreateTopicsRequest, CreateTopicsResponse),
    "delete_topics": (DeleteTopicsRequest, DeleteTopicsResponse),
    "create_partitions": (CreatePartitionsRequest, CreatePartitionsResponse),
    "alter_configs": (AlterConfigsRequest, AlterConfigsResponse),
    "alter_credentials": (AlterCredentialsRequest, AlterCredentialsResponse),
    "alter_rights": (AlterRightsRequest, AlterRightsResponse),
    "alter_quotas": (AlterQuotasRequest, AlterQuotasResponse),
    "elect_leaders": (ElectLeadersRequest, ElectLeadersResponse),
    "alter_reassignments": (AlterReassignmentsRequest, AlterReassignmentsResponse),
    "allocate_producer_ids": (AllocateProducerIdsRequest, AllocateProducerIdsResponse),
    "unregister_broker": (UnregisterBrokerRequest, UnregisterBrokerResponse),
    "update_features": (UpdateFeaturesRequest, UpdateFeaturesResponse),
    "update_offline_replicas": (UpdateOfflineReplicasRequest, UpdateOfflineReplicasResponse),
    "metadata_fetch": (MetadataFetchRequest, MetadataFetchResponse),
    "events": (EventsRequest, EventsResponse),
    "status": (StatusRequest, StatusResponse),
    "nodes": (NodesRequest, NodesResponse),
    "add_voter": (AddVoterRequest, ChangeVoterResponse),
    "remove_voter": (RemoveVoterRequest, ChangeVoterResponse),
}
"""Method name → (request, response): the one table server and channel derive from."""

# Reserved for the methods of the add-on `locks` (`node.extension`).
EXTENSION_METHODS = frozenset(
    {
        "change_state",
        "confirm_state",
        "open_state_session",
        "close_state_session",
        "renew_state_sessions",
        "state_sessions",
    }
)
