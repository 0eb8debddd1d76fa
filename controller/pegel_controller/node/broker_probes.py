"""Detects that a disconnected broker is dead, long before its session expires."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Coroutine, Iterable

from pegel.runtime import World
from pegel.runtime.log_events import Event
from pegel.runtime.timeouts import end_tasks
from pegel_controller.control.controller import Controller
from pegel_controller.node.leadership import Leadership
from pegel_controller.node.port_probe import process_is_gone
from pegel_controller.rpc.server import RpcServer

_log = logging.getLogger("pegel.controller")

# A new active controller gives live brokers this long to connect before it probes them.
TAKEOVER_PROBE_DELAY = 0.030


class BrokerProbes:
    """Connects to the client listeners of brokers, and fences a broker whose port refuses."""

    def __init__(
        self, controller: Controller, leadership: Leadership, server: RpcServer, world: World
    ) -> None:
        self._controller = controller
        self._leadership = leadership
        self._server = server
        self._world = world
        self._tasks: dict[asyncio.Task[None], None] = {}

    async def close(self) -> None:
        await end_tasks(self._tasks)

    def _spawn(self, work: Coroutine[None, None, None], name: str) -> None:
        task = asyncio.create_task(work, name=name)
        self._tasks[task] = None
        task.add_done_callback(lambda done: self._tasks.pop(done, None))

    def _may_be_dead(self, broker_id: int) -> bool:
        return self._leadership.active and broker_id not in self._server.connected_brokers()

    def on_connection_closed(self, broker_id: int) -> bool:
        """Returns whether the broker is suspected, and is probed."""
        if not self._may_be_dead(broker_id):
            return False
        now, at_ms = self._world.clock.monotonic(), self._world.clock.wall_ms()
        if not self._controller.on_broker_connection_lost(now, broker_id):
            return False
        _log.info(Event("noticed", broker=broker_id, what="connection_lost", at_ms=at_ms))
        self._spawn(self._probe(broker_id), f"probe-{broker_id}")
        return True

    def on_takeover(self, dead: int | None) -> None:
        """A broker that died together with the previous active controller would stay the leader.

        ``dead``: that controller, if its process is known to have ended.
        """
        self._spawn(self._probe_absent(dead), "takeover-probe")

    async def _probe_absent(self, dead: int | None) -> None:
        self._probe_among([] if dead is None else [dead])
        await asyncio.sleep(TAKEOVER_PROBE_DELAY)
        self._probe_among(sorted(self._controller.committed.brokers))

    def _probe_among(self, broker_ids: Iterable[int]) -> None:
        for broker_id in broker_ids:
            broker = self._controller.committed.brokers.get(broker_id)
            if broker is None or broker.fenced or not self._may_be_dead(broker_id):
                continue
            now = self._world.clock.monotonic()
            if self._controller.on_broker_connection_lost(now, broker_id):
                self._spawn(self._probe(broker_id), f"probe-{broker_id}")

    async def _probe(self, broker_id: int) -> None:
        broker = self._controller.committed.brokers.get(broker_id)
        if broker is None:
            return
        gone = await process_is_gone(self._world.network, broker.host, broker.port)
        if self._may_be_dead(broker_id):
            now = self._world.clock.monotonic()
            self._leadership.propose_without_response(
                self._controller.on_probe_result(now, broker_id, gone)
            )
