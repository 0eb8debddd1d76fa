"""Recorded histories: what clients and brokers say to each other, told in a few words.

``Story`` makes the exchanges that the proxy would have seen, and keeps the logs as brokers would.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from uuid import UUID

from pegel.addons.queues.job import Outcome
from pegel.consumer.members.group_protocol import encode_assignment
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import share_acknowledge as sa
from pegel.protocol.messages import share_fetch as sf
from pegel.protocol.messages.delete_groups import DeleteGroupsRequest, DeleteGroupsResponse
from pegel.protocol.messages.delete_records import (
    DeleteRecordsPartitionResult,
    DeleteRecordsRequest,
    DeleteRecordsResponse,
    DeleteRecordsTopicResult,
)
from pegel.protocol.messages.delete_topics import (
    DeletableTopicResult,
    DeleteTopicsRequest,
    DeleteTopicsResponse,
)
from pegel.protocol.messages.end_txn import EndTxnRequest, EndTxnResponse
from pegel.protocol.messages.fetch import (
    FetchableTopicResponse,
    FetchPartition,
    FetchRequest,
    FetchResponse,
    FetchTopic,
    PartitionData,
)
from pegel.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from pegel.protocol.messages.join_group import JoinGroupRequest, JoinGroupResponse
from pegel.protocol.messages.leave_group import LeaveGroupRequest, LeaveGroupResponse
from pegel.protocol.messages.metadata import (
    MetadataRequest,
    MetadataRequestTopic,
    MetadataResponse,
    MetadataResponseTopic,
)
from pegel.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
    OffsetCommitResponse,
    OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
)
from pegel.protocol.messages.produce import (
    PartitionProduceData,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
    TopicProduceResponse,
)
from pegel.protocol.messages.sync_group import SyncGroupRequest, SyncGroupResponse
from pegel.protocol.messages.txn_offset_commit import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitRequestPartition,
    TxnOffsetCommitRequestTopic,
    TxnOffsetCommitResponse,
    TxnOffsetCommitResponsePartition,
    TxnOffsetCommitResponseTopic,
)
from pegel.protocol.record_batch import Record, encode_batch
from pegel.protocol.schema import Message
from pegel.testing.suite.messages.events import Exchange, Log, Place, Subject
from pegel.testing.suite.verdicts.deliveries import Deliveries
from pegel.testing.suite.verdicts.history import History
from pegel.types import TopicPartition

_PREFIX = "mine-"
_TOPIC_ID = UUID(int=1)


class Story:
    """What the clients of one test did; each step takes a second.

    A client's name may have a number behind a slash: that of its connection ("shop/2"). Else each
    name has one connection.
    """

    def __init__(self) -> None:
        self.history = History(_PREFIX, 0.0)
        self.logs: dict[Place, list[Record]] = defaultdict(list)
        self.starts: dict[Place, int] = defaultdict(int)
        self.aborted: dict[Place, set[int]] = defaultdict(set)
        self.compacted: set[str] = set()
        self.now = 0.0
        self._connections: dict[str, int] = {}

    def say(
        self, client: str, request: Message, answer: Message | None, heard: bool = True
    ) -> None:
        self.now += 1
        connection = self._connections.setdefault(client, len(self._connections) + 1)
        name = client.partition("/")[0]
        self.history.add(Exchange(self.now, name, connection, request, answer, heard))

    # -- producers

    def write(
        self,
        *values: bytes,
        client: str = "shop",
        topic: str = "orders",
        error: int = 0,
        heard: bool = True,
        there: bool = True,
        acks: int = -1,
        at: int | None = None,
        key: bytes | None = None,
        producer: int = -1,
        in_transaction: bool = False,
        transaction: str = "",
    ) -> None:
        """The time of a record is ``at``, else that of its value: a second try has it again.

        With a ``producer`` id it is idempotent.
        """
        times = [int(value) if at is None else at for value in values]
        batch = encode_batch(
            list(values),
            keys=[key] * len(values),
            timestamps=times,
            producer_id=producer,
            transactional=in_transaction,
            producer_epoch=0 if producer >= 0 else -1,
            base_sequence=0 if producer >= 0 else -1,
        )
        log = self.logs[topic, 0]
        offset = (log[-1].offset + 1 if log else 0) if there and not error else -1
        if offset >= 0:
            log += [Record(offset + i, times[i], key, value, ()) for i, value in enumerate(values)]
        data = [PartitionProduceData(index=0, records=batch)]
        request = ProduceRequest(
            acks=acks,
            topic_data=[TopicProduceData(name=_PREFIX + topic, partition_data=data)],
            transactional_id=_PREFIX + transaction if transaction else None,
        )
        said = [PartitionProduceResponse(index=0, error_code=error, base_offset=offset)]
        answered = TopicProduceResponse(name=topic, partition_responses=said)
        answer = ProduceResponse(responses=[answered]) if there or error else None
        self.say(client, request, answer if acks else None, heard)

    def want(self, topic: str = "orders", client: str = "shop") -> None:
        """As a producer does before its first record."""
        topics = [MetadataRequestTopic(name=_PREFIX + topic)]
        self.say(client, MetadataRequest(topics=topics), MetadataResponse())

    def take(self, transaction: str, client: str = "till") -> None:
        request = InitProducerIdRequest(transactional_id=_PREFIX + transaction)
        self.say(client, request, InitProducerIdResponse(producer_id=1, producer_epoch=0))

    def end(
        self, transaction: str, *, committed: bool = True, error: int = 0, client: str = "till"
    ) -> None:
        request = EndTxnRequest(transactional_id=_PREFIX + transaction, committed=committed)
        self.say(client, request, EndTxnResponse(error_code=error))

    # -- consumers

    def read(
        self,
        offset: int = 0,
        *values: bytes,
        client: str = "till",
        topic: str = "orders",
        committed_only: bool = True,
    ) -> None:
        """Ask for records from an offset; without ``values`` those of the log come."""
        found = list(values) or [r.value for r in self.logs[topic, 0] if r.offset >= offset]
        batch = encode_batch(found, timestamps=0, base_offset=offset) if found else b""
        parts = [FetchPartition(fetch_offset=offset)]
        request = FetchRequest(
            topics=[FetchTopic(topic=_PREFIX + topic, partitions=parts)],
            isolation_level=int(committed_only),
        )
        data = [PartitionData(partition_index=0, records=batch)]
        answer = FetchResponse(responses=[FetchableTopicResponse(topic=topic, partitions=data)])
        self.say(client, request, answer)

    def commit(
        self,
        offset: int,
        error: int = 0,
        *,
        client: str = "till",
        member: str = "m",
        transaction: str = "",
        topic: str = "orders",
    ) -> None:
        if transaction:
            part = TxnOffsetCommitRequestPartition(partition_index=0, committed_offset=offset)
            request: Message = TxnOffsetCommitRequest(
                group_id=_PREFIX + "billing",
                member_id=member,
                generation_id=1,
                transactional_id=_PREFIX + transaction,
                topics=[TxnOffsetCommitRequestTopic(name=_PREFIX + topic, partitions=[part])],
            )
            said = TxnOffsetCommitResponsePartition(partition_index=0, error_code=error)
            answer: Message = TxnOffsetCommitResponse(
                topics=[TxnOffsetCommitResponseTopic(name=topic, partitions=[said])]
            )
        else:
            wanted = OffsetCommitRequestPartition(partition_index=0, committed_offset=offset)
            request = OffsetCommitRequest(
                group_id=_PREFIX + "billing",
                member_id=member,
                generation_id_or_member_epoch=1 if member else -1,
                topics=[OffsetCommitRequestTopic(name=_PREFIX + topic, partitions=[wanted])],
            )
            told = OffsetCommitResponsePartition(partition_index=0, error_code=error)
            answer = OffsetCommitResponse(
                topics=[OffsetCommitResponseTopic(name=topic, partitions=[told])]
            )
        self.say(client, request, answer)

    def join(
        self,
        client: str = "till",
        member: str = "m",
        *,
        generation: int = 1,
        owns: Sequence[str] = ("orders",),
        poll_seconds: float = 300.0,
        session_seconds: float = 45.0,
    ) -> None:
        """Become a member, and be given the first partition of these topics."""
        group = _PREFIX + "billing"
        self.say(
            client,
            JoinGroupRequest(
                group_id=group,
                rebalance_timeout_ms=int(poll_seconds * 1000),
                session_timeout_ms=int(session_seconds * 1000),
            ),
            JoinGroupResponse(member_id=member, generation_id=generation),
        )
        assignment = encode_assignment(TopicPartition(topic, 0) for topic in owns)
        request = SyncGroupRequest(group_id=group, member_id=member, generation_id=generation)
        self.say(client, request, SyncGroupResponse(assignment=assignment))

    def leave(self, client: str = "till", member: str = "m") -> None:
        request = LeaveGroupRequest(group_id=_PREFIX + "billing", member_id=member)
        self.say(client, request, LeaveGroupResponse())

    # -- workers of a share group

    def get(
        self,
        first: int,
        last: int | None = None,
        *,
        deliveries: int = 1,
        client: str = "worker",
        lock_seconds: float = 30.0,
    ) -> None:
        """Take jobs from the topic "orders"."""
        self._know_topic()
        acquired = sf.AcquiredRecords(
            first_offset=first,
            last_offset=first if last is None else last,
            delivery_count=deliveries,
        )
        data = sf.PartitionData(partition_index=0, acquired_records=[acquired])
        answer = sf.ShareFetchResponse(
            acquisition_lock_timeout_ms=round(lock_seconds * 1000),
            responses=[sf.ShareFetchableTopicResponse(topic_id=_TOPIC_ID, partitions=[data])],
        )
        self.say(client, sf.ShareFetchRequest(group_id=_PREFIX + "billing"), answer)

    def settle(
        self,
        first: int,
        outcome: Outcome = Outcome.ACCEPT,
        error: int = 0,
        *,
        last: int | None = None,
        client: str = "worker",
        heard: bool = True,
    ) -> None:
        """Say what became of jobs."""
        batch = sa.AcknowledgementBatch(
            first_offset=first,
            last_offset=first if last is None else last,
            acknowledge_types=[outcome],
        )
        part = sa.AcknowledgePartition(partition_index=0, acknowledgement_batches=[batch])
        request = sa.ShareAcknowledgeRequest(
            group_id=_PREFIX + "billing",
            topics=[sa.AcknowledgeTopic(topic_id=_TOPIC_ID, partitions=[part])],
        )
        data = sa.PartitionData(partition_index=0, error_code=error)
        answer = sa.ShareAcknowledgeResponse(
            responses=[sa.ShareAcknowledgeTopicResponse(topic_id=_TOPIC_ID, partitions=[data])]
        )
        self.say(client, request, answer if heard else None, heard)

    def passed(self, start: int) -> None:
        """The brokers say that nobody gets the jobs before this offset any more."""
        self.history.share_starts = {("billing", ("orders", 0)): start}

    def delete_group(self) -> None:
        request = DeleteGroupsRequest(groups_names=[_PREFIX + "billing"])
        self.say("tool", request, DeleteGroupsResponse())

    def _know_topic(self) -> None:
        topic = MetadataResponseTopic(name="orders", topic_id=_TOPIC_ID)
        request = MetadataRequest(topics=[], allow_auto_topic_creation=False)
        self.say("worker", request, MetadataResponse(topics=[topic]))

    # -- everything else

    def delete_topic(self, topic: str = "orders") -> None:
        answer = DeleteTopicsResponse(responses=[DeletableTopicResult(name=topic)])
        self.say("shop", DeleteTopicsRequest(topic_names=[_PREFIX + topic]), answer)
        self.logs[topic, 0] = []

    def delete_records(self, before: int, topic: str = "orders") -> None:
        part = DeleteRecordsPartitionResult(partition_index=0, low_watermark=before)
        answer = DeleteRecordsResponse(
            topics=[DeleteRecordsTopicResult(name=topic, partitions=[part])]
        )
        self.say("shop", DeleteRecordsRequest(), answer)
        self.starts[topic, 0] = before

    def fault(self, text: str, about: Subject = None) -> None:
        self.now += 1
        self.history.note(self.now, text, is_fault=True, about=about)

    def rebalance(self) -> None:
        self.fault(
            f"Heartbeat fails: {ErrorCode.REBALANCE_IN_PROGRESS.name}",
            ErrorCode.REBALANCE_IN_PROGRESS,
        )

    def restart(self, text: str = "it ended; it is started again", *, killed: bool = False) -> None:
        self.now += 1
        self.history.restart(self.now, text, killed=killed)

    @property
    def deliveries(self) -> Deliveries:
        return Deliveries(
            self.history,
            {
                place: Log(
                    self.starts[place],
                    [record for record in records if record.offset >= self.starts[place]],
                    place[0] in self.compacted,
                    frozenset(self.aborted[place]),
                )
                for place, records in self.logs.items()
            },
        )
