"""Every record type of the metadata log, declared once.

A Raft entry is a msgpack array of records, applied atomically; a record is
`[type, version, fields…]`. New fields are only ever appended, with a default, so that an older node
can read a newer record.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import field
from typing import ClassVar, TypeVar
from uuid import UUID

import msgpack

from pegel.protocol.immutable import immutable
from pegel.runtime.entry_points import REINSTALL
from pegel_controller.metadata.wire import Wire


class UnknownRecordError(ValueError):
    """A record type that this release does not know: skipping it would make its state diverge."""


class MissingAddOnError(ValueError):
    """The metadata contains state of an add-on that this node does not have (`extension`)."""

    def __init__(self, what: str) -> None:
        super().__init__(
            f"{what} needs the add-on for locks and shared state, which this node does not have: "
            f"{REINSTALL}"
        )


class Record(Wire):
    """Base of all metadata records. `record_type` and `version` precede the fields."""

    __slots__ = ()
    record_type: ClassVar[int] = -1
    version: ClassVar[int] = 0


RECORD_TYPES: dict[int, type[Record]] = {}
# Reserved for the records of the add-on `locks` (`extension`).
EXTENSION_RECORD_TYPES = frozenset({60, 61, 62})
R = TypeVar("R", bound=type[Record])


def _declare(record_type: int, version: int = 0) -> Callable[[R], R]:
    def register(cls: R) -> R:
        assert record_type not in RECORD_TYPES, f"record type {record_type} declared twice"
        assert record_type not in EXTENSION_RECORD_TYPES, f"record type {record_type} is reserved"
        cls.record_type = record_type
        cls.version = version
        RECORD_TYPES[record_type] = cls
        return cls

    return register


@_declare(1)
@immutable
class ClusterIdRecord(Record):
    cluster_id: str


@_declare(2)
@immutable
class FeatureRecord(Record):
    name: str
    level: int


@_declare(3)
@immutable
class EntryTimeRecord(Record):
    """First in an entry: the wall clock of the controller that proposed it. For people only.

    `request_id` and `answer` are set if the entry results from a broker's request: the id with
    which the request may be repeated, and the packed fields of the response (`Answers`). They are
    fields of this record because older releases ignore unknown fields, whereas an unknown record
    would stop them.
    """

    at_ms: int
    request_id: bytes = b""
    answer: bytes = b""


@immutable
class Capacity(Wire):
    """How many replicas a broker can hold; -1 if it has no bound.

    `memory_bytes` is the memory from which the bound follows, or -1 if an operator has set it.
    """

    replicas_max: int = -1
    memory_bytes: int = -1


UNBOUNDED = Capacity()


@_declare(10)
@immutable
class BrokerRegisteredRecord(Record):
    """A new incarnation of a broker; it starts fenced. `boot_id` is unused.

    `host` and `port` are where other brokers connect. `listeners` has name, host and port of each
    client listener, including that one.
    """

    node_id: int
    broker_epoch: int
    incarnation: UUID
    host: str
    port: int
    rack: str | None
    boot_id: str
    log_dirs: tuple[UUID, ...] = ()
    advertised_http_port: int = -1
    encrypted: bool = False
    listeners: tuple[tuple[str, str, int], ...] = ()
    capacity: Capacity = UNBOUNDED


@_declare(11)
@immutable
class BrokerFencedRecord(Record):
    node_id: int
    broker_epoch: int
    reason: str = ""


@_declare(12)
@immutable
class BrokerUnfencedRecord(Record):
    node_id: int
    broker_epoch: int


@_declare(13)
@immutable
class BrokerShutdownRequestedRecord(Record):
    node_id: int
    broker_epoch: int


@_declare(14)
@immutable
class BrokerUnregisteredRecord(Record):
    node_id: int
    broker_epoch: int


@_declare(15)
@immutable
class BrokerOfflineDirsRecord(Record):
    """Everything that a broker can no longer read or write, until it registers again.

    `reasons`: why, for each of the replicas; "" if its whole directory failed.
    """

    node_id: int
    broker_epoch: int
    offline_log_dirs: tuple[UUID, ...]
    offline_replicas: tuple[tuple[UUID, int], ...] = ()
    reasons: tuple[str, ...] = ()


@_declare(16)
@immutable
class ControllerRegisteredRecord(Record):
    """The address of a controller that joined the running cluster (KIP-853)."""

    node_id: int
    host: str
    port: int


@_declare(17)
@immutable
class ControllerUnregisteredRecord(Record):
    """A controller that no longer votes, even if configuration files still list it."""

    node_id: int


@_declare(20)
@immutable
class TopicRecord(Record):
    name: str
    topic_id: UUID


@_declare(21)
@immutable
class PartitionRecord(Record):
    topic_id: UUID
    partition: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    leader: int
    leader_epoch: int = 0
    partition_epoch: int = 0


@_declare(22)
@immutable
class PartitionChangeRecord(Record):
    """The complete new state of a partition; its partition epoch grows by one.

    Values are absolute rather than differences, so that replay needs no logic. `reason` is the
    value of a `Reason`, for `pegel explain`.

    Empty `replicas`: the replicas, and any reassignment in progress, stay as they are. `original`
    has the replicas from before the reassignment, in case it is cancelled. `stand_ins` goes with
    `replicas` too.
    """

    topic_id: UUID
    partition: int
    isr: tuple[int, ...]
    elr: tuple[int, ...]
    last_known_elr: tuple[int, ...]
    leader: int
    leader_epoch: int
    partition_epoch: int
    leader_recovery_state: int = 0
    reason: str = ""
    replicas: tuple[int, ...] = ()
    adding: tuple[int, ...] = ()
    removing: tuple[int, ...] = ()
    original: tuple[int, ...] = ()
    detail: str = ""
    stand_ins: tuple[int, ...] = ()
    is_last_known_empty: bool = False
    async_replicas: tuple[int, ...] = ()


@_declare(23)
@immutable
class TopicRemovedRecord(Record):
    topic_id: UUID


@_declare(30)
@immutable
class ConfigRecord(Record):
    """Sets (or, with value None, removes) a config. `resource_type` as in Kafka: 2 topic, 4 broker.

    Types from 100 on are Pegel's own: 100 ACLs, 101 quotas, 102 the log's id, 103 what brokers have
    declared. These resources have an empty name, because releases that do not know them take any
    name but a topic's for a broker id.
    """

    resource_type: int
    resource_name: str
    key: str
    value: str | None = field(repr=False)  # may be a plug-in's password


@_declare(40)
@immutable
class ProducerIdsRecord(Record):
    """`next_producer_id` is the first id that has not been handed out yet."""

    node_id: int
    broker_epoch: int
    next_producer_id: int


@_declare(50)
@immutable
class ScramCredentialRecord(Record):
    """Proof that a user knows the password, without the password itself (RFC 5802).

    `mechanism` as in Kafka: 1 SCRAM-SHA-256, 2 SCRAM-SHA-512.
    """

    user: str
    mechanism: int
    iterations: int
    salt: bytes
    stored_key: bytes = field(repr=False)
    server_key: bytes = field(repr=False)


@_declare(51)
@immutable
class ScramCredentialRemovedRecord(Record):
    user: str
    mechanism: int


@immutable
class SecretRenewal(Wire):
    """Other secrets that matter while the inter-broker secret is being replaced, and afterwards.

    `other` is accepted as well as the current one, until the wall clock reaches `until_ms`. `first`
    is the cluster's first secret. Log-ins of unknown users are answered with values derived from
    it: if these changed, they would reveal which users do not exist.
    """

    other: bytes = field(default=b"", repr=False)
    until_ms: int = 0
    first: bytes = field(default=b"", repr=False)


NO_RENEWAL = SecretRenewal()


@_declare(52)
@immutable
class InterBrokerSecretRecord(Record):
    """The password with which brokers authenticate to each other, in plain text in this log."""

    secret: bytes = field(repr=False)
    renewal: SecretRenewal = NO_RENEWAL


def encode_records(records: Iterable[Record]) -> bytes:
    """One Raft entry."""
    packed = msgpack.packb([[r.record_type, r.version, *r.to_wire()] for r in records])
    assert isinstance(packed, bytes)
    return packed


def decode_records(
    data: bytes, extension_types: Mapping[int, type[Record]] | None = None
) -> list[Record]:
    """Inverse of `encode_records`. `extension_types`: the add-on's records, if this node has it.

    Raises:
        ValueError: also `UnknownRecordError` and `MissingAddOnError`.
    """
    try:
        items = msgpack.unpackb(data, strict_map_key=False)
    except (ValueError, msgpack.UnpackException) as error:
        raise ValueError(f"not a metadata entry: {error}") from None
    if type(items) is not list:
        raise ValueError("a metadata entry must be an array")
    return [_decode_record(item, extension_types or {}) for item in items]


def _decode_record(item: object, extension_types: Mapping[int, type[Record]]) -> Record:
    """One record from its `[type, version, fields…]` array. Raises `ValueError`."""
    if type(item) is not list or len(item) < 2 or type(item[0]) is not int:
        raise ValueError("a metadata record must be an array of type, version, fields")
    cls = RECORD_TYPES.get(item[0]) or extension_types.get(item[0])
    if cls is None and item[0] in EXTENSION_RECORD_TYPES:
        raise MissingAddOnError(f"metadata record type {item[0]}")
    if cls is None:
        raise UnknownRecordError(f"unknown metadata record type {item[0]}")
    return cls.from_wire(item[2:])
