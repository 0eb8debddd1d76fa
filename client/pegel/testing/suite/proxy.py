"""The proxy between the tested code and the cluster: it reads every message in both directions.

It has one port on this machine for each broker, known only to this test. ``Names`` translates
names, ``Plan`` decides which requests fail, and ``on_exchange`` is called with each request and its
response. If a broker refuses connections, so does its port here.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections import Counter, deque
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from dataclasses import dataclass, field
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
from pegel.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from pegel.protocol.schema import Message
from pegel.runtime.free_ports import HOST, Ports
from pegel.runtime.timeouts import end_tasks
from pegel.testing.suite import real_time
from pegel.testing.suite.clients import Clients, Member, Peer, is_join
from pegel.testing.suite.control import Request
from pegel.testing.suite.events import Exchange, OnNote
from pegel.testing.suite.frame_pipe import FramePipe, Link
from pegel.testing.suite.logins import Login, Users
from pegel.testing.suite.names import Names, RefusedError
from pegel.testing.suite.origins import Origins, for_client, to_brokers
from pegel.testing.suite.plan import Plan, RequestAction, RequestInTransit, Rule
from pegel.testing.suite.rejoins import SOFTWARE, Rejoins
from pegel.testing.suite.responses import is_question, refusal, spoil
from pegel.testing.suite.sequence_gaps import Gaps
from pegel.testing.suite.shares import given_back, refuse_late
from pegel.types import TopicPartition

_WATCH_INTERVAL = 0.02
_BACKLOG = 100
_REFUSAL_SECONDS = 0.1  # Some clients would try again without a pause.
_WRITE_SECONDS = 10.0
# A producer sends these on its way to a write.
_OF_PRODUCERS = {ApiKey.API_VERSIONS, ApiKey.METADATA, ApiKey.INIT_PRODUCER_ID, ApiKey.PRODUCE}

Address = tuple[str, int]


class Keeper(Protocol):
    """Looks after data that outlasts the proxy. Requests have the cluster's names."""

    async def admit(self, peer: Peer, member: Member | None, request: Any) -> bool:
        """Prepare for a request that joins a group or creates topics; False if it must wait."""

    def on_response(self, peer: Peer, member: Member | None, request: Any, response: Any) -> None:
        """Take note of a response, which has the test's names, and complete it if necessary."""


class LastingPorts(Protocol):
    """Ports whose connections move from one proxy to the next; ``view`` is the current one."""

    view: Proxy

    def origins_of(self, client_id: str) -> Origins: ...

    def door(self, host: str, port: int) -> Address: ...


@dataclass(slots=True)
class _ProxyPort:
    """The port that leads to one broker."""

    port: int
    to: Address
    link: Link = field(default_factory=Link)
    server: asyncio.Server | None = None
    closed: bool = False  # the broker refuses connections


