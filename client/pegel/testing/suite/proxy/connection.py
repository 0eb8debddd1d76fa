"""One connection through the proxy: translates each message, and applies the planned faults."""

from __future__ import annotations

import asyncio
import contextlib
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple, Protocol, cast

from pegel.errors import PegelError
from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.codec import (
    RequestHeader,
    decode_request,
    decode_response,
    encode_request,
    encode_response,
    read_correlation_id,
    read_request_header,
)
from pegel.protocol.error_responses import refusal
from pegel.protocol.errors import ErrorCode, ProtocolError
from pegel.protocol.framing import FrameProtocol
from pegel.protocol.messages import RESPONSES
from pegel.protocol.messages.alter_user_scram_credentials import (
    AlterUserScramCredentialsRequest,
    AlterUserScramCredentialsResponse,
)
from pegel.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pegel.protocol.messages.fetch import FetchResponse
from pegel.protocol.messages.metadata import MetadataResponse
from pegel.protocol.messages.produce import ProduceRequest
from pegel.protocol.messages.share_fetch import ShareFetchResponse
from pegel.protocol.messages.txn_offset_commit import TxnOffsetCommitRequest
from pegel.protocol.schema import Message
from pegel.testing.suite import real_time
from pegel.testing.suite.control import Request
from pegel.testing.suite.messages.clients import Member, Peer, is_join
from pegel.testing.suite.messages.events import Exchange
from pegel.testing.suite.messages.names import RefusedError
from pegel.testing.suite.messages.origins import Origins, for_client, to_brokers
from pegel.testing.suite.messages.plan import RequestAction, RequestInTransit, Rule
from pegel.testing.suite.messages.responses import is_question, spoil
from pegel.testing.suite.messages.shares import given_back, refuse_late
from pegel.testing.suite.proxy.frame_pipe import FramePipe
from pegel.testing.suite.proxy.logins import Login
from pegel.testing.suite.proxy.proxy import Address, Proxy
from pegel.testing.suite.proxy.rejoins import SOFTWARE, Rejoins

_REFUSAL_SECONDS = 0.1  # Some clients would try again without a pause.
# A producer sends these on its way to a write.
_OF_PRODUCERS = {ApiKey.API_VERSIONS, ApiKey.METADATA, ApiKey.INIT_PRODUCER_ID, ApiKey.PRODUCE}


class LastingPorts(Protocol):
    """Ports whose connections move from one proxy to the next; ``proxy`` is the current one."""

    proxy: Proxy

    def listener_address(self, port_set: int | None, host: str, port: int) -> Address: ...


class _Incoming(NamedTuple):
    """A request on its way to the broker; ``frame`` keeps the client's own names and offsets."""

    header: RequestHeader
    request: Message
    frame: memoryview
    member: Member | None


@dataclass(slots=True)
class _Pending:
    """An unanswered request, in the order of its connection."""

    header: RequestHeader
    request: Message | None  # None: forwarded without being decoded
    rule: Rule | None
    message: Message | None = None  # the response
    answer: Sequence[Any] | None = None  # the same, encoded
    not_before: float = 0.0
    member: Member | None = None  # its sender


