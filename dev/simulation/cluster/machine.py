"""Simulated machines and their processes: nodes that can be killed, paused, stopped and started."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from random import Random
from typing import Any

from dev.simulation.cluster.disk import SimDisk, SimDiskQueue
from dev.simulation.cluster.kernel import Scheduler, SimLoop
from dev.simulation.cluster.network import Network
from dev.simulation.cluster.processor import SlowProcessor
from pegel.runtime import World
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.node.errors import NodeError
from pegel_broker.node.node import Node

WALL_START_MS = 1_800_000_000_000
RESTART_PAUSE = 0.5
DATA = "/data"
LOGS = f"{DATA}/log"


@dataclass
class SimClock:
    """A machine's clocks: the monotonic one has its own rate, the wall clock can also jump."""

    scheduler: Scheduler
    rate: float
    offset: float
    wall_offset_ms: int = 0

    def monotonic(self) -> float:
        return self.scheduler.now * self.rate + self.offset

    def wall_ms(self) -> int:
        return WALL_START_MS + int(self.scheduler.now * self.rate * 1000) + self.wall_offset_ms


class Machine:
    """One host: clocks, a disk, and at most one process."""

    def __init__(self, scheduler: Scheduler, network: Network, name: str, seed: int) -> None:
        self.scheduler, self.network, self.name = scheduler, network, name
        self.random = Random(f"{seed}-{name}")
        self.clock = SimClock(scheduler, 1.0, 0.0)
        self.disk = SimDisk(Random(f"{seed}-{name}-disk"))
        self.loop: SimLoop | None = None
        self.powered = True
        self.lost_power = False  # at any time so far
        self.graveyard: list[SimLoop] = []
        self._processor: SlowProcessor | None = None
        self._lives = 0
        self._boots = 0
        self.boot()

    def boot(self) -> None:
        self._boots += 1
        self.powered = True
        self.network.power_on(self.name)
        self.clock.offset = 10.0 + 100.0 * self.random.random()
        self.disk.boot(f"{self.name}-boot-{self._boots}")

    def new_loop(self) -> SimLoop:
        self._lives += 1
        name = f"{self.name}.{self._lives}"
        self.loop = SimLoop(self.scheduler, name, self.clock.rate, self.clock.offset)
        self.graveyard.append(self.loop)
        return self.loop

    def new_world(self, loop: SimLoop) -> World:
        return World(
            self.clock,
            self.network.for_process(loop, self.name),
            self.disk,
            lambda name: SimDiskQueue(self.scheduler, loop, self.disk),
            Random(self.random.getrandbits(64)),
            lambda: self.disk.work,  # of the current job in a disk queue
            thread_wait_time=lambda: self._processor.waited if self._processor else 0.0,
        )

    def slow_down(self, share: float) -> SlowProcessor:
        """Give the running process only this share of a core."""
        assert self.loop is not None
        self._processor = SlowProcessor(self.scheduler, self.loop, share, self.random)
        return self._processor

    def end_process(self) -> None:
        """The process has died or exited; the page cache stays."""
        loop, self.loop = self.loop, None
        if loop is not None:
            loop.kill()
            self.disk.end_process()
            self.network.close_process(loop, self.name)

    def lose_power(self) -> None:
        loop, self.loop = self.loop, None
        if loop is not None:
            loop.kill()
        self.powered, self.lost_power = False, True
        self.network.power_off(self.name)
        self.disk.lose_power("off")

    def problems(self) -> list[str]:
        return [problem for loop in self.graveyard for problem in loop.problems]


