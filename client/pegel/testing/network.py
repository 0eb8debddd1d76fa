"""TCP proxies between the nodes of a local cluster, which can cut each direction separately.

A cut behaves like an unplugged cable: bytes in transit are held back, nobody is notified, new
connections hang, and held data is delivered when the cut ends (as TCP would retransmit it). Nothing
is dropped from the middle of a stream. This works without privileges on any system.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
import selectors
import threading
import time
from collections.abc import Callable, Coroutine, Iterable
from dataclasses import dataclass, field
from typing import Any, Literal, TypeVar

from pegel.runtime.networks.network import Listener, accept_at, listen_on_loopback
from pegel.runtime.scheduling.timeouts import end_tasks

Kind = Literal["client", "controller"]
KINDS: tuple[Kind, ...] = ("client", "controller")
# Everybody that is not a node: clients and tools.
OUTSIDE = 0

_CHUNK = 64 * 1024
# Chunks that a delayed connection has in transit in one direction, before its sender has to wait.
_IN_TRANSIT_MAX = 1024
_WATCH_INTERVAL = 0.02
_HEAD_BYTES = 14  # a Kafka request up to the length of its client id
_BROKER_NAME = re.compile(rb"broker-(\d+)-")
T = TypeVar("T")


@dataclass(slots=True)
class _ProxyPort:
    """A listening port that forwards to one listener of one node.

    ``source`` is the node that connects through it; None if the first request reveals it.
    """

    port: int
    target: int
    kind: Kind
    to: tuple[str, int]
    source: int | None = None
    server: Listener | None = None
    tasks: set[asyncio.Task[None]] = field(default_factory=set)


class FaultyNetwork:
    """All proxies of a cluster, run in a separate thread; methods may be called from any thread.

    Nodes are identified by their ids; everybody else is ``OUTSIDE``. A rule applies to packets
    *from* a source *to* a target, for one kind of listener: ``cut(1, 2)`` stops everything that 1
    sends to 2, both its requests and its responses to requests from 2.

    Args:
        selector: for the proxies' event loop. With Linux's default, a delay may be up to a
            millisecond longer than requested.
    """

    def __init__(self, selector: selectors.BaseSelector | None = None) -> None:
        self._loop = asyncio.SelectorEventLoop(selector)  # uvloop crashes when the process exits
        self._thread = threading.Thread(
            target=self._loop.run_forever, name="faulty-network", daemon=True
        )
        self._thread.start()
        self._doors: list[_ProxyPort] = []
        # A direction is open while its event is set; directions that were never cut are absent.
        self._ways: dict[tuple[int, int, Kind], asyncio.Event] = {}
        self._delays: dict[tuple[int, int, Kind], float] = {}
        self.closed = False

    # -- callable from any thread

    def door(
        self,
        port: int,
        target: int,
        kind: Kind,
        to: tuple[str, int],
        source: int | None = None,
    ) -> None:
        """Listen on ``port`` and forward to ``to``, a listener of node ``target``.

        Raises:
            OSError: the port is in use.
        """
        door = _ProxyPort(port, target, kind, to, source)
        self._do(self._open(door))
        self._doors.append(door)

    def cut(self, source: int, target: int, kinds: Iterable[Kind] = KINDS) -> None:
        """Stop everything that ``source`` sends to ``target``."""

        def do() -> None:
            for kind in kinds:
                self._ways.setdefault((source, target, kind), asyncio.Event()).clear()

        self._call(do)

    def separate(
        self, some: Iterable[int], others: Iterable[int], kinds: Iterable[Kind] = KINDS
    ) -> None:
        """Stop all traffic between two groups, in both directions."""
        wanted, rest = tuple(kinds), tuple(others)
        for one in some:
            for other in rest:
                if one != other:
                    self.cut(one, other, wanted)
                    self.cut(other, one, wanted)

    def delay(
        self, source: int, target: int, seconds: float, kinds: Iterable[Kind] = KINDS
    ) -> None:
        """Delay all data from ``source`` to ``target`` by this much, as a long cable would."""

        def do() -> None:
            for kind in kinds:
                self._delays[source, target, kind] = seconds

        self._call(do)

    def heal(self) -> None:
        """Restore all traffic; data that was held back is delivered first."""

        def do() -> None:
            self._delays.clear()
            for way in self._ways.values():
                way.set()

        self._call(do)

    def refuse(self, target: int) -> None:
        """Stop listening for ``target``, as its process is about to die.

        Call it before killing the process: a refused connection is taken as proof of a crash.
        """
        self._do(self._shut(target))

    def admit(self, target: int) -> None:
        """Listen for ``target`` again."""

        async def reopen() -> None:
            for door in self._doors:
                if door.target == target and door.server is None:
                    await self._open(door)

        self._do(reopen())

    def close(self) -> None:
        """Close every proxy and connection. Safe to call twice."""
        if self.closed:
            return
        self.closed = True

        async def end() -> None:
            for target in {door.target for door in self._doors}:
                await self._shut(target)
            tasks = [task for door in self._doors for task in door.tasks]
            await end_tasks(tasks)

        self._do(end())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join(10)
        self._loop.close()

    def _do(self, work: Coroutine[Any, Any, T]) -> T:
        return asyncio.run_coroutine_threadsafe(work, self._loop).result(30)

    def _call(self, do: Callable[[], None]) -> None:
        async def work() -> None:
            do()

        self._do(work())

    # -- in the network's own thread

    async def _open(self, door: _ProxyPort) -> None:
        async def on_connection(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            task = asyncio.current_task()
            assert task is not None
            door.tasks.add(task)
            task.add_done_callback(door.tasks.discard)
            # Broken and cancelled connections are expected here.
            with contextlib.suppress(OSError, asyncio.CancelledError):
                await self._pass(door, reader, writer)

        door.server = accept_at(
            lambda: asyncio.StreamReaderProtocol(asyncio.StreamReader(), on_connection),
            listen_on_loopback(door.port),
        )

    def _await(self, door: _ProxyPort) -> None:
        """Reopen the port once its target is listening."""

        async def watch() -> None:
            while door.server is None:
                await asyncio.sleep(_WATCH_INTERVAL)
                with contextlib.suppress(OSError):
                    _, writer = await asyncio.open_connection(*door.to)
                    writer.close()
                    if door.server is None:
                        await self._open(door)

        task = asyncio.ensure_future(watch())
        door.tasks.add(task)
        task.add_done_callback(door.tasks.discard)

    async def _shut(self, target: int) -> None:
        for door in self._doors:
            if door.target == target and door.server is not None:
                door.server.close()
                door.server = None

    async def _pass(
        self, door: _ProxyPort, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        """Forward one connection from beginning to end."""
        onward: asyncio.StreamWriter | None = None
        try:
            first = b""
            source = door.source
            if source is None:
                first = await reader.read(_CHUNK)
                while 0 < len(first) < _HEAD_BYTES:
                    more = await reader.read(_CHUNK)
                    if not more:
                        return
                    first += more
                source = _sender(first)
            there, back = (source, door.target, door.kind), (door.target, source, door.kind)
            # Connecting takes packets in both directions.
            await self._flow(there)
            await self._flow(back)
            try:
                answers, onward = await asyncio.open_connection(*door.to)
            except ConnectionRefusedError:
                # The target is not listening (yet, or any more): refuse further connections too.
                if door.server is not None:
                    door.server.close()
                    door.server = None
                    self._await(door)
                return
            if first:
                onward.write(first)
            pumps = [
                asyncio.ensure_future(self._pump(there, reader, onward)),
                asyncio.ensure_future(self._pump(back, answers, writer)),
            ]
            try:
                # When one side has ended, so has the connection: nobody uses half-closed
                # connections here.
                await asyncio.wait(pumps, return_when=asyncio.FIRST_COMPLETED)
            finally:
                await end_tasks(pumps)
        finally:
            writer.close()
            if onward is not None:
                onward.close()

    async def _pump(
        self,
        way: tuple[int, int, Kind],
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
    ) -> None:
        """Forward one direction, until its end has been delivered."""
        while True:
            data = await reader.read(_CHUNK)
            if self._delays.get(way):
                await self._pump_delayed(way, reader, writer, data)
                return
            if not await self._deliver(way, data, writer):
                return

    async def _pump_delayed(
        self,
        way: tuple[int, int, Kind],
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        first: bytes,
    ) -> None:
        """Keep reading while earlier chunks are in transit, so that delays do not add up."""
        in_transit: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(_IN_TRANSIT_MAX)

        async def receive(data: bytes) -> None:
            while True:
                await in_transit.put((time.monotonic() + self._delays.get(way, 0.0), data))
                if not data:
                    return
                try:
                    data = await reader.read(_CHUNK)
                except OSError:  # a reset must not overtake the data before it
                    data = b""

        receiving = asyncio.ensure_future(receive(first))
        try:
            while True:
                due, data = await in_transit.get()
                # After ``heal``, the rest of the connection passes here without a delay.
                if (wait := due - time.monotonic()) > 0:
                    await asyncio.sleep(wait)
                if not await self._deliver(way, data, writer):
                    return
        finally:
            await end_tasks([receiving])

    async def _deliver(
        self, way: tuple[int, int, Kind], data: bytes, writer: asyncio.StreamWriter
    ) -> bool:
        """Write a chunk once its direction is open. Returns False at the end of the stream."""
        await self._flow(way)  # the end of a stream is held back too
        if data:
            writer.write(data)
            await writer.drain()
        return bool(data)

    async def _flow(self, way: tuple[int, int, Kind]) -> None:
        gate = self._ways.get(way)
        if gate is not None and not gate.is_set():
            await gate.wait()


def _sender(first: bytes) -> int:
    """The node that sent the first request of a connection: brokers have their id in client.id."""
    length = int.from_bytes(first[12:14], "big")
    found = _BROKER_NAME.match(first[14 : 14 + length])
    return int(found.group(1)) if found else OUTSIDE
