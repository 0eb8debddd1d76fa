"""What a test process shares among its tests: the cluster, and a thread for proxies."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Coroutine, Iterable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NoReturn, TypeVar

from pegel.client import AsyncClient
from pegel.config import parse_bootstrap
from pegel.errors import PegelError
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel.testing.suite import real_time
from pegel.testing.suite.messages.events import Exchange, OnNote
from pegel.testing.suite.messages.names import Names
from pegel.testing.suite.proxy.connection import Connection
from pegel.testing.suite.proxy.logins import delete_users
from pegel.testing.suite.proxy.proxy import Proxy
from pegel.testing.suite.shared_cluster.home import ClusterSpec, Membership, join
from pegel.testing.suite.stable.address import Fixture, StableAddress
from pegel.testing.suite.stable.entrance import Entrance
from pegel.testing.suite.state.queues import begin_with_the_first
from pegel.testing.suite.state.snapshots import CachedState, new_names
from pegel.testing.suite.state.values import delete_values
from pegel.text.parsing.addresses import write_address

__tracebackhide__ = True  # pytest shows the line of the test instead

T = TypeVar("T")
CALL_TIMEOUT = 60.0
_REACH_TIMEOUT = 10.0
# Leftovers of the last tests are cleaned up at the end, but only for this long.
_CLEAN_UP_TIMEOUT = 15.0


class FaultUnavailableError(Exception):
    """This fault cannot be injected here; the message says why."""


def unavailable(reason: str) -> NoReturn:
    raise FaultUnavailableError(reason)


class Session:
    """A cluster for the tests of this process, one after the other.

    Args:
        bootstrap: of an existing cluster; without it, the shared cluster that ``wanted`` describes
            is used.
        skip: ends a test that needs something unavailable here, with a reason.
        background: runs work that outlives this session, such as cleaning up; without it, that is
            done here.
        entrance: the port of an address that is to lead to each test in turn.
    """

    def __init__(
        self,
        wanted: ClusterSpec,
        bootstrap: str = "",
        skip: Callable[[str], NoReturn] = unavailable,
        background: Session | None = None,
        entrance: Entrance | None = None,
    ) -> None:
        self.background = background or self
        self._skip = skip
        self._membership: Membership | None = None
        self.upstream = bootstrap
        self.can_replace_brokers = True  # by others, while they are broken
        if not bootstrap:
            self._membership, found = join(wanted)
            self.upstream = found["bootstrap"]
            # Each is a controller too, and a majority of these has to be there.
            self.can_replace_brokers = len(found["nodes"]) > 2
        self._addresses = parse_bootstrap(self.upstream)
        self._loop = real_time.EventLoop()
        self._thread = threading.Thread(
            target=self._loop.run_forever, name="pegel-tests", daemon=True
        )
        self._thread.start()
        self._cleaning: set[asyncio.Task[None]] = set()
        self._turn = threading.Lock()  # guards requests to the cluster server
        # Those of the running test, and of fixtures that several tests share.
        self._proxies: set[Proxy] = set()
        self._breakers: set[Proxy] = set()
        # Initial states of tests, by the function that prepared them.
        self.prepared: dict[Callable[..., object], CachedState] = {}
        self.has_stranded_clients = False  # a test has ended with clients on its own ports
        self.stable: StableAddress | None = None
        try:
            self.client = self.run(self._connect())
            if entrance is not None:
                self.stable = self.run(self._open_stable(entrance))
        except BaseException:
            self._stop()
            raise

    async def _connect(self) -> AsyncClient:
        client = AsyncClient(self.upstream)
        if self._membership is None:  # nobody has checked yet whether it exists
            try:
                await client.admin.describe_cluster(timeout=_REACH_TIMEOUT)
            except BaseException:
                await client.close()
                raise
        return client

    async def _open_stable(self, entrance: Entrance) -> StableAddress:
        def ignore(*_arguments: object, **_options: object) -> None:
            """No test reports what clients do between tests."""

        names = new_names()
        prepare = partial(begin_with_the_first, self.client, names, ignore)
        outside = Proxy(names, ignore, ignore, prepare, Connection)
        return StableAddress(entrance, self._addresses, self.client, outside, self.discard_soon)

    async def drain(self) -> None:
        """Wait a moment for the writes that are passing through the stable address."""
        if self.stable is not None:
            await self.stable.drain()

    def run(self, work: Coroutine[Any, Any, T], timeout: float = CALL_TIMEOUT) -> T:
        """Run this in the session's thread, from any other thread."""
        return asyncio.run_coroutine_threadsafe(work, self._loop).result(timeout)

    def call(self, function: Callable[..., T], *arguments: object) -> T:
        """Like ``run``, for a plain function."""

        async def work() -> T:
            return function(*arguments)

        return self.run(work())

    # -- individual tests

    def begin(
        self,
        names: Names,
        on_exchange: Callable[[Exchange], None],
        on_note: OnNote,
        on_warning: Callable[[str], None],
        fixture: Fixture,
    ) -> tuple[Proxy, str]:
        """Create a test's proxy and its bootstrap. Waits while another test breaks the cluster."""
        self.take_turn()

        def open_proxy() -> tuple[Proxy, str]:
            prepare = partial(begin_with_the_first, self.client, names, on_warning)
            proxy = Proxy(names, on_exchange, on_note, prepare, Connection)
            listeners = [proxy.listener_address(host, port) for host, port in self._addresses]
            return proxy, ",".join(write_address(*listener) for listener in listeners)

        proxy, bootstrap = self.call(open_proxy)
        with self._turn:
            self._proxies.add(proxy)
        if self.stable is not None:
            try:
                self.run(self.stable.enter(proxy, fixture))
            except Exception:
                self.end(proxy, ())
                raise
        return proxy, bootstrap

    @property
    def is_shared(self) -> bool:
        """Whether a fixture with a wider scope than one test is using brokers."""
        return bool(self._proxies)

    def take_turn(self) -> None:
        """Between two tests, let those go first who are waiting to break the cluster."""
        with self._turn:
            if self._membership is not None and not self._breakers:
                self._membership.ask(do="use")

    def end(self, proxy: Proxy, topics: Iterable[str]) -> None:
        """End a test: disconnect its clients, and delete its topics in the background."""
        try:
            if self.stable is not None:
                if proxy in self._breakers and self.is_kept(proxy):
                    self.heal(proxy)  # only a healthy cluster can be cleared
                self.run(self.stable.leave(proxy))
        finally:
            self._close_proxy(proxy)
        if self.stable is None or self.stable.namespace.names.prefix != proxy.names.prefix:
            self.background.discard(proxy.names, topics)

    def is_kept(self, proxy: Proxy) -> bool:
        """Whether the proxy's topics and groups have to outlast its fixture."""
        stable = self.stable
        return (
            stable is not None and stable.proxy is proxy and self.call(stable.namespace.is_needed)
        )

    def _close_proxy(self, proxy: Proxy) -> None:
        async def close() -> None:
            self.has_stranded_clients |= self.stable is None and bool(proxy.connected)
            await proxy.close()

        self.run(close())
        with self._turn:  # a fault may still be in progress in another thread
            self._proxies.discard(proxy)
            broke = proxy in self._breakers
            self._breakers.discard(proxy)
            if self._membership is not None and not self._breakers:
                if broke or not self._proxies:
                    self._membership.ask(do="end")
                if broke and self._proxies:
                    self._membership.ask(do="use")

    def heal(self, proxy: Proxy) -> None:
        """End all faults, and wait until each broker has caught up."""
        self.call(proxy.mend)
        with self._turn:
            if self._breakers and self._membership is not None:
                self._membership.ask(do="heal", node=0, more=())

    def discard(self, names: Names, topics: Iterable[str]) -> None:
        """Delete everything with these names in the background, as it is no longer used.

        Args:
            topics: known topics. Brokers may not list recently created ones yet.
        """
        self.call(self.discard_soon, names, topics)

    def discard_soon(self, names: Names, topics: Iterable[str]) -> None:
        """Like ``discard``, in the session's thread."""
        self._in_background(self._clean(names, {names.prefix + topic for topic in topics}))

    def forget(self, kept: CachedState) -> None:
        """Discard a state to which nobody will return. From any thread; does not wait."""
        if not self._loop.is_closed():
            self._loop.call_soon_threadsafe(lambda: self._in_background(kept.drop()))

    def _in_background(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.ensure_future(work)
        self._cleaning.add(task)
        task.add_done_callback(self._cleaning.discard)

    async def _clean(self, names: Names, topics: set[str]) -> None:
        admin = self.client.admin
        with suppress(PegelError):  # a cluster has room for a limited number of keys
            await delete_values(self.client, names)
        # Whatever remains is harmless, as no other test has its names.
        with suppress(PegelError):
            listed = {topic.name for topic in await admin.list_topics()}
            for topic in sorted(topics | {name for name in listed if names.is_own(name)}):
                with suppress(PegelError):
                    await admin.delete_topic(topic)
            await delete_users(self.client, names)
            if self._membership is None:
                for group in await admin.list_groups():
                    if names.is_own(group.group):
                        with suppress(PegelError):
                            await admin.delete_group(group.group)

    # -- faults of whole brokers

    def need_own(self) -> None:
        """Skip the test if the cluster is not ours to break."""
        if self._membership is None:
            self._skip(
                "only Pegel's own brokers can be broken, and --kafka-bootstrap names another "
                "cluster (with `pegel testing`, --bootstrap or -F does)"
            )

    def break_node(
        self, proxy: Proxy, action: str, node_id: Callable[[], int], more: Sequence[object] = ()
    ) -> int:
        """Break a broker of the shared cluster, while no other test is using it; returns which.

        ``proxy`` is that of the test: once it has ended, nothing is broken any more.

        Raises:
            FaultUnavailableError: the test has ended.
            SharedClusterError: it did not work.
        """
        self.need_own()
        assert self._membership is not None
        with self._turn:
            if proxy not in self._proxies:
                raise FaultUnavailableError("the test that was to break a broker is over")
            if not self._breakers:
                self._membership.ask(do="break")
            self._breakers.add(proxy)
            chosen = node_id()
            self._membership.ask(do=action, node=chosen, more=more)
            return chosen

    def close(self) -> None:
        """Leave the cluster, which stops with its last user. Safe to call twice."""
        if self._loop.is_closed():
            return

        async def end() -> None:
            if self.stable is not None:
                await self.stable.close()
            if self._membership is None:  # otherwise the cluster is removed as well
                for kept in self.prepared.values():
                    self._in_background(kept.drop())
                ends = self._loop.time() + _CLEAN_UP_TIMEOUT
                while self._cleaning and self._loop.time() < ends:
                    await asyncio.wait(self._cleaning, timeout=ends - self._loop.time())
            await end_tasks(self._cleaning)
            await self.client.close()

        try:
            with suppress(TimeoutError, PegelError):
                self.run(end())
        finally:
            self._stop()

    def _stop(self) -> None:
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join(10)
        self._loop.close()
        if self._membership is not None:
            self._membership.close()
