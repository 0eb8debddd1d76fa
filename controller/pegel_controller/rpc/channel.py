"""A broker's connection to the active controller: finds it, stays connected, calls its methods."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import TypeVar

from pegel.errors import in_words
from pegel.protocol.errors import ErrorCode
from pegel.runtime import Network, World
from pegel.runtime.logging.log_events import LogLimit
from pegel.runtime.scheduling.timeouts import end_tasks, time_limit, within
from pegel.runtime.version import NUMBER
from pegel.text.plurals import span
from pegel_controller.metadata.log_id import are_different
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc.change import Change
from pegel_controller.rpc.dialing import UNREACHED_PAUSE, dial
from pegel_controller.rpc.framing import (
    Frame,
    RpcClosedError,
    RpcConnection,
    RpcError,
    RpcRefusedError,
)
from pegel_controller.rpc.hello import (
    ROLE_BROKER,
    HelloRequest,
    HelloResponse,
    RpcStrangerError,
    discard_rpc,
    open_rpc,
    why_unreached,
)
from pegel_controller.rpc.messages import METHODS
from pegel_controller.rpc.old_peers import why_too_old
from pegel_controller.rpc.proof import NodeSecrets

_log = logging.getLogger("pegel.broker")

# After each round in which none of the controllers was active.
BACK_OFF_MIN = 0.010
BACK_OFF_MAX = 0.200
REQUEST_ID_BYTES = 16

W = TypeVar("W", bound=Wire)


class ControllerUnavailableError(RpcError):
    """No active controller responded in time; a request that was sent may have been carried out."""


class ControllerChannel:
    """Keeps one connection to the active controller.

    A broker that was down for long may not know any of the current voters. So a controller that
    does not lead returns the leader's address, and after a while without success the initially
    configured controllers are tried as well, even those that have left. So is the address in
    ``configured`` of a controller that is known at another one: it may have moved since.

    ``on_connected`` is called whenever a search ends, ``on_refused_hello`` when a controller
    rejects this node as such. ``on_broken`` is called when the other end closes or resets the
    connection.

    A name may lead to the wrong node while a DNS cache is out of date. So a controller counts under
    the id that it reports itself. And a rejection because this node belongs to another cluster is
    passed on only if the remaining controllers are no majority.

    ``log_id`` returns the id of the metadata log that this node's data belongs to. Controllers of
    another log are passed over, and the search goes on. So is an active controller if
    ``may_follow`` returns false for its ``HelloResponse.recovery`` and ``recovery_time``.
    """

    def __init__(
        self,
        world: World,
        node_id: int,
        controllers: Mapping[int, tuple[str, int]],
        cluster_id: Callable[[], str],
        *,
        on_connected: Callable[[], None] | None = None,
        on_broken: Callable[[], None] = lambda: None,
        on_refused_hello: Callable[[RpcRefusedError], None] | None = None,
        secrets: NodeSecrets | None = None,
        log_id: Callable[[], str] = str,
        may_follow: Callable[[str, str], bool] = lambda _recovery, _time: True,
        configured: Mapping[int, tuple[str, int]] | None = None,
    ) -> None:
        if not controllers:
            raise ValueError("a broker needs the address of at least one controller")
        self.controller_id = -1  # the active controller it is connected to, or -1
        self.cluster_id = ""  # as reported by the active controller
        self.log_id = log_id
        # A controller of another metadata log that this search has met, and the id of that log.
        self.foreign: tuple[int, str] | None = None
        self._world = world
        self._node_id = node_id
        self._first = dict(controllers)
        self._configured = dict(configured or {})
        self._controllers = dict(sorted(controllers.items()))
        self._cluster_id = cluster_id
        self._may_follow = may_follow
        self._on_connected = on_connected
        self._on_broken = on_broken
        self._on_refused_hello = on_refused_hello
        self._secrets = secrets
        self._log_limit = LogLimit(world.clock.monotonic)
        self._connection: RpcConnection | None = None
        self._connected = asyncio.Event()
        self._lost = asyncio.Event()
        self._hint = -1
        self._hinted_addresses: dict[int, tuple[str, int]] = {}  # reported along with the hint
        self._served = False  # this connection has returned a response
        self._silent: set[int] = set()  # controllers that could not be reached at the last attempt
        self._unreached: dict[int, str] = {}  # why the last attempt found no controller there
        self._other_cluster: set[int] = set()  # those at whose address another cluster answered
        self._searching_since = world.clock.monotonic()
        self._task: asyncio.Task[None] | None = None
        # The controllers that are being called, by id and address.
        self._dialing: dict[tuple[int, tuple[str, int]], asyncio.Task[None]] = {}
        self._doubted: RpcConnection | None = None  # the previous connection; see ``doubt``

    def start(self) -> None:
        self._task = asyncio.create_task(self._keep(), name="controller-channel")

    async def close(self) -> None:
        doubted, self._doubted = self._doubted, None
        if doubted is not None:
            doubted.drop("closing")
        await end_tasks([task for task in (self._task, *self._dialing.values()) if task])
        if self._connection is not None:
            self._connection.drop("closing")
            self._disconnected()

    def set_controllers(self, controllers: Mapping[int, tuple[str, int]]) -> None:
        """Controllers have joined or left; an existing connection is kept."""
        if controllers:
            self._controllers = dict(sorted(controllers.items()))

    def controllers(self) -> dict[int, tuple[tuple[str, int], bool]]:
        """The current controllers: address, and whether each responded at the last attempt."""
        return {i: (at, i not in self._silent) for i, at in self._controllers.items()}

    def attempts(self) -> list[tuple[int, tuple[str, int], str]]:
        """Each controller's id and address, and why it was not reached; "" if it has answered."""
        return [(i, at, self._unreached.get(i, "")) for i, at in self._controllers.items()]

    async def finds_leader(self, within: float) -> bool:
        """Whether an active controller is found before the search has lasted ``within`` seconds."""
        left = self._searching_since + within - self._world.clock.monotonic()
        if self._connection is None and left > 0:
            with suppress(TimeoutError):
                async with time_limit(left):
                    await self._connected.wait()
        return self._connection is not None

    def searching_for(self) -> float:
        """Return for how many seconds no active controller has been known; 0 if one is."""
        is_known = self._connection is not None
        return 0.0 if is_known else self._world.clock.monotonic() - self._searching_since

    async def wait_connected(self) -> None:
        """Return once there is a connection to an active controller."""
        await self._connected.wait()

    def doubt(self) -> None:
        """Search for the active controller again, because a response is late.

        The controller may only be slow, so its connection stays open, and requests that were sent
        there go on waiting. If anything arrives there before the search succeeds, the connection is
        used again.
        """
        connection = self._connection
        if connection is not None:
            self._doubted = connection
            self._disconnected()
            connection.next_bytes().add_done_callback(lambda _: self._on_heard(connection))

    def _on_heard(self, connection: RpcConnection) -> None:
        if connection is self._doubted:
            self._doubted = None
            self._use(connection)

    def drop(self, hint: int = -1) -> None:
        """This controller is not active any more: look for another, ``hint`` first.

        The old connection still receives the responses to requests that must not be sent twice.
        """
        connection = self._connection
        if connection is not None:
            self._hint = hint
            self._disconnected()
            connection.retire("looking for the active controller")

    async def call(
        self,
        method: str,
        request: Wire,
        timeout: float,
        *,
        response_type: type[Wire] | None = None,
    ) -> Wire:
        """The active controller's response, within ``timeout`` seconds.

        After a lost connection or a controller failover, the request is sent again. A change
        (``Change``) carries an id by which controllers recognise it, so it is carried out once, and
        its result is not lost. The response NOT_CONTROLLER means that nothing was done: a
        controller that stops being active while a request waits for its records drops the
        connection instead of responding.

        ``response_type`` is needed only for the methods of an add-on.

        Raises:
            ControllerUnavailableError: no response in time.
            RpcRefusedError: the controller rejected the request.
        """
        response_type = response_type or METHODS[method][1]
        if isinstance(request, Change) and not request.request_id:
            request = request.under(self._world.random.randbytes(REQUEST_ID_BYTES))
        now = self._world.clock.monotonic
        deadline = now() + timeout
        try:
            while True:
                connection = self._connection
                if connection is None:
                    # The connection was lost again before this call had its turn, or closed for
                    # good. Without this, the wait below would return at once, for ever, and block
                    # the event loop.
                    self._connected.clear()
                    async with time_limit(deadline - now()):
                        await self._connected.wait()
                    continue
                try:
                    answer = await within(
                        connection.call(method, request.to_wire()),
                        deadline - now(),
                    )
                except RpcRefusedError as error:
                    if error.code != ErrorCode.NOT_CONTROLLER:
                        raise
                    if self._connection is connection:
                        self.drop(error.leader_id)
                except RpcClosedError:
                    await asyncio.sleep(0)
                else:
                    # A busy loop may have read this response just before the doubt arose.
                    self._on_heard(connection)
                    if self._connection is connection:
                        self._served = True
                    return response_type.from_wire(answer)
        except TimeoutError:
            raise ControllerUnavailableError(
                f"no active controller answered {method} within {span(timeout)}"
            ) from None
        except ValueError as error:
            raise RpcError(f"{method}: {error}") from None

    async def _keep(self) -> None:
        """Keep looking for the active controller."""
        back_off, tried, position = BACK_OFF_MIN, 0, self._node_id
        while True:
            known = {**self._controllers}
            if back_off >= BACK_OFF_MAX:
                known = {**self._first, **known}
            order = sorted(known)
            hint, self._hint = self._hint, -1
            address = known.get(hint) or self._hinted_addresses.get(hint)
            if address is not None:
                target = hint
            else:
                target = order[position % len(order)]
                address = known[target]
                position += 1
                tried += 1
            if self._connection is None:
                # A controller that hangs must not delay the search: its successor would fence this
                # broker. So the next one is called too.
                call = self._call_controller(target, address)
                if back_off >= BACK_OFF_MAX and self._configured.get(target, address) != address:
                    self._call_controller(target, self._configured[target], is_guess=True)
                await asyncio.wait([call], timeout=UNREACHED_PAUSE)
            if self._connection is not None:
                tried = 0
                await self._lost.wait()
                if self._served:
                    back_off = BACK_OFF_MIN
                elif self._hint < 0:
                    # It believes that it is active, yet rejects requests: it has lost its quorum
                    # and not noticed yet. Retrying at once would cause hundreds of requests.
                    await asyncio.sleep(back_off)
                    back_off = min(2 * back_off, BACK_OFF_MAX)
            elif tried >= len(order):
                tried = 0
                await asyncio.sleep(back_off)
                back_off = min(2 * back_off, BACK_OFF_MAX)

    def _call_controller(
        self, target: int, address: tuple[str, int], *, is_guess: bool = False
    ) -> asyncio.Task[None]:
        """Return the task that calls this controller; start one unless it is running."""
        self._dialing = {key: task for key, task in self._dialing.items() if not task.done()}
        if (target, address) not in self._dialing:
            connect = self._connect_if_moved if is_guess else self._connect_if_active
            work = connect(target, address)
            self._dialing[target, address] = asyncio.create_task(work, name="controller-search")
        return self._dialing[target, address]

    async def _attempt(
        self, target: int, address: tuple[str, int], network: Network
    ) -> tuple[RpcConnection, HelloResponse]:
        hello = HelloRequest(
            self._node_id,
            ROLE_BROKER,
            self._cluster_id(),
            version=NUMBER,
            log_id=self.log_id(),
            called_id=target,
        )
        connection, response = await open_rpc(network, self, address, hello, self._secrets)
        if response.active and (why := why_too_old(response.node_id, response.version)):
            connection.drop("its release is too old")
            raise RpcStrangerError(why)
        return connection, response

    async def _connect_if_moved(self, target: int, address: tuple[str, int]) -> None:
        """Try an address that may be outdated, so that a failure or a stranger means nothing."""
        with suppress(OSError, RpcError):
            opened = await dial(
                self._world.network, partial(self._attempt, target, address), discard_rpc
            )
            if opened is not None and are_different(self.log_id(), opened[1].log_id):
                discard_rpc(opened)
            elif opened is not None:
                self._use_if_active(target, *opened)

    async def _connect_if_active(self, target: int, address: tuple[str, int]) -> None:
        """Use the controller at ``address``, which should be ``target``, if it is active."""
        doubted = self._doubted
        try:
            opened = await dial(
                self._world.network,
                partial(self._attempt, target, address),
                discard_rpc,
                unless=doubted.next_bytes() if doubted and doubted.peer_id == target else None,
                on_late=partial(self._on_unreached, target),
            )
        except RpcRefusedError as error:
            self._unreached[target] = why_unreached(error)
            self._on_rejected(target, error)
            return
        except (OSError, RpcError) as error:
            self._on_unreached(target, error)
            return
        if opened is not None:
            self._use_if_active(target, *opened)

    def _use_if_active(
        self, target: int, connection: RpcConnection, response: HelloResponse
    ) -> None:
        self._unreached.pop(target, None)
        self._silent.add(target)  # unless it is the one that has answered
        self._silent.discard(response.node_id)
        self._other_cluster.discard(target)
        if are_different(self.log_id(), response.log_id):
            connection.drop("it has another metadata log")
            self.foreign = target, response.log_id
            return
        self._forget_foreign(target)
        if not response.active or connection.closed:
            connection.drop("not the active controller")
            if response.leader_id != target:
                self._hint = response.leader_id
                address = (response.leader_host, response.leader_port)
                self._hinted_addresses = {response.leader_id: address} if address[1] >= 0 else {}
            return
        if not self._may_follow(response.recovery, response.recovery_time):
            connection.drop("it has another history")
            return
        doubted, self._doubted = self._doubted, None
        if doubted is not None:
            doubted.retire("another connection was quicker")
        self._served = False
        self.cluster_id = response.cluster_id
        _log.info("connected to the active controller %d", response.node_id)
        self._use(connection)

    def _use(self, connection: RpcConnection) -> None:
        """End the search."""
        self._connection, self.controller_id, self.foreign = connection, connection.peer_id, None
        self._silent.discard(connection.peer_id)
        self._unreached.pop(connection.peer_id, None)
        for task in self._dialing.values():
            if task is not asyncio.current_task():
                task.cancel()
        self._lost.clear()
        self._connected.set()
        if self._on_connected is not None:
            self._on_connected()

    def _on_unreached(self, target: int, error: OSError | RpcError) -> None:
        self._unreached[target] = why_unreached(error)
        self._silent.add(target)
        self._other_cluster.discard(target)
        self._forget_foreign(target)
        if isinstance(error, RpcStrangerError) and self._log_limit.due(target) is not None:
            _log.warning("no connection to controller %d: %s", target, error)
        _log.debug("controller %d: %s", target, in_words(error))

    def _on_rejected(self, target: int, error: RpcRefusedError) -> None:
        self._silent.discard(target)
        if error.code == ErrorCode.INCONSISTENT_CLUSTER_ID:
            self._other_cluster.add(target)
            remaining = self._controllers.keys() - self._other_cluster
            if 2 * len(remaining) > len(self._controllers):
                if self._log_limit.due(target) is not None:
                    _log.warning("the address of controller %d leads to another cluster", target)
                return
        if self._on_refused_hello is not None and self._log_limit.due(error.code) is not None:
            self._on_refused_hello(error)

    def _forget_foreign(self, controller: int) -> None:
        if self.foreign is not None and self.foreign[0] == controller:
            self.foreign = None

    def _disconnected(self) -> None:
        self._connection, self.controller_id = None, -1
        self._searching_since = self._world.clock.monotonic()
        self._connected.clear()
        self._lost.set()

    # -- RpcOwner

    def on_rpc_request(self, connection: RpcConnection, frame: Frame) -> None:
        connection.refuse(frame, ErrorCode.INVALID_REQUEST, "brokers accept no requests here")

    def on_rpc_push(self, connection: RpcConnection, frame: Frame) -> None:
        """Controllers push nothing to brokers."""

    def on_rpc_closed(self, connection: RpcConnection, reason: str) -> None:
        if connection is self._connection:
            _log.info("lost the connection to controller %d: %s", self.controller_id, reason)
            self._disconnected()
            self._on_broken()
        elif connection is self._doubted:
            self._doubted = None
            self._on_broken()
