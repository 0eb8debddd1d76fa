"""A broker's session with the controller, whose side is scripted."""

from __future__ import annotations

import asyncio
import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any
from uuid import UUID

from dev.support.waiting import until
from pegel.runtime import World
from pegel_broker.membership.broker_lifecycle import BrokerSession
from pegel_broker.membership.session_hooks import BrokerStatus, SessionListener
from pegel_controller.metadata import MetadataDelta, MetadataImage
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.channel import ControllerUnavailableError
from pegel_controller.rpc.recovery_messages import LogEnd, ReportLogEndsResponse, Wanted

ME = UUID(int=1)
TOPIC_ID = UUID(int=9)
NEVER = 3_600.0


class HandClock:
    """Monotonic time that advances only when the script says so."""

    def __init__(self) -> None:
        self.now = 100.0

    def monotonic(self) -> float:
        return self.now

    def wall_ms(self) -> int:
        return int(self.now * 1000)


class Controller:
    """A channel with scripted responses: ``heartbeats`` in order, the last one forever."""

    def __init__(self, clock: HandClock) -> None:
        self.clock = clock
        self.calls: list[tuple[str, Any]] = []
        self.heartbeats: list[m.HeartbeatResponse | Exception] = [m.HeartbeatResponse()]
        self.metadata: asyncio.Queue[m.MetadataFetchResponse] = asyncio.Queue()
        self.takes = 0.0  # how long each response takes
        self.epoch = 10
        self.doubts = 0
        self.answer_to_heartbeats: asyncio.Event | None = None  # they wait for it
        self.hangs = False
        self.lost: list[Exception] = []  # what happens to reports of log end offsets

    def named(self, method: str) -> list[Any]:
        return [request for name, request in self.calls if name == method]

    async def call(self, method: str, request: Wire, timeout: float, **_: object) -> Wire:
        self.calls.append((method, request))
        if method == "metadata_fetch":
            return await self.metadata.get()
        await asyncio.sleep(0)
        self.clock.now += self.takes
        if method == "register_broker":
            if self.hangs:
                raise ControllerUnavailableError("no answer")
            self.epoch += 1
            return m.RegisterBrokerResponse(broker_epoch=self.epoch)
        if method == "resign":
            return m.ResignResponse()
        if method == "report_log_ends":
            if self.lost:
                raise self.lost.pop()
            return ReportLogEndsResponse()
        assert method == "heartbeat"
        if self.answer_to_heartbeats is not None:
            await self.answer_to_heartbeats.wait()
        answer = self.heartbeats.pop(0) if len(self.heartbeats) > 1 else self.heartbeats[0]
        if isinstance(answer, Exception):
            raise answer
        return answer

    def doubt(self) -> None:
        self.doubts += 1
        self.hangs = False  # the next connection goes to a different controller


class Session:
    """The session under test, and what it told its broker."""

    def __init__(self, interval: float = NEVER) -> None:
        self.clock = HandClock()
        self.controller = Controller(self.clock)
        self.leases: list[float] = []
        self.lost = 0
        self.silences: list[int] = []  # how many heartbeats had been sent at each
        self.changes: list[MetadataDelta] = []
        self.asked: list[tuple[m.HandOver, ...]] = []
        self.resigned: tuple[m.HandOver, ...] = ()
        self.stalled = 0.0
        self.untold = False
        self.wanted: list[tuple[Wanted, ...]] = []
        self.ends: tuple[LogEnd, ...] = ()
        # The images of this process's controller, by index and term of the entry.
        self.images: dict[tuple[int, int], MetadataImage] = {}
        world = World(self.clock, None, None, None, random.Random(1))  # type: ignore[arg-type]
        registration = m.RegisterBrokerRequest(1, ME, "localhost", 9092)
        self.session = BrokerSession(
            world,
            self.controller,
            registration=lambda: registration,
            listener=SessionListener(
                on_metadata=lambda delta, _image: self.changes.append(delta),
                on_lease=self.leases.append,
                on_lost=self._on_lost,
                on_hand_over=self._on_hand_over,
                on_silence=self._on_silence,
            ),
            status=BrokerStatus(
                disk_stalled=lambda: self.stalled,
                has_unreported_failures=lambda: self.untold,
                log_ends=self._log_ends,
            ),
            interval=interval,
            image_at=lambda index, term: self.images.get((index, term)),
        )

    def _on_silence(self) -> None:
        self.silences.append(len(self.controller.named("heartbeat")))

    def _on_lost(self) -> None:
        self.lost += 1

    def _on_hand_over(self, partitions: tuple[m.HandOver, ...]) -> tuple[m.HandOver, ...]:
        self.asked.append(partitions)
        return self.resigned

    def _log_ends(self, wanted: tuple[Wanted, ...]) -> tuple[LogEnd, ...]:
        self.wanted.append(wanted)
        return self.ends

    async def beats(self, count: int) -> None:
        await until(lambda: len(self.controller.named("heartbeat")) >= count)


@asynccontextmanager
async def running_session(interval: float = NEVER) -> AsyncIterator[Session]:
    session = Session(interval)
    yield session
    await session.session.close()
