"""Connections to other nodes that a test can slow down or cut.

A cut behaves like an unplugged cable: nobody is notified, and data in transit is held back until
the link is restored. The connecting node applies the fault to both directions, so the switch is on
its side.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any, TypeVar, cast

from pegel.runtime.networks.network import Listener, Network
from pegel.testing.switches import Switches

P = TypeVar("P", bound=asyncio.BaseProtocol)
_LOOK_SECONDS = 0.01


class BreakableNetwork:
    """Wraps ``network``, applying the node's switches to the connections that it opens."""

    def __init__(self, network: Network, switches: Switches) -> None:
        self._network = network
        self._switches = switches

    async def listen(
        self, factory: Callable[[], asyncio.BaseProtocol], host: str, port: int
    ) -> Listener:
        return await self._network.listen(factory, host, port)

    async def connect(
        self, factory: Callable[[], P], host: str, port: int
    ) -> tuple[asyncio.Transport, P]:
        while (delay := self._switches.delay_to(port)) is None:  # noqa: ASYNC110 (another process ends it)
            await asyncio.sleep(_LOOK_SECONDS)
        if delay:
            await asyncio.sleep(2 * delay)
        protocol = factory()
        link = _Link(protocol, lambda: self._switches.delay_to(port))
        await self._network.connect(lambda: link, host, port)
        return cast(asyncio.Transport, link), protocol


class _Link(asyncio.Transport, asyncio.Protocol):
    """Sits between a protocol and its transport, acting as a transport and as a protocol.

    The delay of both directions is applied to what is sent: the round trip is the same.
    """

    def __init__(self, protocol: asyncio.BaseProtocol, delay: Callable[[], float | None]) -> None:
        super().__init__()
        self._protocol = protocol
        self._delay = delay
        self._below: asyncio.Transport
        self._loop = asyncio.get_running_loop()
        self._sent: deque[tuple[float, bytes]] = deque()  # with the time at which each is due
        self._received: deque[Callable[[], object]] = deque()
        self._timer: asyncio.TimerHandle | None = None
        self._reads = True
        self._closing = False
        self._lost = False  # the underlying transport is gone
        self._reported_loss = False  # the protocol above was told that the connection is lost

    # -- called by the transport below

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._below = cast(asyncio.Transport, transport)
        self._protocol.connection_made(self)

    def data_received(self, data: bytes) -> None:
        self._receive(lambda: self._hand_on(data))

    def eof_received(self) -> bool:
        self._receive(self._end)
        return True  # keep the transport open; it is closed from here

    def connection_lost(self, exc: Exception | None) -> None:
        self._closing = self._lost = True
        self._sent.clear()
        self._receive(lambda: self._tell(exc))

    def _tell(self, exc: Exception | None) -> None:
        if not self._reported_loss:
            self._reported_loss = True
            self._protocol.connection_lost(exc)

    def pause_writing(self) -> None:
        self._protocol.pause_writing()

    def resume_writing(self) -> None:
        self._protocol.resume_writing()

    def _receive(self, deliver: Callable[[], object]) -> None:
        if self._received or self._delay() is None:
            self._received.append(deliver)
            if not self._lost:
                self._below.pause_reading()
            self._come_back()
        else:
            deliver()

    def _hand_on(self, data: bytes) -> None:
        if self._reported_loss:
            return
        if not isinstance(self._protocol, asyncio.BufferedProtocol):
            cast(asyncio.Protocol, self._protocol).data_received(data)
            return
        rest = memoryview(data)
        while rest:
            buffer = memoryview(cast(Any, self._protocol.get_buffer(len(rest))))
            size = min(len(buffer), len(rest))
            buffer[:size] = rest[:size]
            self._protocol.buffer_updated(size)
            rest = rest[size:]

    def _end(self) -> None:
        if not self._reported_loss and not cast(asyncio.Protocol, self._protocol).eof_received():
            self.close()

    # -- called by the protocol above

    def write(self, data: bytes | bytearray | memoryview) -> None:
        if self._closing:
            return
        delay = self._delay()
        if not self._sent and delay == 0:
            self._below.write(data)
            return
        self._sent.append((self._loop.time() + 2 * (delay or 0), bytes(data)))
        self._come_back()

    def writelines(self, list_of_data: Iterable[bytes | bytearray | memoryview]) -> None:
        if not self._closing and not self._sent and self._delay() == 0:
            self._below.writelines(list_of_data)
        else:
            self.write(b"".join(list_of_data))

    def close(self) -> None:
        """Close after sending everything; if the link is cut, that would never end, so abort."""
        if self._delay() is None:
            self.abort()
            return
        self._closing = True
        if not self._sent:
            self._below.close()

    def abort(self) -> None:
        """Drop the connection; the other side learns of it only once the link lets it through."""
        self._closing = True
        self._sent.clear()
        if self._delay() is None:
            self._received.clear()
            self._loop.call_soon(self._tell, None)
            self._come_back()
        else:
            self._below.abort()

    def is_closing(self) -> bool:
        return self._closing

    def pause_reading(self) -> None:
        self._reads = False
        if not self._lost:
            self._below.pause_reading()

    def resume_reading(self) -> None:
        self._reads = True
        if not self._received and not self._lost:
            self._below.resume_reading()

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        return self._below.get_extra_info(name, default)

    def get_write_buffer_size(self) -> int:
        return self._below.get_write_buffer_size() + sum(len(data) for _, data in self._sent)

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        self._below.set_write_buffer_limits(high, low)

    # -- data that is held back

    def _come_back(self) -> None:
        if self._timer is None:
            self._timer = self._loop.call_later(_LOOK_SECONDS, self._go_on)

    def _go_on(self) -> None:
        """Pass on whatever the link now lets through."""
        self._timer = None
        is_open = self._delay() is not None
        if is_open:
            while self._received:
                self._received.popleft()()
            while self._sent and self._sent[0][0] <= self._loop.time():
                self._below.write(self._sent.popleft()[1])
            if self._reads and not self._closing:
                self._below.resume_reading()
            if self._closing and not self._sent:
                self._below.close()
        if self._received or self._sent or (self._closing and not is_open):
            self._come_back()
