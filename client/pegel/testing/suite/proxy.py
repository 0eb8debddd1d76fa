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
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, cast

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
from pegel.testing.suite.control import Request
from pegel.testing.suite.events import Exchange, OnNote
from pegel.testing.suite.frame_pipe import FramePipe, Link
from pegel.testing.suite.logins import Login, Users
from pegel.testing.suite.names import Names, RefusedError
from pegel.testing.suite.plan import Plan, RequestAction, RequestInTransit, Rule
from pegel.testing.suite.rejoins import SOFTWARE, Rejoins
from pegel.testing.suite.responses import is_question, refusal, spoil
from pegel.testing.suite.sequence_gaps import Gaps
from pegel.testing.suite.shares import given_back, refuse_late

_WATCH_INTERVAL = 0.02
_BACKLOG = 100


@dataclass(slots=True)
class _ProxyPort:
    """The port that leads to one broker."""

    port: int
    to: tuple[str, int]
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
        self.plan = Plan()
        self.gaps = Gaps()
        self.rejoins = Rejoins()
        self.users = Users()
        self._held: set[asyncio.Task[Any]] = set()
        self.on_exchange = on_exchange
        self.on_note = on_note
        self.connections = 0
        self._ports = Ports()
        self._doors: dict[tuple[str, int], _ProxyPort] = {}
        self._tasks: set[asyncio.Task[Any]] = set()
        self._clients: set[_Client] = set()
        self.ids: dict[tuple[str, int], int] = {}  # node ids of brokers, by address
        self.has_read = False
        self.asked = Counter[int]()  # how many requests there were so far, by API key

    def door(self, host: str, port: int) -> tuple[str, int]:
        """Where this test can reach the broker; opened on first use."""
        door = self._doors.get((host, port))
        if door is None:
            door = self._doors[host, port] = _ProxyPort(self._ports.find(1)[0], (host, port))
            self._open(door)
        return HOST, door.port

    def behind(self, port: int) -> tuple[str, int] | None:
        """The address of the broker that this port leads to."""
        return next((door.to for door in self._doors.values() if door.port == port), None)

    def link(self, host: str, port: int) -> Link:
        """The link to a broker, which can be cut or slowed down."""
        self.door(host, port)
        return self._doors[host, port].link

    def rename(self, prefix: str) -> None:
        """Map the test's names to other resources from now on; its clients must reconnect."""
        self._cut_off()
        self.names.prefix = prefix

    def _cut_off(self) -> None:
        for client in list(self._clients):
            client.end()

    async def close(self) -> None:
        """Close every port and connection. Safe to call twice."""
        self.plan.clear()
        for door in self._doors.values():
            door.closed = True
            if door.server is not None:
                door.server.close()
        self._cut_off()
        await end_tasks(self._tasks)
        self._ports.close()

    def do(self, work: Any) -> asyncio.Task[Any]:
        task: asyncio.Task[Any] = asyncio.ensure_future(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def hold(self, work: Any) -> None:
        """Keep track of work that holds back a request."""
        task = self.do(work)
        self._held.add(task)
        task.add_done_callback(self._held.discard)

    def find(self, host: str, port: int) -> int:
        """The id of the broker at an address of the cluster; -1 if unknown."""
        return self.ids.get((host, port), -1)

    def prepared(self, request: Message) -> asyncio.Task[Any] | None:
        """What a member has to wait for before it joins; None if nothing has to be done."""
        if not isinstance(request, ShareGroupHeartbeatRequest):
            return None
        group = request.group_id
        if group not in self._prepared:
            topics = request.subscribed_topic_names or ()
            self._prepared[group] = self.do(self._prepare(group, topics))
        preparation = self._prepared[group]
        return None if preparation.done() else preparation

    @property
    def connected(self) -> set[str]:
        """The client ids of all connected clients."""
        return {client.name for client in self._clients}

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
            server = await loop.create_server(lambda: _Client(self, door), sock=listener)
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

    def joined(self, client: _Client) -> None:
        self._clients.add(client)

    def left(self, client: _Client) -> None:
        self._clients.discard(client)


@dataclass(slots=True)
class _Pending:
    """An unanswered request, in the order of its connection."""

    header: RequestHeader
    request: Message | None  # None: forwarded without being decoded
    rule: Rule | None
    message: Message | None = None  # the response
    answer: Sequence[Any] | None = None  # the same, encoded
    not_before: float = 0.0


class _Client(FrameProtocol):
    """A connection of the tested code."""

    def __init__(self, view: Proxy, door: _ProxyPort) -> None:
        super().__init__()
        self._view = view
        self._door = door
        self._broker: _Broker | None = None
        self._asked: deque[_Pending] = deque()  # requests sent to the broker, in order
        self._owed: deque[_Pending] = deque()  # responses due to the client, in order
        self._requests: FramePipe
        self.answers: FramePipe
        self._number = 0
        self.name = ""  # its client id
        self._rejoins: Rejoins | None = None  # if this client needs it
        self._login = Login(view.users)

    # -- the connection itself

    def on_connected(self) -> None:
        view = self._view
        view.connections += 1
        self._number = view.connections
        view.joined(self)
        self._requests = FramePipe(self._door.link, self, self._on_request)
        self.pause_reading()
        view.do(self._reach())

    async def _reach(self) -> None:
        try:
            _, broker = await self._loop.create_connection(lambda: _Broker(self), *self._door.to)
        except OSError as error:
            if isinstance(error, ConnectionRefusedError):
                self._view.refused(self._door)
            self.abort()
            return
        if self.transport is None:  # closed in the meantime
            broker.abort()
            return
        self._broker = broker
        self.answers = FramePipe(self._door.link, broker, self._on_answer)
        self.resume_reading()

    def on_disconnected(self, exc: Exception | None) -> None:
        self.end()

    def on_broker_gone(self) -> None:
        if self._door.closed or self.transport is None:
            return
        self._view.do(self._view.look(self._door))
        if not self._door.link.cut:  # otherwise neither side may be notified
            self.end()

    def end(self) -> None:
        """Close both ends. Safe to call twice."""
        while self._owed:
            self._tell(self._owed.popleft(), heard=False)
        self._view.left(self)
        self._requests.close()
        self.close()
        if self._broker is not None:
            self.answers.close()
            self._broker.close()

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
        self._requests.put(frame)

    def _on_request(self, frame: memoryview) -> None:
        try:
            header = read_request_header(frame)
            self.name = header.client_id or ""
            if header.api_key == ApiKey.API_VERSIONS:
                if _software_of(header, frame) == SOFTWARE:
                    self._rejoins = self._view.rejoins
                self._forward(_Pending(header, None, None), [_length(frame), frame])
                return
            request = decode_request(header, frame)
        except ProtocolError as error:
            self._view.on_note(f"an unreadable request, connection closed: {error}", False)
            self.end()
            return
        if not self._login.may_ask(header.api_key):
            self._view.on_note(
                f"a client sent {APIS[header.api_key].name} before it logged in, "
                "connection closed: this test has made a user",
                False,
            )
            self.end()
            return
        if (answer := self._login.answer(request)) is not None:
            self._answer(header, request, answer)
            return
        try:
            self._view.names.inward(request)
        except RefusedError as error:
            self._view.on_note(str(error), False)
            code = ErrorCode.POLICY_VIOLATION
            self._refuse(header, decode_request(header, frame), code, str(error))
            return
        self._view.asked[header.api_key] += 1
        if isinstance(request, ProduceRequest) and self._view.gaps.blocks(request):
            code = ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
            self._refuse(header, decode_request(header, frame), code, None)
            return
        if self._rejoins is not None and self._rejoins.refuses(request):
            code = ErrorCode.REBALANCE_IN_PROGRESS
            self._refuse(header, decode_request(header, frame), code, None)
            return
        if (preparation := self._view.prepared(request)) is not None:
            self._requests.hold()
            self._view.hold(self._follow_plan_after(preparation, header, request, frame))
        else:
            self._follow_plan(header, request, frame)

    async def _follow_plan_after(
        self,
        preparation: asyncio.Task[Any],
        header: RequestHeader,
        request: Message,
        frame: memoryview,
    ) -> None:
        await asyncio.wait([preparation])
        self._follow_plan(header, request, frame)
        self._requests.release()

    def _follow_plan(self, header: RequestHeader, request: Message, frame: memoryview) -> None:
        """Do with the request what the plan says."""
        group = getattr(request, "group_id", None) or ""
        rule = self._view.plan.meet(header.api_key, group, request)
        if rule is not None and rule.control is not None:
            looked_at = Request(
                decode_request(header, frame), self.name, partial(self._view.find, *self._door.to)
            )
            self._requests.hold()
            self._view.hold(
                self._ask_test(partial(rule.control, looked_at), looked_at, header, request, frame)
            )
            return
        if rule is not None:
            self._view.on_note(str(rule), True, rule.code)
        self._pass(header, request, frame, rule)

    def _pass(
        self, header: RequestHeader, request: Message, frame: memoryview, rule: Rule | None
    ) -> None:
        """Forward the request, or return it to the client, as the rule says."""
        if (
            rule is not None
            and rule.action == RequestAction.FAIL
            and not is_question(header.api_key)
        ):
            if isinstance(request, ProduceRequest):
                self._view.gaps.open(request)
            self._refuse(header, decode_request(header, frame), rule.code, None)
            return
        pending = _Pending(header, request, rule)
        is_late = rule is not None and rule.action == RequestAction.LATE_JOBS
        with given_back(request) if is_late else contextlib.nullcontext():
            buffers = encode_request(
                request, header.api_version, header.correlation_id, header.client_id
            )
        if rule is not None and rule.action == RequestAction.CALL and rule.call is not None:
            self._requests.hold()
            call = partial(rule.call, self._moment(request))
            self._view.hold(self._call(call, pending, buffers))
        else:
            self._forward(pending, buffers)

    def _moment(self, request: Message | None) -> RequestInTransit:
        return RequestInTransit(*self._door.to, getattr(request, "group_id", None) or "")

    async def _ask_test(
        self,
        ask: Callable[[], object],
        looked_at: Request,
        header: RequestHeader,
        request: Message,
        frame: memoryview,
    ) -> None:
        """Let the test decide what happens to the request; later ones wait."""
        await self._loop.run_in_executor(None, ask)
        if looked_at.response is not None:
            self._view.on_note(f"{looked_at.name} is answered by the test", True)
            self._answer(header, looked_at.message, looked_at.response)
        else:
            if looked_at.rule is not None:
                self._view.on_note(str(looked_at.rule), True, looked_at.rule.code)
            self._pass(header, request, frame, looked_at.rule)
        self._requests.release()

    async def _call(
        self, call: Callable[[], object], pending: _Pending, buffers: Sequence[Any]
    ) -> None:
        """Call the rule's function while the request is in transit; then forward it."""
        await self._loop.run_in_executor(None, call)
        self._forward(pending, buffers)
        self._requests.release()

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

    def _refuse(
        self, header: RequestHeader, request: Message, code: ErrorCode, text: str | None
    ) -> None:
        """Respond in place of the broker; ``request`` has the names of the test."""
        self._answer(header, request, refusal(request, code, text))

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
            self._view.on_note(f"an unreadable response, connection closed: {error}", False)
            self.end()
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
        names = self._view.names
        names.outward(answer, self._view.door)
        if isinstance(answer, AlterUserScramCredentialsResponse):
            asked = cast(AlterUserScramCredentialsRequest, pending.request)
            self._view.users.on_altered(asked, answer, names.stripped)
        pending.message = answer
        if rule is not None and rule.action == RequestAction.LOSE:
            self.end()
            return
        if rule is not None and rule.action == RequestAction.LATE:
            pending.not_before = self._loop.time() + rule.seconds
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
        if pending.request is not None:
            if heard and self._rejoins is not None:
                self._rejoins.on_answer(pending.request, pending.message)
            name, now = pending.header.client_id or "", real_time.monotonic()
            self._view.on_exchange(
                Exchange(now, name, self._number, pending.request, pending.message, heard)
            )


class _Broker(FrameProtocol):
    """The connection to the broker that belongs to a client's connection."""

    def __init__(self, client: _Client) -> None:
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
