"""A script of faults for any cluster, and the transcript of its results.

A script is a coroutine of steps, run by ``Play``, which gives the three brokers the names A, B and
C, and waits for conditions, never for a time. ``Driver`` hides the kind of cluster: simulated nodes
or processes on this machine.

The transcript contains only what does not depend on timing: responses to writes, each change of the
partition and the brokers in the order of the metadata log, each node's truncations, and the final
contents of the logs. It omits times, ports, the order within an ISR, the controllers' terms, and
how the death of an isolated node was detected: proxies in front of processes refuse connections to
a dead node, which proves its death at once, while a cut cable reveals nothing.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Protocol

import pegel
from pegel.admin.events import PARTITION_CHANGED, ClusterEvent
from pegel.config import Acks
from pegel.errors import PegelError
from pegel.protocol.record_batch.batch import iter_batches
from pegel.protocol.record_batch.decode import decode_batch

TOPIC = "t"
PARTITION = "t-0"
# Only a script that hangs reaches it; no test asserts times.
WAIT = 40.0
# How the death of an isolated node was detected; see above.
NOTICED = {"killed": "killed or hung", "hung": "killed or hung"}


@dataclass(frozen=True, slots=True)
class Cut:
    """A node's log message ``truncated``: its log ended at ``before`` and now ends at
    ``offset``."""

    node: int
    epoch: int
    offset: int
    before: int


class Driver(Protocol):
    """Three brokers, numbered from 1, each of them also a controller."""

    client: pegel.AsyncClient

    def active_controller(self) -> int: ...

    async def kill(self, node: int) -> None:
        """SIGKILL."""

    async def restart(self, node: int) -> None:
        """Restarts it with its files, and waits until it serves."""

    def pause(self, node: int) -> None:
        """SIGSTOP."""

    def resume(self, node: int) -> None:
        """SIGCONT."""

    def separate(self, node: int, others: Collection[int]) -> None:
        """Cuts the links between brokers only: their traffic with controllers and clients
        continues."""

    def mend(self) -> None:
        """Restores all links."""

    def cuts(self) -> Iterable[Cut]:
        """The truncations of ``PARTITION`` in the nodes' logs, in the order of each log."""

    def segment(self, node: int) -> bytes:
        """The single segment file of ``PARTITION`` on the node's disk."""


@dataclass(frozen=True, slots=True)
class Script:
    """``settings`` are those of the brokers, ``config`` those of the topic."""

    name: str
    steps: Callable[[Play], Awaitable[None]]
    leader_is_controller: bool = False
    settings: Mapping[str, str] = field(default_factory=dict)
    config: Mapping[str, str] = field(default_factory=dict)


