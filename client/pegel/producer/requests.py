"""Produce requests and responses as plain data, and what each error code means for a batch."""

from __future__ import annotations

import asyncio
from enum import Enum
from math import inf
from typing import Final

from pegel.cluster.metadata_cache import ClusterView, Topic
from pegel.cluster.network.connection import Connection
from pegel.cluster.network.pool import Endpoint
from pegel.config import ProducerOptions
from pegel.errors import (
    DeliveryTimeoutError,
    PegelError,
    UnsupportedVersionError,
    broker_error,
)
from pegel.producer.accumulator import PartitionQueue
from pegel.producer.batch import ProducerBatch
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.produce import (
    PartitionProduceData,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
)
from pegel.protocol.record_batch import Codec
from pegel.protocol.schema import NULL_UUID
from pegel.protocol.templates import ProduceTemplate
from pegel.text.plurals import counted, span

# The batches of one request, which has at most one from each queue.
Batches = dict[PartitionQueue, ProducerBatch]

_TOPIC_IDS_FROM: Final = 13
# Kafka before 2.1 does not know the codec (KIP-110): it would store records that none of its
# consumers can read.
_ZSTD_FROM: Final = 7
# A broker throttles a client by responding at once and asking for a pause; in older versions it
# delays the response itself (KIP-219).
THROTTLED_FROM: Final = 6
# The broker's own time-out for replicas expires before the client gives up on the response.
_BROKER_SHARE: Final = 0.8


class BatchAction(Enum):
    """What to do with a batch after the broker's response."""

    DONE = "acknowledged"
    RETRY = "send it again"
    MOVED = "send it again, to the new leader"
    OUT_OF_ORDER = "a retry if an earlier batch is to blame, else a new epoch"
    NEW_EPOCH = "the broker lost or replaced this producer's state"
    TOO_LARGE = "split it"
    INVALID = "split it until the invalid record fails only its own sender's records"
    FAILED = "give up"


_ACTIONS = {
    ErrorCode.NONE: BatchAction.DONE,
    # An earlier attempt was written, so long ago that the broker no longer knows the offset.
    ErrorCode.DUPLICATE_SEQUENCE_NUMBER: BatchAction.DONE,
    ErrorCode.NOT_LEADER_OR_FOLLOWER: BatchAction.MOVED,
    ErrorCode.FENCED_LEADER_EPOCH: BatchAction.MOVED,
    ErrorCode.LEADER_NOT_AVAILABLE: BatchAction.MOVED,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION: BatchAction.MOVED,
    ErrorCode.UNKNOWN_TOPIC_ID: BatchAction.MOVED,
    ErrorCode.INCONSISTENT_TOPIC_ID: BatchAction.MOVED,
    ErrorCode.KAFKA_STORAGE_ERROR: BatchAction.MOVED,
    ErrorCode.NETWORK_EXCEPTION: BatchAction.MOVED,
    ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER: BatchAction.OUT_OF_ORDER,
    ErrorCode.UNKNOWN_PRODUCER_ID: BatchAction.NEW_EPOCH,
    ErrorCode.INVALID_PRODUCER_EPOCH: BatchAction.NEW_EPOCH,
    ErrorCode.MESSAGE_TOO_LARGE: BatchAction.TOO_LARGE,
    ErrorCode.RECORD_LIST_TOO_LARGE: BatchAction.TOO_LARGE,
    ErrorCode.INVALID_RECORD: BatchAction.INVALID,
    ErrorCode.INVALID_TIMESTAMP: BatchAction.INVALID,
}