class Connection(FrameProtocol):
    """A connection of the tested code, to the first of ``brokers`` that is up."""

    def __init__(
        self,
        proxy: Proxy,
        brokers: Sequence[Address],
        lasting: LastingPorts | None = None,
        port_set: int | None = None,
    ) -> None:
        super().__init__()
        self.peer = Peer(is_lasting=lasting is not None, port_set=port_set)
        self._proxy = proxy
        self._lasting = lasting
        self._brokers = sorted(brokers, key=lambda to: proxy.listener_for(to).link.cut)
        self._listener = proxy.listener_for(self._brokers[0])
        self._produced_at = real_time.monotonic()
        self._broker: _Broker | None = None
        self._asked: deque[_Pending] = deque()  # requests sent to the broker, in order
        self._pending: deque[_Pending] = deque()  # responses due to the client, in order
        self.requests: FramePipe
        self.answers: FramePipe
        self._number = 0
        self._rejoins: Rejoins | None = None  # if this client needs it
        self._login = Login(proxy.users)

    # -- the connection itself

    def _origins(self, peer: Peer) -> Origins:
        keeper = self._proxy.keeper
        return self._proxy.origins if keeper is None else keeper.origins_of(peer)

    def is_writing(self) -> bool:
        return any(one.header.api_key == ApiKey.PRODUCE for one in self._asked)

    def has_produced_since(self, moment: float) -> bool:
        """Whether the client has done something since then that may lead to a write."""
        is_waiting = any(one.header.api_key in _OF_PRODUCERS for one in self._pending)
        return is_waiting or self._produced_at > moment

    def on_connected(self) -> None:
        self.requests = FramePipe(self._listener.link, self, self._on_request)
        self.move_to(self._proxy if self._lasting is None else self._lasting.proxy)
        self.pause_reading()
        self._reaching = asyncio.ensure_future(self._reach())

    def move_to(self, proxy: Proxy) -> None:
        """Follow this proxy's faults and users from now on, and report to its test."""
        self._proxy.left(self)
        if proxy is not self._proxy:
            self._login = Login(proxy.users)
        self.end_delays()
        self._proxy, self._listener = proxy, proxy.listener_for(self._listener.to)
        proxy.connections += 1
        self._number = proxy.connections
        proxy.joined(self)
        self.requests.relink(self._listener.link)
        if self._broker is not None:
            self.answers.relink(self._listener.link)

    def end_delays(self) -> None:
        """Spare the unanswered requests the faults that were planned for them."""
        for pending in self._pending:
            pending.rule, pending.not_before = None, 0.0
        self._flush_responses()

    async def _reach(self) -> None:
        for to in self._brokers:
            try:
                _, broker = await self._loop.create_connection(lambda: _Broker(self), *to)
                break
            except OSError as error:
                if isinstance(error, ConnectionRefusedError):
                    self._proxy.refused(self._proxy.listener_for(to))
        else:
            self.abort()
            self.end()
            return
        if self.transport is None:  # closed in the meantime
            broker.abort()
            return
        self._broker, self._listener = broker, self._proxy.listener_for(to)
        self.requests.relink(self._listener.link)
        self.answers = FramePipe(self._listener.link, broker, self._on_answer)
        self.resume_reading()

    def on_disconnected(self, exc: Exception | None) -> None:
        self.end(by_client=True)

    def on_broker_gone(self) -> None:
        if self.transport is None:
            return
        if not self._listener.closed:
            self._proxy.do(self._proxy.look(self._listener))
        if not self._listener.link.cut:  # otherwise neither side may be notified
            self.end()

    def end(self, *, by_client: bool = False) -> None:
        """Close both ends. Safe to call twice."""
        self._reaching.cancel()
        if self.peer.is_connected:
            self._proxy.clients.on_closed(self.peer, by_client=by_client)
        while self._pending:
            self._tell(self._pending.popleft(), heard=False)
        self._proxy.left(self)
        self.requests.close()
        self.close()
        if self._broker is not None:
            self.answers.close()
            self._broker.close()

    def _end_because(self, reason: str) -> None:
        self._proxy.on_note(reason, False)
        self.end()

    def pause_writing(self) -> None:
        super().pause_writing()
        if self._broker is not None:
            self._broker.pause_reading()

    def resume_writing(self) -> None:
        super().resume_writing()
        if self._broker is not None:
            self._broker.resume_reading()

    # -- requests from the client

    def on_frame(self, frame: memoryview) -> None:
        self.requests.put(frame)

    def _on_request(self, frame: memoryview) -> None:
        try:
            header = read_request_header(frame)
            self.peer.client_id = header.client_id or ""
            if self._lasting and self._proxy.keeper and self.peer.port_set is None:
                self.peer.port_set = self._proxy.keeper.port_set_for(self.peer.client_id)
            if header.api_key == ApiKey.API_VERSIONS:
                software = _software_of(header, frame)
                self.peer.is_librdkafka = software.startswith(("librdkafka", "confluent-kafka"))
                if software == SOFTWARE:
                    self._rejoins = self._proxy.rejoins
                self._forward(_Pending(header, None, None), [len(frame).to_bytes(4, "big"), frame])
                return
            request = decode_request(header, frame)
        except ProtocolError as error:
            self._end_because(f"an unreadable request, connection closed: {error}")
            return
        if not self._login.may_ask(header.api_key):
            self._end_because(
                f"a client sent {APIS[header.api_key].name} before it logged in, "
                "connection closed: this test has made a user"
            )
        elif (answer := self._login.answer(request)) is not None:
            self._answer(header, request, answer)
        else:
            member = self._proxy.clients.on_request(self.peer, request)
            self._admit(_Incoming(header, request, frame, member))

    def _admit(self, incoming: _Incoming) -> None:
        proxy, request = self._proxy, incoming.request
        consumer = incoming.member.peer if incoming.member else None
        if isinstance(request, TxnOffsetCommitRequest):  # A producer sends a consumer's offsets.
            consumer = consumer or proxy.clients.consumer_of(request.group_id)
        to_brokers(request, self._origins(consumer or self.peer), proxy.clients.topic_names)
        try:
            proxy.names.inward(request)
        except RefusedError as error:
            proxy.on_note(str(error), False)
            self._refuse(incoming, ErrorCode.POLICY_VIOLATION, str(error))
            return
        proxy.asked[request.api_key] += 1
        if isinstance(request, ProduceRequest) and proxy.gaps.blocks(request):
            self._refuse(incoming, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
        elif self._rejoins is not None and self._rejoins.refuses(request):
            self._refuse(incoming, ErrorCode.REBALANCE_IN_PROGRESS)
        elif is_join(request) or request.api_key == ApiKey.CREATE_TOPICS:
            self._hold_for(self._prepare(incoming))
        else:
            self._follow_plan(incoming)

    def _hold_for(self, work: Awaitable[None]) -> None:
        """Let the client's later requests wait until this work has ended."""
        self.requests.hold()
        self._proxy.hold(work).add_done_callback(lambda _: self.requests.release())

    async def _prepare(self, incoming: _Incoming) -> None:
        keeper, request = self._proxy.keeper, incoming.request
        await self._proxy.prepared(request)
        with contextlib.suppress(PegelError):  # the client will meet the same fault
            if keeper is not None and not await keeper.admit(self.peer, incoming.member, request):
                await asyncio.sleep(_REFUSAL_SECONDS)
                self._refuse(incoming, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
                return
        self._follow_plan(incoming)

    def _follow_plan(self, incoming: _Incoming) -> None:
        """Do with the request what the plan says."""
        group = getattr(incoming.request, "group_id", None) or ""
        rule = self._proxy.plan.meet(incoming.header.api_key, group, incoming.request)
        if rule is not None and rule.control is not None:
            self._hold_for(self._ask_test(rule.control, incoming))
        else:
            self._pass(incoming, rule)

    def _pass(self, incoming: _Incoming, rule: Rule | None) -> None:
        """Forward the request, or return it to the client, as the rule says."""
        header, request = incoming.header, incoming.request
        if rule is not None:
            self._proxy.on_note(str(rule), True, rule.code)
            if rule.action == RequestAction.FAIL and not is_question(header.api_key):
                if isinstance(request, ProduceRequest):
                    self._proxy.gaps.open(request)
                self._refuse(incoming, rule.code)
                return
        pending = _Pending(header, request, rule, member=incoming.member)
        is_late = rule is not None and rule.action == RequestAction.LATE_JOBS
        with given_back(request) if is_late else contextlib.nullcontext():
            buffers = encode_request(
                request, header.api_version, header.correlation_id, header.client_id
            )
        if rule is not None and rule.action == RequestAction.CALL:
            self._hold_for(self._call(rule, request, partial(self._forward, pending, buffers)))
        else:
            self._forward(pending, buffers)

    async def _ask_test(self, ask: Callable[[Request], object], incoming: _Incoming) -> None:
        """Let the test decide what happens to the request."""
        original = decode_request(incoming.header, incoming.frame)
        ids, broker = self._proxy.ids, self._listener.to
        looked_at = Request(original, self.peer.client_id, lambda: ids.get(broker, -1))
        await self._loop.run_in_executor(None, ask, looked_at)
        if looked_at.response is not None:
            self._proxy.on_note(f"{looked_at.name} is answered by the test", True)
            self._answer(incoming.header, looked_at.message, looked_at.response)
        else:
            self._pass(incoming, looked_at.rule)

    async def _call(self, rule: Rule, request: Message | None, then: Callable[[], None]) -> None:
        """Call the rule's function while the request or its response is in transit."""
        assert rule.call is not None
        moment = RequestInTransit(*self._listener.to, getattr(request, "group_id", None) or "")
        await self._loop.run_in_executor(None, rule.call, moment)
        then()

    def _forward(self, pending: _Pending, buffers: Sequence[Any]) -> None:
        if self._broker is None or self._broker.transport is None:
            self._pending.append(pending)
            self.end()  # the broker disconnected in the meantime
            return
        self._broker.write(buffers)
        request = pending.request
        if isinstance(request, ProduceRequest) and request.acks == 0:
            self._tell(pending)
            return
        self._asked.append(pending)
        self._pending.append(pending)

    def _refuse(self, incoming: _Incoming, code: ErrorCode, text: str | None = None) -> None:
        """Respond in place of the broker."""
        original = decode_request(incoming.header, incoming.frame)
        self._answer(incoming.header, original, refusal(original, code, text))

    def _answer(self, header: RequestHeader, request: Message, answer: Message) -> None:
        pending = _Pending(header, request, None, answer)
        self._pending.append(pending)
        self._reply(pending, encode_response(answer, header.api_version, header.correlation_id))

    # -- responses from the broker

    def _on_answer(self, frame: memoryview) -> None:
        try:
            pending = self._asked.popleft()
            if read_correlation_id(frame) != pending.header.correlation_id:
                raise ProtocolError("an answer to another request")
            version, answer = _decode_answer(pending.header, frame)
        except (ProtocolError, IndexError) as error:
            self._end_because(f"an unreadable response, connection closed: {error}")
            return
        rule = pending.rule
        if rule is not None and rule.action == RequestAction.FAIL:
            spoil(answer, rule.code)
        elif rule is not None and rule.action == RequestAction.LATE_JOBS:
            assert pending.request is not None
            refuse_late(pending.request, answer)
        if isinstance(answer, MetadataResponse):
            self._proxy.ids |= {(b.host, b.port): b.node_id for b in answer.brokers}
        elif isinstance(answer, FetchResponse):
            self._proxy.has_read |= any(p.records for t in answer.responses for p in t.partitions)
        elif isinstance(answer, ShareFetchResponse):
            self._proxy.has_read |= any(
                p.acquired_records for t in answer.responses for p in t.partitions
            )
        names, clients, lasting = self._proxy.names, self._proxy.clients, self._lasting
        listener_address = (
            self._proxy.listener_address
            if lasting is None
            else partial(lasting.listener_address, self.peer.port_set)
        )
        names.outward(answer, listener_address)
        if self._proxy.keeper is not None:
            self._proxy.keeper.on_response(self.peer, pending.member, pending.request, answer)
        clients.on_response(pending.member, answer)
        if isinstance(answer, MetadataResponse):
            clients.on_metadata(self.peer, pending.request, answer)
        if isinstance(answer, AlterUserScramCredentialsResponse):
            asked = cast(AlterUserScramCredentialsRequest, pending.request)
            self._proxy.users.on_altered(asked, answer, names.stripped)
        pending.message = answer
        if rule is not None and rule.action == RequestAction.LOSE:
            self.end()
            return
        if rule is not None and rule.action == RequestAction.LATE:
            pending.not_before = self._loop.time() + rule.seconds
        with for_client(answer, self._origins(self.peer), clients.topic_names):
            ready = encode_response(answer, version, pending.header.correlation_id)
        if rule is not None and rule.action == RequestAction.AFTER:
            self._proxy.hold(
                self._call(rule, pending.request, partial(self._reply, pending, ready))
            )
        else:
            self._reply(pending, ready)

    def _reply(self, pending: _Pending, answer: Sequence[Any]) -> None:
        pending.answer = answer
        self._flush_responses()

    def _flush_responses(self) -> None:
        """Send responses in the order of their requests."""
        while self._pending and (answer := self._pending[0].answer) is not None:
            if self._pending[0].not_before > self._loop.time():
                self._loop.call_at(self._pending[0].not_before, self._flush_responses)
                return
            self._tell(self._pending.popleft())
            self.write(answer)

    def _tell(self, pending: _Pending, *, heard: bool = True) -> None:
        if pending.header.api_key in _OF_PRODUCERS:
            self._produced_at = real_time.monotonic()
        if pending.request is not None:
            if heard and self._rejoins is not None:
                self._rejoins.on_answer(pending.request, pending.message)
            name, now = pending.header.client_id or "", real_time.monotonic()
            self._proxy.on_exchange(
                Exchange(now, name, self._number, pending.request, pending.message, heard)
            )


class _Broker(FrameProtocol):
    """The connection to the broker that belongs to a client's connection."""

    def __init__(self, client: Connection) -> None:
        super().__init__()
        self._client = client

    def on_frame(self, frame: memoryview) -> None:
        self._client.answers.put(frame)

    def on_disconnected(self, exc: Exception | None) -> None:
        self._client.on_broker_gone()

    def pause_writing(self) -> None:
        super().pause_writing()
        self._client.pause_reading()

    def resume_writing(self) -> None:
        super().resume_writing()
        self._client.resume_reading()


def _software_of(header: RequestHeader, frame: memoryview) -> str:
    """The client's library name; empty if it is not given, or in a newer version."""
    if header.api_version > APIS[ApiKey.API_VERSIONS].max_version:
        return ""
    return cast(ApiVersionsRequest, decode_request(header, frame)).client_software_name


def _decode_answer(header: RequestHeader, frame: memoryview) -> tuple[int, Message]:
    """Decode it, with its actual version: 0 if the broker does not know that of ApiVersions."""
    version = header.api_version
    if header.api_key == ApiKey.API_VERSIONS:
        refused = frame[4:6] == ErrorCode.UNSUPPORTED_VERSION.to_bytes(2, "big")
        if refused or version > APIS[ApiKey.API_VERSIONS].max_version:
            version = 0
        return version, decode_response(ApiVersionsResponse, version, frame)
    return version, decode_response(RESPONSES[header.api_key], version, frame)
