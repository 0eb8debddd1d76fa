"""Options of clients, producers and consumers: typed, and validated on creation."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Literal, get_args

from pegel.arguments.checks import check_number, check_text
from pegel.arguments.integers import convert_fields
from pegel.errors import PegelError
from pegel.protocol.record_batch import Codec
from pegel.security.credentials import Credentials
from pegel.security.tls import Tls
from pegel.text.parsing.ack_modes import parse_acks
from pegel.text.parsing.addresses import parse_address

Acks = Literal[0, 1, -1, "all", "leader", "0", "1", "-1"]
Compression = Literal["none", "gzip", "snappy", "lz4", "zstd"]
Partitioner = Literal["murmur2", "crc32"] | Callable[[bytes, int], int]
OffsetReset = Literal["earliest", "latest", "none"]
IsolationLevel = Literal["read_uncommitted", "read_committed"]

CommitMode = Literal["batch", "manual", "none"]
AssignorName = Literal["range", "roundrobin", "sticky", "cooperative-sticky", "uniform"]
GroupProtocol = Literal["auto", "classic", "consumer"]

DEFAULT_PORT = 9092
_EXAMPLE = "host:port, such as localhost:9092"
# Matches a security protocol or a listener name, but not ``HTTP://``, which is a mistake.
_PROTOCOL = re.compile(r"^((?i:(SASL_)?(PLAINTEXT|SSL))|(?!HTTPS?:)[A-Z][A-Z0-9_-]*)://")
# The largest frame that brokers accept, minus room for the request around the records.
MAX_BATCH_BYTES = 95 * 1024 * 1024


def parse_bootstrap(text: str | Sequence[str]) -> tuple[tuple[str, int], ...]:
    """Parse ``"host:port,…"`` into pairs; the port defaults to 9092, IPv6 addresses need brackets.

    A list of addresses is accepted too, as in other clients.

    The name of a listener, as in ``PLAINTEXT://host:port``, is ignored, as in Kafka's clients.

    Raises:
        ValueError: no address, or an invalid port. TypeError: not text.
    """
    if not isinstance(text, str):
        if not isinstance(text, list | tuple) or not all(isinstance(part, str) for part in text):
            raise TypeError(f"bootstrap must be {_EXAMPLE}, or a list of these, not {text!r:.200}")
        text = ",".join(text)
    addresses = [
        parse_address(_PROTOCOL.sub("", part), DEFAULT_PORT, example=_EXAMPLE)
        for part in (p.strip() for p in text.split(","))
        if part
    ]
    if not addresses:
        raise ValueError(f"no bootstrap address; write {_EXAMPLE}")
    return tuple(addresses)


@dataclass(frozen=True, slots=True, kw_only=True)
class ClientOptions:
    """Options shared by all parts of a client; times are in seconds.

    Attributes:
        client_id: the name of this program. Brokers use it for their logs, quotas and members of
            groups: `pegel groups describe` shows it.
        request_timeout: longest wait for a response.
        connect_timeout: longest wait for a connection and its handshake.
        metadata_max_age: the cluster's metadata is refreshed when it is older than this.
        retry_backoff, retry_backoff_max: first and longest pause before a retry. The first is short
            because a partition is usually available again a fraction of a second after a failover.
        reconnect_backoff_max: longest pause before reconnecting to a broker that does not respond.
        stall: when a request is unanswered for this long, the client looks for a new leader.
        topic_grace: how long a topic may be unknown before that is an error; in an Apache Kafka
            cluster, not every broker knows a newly created topic immediately.
        auto_create_topics: ask the broker to create an unknown topic when writing to it.
        heartbeat_thread: send the heartbeats of group members from a separate thread, so that code
            that blocks the event loop does not cost the member its session. Set this to ``False``
            if nothing else runs on the loop.
        credentials: for brokers that require authentication.
        tls: TLS settings for connections; ``None``: no encryption.
        on_outage: called with the error when no broker has responded for a second, and with
            ``None`` when one does again; both are also logged. The callback runs in the event loop
            (which the synchronous client runs in a separate thread), so it must not block or call
            the client.
    """

    client_id: str = "pegel"
    request_timeout: float = 30.0
    connect_timeout: float = 10.0
    metadata_max_age: float = 300.0
    retry_backoff: float = 0.02
    retry_backoff_max: float = 1.0
    reconnect_backoff_max: float = 1.0
    stall: float = 0.25
    topic_grace: float = 2.0
    auto_create_topics: bool = False
    heartbeat_thread: bool = True
    credentials: Credentials | None = None
    tls: Tls | None = None
    on_outage: Callable[[PegelError | None], object] | None = None

    def __post_init__(self) -> None:
        convert_fields(self)
        _check_texts(self, "client_id")
        if self.credentials is not None and not isinstance(self.credentials, Credentials):
            raise TypeError(
                'credentials must be pegel.Scram512("alice", "…"), Scram256, Plain or '
                f"OAuthBearer, not {type(self.credentials).__name__}"
            )
        if self.on_outage is not None and not callable(self.on_outage):
            raise TypeError(f"on_outage must be a function of an error, not {self.on_outage!r}")
        _check_times(self, "request_timeout", most=_REQUEST_SECONDS_MAX)
        _check_times(self, "connect_timeout", "metadata_max_age", "retry_backoff")
        _check_times(self, "retry_backoff_max", "reconnect_backoff_max", "stall", "topic_grace")


# Strings in Kafka's protocol and records have an int16 length.
TEXT_MAX_BYTES = 32_767


def _check_texts(options: object, *names: str) -> None:
    """Check strings that go into many requests; an invalid string would make them all fail."""
    for name in names:
        value = getattr(options, name)
        if value is None:
            continue
        check_text(name, value)
        if (size := len(value.encode())) > TEXT_MAX_BYTES:
            raise ValueError(f"{name} must have at most {TEXT_MAX_BYTES} bytes, not {size}")


# Requests contain times as milliseconds in an int32.
_REQUEST_SECONDS_MAX = (2**31 - 1) / 1000


def _check_times(options: object, *names: str, most: float = math.inf) -> None:
    """Check that the named options are durations; raise TypeError or ValueError if not."""
    for name in names:
        check_number(name, getattr(options, name), most=most)


def _check_counts(options: object, *names: str) -> None:
    """Check that the named options are numbers that fit into a request."""
    for name in names:
        value = getattr(options, name)
        if not isinstance(value, int | float):
            raise TypeError(f"{name} must be a number, not {value!r:.200}")
        if not 0 <= value < 2**31:
            raise ValueError(f"{name} must not be negative or above {2**31 - 1}, but is {value}")


def _check_choice(options: object, name: str, *words: str) -> None:
    if (value := getattr(options, name)) not in set(words):
        raise ValueError(f"{name} must be {', '.join(words[:-1])} or {words[-1]}, not {value!r}")


def _round_down(options: object, *names: str, most: int = 2**31 - 1) -> None:
    """Convert options such as 1e7, because requests and compiled code need integers."""
    for name in names:
        if isinstance(value := getattr(options, name), float):
            object.__setattr__(options, name, int(min(value, most)))


# Lowest and highest level; the ranges of Kafka's producer (KIP-390), plus 0 for gzip (stored).
_LEVELS = {"gzip": (0, 9), "lz4": (0, 17), "zstd": (-131_072, 22)}


@dataclass(frozen=True, slots=True, kw_only=True)
class ProducerOptions:
    """Options of a producer.

    Attributes:
        acks: 0 (no acknowledgement), 1 or "leader" (written by the leader), "all" or -1 (written by
            every in-sync replica). The numbers may be given as text.
        idempotent: retries cause neither duplicates nor reordering; needs acks="all". ``None``:
            enabled if acks allows it.
        compression_level: gzip 0 to 9, lz4 0 to 17, zstd -131072 to 22; higher is smaller and
            slower. ``None``: the codec's default.
        linger_ms: how long a batch that is not full waits for more records.
        batch_bytes: a batch is full at this size; keep it below ``max.message.bytes``.
        request_bytes: maximum record bytes in one request.
        buffer_bytes: record bytes held in memory until acknowledged; when this is full, sends wait.
        delivery_timeout: seconds from the call until a record is acknowledged or has failed.
        max_in_flight: unanswered requests per broker; brokers remember the last five batches.
        partitioner: chooses the partition of a key: "murmur2" as Kafka's own producer, "crc32" as
            librdkafka (confluent-kafka) by default, or a function of the key and the number of
            partitions. All producers of a topic should use the same partitioner.
        transactional_id: write only in transactions, with this id. The id outlives the process: the
            next producer with the same id fences this one and aborts its open transaction.
        transaction_timeout: seconds after which the brokers abort an open transaction.
    """

    acks: Acks = "all"
    idempotent: bool | None = None
    compression: Compression = "none"
    compression_level: int | None = None
    linger_ms: float = 0.0
    batch_bytes: int = 512 * 1024
    request_bytes: int = 4 * 1024 * 1024
    buffer_bytes: int = 64 * 1024 * 1024
    delivery_timeout: float = 120.0
    max_in_flight: int = 5
    partitioner: Partitioner = "murmur2"
    transactional_id: str | None = None
    transaction_timeout: float = 60.0

    def __post_init__(self) -> None:
        convert_fields(self)
        if self.acks not in (0, 1, -1, "all"):
            object.__setattr__(self, "acks", parse_acks(self.acks))
        self._check_transactions()
        _check_times(self, "linger_ms", "delivery_timeout")
        _check_choice(self, "compression", "none", "gzip", "snappy", "lz4", "zstd")
        self._check_level()
        _check_counts(self, "max_in_flight", "request_bytes")
        _round_down(self, "acks", "batch_bytes", "request_bytes", "max_in_flight")
        _round_down(self, "buffer_bytes", most=2**62)
        if self.partitioner not in {"murmur2", "crc32"} and not callable(self.partitioner):
            raise ValueError(
                f"partitioner must be murmur2, crc32 or a function, not {self.partitioner!r}"
            )
        if self.idempotent and self.required_acks != -1:
            raise ValueError('an idempotent producer needs acks="all"')
        if not 1 <= self.max_in_flight <= 5 and self.is_idempotent:
            raise ValueError("an idempotent producer must have 1 to 5 requests in flight")
        if not 0 < self.batch_bytes <= MAX_BATCH_BYTES:
            raise ValueError(f"batch_bytes must be between 1 and {MAX_BATCH_BYTES}")
        if self.buffer_bytes < self.batch_bytes:
            raise ValueError("buffer_bytes must be at least batch_bytes")
        if self.delivery_timeout <= 0 or self.max_in_flight < 1:
            raise ValueError("delivery_timeout must be more than 0, and max_in_flight at least 1")

    def _check_transactions(self) -> None:
        _check_texts(self, "transactional_id")
        if self.transactional_id == "":
            raise ValueError("a transactional_id cannot be empty")
        if self.transactional_id is not None and not self.is_idempotent:
            raise ValueError('transactions need acks="all", and do not work with idempotent=False')
        if not 0.001 <= self.transaction_timeout < 2**31 / 1000:
            raise ValueError(
                "transaction_timeout must be 0.001 to 2147483 seconds, not "
                f"{self.transaction_timeout!r}"
            )

    def _check_level(self) -> None:
        level = self.compression_level
        if level is None:
            return
        low_and_high = _LEVELS.get(self.compression)
        if low_and_high is None:
            raise ValueError(f"compression {self.compression!r} has no compression_level")
        low, high = low_and_high
        if type(level) is not int or not low <= level <= high:
            raise ValueError(
                f"compression_level of {self.compression} must be {low} to {high}, not {level!r}"
            )

    @property
    def required_acks(self) -> int:
        """``acks`` as the protocol encodes it: 0, 1, or -1 for all."""
        return -1 if self.acks == "all" else int(self.acks)

    @property
    def is_idempotent(self) -> bool:
        """Whether the producer is idempotent: as configured, otherwise if acks allows it."""
        return self.required_acks == -1 if self.idempotent is None else self.idempotent

    @property
    def codec(self) -> Codec:
        """The codec that ``compression`` names."""
        return Codec[self.compression.upper()]


# Compared by identity, so that passing the same strategy explicitly selects the classic protocol.
DEFAULT_ASSIGNORS: tuple[AssignorName, ...] = ("cooperative-sticky",)
_BROKERS_ASSIGNORS: list[tuple[AssignorName, ...]] = [("uniform",), ("range",)]
_SESSION_TIMEOUT = 45.0
DEFAULT_MAX_RECORDS = 1000


@dataclass(frozen=True, slots=True, kw_only=True)
class ConsumerOptions:
    """Options of a consumer.

    Attributes:
        offset_reset: where to start without a committed offset, and where to continue if a position
            is not in the log: at the first record, at the end, or nowhere (an error). The default
            is "earliest" with a group, and "latest" without one. With "latest", new partitions are
            still read from their beginning, and a group skips only records that have been deleted.
        isolation: "read_committed" leaves out aborted transactions, and waits for open ones to end.
        max_wait: seconds for which a broker may delay a fetch response with less than
            ``min_bytes``.
        min_bytes: a fetch with at least this much data is answered immediately.
        fetch_bytes, partition_fetch_bytes: maximum size of a response, and of one partition in it;
            a larger batch is returned alone.
        prefetch_bytes: bytes fetched ahead of the reader; when this is full, fetching pauses.
        max_records: maximum number of records in a returned batch. While the reader processes a
            batch, new members of the group wait for the reader's partitions; smaller batches take
            longer in total.
        fill_batches: a read returns ``max_records`` from a backlog, however slow the reader is.
            Passing ``max_records`` to ``consumer`` sets this option.
        rack: read from an in-sync replica in this rack if there is one (KIP-392).
        group: share the topics with the other members of this group, and store offsets there.
        commit: "batch" commits each batch soon after the reader asks for the next one, and in a
            loop over records also every 5 seconds; "manual" commits only when you call
            ``commit()``; "none" stores no offsets in the group: it only assigns partitions, which
            then start according to ``offset_reset`` or a callback.
        group_protocol: "consumer" lets the brokers assign the partitions (KIP-848), "classic" lets
            the members do so. "auto" is "consumer" if the brokers and the group support it, unless
            one of ``assignors``, ``instance_id`` and ``session_timeout`` is set: these options have
            a different meaning in the "consumer" protocol.
        assignors: partition assignment strategies of the classic protocol, in order of preference;
            all members must have one in common. With group_protocol="consumer", this names the
            brokers' assignor: "uniform" or "range".
        instance_id: makes this a static member (KIP-345): after a restart within
            ``session_timeout`` it gets its partitions back without a rebalance.
        session_timeout: seconds without a heartbeat after which a member is considered dead. With
            group_protocol="consumer", brokers decide (``group.consumer.session.timeout.ms``).
        heartbeat_interval: seconds between heartbeats, whose responses also announce a rebalance.
        max_poll_interval: seconds that a reader may take to process one batch, and that a rebalance
            waits for it. A reader that takes longer loses its partitions to the other members.
        wait_for_topic: a topic that does not exist yet is no error, and is read from its first
            record once it has been created.
    """

    offset_reset: OffsetReset | None = None
    isolation: IsolationLevel = "read_committed"
    max_wait: float = 0.5
    min_bytes: int = 1
    fetch_bytes: int = 16 * 1024 * 1024
    partition_fetch_bytes: int = 1024 * 1024
    prefetch_bytes: int = 32 * 1024 * 1024
    max_records: int = DEFAULT_MAX_RECORDS
    fill_batches: bool = False
    rack: str = ""
    group: str | None = None
    commit: CommitMode = "batch"
    group_protocol: GroupProtocol = "auto"
    assignors: tuple[AssignorName, ...] = DEFAULT_ASSIGNORS
    instance_id: str | None = None
    session_timeout: float = _SESSION_TIMEOUT
    heartbeat_interval: float = 1.0
    max_poll_interval: float = 300.0
    wait_for_topic: bool = False

    def __post_init__(self) -> None:
        convert_fields(self)
        _check_texts(self, "group", "instance_id", "rack")
        _check_times(
            self, "max_wait", "session_timeout", "max_poll_interval", most=_REQUEST_SECONDS_MAX
        )
        _check_times(self, "heartbeat_interval")
        self._check_group()
        if self.offset_reset is None:
            object.__setattr__(self, "offset_reset", "earliest" if self.group else "latest")
        _check_choice(self, "offset_reset", "earliest", "latest", "none")
        _check_choice(self, "isolation", "read_uncommitted", "read_committed")
        _round_down(self, "min_bytes", "fetch_bytes", "partition_fetch_bytes", "prefetch_bytes")
        _check_counts(self, "min_bytes", "fetch_bytes")
        if min(self.fetch_bytes, self.partition_fetch_bytes, self.prefetch_bytes) <= 0:
            raise ValueError(
                "fetch_bytes, partition_fetch_bytes and prefetch_bytes must be positive"
            )
        if type(self.max_records) is not int or self.max_records < 1:
            raise ValueError(f"max_records must be 1 or more, not {self.max_records!r}")

    def _check_group(self) -> None:
        if self.group == "":
            raise ValueError("a group needs a name")
        known = get_args(AssignorName)
        if not self.assignors or any(name not in known for name in self.assignors):
            raise ValueError(
                f"assignors must be one or more of {', '.join(known)}, not {self.assignors!r}"
            )
        self._check_protocol()
        _check_choice(self, "commit", "batch", "manual", "none")
        if self.instance_id is not None and not (self.group and self.instance_id):
            raise ValueError("an instance_id cannot be empty, and needs a group")
        if not 0 < self.heartbeat_interval < self.session_timeout:
            raise ValueError("heartbeat_interval must be positive and below session_timeout")
        if self.max_poll_interval <= 0:
            raise ValueError("max_poll_interval is positive")

    def _check_protocol(self) -> None:
        known = get_args(GroupProtocol)
        if self.group_protocol not in known:
            raise ValueError(
                f"group_protocol must be one of {', '.join(known)}, not {self.group_protocol!r}"
            )
        if self.group_protocol != "consumer":
            if "uniform" in self.assignors:
                raise ValueError('the assignor "uniform" needs group_protocol="consumer"')
            return
        if self.assignors is not DEFAULT_ASSIGNORS and self.assignors not in _BROKERS_ASSIGNORS:
            raise ValueError(
                'with group_protocol="consumer", brokers assign the partitions: assignors must '
                f'be ("uniform",) or ("range",), not {self.assignors!r}'
            )
        if self.session_timeout != _SESSION_TIMEOUT:
            raise ValueError(
                'with group_protocol="consumer", the brokers\' setting '
                "group.consumer.session.timeout.ms applies: leave out session_timeout"
            )

    @property
    def needs_classic(self) -> bool:
        """Whether only the classic protocol does what these options ask for."""
        if self.group_protocol != "auto":
            return self.group_protocol == "classic"
        return (
            self.assignors is not DEFAULT_ASSIGNORS
            or self.instance_id is not None
            or self.session_timeout != _SESSION_TIMEOUT
        )

    @property
    def server_assignor(self) -> str | None:
        """The name of the broker-side assignor, or ``None`` for the brokers' default."""
        return None if self.assignors == DEFAULT_ASSIGNORS else self.assignors[0]

    @property
    def isolation_level(self) -> int:
        """``isolation`` as the protocol encodes it: 1 for "read_committed", otherwise 0."""
        return 1 if self.isolation == "read_committed" else 0