class NodeMachine(Machine):
    """A machine with a node of the cluster. ``on_event(text)`` is called when it starts or ends."""

    def __init__(
        self,
        scheduler: Scheduler,
        network: Network,
        config: NodeConfig,
        seed: int,
        on_event: Callable[[str], None],
        name: str = "",
    ) -> None:
        super().__init__(scheduler, network, name or f"n{config.node_id}", seed)
        self.config = config
        self.node: Node | None = None
        self.stopping = False
        self.errors: list[str] = []  # with which its processes have ended
        self.asked_to_stop_at = float("-inf")
        # Number of faults that keep it down, and of those that keep it paused; they may overlap.
        self.down = 0
        self.held = 0
        self._stop: asyncio.Future[None] | None = None
        self._on_event = on_event

    @property
    def running(self) -> bool:
        return self.loop is not None

    @property
    def paused(self) -> bool:
        return self.loop is not None and self.loop.paused

    def start_if_wanted(self, _: None = None) -> None:
        if self.loop is None and not self.down:
            self.start()

    def release(self, _: None = None) -> None:
        """One reason for being down has ended."""
        self.down -= 1
        self.start_if_wanted()

    def start(self) -> None:
        assert self.loop is None
        if not self.powered:
            self.boot()
        loop = self.new_loop()
        self.stopping = False
        self._on_event(f"{loop.name} starts")
        loop.start(self._main(loop))

    async def _main(self, loop: SimLoop) -> None:
        """What ``pegel server`` does to run a node."""
        self._stop = loop.create_future()
        self.node = node = Node(self.new_world(loop), self.config)
        error: str | None = None
        try:
            starting = asyncio.ensure_future(node.start())
            await asyncio.wait(
                {starting, self._stop, node.failed}, return_when=asyncio.FIRST_COMPLETED
            )
            if starting.done():
                await starting
                await asyncio.wait({self._stop, node.failed}, return_when=asyncio.FIRST_COMPLETED)
            else:
                starting.cancel()
                await asyncio.gather(starting, return_exceptions=True)
            await node.stop(controlled=not node.failed.done())
            if node.failed.done():
                error = str(node.failed.result())
        except NodeError as refused:
            error = str(refused)
        except Exception as unexpected:  # users would get a traceback instead of a one-line message
            error = repr(unexpected)
            loop.call_exception_handler({"message": "the node ends", "exception": unexpected})
        if error is not None:
            self.errors.append(error)
        self._on_event(f"{loop.name} ends: {error or 'stopped'}")
        self.node = None
        self.end_process()
        # A supervisor restarts it, unless it is supposed to be down.
        self.scheduler.after(RESTART_PAUSE, self.start_if_wanted)

    def kill(self) -> None:
        if self.loop is not None:
            self._on_event(f"{self.loop.name} is killed")
            self.node = None
            self.end_process()

    def power_off(self) -> None:
        if self.powered:
            self._on_event(f"{self.name} loses power")
            self.node = None
            self.lose_power()

    def replace_log_disk(self) -> None:
        """What an operator does with a damaged log disk: stop, insert an empty one, start."""
        self.kill()
        self._on_event(f"{self.name} gets an empty log disk")
        self.disk.between_runs()  # A backup program may still have files of the old disk open.
        if self.disk.exists(LOGS):
            self.disk.remove_tree(LOGS)
        self.disk.sync_directory("/data")
        self.disk.may_be_damaged = False

    def replace_disk(self) -> None:
        """Everything that the node had is lost."""
        self.kill()
        self._on_event(f"{self.name} gets an empty disk")
        self.disk.between_runs()
        if self.disk.exists(DATA):  # otherwise it was replaced before the node had restarted
            self.disk.crash_in, self.disk.failing = None, False  # faults of the old disk
            self.disk.remove_tree(DATA)
            self.disk.sync_directory("/")  # a power failure must not bring it back
        self.disk.may_be_damaged = False

    def copy_disk(self) -> dict[str, bytes]:
        """A backup, consistent to one moment."""
        return {p: bytes(n.data) for p, n in self.disk.files.items() if p.startswith(f"{DATA}/")}

    def restore_disk(self, copy: dict[str, bytes]) -> None:
        """Restart the node with an old copy of all its data."""
        self.replace_disk()
        self._on_event(f"{self.name} is restored from an old copy")
        for path, data in copy.items():
            self.disk.make_directories(path.rpartition("/")[0])
            self.disk.write_file(path, data)

    def stop(self) -> None:
        """SIGTERM: moves leaderships away first."""
        if self.loop is not None and self._stop is not None and not self.stopping:
            self.stopping, self.asked_to_stop_at = True, self.scheduler.now
            self._on_event(f"{self.loop.name} is asked to stop")
            self.loop.call_soon(_set, self._stop)

    def pause(self) -> None:
        self.held += 1
        if self.loop is not None and not self.loop.paused:
            self._on_event(f"{self.loop.name} is paused")
            self.loop.pause()

    def resume(self, _: None = None) -> None:
        self.held -= 1
        if self.loop is not None and self.loop.paused and self.held <= 0:
            self._on_event(f"{self.loop.name} goes on")
            self.loop.resume()


def _set(future: asyncio.Future[Any]) -> None:
    if not future.done():
        future.set_result(None)
