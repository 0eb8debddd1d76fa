"""A small HTTP/1.1 server for metrics and pages, which cannot slow down the process it runs in.

Pages are written on a separate thread, one at a time, for at most a third of the time; concurrent
requests for the same page share the result. There are limits on connections, request sizes, and the
time that a request may take to arrive and a response to be read.
"""

from __future__ import annotations

import asyncio
import gzip
import logging
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_address
from typing import cast
from urllib.parse import parse_qsl

import h11

from pegel.metrics.authenticator import AccessDeniedError, HttpAuthenticator, RequestCredentials
from pegel.metrics.http_types import HttpRequest, Page, Route, json_page, text_page
from pegel.metrics.listener import ListenerCounters
from pegel.metrics.site import Site, SiteRequest, Stream
from pegel.runtime import DiskQueue
from pegel.runtime.networks.network import Listener, Network, name_of_peer

__all__ = ["HttpRequest", "HttpServer", "Page", "Route", "json_page", "text_page"]

_log = logging.getLogger("pegel.http")

MAX_REQUEST_BYTES = 16 * 1024
MAX_CONNECTIONS = 32
# Requests to the ``api`` at a time. With an ``api``, there can be so many more connections, but not
# for pages or long requests.
MAX_API_REQUESTS = 500
# Seconds: between requests, for a request to arrive, for a response to be read.
IDLE_TIMEOUT = 120.0
REQUEST_TIMEOUT = 10.0
READ_TIMEOUT = 10.0
# Seconds between checks whether the reader of a stream is still allowed in.
RECHECK_INTERVAL = 1.0
# The maximum share of time spent on writing pages.
MAX_SHARE = 1 / 3
_COMPRESS_FROM = 1024
_BUSY = "this node is busy with other pages and long requests: try again"


_Key = tuple[HttpRequest, bool]