class Proxy:
    """All ports of one test. Use it only in the event loop in which it was created.

    Args:
        on_exchange: called with each request that has been answered, or never will be.
        on_note: called with a sentence, and whether it describes a fault that the test injected.
        prepare: called with each new share group and its topics, by the cluster's names, before
            it has a member.
    """

    def __init__(
        self,
        names: Names,
        on_exchange: Callable[[Exchange], None],
        on_note: OnNote,
        prepare: Callable[[str, Sequence[str]], Awaitable[object]],
    ) -> None:
        self._prepare = prepare
        self._prepared: dict[str, asyncio.Task[Any]] = {}
        self.names = names
        self.clients = Clients()
        self.origins: Origins = {}
        self.keeper: Keeper | None = None
        self.plan = Plan()
        self.gaps = Gaps()
        self.rejoins = Rejoins()
        self.users = Users()
        self._held: set[asyncio.Task[Any]] = set()
        self.on_exchange = on_exchange
        self.on_note = on_note
        self.connections = 0
        self._ports = Ports()
        self._doors: dict[Address, _ProxyPort] = {}
        self._tasks: set[asyncio.Task[Any]] = set()
        self._connections: set[Connection] = set()
        self.ids: dict[Address, int] = {}  # node ids of brokers, by address
        self._stopped: set[Connection] | None = None  # while the proxy stands still
        self.has_read = False
        self.asked = Counter[int]()  # how many requests there were so far, by API key

    def door(self, host: str, port: int) -> Address:
        """Where this test can reach the broker; opened on first use."""
        return HOST, self.port_to((host, port)).port

    def port_to(self, broker: Address) -> _ProxyPort:
        if broker not in self._doors:
            self._doors[broker] = _ProxyPort(self._ports.find(1)[0], broker)
            self._open(self._doors[broker])
        return self._doors[broker]

    def link(self, host: str, port: int) -> Link:
        """The link to a broker, which can be cut or slowed down."""
        return self.port_to((host, port)).link

    def origin(self, place: TopicPartition) -> int:
        """Return the offset at which the test began in a partition of the cluster."""
        return self.origins.get((self.names.stripped(place.topic), place.partition), 0)

    @property
    def lasting(self) -> list[Connection]:
        """The connections that came through the stable address."""
        return [one for one in self._connections if one.peer.is_lasting]

    def rename(self, prefix: str) -> None:
        """Map the test's names to other resources from now on; its own clients must reconnect."""
        self._cut_off()
        self.names.prefix = prefix
        self.clients, self.origins = Clients(), {}
        self._prepared.clear()

    def wind_down(self) -> None:
        """Take no more requests of the test's own clients, and end the faults for the others."""
        self._close_doors()
        for one in self._connections.difference(self.lasting):
            one.requests.hold()
        self.mend()
        for one in self.lasting:
            one.end_delays()

    @contextlib.asynccontextmanager
    async def standing_still(self) -> AsyncIterator[None]:
        """Keep all requests and writes from the brokers; then disconnect the test's own clients."""
        self._stopped = stopped = set(self._connections)
        for one in stopped:
            one.requests.hold()
        try:
            await self.settle(_WRITE_SECONDS)
            for _ in range(int(_WRITE_SECONDS / _WATCH_INTERVAL)):
                if not any(one.is_writing for one in self._connections):
                    break
                await asyncio.sleep(_WATCH_INTERVAL)
            yield
        finally:
            self._stopped = None
            self._cut_off()
            for one in stopped:
                one.requests.release()

    def _close_doors(self) -> None:
        for door in self._doors.values():
            door.closed = True
            if door.server is not None:
                door.server.close()

    def _cut_off(self) -> None:
        for client in self._connections.difference(self.lasting):
            client.end()

    async def close(self) -> None:
        """Close every port and connection. Safe to call twice."""
        self.plan.clear()
        self._close_doors()
        for client in list(self._connections):
            client.end()
        await end_tasks(self._tasks)
        self._ports.close()

    def do(self, work: Any) -> asyncio.Task[Any]:
        task: asyncio.Task[Any] = asyncio.ensure_future(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def hold(self, work: Any) -> asyncio.Task[Any]:
        """Keep track of work that holds back a request."""
        task = self.do(work)
        self._held.add(task)
        task.add_done_callback(self._held.discard)
        return task

    def find(self, host: str, port: int) -> int:
        """The id of the broker at an address of the cluster; -1 if unknown."""
        return self.ids.get((host, port), -1)

    async def prepared(self, request: Message) -> None:
        """Wait until the share group that this request joins, if any, is ready for members."""
        if isinstance(request, ShareGroupHeartbeatRequest):
            group, topics = request.group_id, request.subscribed_topic_names or ()
            if group not in self._prepared:
                self._prepared[group] = self.do(self._prepare(group, topics))
            await asyncio.wait([self._prepared[group]])

    @property
    def connected(self) -> set[str]:
        """The client ids of all connected clients."""
        return {client.peer.client_id for client in self._connections}

    def mend(self) -> None:
        """Forward requests and responses normally again."""
        self.plan.clear()
        for door in self._doors.values():
            door.link.cut, door.link.delay = False, 0.0
            door.link.changed()

    async def settle(self, timeout: float) -> None:
        """Wait until no request is held back any more."""
        if self._held:
            await asyncio.wait(self._held, timeout=timeout)

    def _open(self, door: _ProxyPort) -> None:
        """Listen immediately; connections wait until the event loop accepts them."""
        listener = socket.socket()
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.bind((HOST, door.port))
        listener.listen(_BACKLOG)
        listener.setblocking(False)
        door.closed = False

        async def serve() -> None:
            loop = asyncio.get_running_loop()
            server = await loop.create_server(lambda: Connection(self, [door.to]), sock=listener)
            door.server = server
            if door.closed:
                server.close()

        self.do(serve())

    def refused(self, door: _ProxyPort) -> None:
        """The broker is down: refuse further connections too, until it is back."""
        if door.closed:
            return
        door.closed = True
        if door.server is not None:
            door.server.close()
        self.do(self._watch(door))

    async def _watch(self, door: _ProxyPort) -> None:
        while True:
            await asyncio.sleep(_WATCH_INTERVAL)
            with contextlib.suppress(OSError):
                _, writer = await asyncio.open_connection(*door.to)
                writer.close()
                self._open(door)
                return

    async def look(self, door: _ProxyPort) -> None:
        """Check whether the broker is still up after it has closed a connection."""
        try:
            _, writer = await asyncio.open_connection(*door.to)
            writer.close()
        except ConnectionRefusedError:
            self.refused(door)
        except OSError:
            pass

    def joined(self, client: Connection) -> None:
        self._connections.add(client)
        self.clients.peers.add(client.peer)
        if self._stopped is not None and client not in self._stopped:
            self._stopped.add(client)
            client.requests.hold()

    def left(self, client: Connection) -> None:
        self._connections.discard(client)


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
        self, view: Proxy, brokers: Sequence[Address], lasting: LastingPorts | None = None
    ) -> None:
        super().__init__()
        self.peer = Peer(is_lasting=lasting is not None)
        self._view = view
        self._lasting = lasting
        self._brokers = sorted(brokers, key=lambda to: view.link(*to).cut)
        self._door = view.port_to(self._brokers[0])
        self._produced_at = real_time.monotonic()
        self._broker: _Broker | None = None
        self._asked: deque[_Pending] = deque()  # requests sent to the broker, in order
        self._owed: deque[_Pending] = deque()  # responses due to the client, in order
        self.requests: FramePipe
        self.answers: FramePipe
        self._number = 0
        self._rejoins: Rejoins | None = None  # if this client needs it
        self._login = Login(view.users)

    # -- the connection itself

    @property
    def _origins(self) -> Origins:
        lasting = self._lasting
        return self._view.origins if lasting is None else lasting.origins_of(self.peer.client_id)

    @property
    def is_writing(self) -> bool:
        return any(one.header.api_key == ApiKey.PRODUCE for one in self._asked)

    def has_produced_since(self, moment: float) -> bool:
        """Whether the client has done something since then that may lead to a write."""
        is_waiting = any(one.header.api_key in _OF_PRODUCERS for one in self._owed)
        return is_waiting or self._produced_at > moment

    def on_connected(self) -> None:
        self.requests = FramePipe(self._door.link, self, self._on_request)
        self.move_to(self._view if self._lasting is None else self._lasting.view)
        self.pause_reading()
        self._reaching = asyncio.ensure_future(self._reach())

    def move_to(self, view: Proxy) -> None:
        """Follow this proxy's faults and users from now on, and report to its test."""
        self._view.left(self)
        if view is not self._view:
            self._login = Login(view.users)
        self.end_delays()
        self._view, self._door = view, view.port_to(self._door.to)
        view.connections += 1
        self._number = view.connections
        view.joined(self)
        self.requests.relink(self._door.link)
        if self._broker is not None:
            self.answers.relink(self._door.link)

    def end_delays(self) -> None:
        """Spare the unanswered requests the faults that were planned for them."""
        for pending in self._owed:
            pending.rule, pending.not_before = None, 0.0
        self._pay()

    async def _reach(self) -> None:
        for to in self._brokers:
            try:
                _, broker = await self._loop.create_connection(lambda: _Broker(self), *to)
                break
            except OSError as error:
                if isinstance(error, ConnectionRefusedError):
                    self._view.refused(self._view.port_to(to))
        else:
            self.abort()
            self.end()
            return
        if self.transport is None:  # closed in the meantime
            broker.abort()
            return
        self._broker, self._door = broker, self._view.port_to(to)
        self.requests.relink(self._door.link)
        self.answers = FramePipe(self._door.link, broker, self._on_answer)
        self.resume_reading()

    def on_disconnected(self, exc: Exception | None) -> None:
        self.end(by_client=True)

    def on_broker_gone(self) -> None:
        if self.transport is None:
            return
        if not self._door.closed:
            self._view.do(self._view.look(self._door))
        if not self._door.link.cut:  # otherwise neither side may be notified
            self.end()

    def end(self, *, by_client: bool = False) -> None:
        """Close both ends. Safe to call twice."""
        self._reaching.cancel()
        if self.peer.is_connected:
            self._view.clients.on_closed(self.peer, by_client=by_client)
        while self._owed:
            self._tell(self._owed.popleft(), heard=False)
        self._view.left(self)
        self.requests.close()
        self.close()
        if self._broker is not None:
            self.answers.close()
            self._broker.close()

    def _end_because(self, reason: str) -> None:
        self._view.on_note(reason, False)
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
            if header.api_key == ApiKey.API_VERSIONS:
                if _software_of(header, frame) == SOFTWARE:
                    self._rejoins = self._view.rejoins
                self._forward(_Pending(header, None, None), [_length(frame), frame])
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
            member = self._view.clients.on_request(self.peer, request)
            self._admit(_Incoming(header, request, frame, member))

    def _admit(self, incoming: _Incoming) -> None:
        view, request = self._view, incoming.request
        to_brokers(request, self._origins, view.clients.topic_names)
        try:
            view.names.inward(request)
        except RefusedError as error:
            view.on_note(str(error), False)
            self._refuse(incoming, ErrorCode.POLICY_VIOLATION, str(error))
            return
        view.asked[request.api_key] += 1
        if isinstance(request, ProduceRequest) and view.gaps.blocks(request):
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
        self._view.hold(work).add_done_callback(lambda _: self.requests.release())

    async def _prepare(self, incoming: _Incoming) -> None:
        keeper, request = self._view.keeper, incoming.request
        await self._view.prepared(request)
        with contextlib.suppress(PegelError):  # the client will meet the same fault
            if keeper is not None and not await keeper.admit(self.peer, incoming.member, request):
                await asyncio.sleep(_REFUSAL_SECONDS)
                self._refuse(incoming, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
                return
        self._follow_plan(incoming)

    def _follow_plan(self, incoming: _Incoming) -> None:
        """Do with the request what the plan says."""
        group = getattr(incoming.request, "group_id", None) or ""
        rule = self._view.plan.meet(incoming.header.api_key, group, incoming.request)
        if rule is not None and rule.control is not None:
            self._hold_for(self._ask_test(rule.control, incoming))
        else:
            self._pass(incoming, rule)

    def _pass(self, incoming: _Incoming, rule: Rule | None) -> None:
        """Forward the request, or return it to the client, as the rule says."""
        header, request = incoming.header, incoming.request
        if rule is not None:
            self._view.on_note(str(rule), True, rule.code)
            if rule.action == RequestAction.FAIL and not is_question(header.api_key):
                if isinstance(request, ProduceRequest):
                    self._view.gaps.open(request)
                self._refuse(incoming, rule.code)
                return
        pending = _Pending(header, request, rule, member=incoming.member)
        is_late = rule is not None and rule.action == RequestAction.LATE_JOBS
        with given_back(request) if is_late else contextlib.nullcontext():
            buffers = encode_request(
                request, header.api_version, header.correlation_id, header.client_id
            )
        if rule is not None and rule.action == RequestAction.CALL and rule.call is not None:
            self._hold_for(self._call(partial(rule.call, self._moment(request)), pending, buffers))
        else:
            self._forward(pending, buffers)

    def _moment(self, request: Message | None) -> RequestInTransit:
        return RequestInTransit(*self._door.to, getattr(request, "group_id", None) or "")

    async def _ask_test(self, ask: Callable[[Request], object], incoming: _Incoming) -> None:
        """Let the test decide what happens to the request."""
        original = decode_request(incoming.header, incoming.frame)
        looked_at = Request(original, self.peer.client_id, partial(self._view.find, *self._door.to))
        await self._loop.run_in_executor(None, ask, looked_at)
        if looked_at.response is not None:
            self._view.on_note(f"{looked_at.name} is answered by the test", True)
            self._answer(incoming.header, looked_at.message, looked_at.response)
        else:
            self._pass(incoming, looked_at.rule)

    async def _call(
        self, call: Callable[[], object], pending: _Pending, buffers: Sequence[Any]
    ) -> None:
        """Call the rule's function while the request is in transit; then forward it."""
        await self._loop.run_in_executor(None, call)
        self._forward(pending, buffers)

    def _forward(self, pending: _Pending, buffers: Sequence[Any]) -> None:
        if self._broker is None or self._broker.transport is None:
            self._owed.append(pending)
            self.end()  # the broker disconnected in the meantime
            return
        self._broker.write(buffers)
        request = pending.request
        if isinstance(request, ProduceRequest) and request.acks == 0:
            self._tell(pending)
            return
        self._asked.append(pending)
        self._owed.append(pending)

    def _refuse(self, incoming: _Incoming, code: ErrorCode, text: str | None = None) -> None:
        """Respond in place of the broker."""
        original = decode_request(incoming.header, incoming.frame)
        self._answer(incoming.header, original, refusal(original, code, text))

    def _answer(self, header: RequestHeader, request: Message, answer: Message) -> None:
        pending = _Pending(header, request, None, answer)
        pending.answer = encode_response(answer, header.api_version, header.correlation_id)
        self._owed.append(pending)
        self._pay()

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
        elif (
            rule is not None
            and rule.action == RequestAction.LATE_JOBS
            and pending.request is not None
        ):
            refuse_late(pending.request, answer)
        if isinstance(answer, MetadataResponse):
            self._view.ids |= {(b.host, b.port): b.node_id for b in answer.brokers}
        elif isinstance(answer, FetchResponse):
            self._view.has_read |= any(p.records for t in answer.responses for p in t.partitions)
        elif isinstance(answer, ShareFetchResponse):
            self._view.has_read |= any(
                p.acquired_records for t in answer.responses for p in t.partitions
            )
        names, clients, ports = self._view.names, self._view.clients, self._lasting or self._view
        names.outward(answer, ports.door)
        if self._view.keeper is not None:
            self._view.keeper.on_response(self.peer, pending.member, pending.request, answer)
        clients.on_response(pending.member, answer)
        if isinstance(answer, AlterUserScramCredentialsResponse):
            asked = cast(AlterUserScramCredentialsRequest, pending.request)
            self._view.users.on_altered(asked, answer, names.stripped)
        pending.message = answer
        if rule is not None and rule.action == RequestAction.LOSE:
            self.end()
            return
        if rule is not None and rule.action == RequestAction.LATE:
            pending.not_before = self._loop.time() + rule.seconds
        with for_client(answer, self._origins, clients.topic_names):
            ready = encode_response(answer, version, pending.header.correlation_id)
        if rule is not None and rule.action == RequestAction.AFTER and rule.call is not None:
            call = partial(rule.call, self._moment(pending.request))
            self._view.hold(self._answer_after(call, pending, ready))
            return
        pending.answer = ready
        self._pay()

    async def _answer_after(
        self, call: Callable[[], object], pending: _Pending, answer: Sequence[Any]
    ) -> None:
        """Call the rule's function after the broker has responded; then forward the response."""
        await self._loop.run_in_executor(None, call)
        pending.answer = answer
        self._pay()

    def _pay(self) -> None:
        """Send responses in the order of their requests."""
        while self._owed and (answer := self._owed[0].answer) is not None:
            if self._owed[0].not_before > self._loop.time():
                self._loop.call_at(self._owed[0].not_before, self._pay)
                return
            self._tell(self._owed.popleft())
            self.write(answer)

    def _tell(self, pending: _Pending, *, heard: bool = True) -> None:
        if pending.header.api_key in _OF_PRODUCERS:
            self._produced_at = real_time.monotonic()
        if pending.request is not None:
            if heard and self._rejoins is not None:
                self._rejoins.on_answer(pending.request, pending.message)
            name, now = pending.header.client_id or "", real_time.monotonic()
            self._view.on_exchange(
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


def _length(frame: memoryview) -> bytes:
    return len(frame).to_bytes(4, "big")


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