class Play:
    """One script on one cluster; each step returns when its request is complete."""

    def __init__(self, driver: Driver, script: Script) -> None:
        self._driver = driver
        self._script = script
        active = driver.active_controller()
        others = [node for node in (1, 2, 3) if node != active]
        parts = [active, *others] if script.leader_is_controller else [*others, active]
        self._node = dict(zip("ABC", parts, strict=True))
        self._part = {node: part for part, node in self._node.items()}
        self._said: list[str] = []
        self._history: list[str] = []
        self._seen = 0  # events of the history
        self._written = 0
        self._leader, self._in_sync = "A", "ABC"
        self._is_cut = False
        self._silent = False  # a node died while it was isolated

    # -- steps

    async def begin(self) -> None:
        """Creates the topic: one partition, led by A, with replicas on all three."""
        admin = self._driver.client.admin
        await admin.create_topic(
            TOPIC, assignment={0: list(self._node.values())}, config=self._script.config
        )
        self._seen = (await admin.events(topic=TOPIC)).last

    async def write(self, count: int, acks: Acks) -> None:
        """Writes this many values, numbered consecutively, and waits for their acknowledgement."""
        values = [b"%d" % number for number in range(self._written, self._written + count)]
        self._written += count
        async with self._driver.client.producer(acks=acks, delivery_timeout=WAIT) as producer:
            result = await producer.send_many(TOPIC, values, partition=0)
        told = ", ".join(f"{r.count} from offset {r.first_offset}" for r in result.ranges)
        self._say(f"write {b' '.join(values).decode()} with acks={acks}: {told}")

    def cut(self, part: str, others: str) -> None:
        self._say(f"cut {part} from {others}")
        self._is_cut = True
        self._driver.separate(self._node[part], [self._node[other] for other in others])

    def mend(self) -> None:
        self._say("mend")
        self._is_cut = self._silent = False
        self._driver.mend()

    async def kill(self, part: str) -> None:
        self._say(f"kill {part}")
        self._silent = self._is_cut
        await self._driver.kill(self._node[part])

    async def restart(self, part: str) -> None:
        self._say(f"restart {part}")
        await self._driver.restart(self._node[part])

    def pause(self, part: str) -> None:
        self._say(f"pause {part}")
        self._driver.pause(self._node[part])

    def resume(self, part: str) -> None:
        self._say(f"resume {part}")
        self._driver.resume(self._node[part])

    async def elect_preferred(self) -> None:
        (result,) = await self._driver.client.admin.elect_leaders([pegel.TopicPartition(TOPIC, 0)])
        self._say(f"elect the preferred leader: {result.error or 'done'}")

    async def until(self, leader: str, in_sync: str) -> None:
        """Wait until the metadata log says so (an empty leader: nobody).

        Raises:
            TimeoutError: it never does.
        """
        wanted = f"{leader or 'nobody'} leads, {in_sync or 'nobody'} in sync"
        end = asyncio.get_running_loop().time() + WAIT
        while (self._leader, self._in_sync) != (leader, in_sync):
            if asyncio.get_running_loop().time() > end:
                raise TimeoutError(f"never: {wanted}")
            try:
                # A hung broker is not awaited for long.
                page = await self._driver.client.admin.events(
                    after=self._seen, topic=TOPIC, max_wait=0.2, timeout=2.0
                )
            except PegelError:  # there is no active controller for a while
                await asyncio.sleep(0.02)
                continue
            self._take(page.events)
            self._seen = page.last
        await self._learn_the_leader()
        self._say(f"until {wanted}")

    async def _learn_the_leader(self) -> None:
        """Whether a hung leader would append a record when it wakes up depends on timing."""
        if self._leader:
            metadata, leader = self._driver.client._cluster.metadata, self._node[self._leader]
            while (await metadata.topic(TOPIC, timeout=WAIT)).partitions[0].leader != leader:
                await metadata.refresh()

    # -- what is written down

    def _say(self, line: str) -> None:
        self._said.append(line)

    def _parts(self, nodes: Iterable[int]) -> str:
        return "".join(sorted(self._part[node] for node in nodes))

    def _take(self, events: Iterable[ClusterEvent]) -> None:
        for event in events:
            reason = NOTICED.get(event.reason, event.reason) if self._silent else event.reason
            if event.kind == PARTITION_CHANGED:
                self._leader = self._part.get(event.leader, "")
                self._in_sync = self._parts(event.isr)
                self._history.append(
                    f"{PARTITION} {reason}: {self._leader or 'nobody'} leads in epoch "
                    f"{event.leader_epoch}, {self._in_sync or 'nobody'} in sync, "
                    f"{self._parts(event.eligible_leader_replicas) or 'nobody'} eligible"
                )
            elif event.broker >= 0:
                why = f": {reason}" if reason else ""
                self._history.append(f"{event.kind} {self._part[event.broker]}{why}")

    def _records(self, node: int) -> str:
        """The records in the node's log: value@epoch of the leader that wrote it, by offset."""
        data, found = self._driver.segment(node), []
        for position, header in iter_batches(data):
            columns = decode_batch(data, position)
            for offset, value in zip(columns.offsets, columns.values, strict=True):
                assert offset == len(found), f"offset {offset} where {len(found)} is due"
                found.append(f"{(value or b'').decode()}@{header.partition_leader_epoch}")
        return " ".join(found)

    def fails(self, error: Exception) -> None:
        self._say(f"{type(error).__name__}: {error}")

    def transcript(self) -> list[str]:
        cuts = sorted(self._driver.cuts(), key=lambda cut: self._part[cut.node])
        return [
            f"# {self._script.name}",
            *self._said,
            "",
            "# metadata log",
            *self._history,
            "",
            "# truncations",
            *(
                f"{self._part[c.node]} from {c.before} to {c.offset} in epoch {c.epoch}"
                for c in cuts
            ),
            "",
            "# logs",
            *(f"{part}: {self._records(node)}" for part, node in self._node.items()),
        ]


async def play(driver: Driver, script: Script) -> list[str]:
    """Returns the transcript; it also says if the script could not continue."""
    played = Play(driver, script)
    await played.begin()
    try:
        await script.steps(played)
    except (PegelError, TimeoutError) as error:
        played.fails(error)
    return played.transcript()