# Brokers return these errors only before they append a batch. Others, such as
# NOT_LEADER_OR_FOLLOWER, may also end the wait for the replicas.
BEFORE_APPEND: Final = frozenset(
    {
        ErrorCode.NOT_ENOUGH_REPLICAS,
        ErrorCode.CORRUPT_MESSAGE,
        ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
        ErrorCode.MESSAGE_TOO_LARGE,
        ErrorCode.RECORD_LIST_TOO_LARGE,
        ErrorCode.INVALID_RECORD,
        ErrorCode.INVALID_TIMESTAMP,
        ErrorCode.INVALID_TOPIC_EXCEPTION,
        ErrorCode.INVALID_REQUIRED_ACKS,
        ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
        ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT,
        ErrorCode.TOPIC_AUTHORIZATION_FAILED,
        ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
        ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        ErrorCode.UNKNOWN_PRODUCER_ID,
        ErrorCode.INVALID_PRODUCER_EPOCH,
        ErrorCode.INVALID_TXN_STATE,
    }
)


def action_for(code: ErrorCode, *, idempotent: bool) -> BatchAction:
    """What ``code`` means for a batch."""
    found = _ACTIONS.get(code)
    if found is None:
        return BatchAction.RETRY if code.retriable else BatchAction.FAILED
    if not idempotent and found in {BatchAction.OUT_OF_ORDER, BatchAction.NEW_EPOCH}:
        return BatchAction.FAILED
    return found


def refusal(
    batch: ProducerBatch, answer: PartitionProduceResponse, options: ProducerOptions
) -> PegelError:
    """The error for a batch that the broker has answered with an error code."""
    name = batch.topic
    if answer.error_code == ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
        name = options.transactional_id or ""
    where = f"{batch.topic}-{batch.partition}"
    return broker_error(answer.error_code, where, answer.error_message, needs="write", name=name)


def expired(
    batch: ProducerBatch, options: ProducerOptions, reason: PegelError | str | None
) -> DeliveryTimeoutError:
    """The error for a batch past its deadline; ``reason``: what it was waiting for."""
    may = "may have been written" if batch.unrefused else "was not written"
    why = f"; last error: {reason}" if isinstance(reason, PegelError) else f": {reason}"
    return DeliveryTimeoutError(
        f"{batch.topic}-{batch.partition}: no acknowledgement in {span(options.delivery_timeout)}"
        f"{why if reason else ''}; the record {may}"
    )


def encode_all(
    batches: Batches,
    codec: Codec,
    level: int | None,
    *,
    transactional: bool,
) -> dict[PartitionQueue, PegelError]:
    """Compress and encode batches; returns the errors of those that cannot be encoded.

    None are expected, since ``pegel.producer.checks`` rejects invalid records. If it misses one,
    only that batch fails, not the partition or the producer.
    """
    failed: dict[PartitionQueue, PegelError] = {}
    for queue, batch in batches.items():
        try:
            batch.encode(codec, level, transactional=transactional)
            batch.unrefused += 1
        except Exception as error:
            failed[queue] = PegelError(
                f"{batch.topic}-{batch.partition}: cannot encode {counted(len(batch), 'record')}: "
                f"{type(error).__name__}: {error}",
                retriable=False,
            )
    return failed


class BrokerState:
    """The unanswered requests to one broker, and whether it may get more."""

    __slots__ = (
        "connecting",
        "connecting_since",
        "endpoint",
        "in_flight",
        "last_write",
        "not_before",
    )

    def __init__(self, endpoint: Endpoint) -> None:
        self.endpoint = endpoint
        self.in_flight: list[InFlight] = []
        self.connecting: asyncio.Task[None] | None = None
        self.connecting_since = 0.0
        # With acks=0: the connection and the ``end`` of the latest request.
        self.last_write: tuple[Connection, int] | None = None
        self.not_before = 0.0  # end of the pause that a broker asked for because of a quota

    def pause(self, now: float, until: float) -> None:
        """This client exceeds its quota: the broker will not read from it before ``until``.

        Requests already sent are answered later by the same amount.
        """
        self.not_before = until
        for sent in self.in_flight:
            sent.deadline += until - now

    @property
    def is_free(self) -> bool:
        """Whether no task is preparing the connection; other code may have cancelled one."""
        return self.connecting is None or self.connecting.cancelled()

    @property
    def silent_since(self) -> float:
        """Since when a response or a connection has been outstanding; ``inf``: none is."""
        if self.in_flight:
            return max(self.in_flight[0].sent_at, self.not_before)
        return inf if self.connecting is None else self.connecting_since

    def keeps_what_others_lead(self, view: ClusterView) -> bool:
        """Whether it has an unanswered batch for a partition that has a new leader by now."""
        for sent in self.in_flight:
            for queue in sent.batches:
                known = view.partition(queue.topic, queue.partition)
                if known is None or known.leader in {-1, self.endpoint.node_id}:
                    continue
                if known.leader_epoch > queue.tried_epoch or known.leader_epoch < 0:
                    return True
        return False


