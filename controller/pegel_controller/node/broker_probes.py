"""Detects that a disconnected broker is dead, long before its session expires."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Coroutine, Iterable

from pegel.runtime import World
from pegel.runtime.logging.log_events import Event
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel.text.parsing.addresses import may_move
from pegel_controller.control.controller import Controller
from pegel_controller.node.leadership import Leadership
from pegel_controller.node.port_probe import process_is_gone
from pegel_controller.rpc.server import RpcServer

_log = logging.getLogger("pegel.controller")

# A new active controller gives live brokers this long to connect before it probes them.
TAKEOVER_PROBE_DELAY = 0.030


class BrokerProbes:
    """Connects to the client listeners of brokers, and fences a broker whose port refuses.

    A refusal at a host name proves nothing by itself, because a DNS cache may still have the
    address of the broker's previous host. Fencing a live broker at once would allow two leaders, so
    the port must also refuse at the IP address from which the broker was connected.
    """

    def __init__(
        self, controller: Controller, leadership: Leadership, server: RpcServer, world: World
    ) -> None:
        self._controller = controller
        self._leadership = leadership
        self._server = server
        self._world = world
        self._tasks: dict[asyncio.Task[None], None] = {}
        self._has_followed = False

    async def close(self) -> None:
        await end_tasks(self._tasks)

    def _spawn(self, work: Coroutine[None, None, None], name: str) -> None:
        task = asyncio.create_task(work, name=name)
        self._tasks[task] = None
        task.add_done_callback(lambda done: self._tasks.pop(done, None))

    def _may_be_dead(self, broker_id: int) -> bool:
        return self._leadership.active and broker_id not in self._server.connected_brokers()

    def on_other_leader(self) -> None:
        """Another controller leads, so brokers may hold leases that this one has not granted."""
        self._has_followed = True

    def on_connection_closed(self, broker_id: int, peer_host: str) -> bool:
        """Returns whether the broker is suspected, and is probed."""
        if not self._may_be_dead(broker_id):
            return False
        now, at_ms = self._world.clock.monotonic(), self._world.clock.wall_ms()
        if not self._controller.on_broker_connection_lost(now, broker_id):
            return False
        _log.info(Event("noticed", broker=broker_id, what="connection_lost", at_ms=at_ms))
        self._spawn(self._probe(broker_id, peer_host), f"probe-{broker_id}")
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
            peer_host = self._server.controller_hosts.get(broker_id)
            if peer_host is None and may_move(broker.host) and self._has_followed:
                continue  # only its name is known, so its session has to expire
            now = self._world.clock.monotonic()
            if self._controller.on_broker_connection_lost(now, broker_id):
                self._spawn(self._probe(broker_id, peer_host), f"probe-{broker_id}")

    async def _probe(self, broker_id: int, peer_host: str | None) -> None:
        broker = self._controller.committed.brokers.get(broker_id)
        if broker is None:
            return
        hosts = [broker.host, peer_host] if peer_host and may_move(broker.host) else [broker.host]
        probes = (process_is_gone(self._world.network, host, broker.port) for host in hosts)
        gone = all(await asyncio.gather(*probes))
        if self._may_be_dead(broker_id):
            now = self._world.clock.monotonic()
            self._leadership.propose_without_response(
                self._controller.on_probe_result(now, broker_id, gone)
            )