class HttpServer:
    """Serves ``quick`` routes on the event loop, ``slow`` ones on a thread, and a ``Site``."""

    def __init__(
        self,
        network: Network,
        new_queue: Callable[[str], DiskQueue],
        quick: Mapping[str, Route],
        slow: Mapping[str, Route],
        counters: ListenerCounters | None = None,
        authenticator: HttpAuthenticator | None = None,
        open_paths: Collection[str] = (),
        site: Site | None = None,
        api: Site | None = None,
        refusal: Callable[[str, int], Page] = text_page,
    ) -> None:
        """With ``authenticator``, all paths except the ``open_paths`` require authentication.

        Requests that ``site`` or ``api`` serve go to them instead of the routes. The ``api`` checks
        itself what its users may do. ``refusal(text, status)`` makes the response to a request that
        the server turns away itself, for an ``api`` whose errors have a format of their own.
        """
        self.refusal = refusal
        self.site = site
        self.api = api
        self.body_max = max((each.body_max for each in (site, api) if each is not None), default=0)
        self._answering: set[asyncio.Task[None]] = set()
        self.counters = counters or ListenerCounters()
        # Idle connections in order, the longest idle first.
        self.connections: dict[_Connection, None] = {}
        # Connections with a request to the ``api``.
        self.calling: set[_Connection] = set()
        # Connections that need much memory: for a page, or for a long request.
        self._heavy: set[_Connection] = set()
        self._network = network
        self._new_queue = new_queue
        self._quick = quick
        self._slow = slow
        self._authenticator, self._open_paths = authenticator, frozenset(open_paths)
        # Connections that are being authenticated; those with a stream again and again.
        self._entering: dict[_Connection, asyncio.Task[None]] = {}
        self._queue: DiskQueue | None = None
        self._listener: Listener | None = None
        self._loop = asyncio.get_running_loop()
        # Pages that are requested but not started, in order, and the one that is being written.
        self._asked: dict[_Key, list[_Connection]] = {}
        self._writing: tuple[_Key, list[_Connection]] | None = None
        self._rests_until = 0.0
        self._timer: asyncio.TimerHandle | None = None

    async def start(self, host: str, port: int) -> tuple[str, int]:
        """Listen; returns the bound address. Raises OSError."""
        self._listener = await self._network.listen(lambda: _Connection(self, host), host, port)
        self._queue = self._new_queue("http")
        return self._listener.address

    async def close(self) -> None:
        if self._listener is not None:
            self._listener.close()
        if self._timer is not None:
            self._timer.cancel()
        for task in self._answering:
            task.cancel()
        for connection in (*self.connections, *self.calling):
            connection.abort()
        if self._queue is not None:
            self._queue.close()
            self._queue = None

    # -- connections

    def admit(self, connection: _Connection) -> bool:
        """Whether to accept a connection; if all are in use, the longest idle one is closed.

        Otherwise readiness probes would fail while idle connections stay open, and a healthy node
        would be taken out of service.
        """
        most = MAX_CONNECTIONS + (0 if self.api is None else MAX_API_REQUESTS)
        if len(self.connections) + len(self.calling) >= most:
            idle = next((other for other in self.connections if not other.is_busy), None)
            if idle is None:
                self.counters.refused += 1
                return False
            self.forget(idle)
            idle.close()
        self.counters.accepted += 1
        self.connections[connection] = None
        return True

    def has_room_for(self, connection: _Connection) -> bool:
        """Whether it may take much memory, until it has had its response."""
        if len(self._heavy) < MAX_CONNECTIONS:
            self._heavy.add(connection)
        return connection in self._heavy

    def forget(self, connection: _Connection) -> None:
        self._heavy.discard(connection)
        if connection in self.connections or connection in self.calling:
            self.connections.pop(connection, None)
            self.calling.discard(connection)
            self.counters.closed += 1
        if connection in self._entering:
            self._entering.pop(connection).cancel()

    def on_idle(self, connection: _Connection) -> None:
        """The connection has received its response, and is idle."""
        self._heavy.discard(connection)
        if connection in self.connections or connection in self.calling:
            self.connections.pop(connection, None)
            self.calling.discard(connection)
            self.connections[connection] = None

    # -- requests

    def serves(self, request: HttpRequest) -> bool:
        """Whether ``site`` or ``api`` does."""
        return any(each is not None and each.serves(request) for each in (self.site, self.api))

    def receive(self, connection: _Connection, request: HttpRequest, *, compress: bool) -> None:
        """Call ``handle`` if the visitor is authorized."""
        authenticator = self._authenticator
        is_open = request.path in self._open_paths
        if is_open or authenticator is None or not authenticator.is_required():
            self.handle(connection, request, compress=compress)
            return
        entering = self._let_in(authenticator, connection, request, compress)
        self._entering[connection] = asyncio.create_task(entering, name="visitor")

    async def _let_in(
        self,
        authenticator: HttpAuthenticator,
        connection: _Connection,
        request: HttpRequest,
        compress: bool,
    ) -> None:
        credentials = self._credentials(connection, request)
        try:
            user = await authenticator.admit(credentials)
        except AccessDeniedError as error:
            connection.is_turned_away = True
            await asyncio.sleep(error.delay)
            headers = [("www-authenticate", way) for way in authenticator.challenges]
            page = self.refusal(f"{error}\n", error.status)
            answer = page._replace(headers=tuple(headers) if error.status == 401 else ())
        except Exception as error:
            _log.exception("authenticating a request for %s failed", request.path)
            answer = json_page({"error": repr(error)}, 500)
        else:
            del self._entering[connection]
            self.handle(connection, request._replace(user=user), compress=compress)
            return
        del self._entering[connection]
        connection.respond(answer, compressed=False)

    def _credentials(self, connection: _Connection, request: HttpRequest) -> RequestCredentials:
        return connection.credentials(
            scrapes=request.path == "/metrics",
            calls=self.api is not None and self.api.serves(request),
            browses=self.site is not None and self.site.serves(request),
        )

    def guard_stream(self, connection: _Connection, request: HttpRequest) -> None:
        """End this connection's stream as soon as its request would no longer be admitted."""

        async def guard(authenticator: HttpAuthenticator, credentials: RequestCredentials) -> None:
            try:
                with suppress(AccessDeniedError):
                    while True:
                        await asyncio.sleep(RECHECK_INTERVAL)
                        if authenticator.is_required():
                            await authenticator.check(credentials)
            finally:
                connection.abort()

        if self._authenticator is not None and request.path not in self._open_paths:
            guarding = guard(self._authenticator, self._credentials(connection, request))
            self._entering[connection] = asyncio.create_task(guarding, name="visitor")

    def handle(self, connection: _Connection, request: HttpRequest, *, compress: bool) -> None:
        """Respond with ``connection.respond``, now or later."""
        quick = self._quick.get(request.path)
        if self.api is not None and self.api.serves(request):
            self._ask_api(self.api, connection, request)
        elif quick is None and not self.has_room_for(connection):
            connection.respond(text_page(f"{_BUSY}\n", 503), compressed=False)
        elif self.site is not None and self.site.serves(request):
            self._ask_site(self.site, connection, connection.whole(request))
        elif quick is not None:
            connection.respond(_call(quick, request), compressed=False)
        elif request.path not in self._slow:
            text = not_found([*self._quick, *self._slow])
            connection.respond(text_page(text, 404), compressed=False)
        else:
            self._asked.setdefault((request, compress), []).append(connection)
            self._begin()

    def _ask_api(self, api: Site, connection: _Connection, request: HttpRequest) -> None:
        if len(self.calling) >= MAX_API_REQUESTS:
            text = (
                f"this node is already handling {MAX_API_REQUESTS} such requests: try another "
                "node\n"
            )
            connection.respond(self.refusal(text, 503), compressed=False)
            return
        self.connections.pop(connection, None)
        self._heavy.discard(connection)
        self.calling.add(connection)
        connection.wait_for(self._ask_site(api, connection, connection.whole(request)))

    def _ask_site(
        self, site: Site, connection: _Connection, asked: SiteRequest
    ) -> asyncio.Task[None]:
        """Respond with ``connection.respond`` or ``connection.stream``, depending on the site."""

        async def answer() -> None:
            try:
                found = await site.answer(asked)
            except Exception as error:
                _log.exception("the page %s failed", asked.request.path)
                found = json_page({"error": repr(error)}, 500)
            if isinstance(found, Page):
                connection.respond(found, compressed=False)
            else:
                connection.stream(found, asked.request)

        task = self._loop.create_task(answer(), name="page")
        self._answering.add(task)
        task.add_done_callback(self._answering.discard)
        return task

    def _begin(self) -> None:
        if self._writing is not None or not self._asked or self._queue is None:
            return
        now = self._loop.time()
        if now < self._rests_until:
            if self._timer is None:
                self._timer = self._loop.call_at(self._rests_until, self._rested)
            return
        key = next(iter(self._asked))
        self._writing = key, self._asked.pop(key)
        request, compress = key
        route = self._slow[request.path]

        def write() -> tuple[Page, bool]:
            page = _call(route, request)
            if compress and len(page.body) >= _COMPRESS_FROM:
                return page._replace(body=gzip.compress(page.body, 1)), True
            return page, False

        self._queue.submit(write).add_done_callback(lambda done: self._written(done, now))

    def _rested(self) -> None:
        self._timer = None
        self._begin()

    def _written(self, done: asyncio.Future[tuple[Page, bool]], began: float) -> None:
        assert self._writing is not None
        _, waiting = self._writing
        self._writing = None
        now = self._loop.time()
        self._rests_until = now + (now - began) * (1 / MAX_SHARE - 1)
        if not done.cancelled():
            self._hand_out(waiting, *done.result())
        self._begin()

    def _hand_out(self, waiting: list[_Connection], page: Page, compressed: bool) -> None:
        """One response per event loop iteration: pages can be long, and many may be waiting."""
        waiting.pop().respond(page, compressed=compressed)
        if waiting:
            self._loop.call_soon(self._hand_out, waiting, page, compressed)


