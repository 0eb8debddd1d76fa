"""What a test's clients wrote, read and committed, as seen by the proxy. Pure.

Requests are recorded as they pass, and decoded only on demand.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any
from uuid import UUID

from pegel.consumer.members.group_protocol import GroupProtocolError, decode_assignment
from pegel.errors import to_error_code
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.alter_share_group_offsets import AlterShareGroupOffsetsRequest
from pegel.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from pegel.protocol.messages.create_topics import CreateTopicsResponse
from pegel.protocol.messages.delete_groups import DeleteGroupsRequest
from pegel.protocol.messages.delete_records import DeleteRecordsResponse
from pegel.protocol.messages.delete_share_group_offsets import DeleteShareGroupOffsetsRequest
from pegel.protocol.messages.delete_topics import DeleteTopicsResponse
from pegel.protocol.messages.end_txn import EndTxnRequest
from pegel.protocol.messages.fetch import FetchRequest, FetchResponse
from pegel.protocol.messages.find_coordinator import FindCoordinatorRequest
from pegel.protocol.messages.heartbeat import HeartbeatRequest
from pegel.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from pegel.protocol.messages.join_group import JoinGroupRequest, JoinGroupResponse
from pegel.protocol.messages.leave_group import LeaveGroupRequest
from pegel.protocol.messages.metadata import MetadataRequest, MetadataResponse
from pegel.protocol.messages.offset_commit import OffsetCommitRequest, OffsetCommitResponse
from pegel.protocol.messages.produce import ProduceRequest, ProduceResponse
from pegel.protocol.messages.share_acknowledge import ShareAcknowledgeRequest
from pegel.protocol.messages.share_fetch import ShareFetchRequest
from pegel.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from pegel.protocol.messages.sync_group import SyncGroupRequest, SyncGroupResponse
from pegel.protocol.messages.txn_offset_commit import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitResponse,
)
from pegel.protocol.schema import Buffer, Message
from pegel.testing.suite.messages import shares
from pegel.testing.suite.messages.clients import Clients
from pegel.testing.suite.messages.events import (
    Acquire,
    Assign,
    Begin,
    Commit,
    Delete,
    End,
    Event,
    Exchange,
    Fenced,
    Join,
    Leave,
    Note,
    Place,
    Read,
    Restart,
    Settle,
    Silence,
    Subject,
    Take,
    Write,
    headers_in,
)
from pegel.testing.suite.messages.responses import errors_in

# Limit for recorded record bytes; after that only offsets are recorded, and the timeline says so.
NOTED_BYTES_MAX = 64 * 1024 * 1024
_GROUP = 0  # the type of a coordinator, if not that of a transaction
# How brokers reject a producer whose transactional id another one uses by now.
_FENCED = (ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH)


@dataclass(slots=True)
class History:
    """Everything that happened in one test, in the order in which the proxy saw it.

    ``prefix`` is what the cluster's names have in front of the test's own.
    """

    prefix: str
    began: float
    began_ms: int = 0  # the same moment, as a record timestamp
    events: list[Event] = field(default_factory=list)
    # Topics that a client wanted to be created if necessary, as producers do.
    wanted: set[str] = field(default_factory=set)
    asked_for: set[str] = field(default_factory=set)  # those that clients asked for
    groups: set[str] = field(default_factory=set)  # those that clients have named in any request
    queues: set[str] = field(default_factory=set)  # those of them that are share groups
    moved: set[str] = field(default_factory=set)  # groups that the code has moved or deleted
    # What groups had committed before.
    committed: Mapping[tuple[str, Place], int] = field(default_factory=dict)
    # Where share groups are, by group and partition, when somebody has asked the brokers.
    share_starts: Mapping[tuple[str, Place], int] = field(default_factory=dict)
    origins: Mapping[Place, int] = field(default_factory=dict)  # where the test's records begin
    is_filled: bool = False  # the test itself has written records
    is_cut_short: bool = False
    # A client may be trying the ports of an earlier test.
    may_have_stranded: bool = False
    _topics: dict[UUID, str] = field(default_factory=dict)
    _noted_bytes: int = 0
    # The last request of each connection: a fetch session does not repeat what is unchanged.
    _asked: dict[tuple[int, Place], int] = field(default_factory=dict)
    # The offset after the last record that each connection was sent.
    _read_to: dict[tuple[int, Place], int] = field(default_factory=dict)
    # When each client was last heard of; the group of each member, and its session timeout.
    _heard: dict[str, float] = field(default_factory=dict)
    _sessions: dict[str, tuple[str, float]] = field(default_factory=dict)

    def anew(
        self, prefix: str, topics: Iterable[str], committed: Mapping[tuple[str, Place], int]
    ) -> History:
        """The history of the same test from a moment on, with this as the initial state."""
        return History(prefix, self.began, self.began_ms, wanted=set(topics), committed=committed)

    def take_over(self, clients: Clients) -> None:
        """Learn what kept clients will not say again."""
        self._topics |= clients.topic_names
        self.groups.update(*(peer.groups for peer in clients.peers))
        workers = [m for m in clients.members if m.joins_with == ShareGroupHeartbeatRequest.api_key]
        self.queues.update(worker.group for worker in workers)

    def note(self, at: float, text: str, *, is_fault: bool = False, about: Subject = None) -> None:
        self.events.append(Note(at, text, is_fault, about=about))

    @property
    def current(self) -> list[Event]:
        """Events, without those of topics that the tested code has deleted since."""
        gone: set[str] = set()
        found: list[Event] = []
        for event in reversed(self.events):
            if isinstance(event, Delete) and event.partition is None:
                gone.add(event.topic)
            elif (
                not isinstance(event, Write | Read | Begin | Commit | Acquire | Settle)
                or event.place[0] not in gone
            ):
                found.append(event)
        return found[::-1]

    def restart(self, at: float, text: str, *, killed: bool = False) -> None:
        self._sessions.clear()
        self.events.append(Restart(at, text, killed=killed))

    def add(self, one: Exchange) -> None:
        request, answer = one.request, one.answer
        self._listen(one)
        self._add_fenced(one)
        self._add_groups(request)
        if isinstance(request, ProduceRequest):
            self._add_writes(one, request, answer)
        elif isinstance(request, FetchRequest) and isinstance(answer, FetchResponse):
            self._add_reads(one, request, answer)
        elif isinstance(request, OffsetCommitRequest | TxnOffsetCommitRequest):
            self._add_commits(one, request, answer)
        elif isinstance(request, ShareFetchRequest | ShareAcknowledgeRequest):
            group = self._own(request.group_id)
            self.events += shares.told(one, group, lambda topic_id: self._topic("", topic_id))
        elif isinstance(request, AlterShareGroupOffsetsRequest | DeleteShareGroupOffsetsRequest):
            self.moved.add(self._own(request.group_id))
        elif isinstance(request, DeleteGroupsRequest):
            self.moved |= set(map(self._own, request.groups_names))
        elif isinstance(request, MetadataRequest) and isinstance(answer, MetadataResponse):
            self._topics |= {t.topic_id: t.name or "" for t in answer.topics}
            if request.allow_auto_topic_creation:
                self.asked_for |= {self._own(t.name) for t in request.topics or () if t.name}
                self.wanted |= self.asked_for
        elif isinstance(answer, CreateTopicsResponse):
            self._topics |= {t.topic_id: t.name for t in answer.topics}
        elif isinstance(answer, DeleteTopicsResponse | DeleteRecordsResponse):
            self._add_deletions(one, answer)
        elif isinstance(request, EndTxnRequest):
            code = getattr(answer, "error_code", ErrorCode.NETWORK_EXCEPTION)
            name = self._own(request.transactional_id)
            error = to_error_code(code) if code else None
            self.events.append(End(one.at, one.client, name, request.committed, error))
        elif isinstance(request, InitProducerIdRequest):
            if (
                request.transactional_id
                and isinstance(answer, InitProducerIdResponse)
                and not answer.error_code
            ):
                name = self._own(request.transactional_id)
                is_new = one.heard and request.producer_id < 0
                self.events.append(Take(one.at, one.client, name, is_new))
        else:
            self._add_membership(one, request, answer)

    def _listen(self, one: Exchange) -> None:
        """Notice a member that was silent for longer than its group allows."""
        group, limit = self._sessions.get(one.client, ("", 0.0))
        silent = one.at - self._heard.get(one.client, one.at)
        if group and silent > limit:
            self.events.append(Silence(one.at, group, one.client, silent, limit))
        self._heard[one.client] = one.at

    def _add_groups(self, request: Message) -> None:
        """A client that has a group asks for its coordinator first."""
        if isinstance(request, FindCoordinatorRequest):
            if request.key_type == _GROUP:
                self.groups |= {self._own(key) for key in request.coordinator_keys or [request.key]}
        elif group := getattr(request, "group_id", ""):
            self.groups.add(self._own(group))

    def _add_fenced(self, one: Exchange) -> None:
        request, answer = one.request, one.answer
        name = getattr(request, "transactional_id", "") or getattr(
            request, "v3_and_below_transactional_id", ""
        )
        if name and answer is not None:
            codes = set(errors_in(answer))
            self.events += [
                Fenced(one.at, one.client, self._own(name), fenced)
                for fenced in _FENCED
                if fenced in codes
            ]

    def _add_membership(self, one: Exchange, request: Message, answer: Message | None) -> None:
        if isinstance(request, JoinGroupRequest) and isinstance(answer, JoinGroupResponse):
            if not answer.error_code:
                interval = max(request.rebalance_timeout_ms, 0) / 1000
                group = self._own(request.group_id)
                self._sessions[one.client] = group, request.session_timeout_ms / 1000
                self.events.append(
                    Join(
                        at=one.at,
                        group=group,
                        client=one.client,
                        connection=one.connection,
                        member=answer.member_id,
                        generation=answer.generation_id,
                        poll_interval=interval,
                    )
                )
        elif isinstance(request, SyncGroupRequest) and isinstance(answer, SyncGroupResponse):
            try:
                places = frozenset((t, p) for t, p in decode_assignment(answer.assignment))
            except GroupProtocolError:
                return  # a different kind of group
            if not answer.error_code:
                group = self._own(request.group_id)
                self.events.append(Assign(one.at, group, request.member_id, places))
        elif isinstance(request, LeaveGroupRequest):
            self._sessions.pop(one.client, None)
            members = frozenset([request.member_id, *(m.member_id for m in request.members)])
            group = self._own(request.group_id)
            self.events.append(Leave(one.at, group, one.client, one.connection, members - {""}))
        elif isinstance(request, HeartbeatRequest):
            self._add_group_error(one, request.group_id, getattr(answer, "error_code", 0))
        elif isinstance(request, ConsumerGroupHeartbeatRequest | ShareGroupHeartbeatRequest):
            self._add_heartbeat(one, request, answer)

    def _add_group_error(self, one: Exchange, group: str, code: int) -> None:
        """The response to a heartbeat, if it has an error."""
        if code:
            told = f"{one.client} was told {to_error_code(code).name}"
            self.note(one.at, f"{self._own(group)}: {told}", about=to_error_code(code))

    def _add_heartbeat(self, one: Exchange, request: Any, answer: Any) -> None:
        """With these, members of the newer protocols join, learn their partitions, and leave."""
        group = self._own(request.group_id)
        if is_worker := isinstance(request, ShareGroupHeartbeatRequest):
            self.queues.add(group)
        if request.member_epoch < 0:
            gone = frozenset([request.member_id])
            self.events.append(Leave(one.at, group, one.client, one.connection, gone))
            return
        if answer is None or answer.error_code:
            self._add_group_error(one, request.group_id, getattr(answer, "error_code", 0))
            return
        member = answer.member_id or request.member_id
        if request.member_epoch == 0 and not is_worker:
            interval = max(request.rebalance_timeout_ms, 0) / 1000
            # Members have epochs of their own: there is no generation that all of them begin.
            joined = Join(
                at=one.at,
                group=group,
                client=one.client,
                connection=one.connection,
                member=member,
                generation=0,
                poll_interval=interval,
            )
            self.events.append(joined)
        if answer.assignment is not None:  # Otherwise it is the same as before.
            places = frozenset(
                (self._topic("", topic.topic_id), partition)
                for topic in answer.assignment.topic_partitions
                for partition in topic.partitions
            )
            self.events.append(Assign(one.at, group, member, places))

    def _add_deletions(
        self, one: Exchange, answer: DeleteTopicsResponse | DeleteRecordsResponse
    ) -> None:
        if isinstance(answer, DeleteTopicsResponse):
            self.events += [
                Delete(one.at, self._topic(t.name, t.topic_id))
                for t in answer.responses
                if not t.error_code
            ]
            return
        self.events += [
            Delete(one.at, topic.name, p.partition_index, p.low_watermark)
            for topic in answer.topics
            for p in topic.partitions
            if not p.error_code
        ]

    def _own(self, name: str | None) -> str:
        return (name or "").removeprefix(self.prefix)

    def _topic(self, name: str | None, topic_id: UUID) -> str:
        return self._own(name) or self._topics.get(topic_id, str(topic_id))

    def name_of(self, topic: str) -> str:
        """Its name, if ``topic`` is the id of one that no client had asked about yet."""
        return next((name for key, name in self._topics.items() if str(key) == topic), topic)

    def _keep(self, records: Buffer) -> bool:
        self._noted_bytes += len(records)
        self.is_cut_short |= self._noted_bytes > NOTED_BYTES_MAX
        return not self.is_cut_short

    def _add_writes(self, one: Exchange, request: ProduceRequest, answer: Message | None) -> None:
        said: dict[Place, tuple[int, int]] = {}
        if isinstance(answer, ProduceResponse):
            for answered in answer.responses:
                for found in answered.partition_responses:
                    place = (self._topic(answered.name, answered.topic_id), found.index)
                    said[place] = found.error_code, found.base_offset
        for topic in request.topic_data:
            for part in topic.partition_data:
                records = part.records
                if not isinstance(records, Buffer) or not self._keep(records):
                    continue  # do not blame anybody for what was not recorded
                place = (self._topic(topic.name, topic.topic_id), part.index)
                code, offset = said.get(place, (None, -1))
                error = to_error_code(code) if code else None
                self.events.append(
                    Write(
                        at=one.at,
                        client=one.client,
                        place=place,
                        batch=records,
                        acks=request.acks,
                        offset=offset if code == 0 and offset >= 0 else None,
                        error=error,
                        heard=one.heard,
                        connection=one.connection,
                    )
                )

    def _add_reads(self, one: Exchange, request: FetchRequest, answer: FetchResponse) -> None:
        for topic in request.topics:
            for part in topic.partitions:
                place = (self._topic(topic.topic, topic.topic_id), part.partition)
                asked = self._asked.get((one.connection, place))
                if part.fetch_offset > self._read_to.get((one.connection, place), 0) and (
                    asked != part.fetch_offset
                ):
                    self.events.append(Begin(one.at, one.client, place, part.fetch_offset))
                self._asked[one.connection, place] = part.fetch_offset
        for answered in answer.responses:
            for found in answered.partitions:
                records = found.records
                if not isinstance(records, Buffer) or not len(records):
                    continue
                place = (self._topic(answered.topic, answered.topic_id), found.partition_index)
                offset = self._asked.get((one.connection, place), 0)
                end = max((header.next_offset for header in headers_in(records)), default=offset)
                self._read_to[one.connection, place] = end
                kept = records if self._keep(records) else b""
                read = Read(
                    at=one.at,
                    client=one.client,
                    place=place,
                    batches=kept,
                    offset=offset,
                    end=end,
                    committed_only=request.isolation_level == 1,
                )
                self.events.append(read)

    def _add_commits(
        self,
        one: Exchange,
        request: OffsetCommitRequest | TxnOffsetCommitRequest,
        answer: Message | None,
    ) -> None:
        codes: dict[Place, int] = {}
        if isinstance(answer, OffsetCommitResponse | TxnOffsetCommitResponse):
            codes = {
                (t.name, p.partition_index): p.error_code
                for t in answer.topics
                for p in t.partitions
            }
        if isinstance(request, TxnOffsetCommitRequest):
            generation, transaction = request.generation_id, self._own(request.transactional_id)
        else:
            generation, transaction = request.generation_id_or_member_epoch, ""
        for topic in request.topics:
            for part in topic.partitions:
                place = (self._own(topic.name), part.partition_index)
                code = codes.get(place, ErrorCode.NETWORK_EXCEPTION)
                error = to_error_code(code) if code else None
                self.events.append(
                    Commit(
                        at=one.at,
                        group=self._own(request.group_id),
                        place=place,
                        offset=part.committed_offset,
                        error=error,
                        client=one.client,
                        member=request.member_id,
                        generation=generation,
                        transaction=transaction,
                    )
                )