class InFlight:
    """A produce request that has been sent."""

    __slots__ = (
        "batches",
        "broker",
        "connection",
        "deadline",
        "done",
        "end",
        "names",
        "sent_at",
        "version",
    )

    def __init__(
        self,
        broker: BrokerState,
        connection: Connection,
        batches: Batches,
        sent_at: float,
        deadline: float,
    ) -> None:
        self.broker, self.connection = broker, connection
        self.batches = batches
        self.names: dict[int, str] = {}  # of the topics, by id
        self.sent_at, self.deadline = sent_at, deadline
        self.done = False
        self.version = 0
        self.end = 0  # with acks=0: the connection's ``written_bytes`` after this request

    def build(
        self,
        view: ClusterView,
        *,
        acks: int,
        timeout: float,
        codec: Codec,
        transactional_id: str | None = None,
        newest: int | None = None,
    ) -> ProduceRequest:
        """The request for encoded batches; also sets its ``version``.

        Args:
            timeout: seconds that the client waits for the response.
            newest: the highest version allowed.

        Raises:
            UnsupportedVersionError: the broker does not support Produce, or not with this codec.
        """
        topics: dict[str, TopicProduceData] = {}
        for batch in self.batches.values():
            if batch.topic not in topics:
                known = view.topics.get(batch.topic)
                topic_id = NULL_UUID if known is None else known.topic_id
                topics[batch.topic] = TopicProduceData(name=batch.topic, topic_id=topic_id)
                self.names[topic_id.int] = batch.topic
            data = PartitionProduceData(index=batch.partition, records=batch.encoded)
            topics[batch.topic].partition_data.append(data)
        if NULL_UUID.int in self.names:
            newest = min(newest or _TOPIC_IDS_FROM, _TOPIC_IDS_FROM - 1)
        self.version = self.connection.version_for(ProduceRequest.api_key, newest)
        if self.version < _ZSTD_FROM and codec is Codec.ZSTD:
            raise UnsupportedVersionError(
                f"{self.broker.endpoint} is too old for records compressed with zstd: use lz4, "
                "snappy, gzip or none"
            )
        return ProduceRequest(
            transactional_id=transactional_id,
            acks=acks,
            timeout_ms=int(timeout * _BROKER_SHARE * 1000),
            topic_data=list(topics.values()),
        )

    def note_epochs(self, view: ClusterView) -> None:
        """Remember which leaders were tried, so that a new leader can be recognized."""
        for queue in self.batches:
            leader = view.partition(queue.topic, queue.partition)
            queue.tried_epoch = -1 if leader is None else leader.leader_epoch

    def answers(self, response: ProduceResponse) -> dict[tuple[str, int], PartitionProduceResponse]:
        """Return the response's partitions by topic name and partition number."""
        return {
            (topic.name or self.names.get(topic.topic_id.int, ""), answer.index): answer
            for topic in response.responses
            for answer in topic.partition_responses
        }


class Route:
    """Where a partition's single batch goes, for as long as ``topic`` is the topic's metadata."""

    __slots__ = ("broker", "connection", "names", "template", "topic")

    def __init__(self, template: ProduceTemplate, example: InFlight, topic: Topic) -> None:
        self.template, self.topic = template, topic
        self.broker, self.connection, self.names = example.broker, example.connection, example.names