def _call(route: Route, request: HttpRequest) -> Page:
    try:
        return route(request)
    except Exception as error:  # an error in a page must not stop the process
        _log.exception("the page %s failed", request.path)
        return json_page({"error": repr(error)}, 500)


def not_found(pages: Collection[str]) -> str:
    """A message that lists the existing pages."""
    if not pages:
        return "not found\n"
    return f"not found; there {'is' if len(pages) == 1 else 'are'} {', '.join(sorted(pages))}\n"


def is_far(peer: object) -> bool:
    """Whether a transport's ``peername`` is an address on another host."""
    try:
        return not ip_address(cast(Sequence[str], peer)[0]).is_loopback
    except (TypeError, ValueError, LookupError):
        return True


class _Connection(asyncio.Protocol):
    """Handles one request at a time; reads nothing while a response is being sent."""

    def __init__(self, server: HttpServer, listening_host: str) -> None:
        self._listening_host = listening_host
        self._server = server
        self._h11 = h11.Connection(h11.SERVER, max_incomplete_event_size=MAX_REQUEST_BYTES)
        self._transport: asyncio.Transport | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._request: h11.Request | None = None
        self._answering = False
        self._partial = False
        self._unread = False  # the client has not received all of the last response
        self._is_far = False
        self.is_turned_away = False  # rejected; the response is being delayed
        self._body = bytearray()
        self._stream: Stream | None = None
        self._task: asyncio.Task[None] | None = None  # what to cancel if the client disconnects

    @property
    def is_busy(self) -> bool:
        """Whether a request is arriving or being answered."""
        return self._partial or (self._answering and not self.is_turned_away)

    # -- transport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)  # uvloop's transport is not a subclass
        if not self._server.admit(self):
            self._transport.abort()
            return
        self._is_far = is_far(self._transport.get_extra_info("peername"))
        self._transport.set_write_buffer_limits(high=0)
        self._arm(REQUEST_TIMEOUT)

    def connection_lost(self, exc: Exception | None) -> None:
        self._transport = None
        self._server.forget(self)
        if self._timer is not None:
            self._timer.cancel()
        if self._stream is not None:
            self._stream.on_gone()
        if self._task is not None:
            self._task.cancel()
        self._stream = self._task = None  # both refer to this connection

    def pause_writing(self) -> None:
        self._unread = True
        self._arm(READ_TIMEOUT)

    def resume_writing(self) -> None:
        self._unread = False
        if self._stream is not None and self._timer is not None:
            self._timer.cancel()  # streams may be read for any length of time
        self._next()

    def abort(self) -> None:
        if self._transport is not None:
            self._transport.abort()

    def close(self) -> None:
        if self._transport is not None:
            self._transport.close()

    def _arm(self, seconds: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = asyncio.get_running_loop().call_later(seconds, self.abort)

    # -- requests

    def data_received(self, data: bytes) -> None:
        self._server.counters.received_bytes += len(data)
        if self._stream is not None:
            return  # clients send nothing during a stream
        if self._answering and self._transport is not None:
            self._transport.pause_reading()  # the next request has to wait
        elif not self._partial:
            self._partial = True  # the rest must arrive in time, however slowly it trickles in
            self._arm(REQUEST_TIMEOUT)
        try:
            self._h11.receive_data(data)
            self._read()
        except h11.RemoteProtocolError as error:
            self._refuse(error)

    def _read(self) -> None:
        while not self._answering:
            event = self._h11.next_event()
            if isinstance(event, h11.Request):
                self._request = event
                self._body.clear()
                self._check_length(event)
            elif isinstance(event, h11.Data):
                self._take_body(event.data)
            elif isinstance(event, h11.EndOfMessage):
                self._answering, self._partial = True, False
                if self._transport is not None:
                    self._transport.pause_reading()
                self._dispatch()
            elif event is h11.NEED_DATA or event is h11.PAUSED:
                return
            elif isinstance(event, h11.ConnectionClosed):
                self.close()
                return

    def _check_length(self, request: h11.Request) -> None:
        """Reject a body that is too long before it arrives."""
        body_max = self._server.body_max
        length = dict(request.headers).get(b"content-length", b"0")
        if body_max and int(length) > body_max:  # h11 has checked that it is a number
            raise h11.RemoteProtocolError(f"at most {body_max} bytes", 413)

    def _take_body(self, data: bytes) -> None:
        body_max = self._server.body_max
        assert self._request is not None
        if not body_max:
            raise h11.RemoteProtocolError("a request body is not allowed here", 413)
        if self._request.method not in {b"POST", b"PUT", b"DELETE"}:
            return  # it has no meaning, but Patroni sends one with GET
        if len(self._body) + len(data) > body_max:
            raise h11.RemoteProtocolError(f"at most {body_max} bytes", 413)
        if len(self._body) + len(data) > MAX_REQUEST_BYTES and not self._server.has_room_for(self):
            raise h11.RemoteProtocolError(_BUSY, 503)
        self._body += data

    def _dispatch(self) -> None:
        request = self._request
        assert request is not None
        self._arm(60.0)  # the time-out for writing the response
        path, _, text = request.target.decode("latin-1").partition("?")
        try:
            query = tuple(sorted(parse_qsl(text, max_num_fields=20)))
        except ValueError as error:
            self.respond(self._server.refusal(f"{error}\n", 400), compressed=False)
            return
        headers = {name: value.decode("latin-1") for name, value in request.headers}
        asked = HttpRequest(path, query, headers.get(b"accept", ""))
        if request.method not in {b"GET", b"HEAD"} and not self._server.serves(asked):
            self.respond(text_page("only GET and HEAD are allowed\n", 405), compressed=False)
            return
        # On the same host, compression would cost time at both ends and save nothing: a sixth of
        # the time for a long page.
        compress = self._is_far and "gzip" in headers.get(b"accept-encoding", "")
        self._server.receive(self, asked, compress=compress)

    def whole(self, request: HttpRequest) -> SiteRequest:
        """The request with its method, headers and body."""
        assert self._request is not None
        headers = {k.decode("latin-1"): v.decode("latin-1") for k, v in self._request.headers}
        body = bytes(self._body)
        self._body.clear()
        return SiteRequest(
            self._request.method.decode("latin-1"), request, headers, body, self._peer
        )

    def wait_for(self, task: asyncio.Task[None]) -> None:
        """``task`` responds, at any time; it is cancelled if the client disconnects."""
        if self._transport is None:
            task.cancel()
            return
        self._task = task
        if self._timer is not None:
            self._timer.cancel()
        self._transport.resume_reading()  # to notice when the client disconnects

    @property
    def _peer(self) -> str:
        peer = self._transport and self._transport.get_extra_info("peername")
        return name_of_peer(peer, self._listening_host)

    def credentials(self, *, scrapes: bool, calls: bool, browses: bool) -> RequestCredentials:
        """What the request contains to authenticate the visitor."""
        assert self._transport is not None
        assert self._request is not None
        tls = self._transport.get_extra_info("ssl_object")
        return RequestCredentials(
            dict(self._request.headers).get(b"authorization", b""),
            None if tls is None else tls.getpeercert(binary_form=True),
            self._peer,
            scrapes,
            calls,
            browses,
        )

    def respond(self, page: Page, *, compressed: bool) -> None:
        self._task = None
        if self._transport is None or self._request is None:
            return  # the client has disconnected
        with_body = self._request.method != b"HEAD"
        self._request = None
        self._send(page, compressed=compressed, with_body=with_body)
        if self._h11.our_state is h11.MUST_CLOSE:
            self.close()
        elif not self._unread:
            self._next()

    # -- streams, as ``site.Reader``

    def stream(self, stream: Stream, request: HttpRequest) -> None:
        self._task = None
        if self._transport is None or self._request is None:
            stream.on_gone()
            return
        head = stream.head
        headers = [("content-type", head.content_type), *head.headers, ("connection", "close")]
        data = self._h11.send(h11.Response(status_code=head.status, headers=headers)) or b""
        self._transport.write(data)
        if self._timer is not None:
            self._timer.cancel()
        self._stream = stream
        self._server.guard_stream(self, request)
        self._transport.resume_reading()  # to notice when the client disconnects
        if head.body:
            self.send(head.body)
        stream.on_reader(self)

    @property
    def is_behind(self) -> bool:
        return self._unread

    def send(self, data: bytes) -> None:
        if self._transport is None or self._transport.is_closing():
            return
        framed = self._h11.send(h11.Data(data=data)) or b""
        self._server.counters.sent_bytes += len(framed)
        self._transport.write(framed)

    def end(self) -> None:
        if self._transport is not None and self._h11.our_state is h11.SEND_BODY:
            self._transport.write(self._h11.send(h11.EndOfMessage()) or b"")
        self.close()

    def _next(self) -> None:
        """The response is complete: take the next request, after other connections have had a turn.

        Otherwise a client that sends thousands of small requests at once would occupy the loop.
        """
        if self._transport is None or not self._answering or self._request is not None:
            return
        if self._h11.our_state is h11.DONE:
            asyncio.get_running_loop().call_soon(self._take_next)

    def _take_next(self) -> None:
        if self._transport is None:
            return
        self._answering = self.is_turned_away = False
        self._server.on_idle(self)
        self._arm(IDLE_TIMEOUT)
        self._h11.start_next_cycle()
        self._transport.resume_reading()
        try:
            self._read()
        except h11.RemoteProtocolError as error:
            self._refuse(error)

    def _refuse(self, error: h11.RemoteProtocolError) -> None:
        self._server.counters.protocol_errors += 1
        if self._h11.our_state in {h11.IDLE, h11.SEND_RESPONSE}:
            page = self._server.refusal(f"{error}\n", error.error_status_hint)
            self._send(page, compressed=False, with_body=True)
        self.close()

    def _send(self, page: Page, *, compressed: bool, with_body: bool) -> None:
        assert self._transport is not None
        headers = [
            ("content-type", page.content_type),
            ("content-length", str(len(page.body))),
            *page.headers,
        ]
        if compressed:
            headers.append(("content-encoding", "gzip"))
        data = self._h11.send(h11.Response(status_code=page.status, headers=headers)) or b""
        if with_body:
            data += self._h11.send(h11.Data(data=page.body)) or b""
        data += self._h11.send(h11.EndOfMessage()) or b""
        self._server.counters.sent_bytes += len(data)
        self._transport.write(data)
