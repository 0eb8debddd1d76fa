"""What all parts of a node share."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Coroutine, Sequence

from pegel.runtime import World
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.extension.addon import NodeAddOn
from pegel_broker.log.open_files import OpenFiles
from pegel_broker.monitoring.metrics.process_stats import ProcessStats
from pegel_broker.node.errors import NodeError
from pegel_broker.security.tls import NodeNetworks, NodeTls
from pegel_broker.security.token_issuers import Issuers
from pegel_controller.config import Value

_log = logging.getLogger("pegel.broker")


class NodeContext:
    """The configuration, networks, background tasks and state of a node.

    ``value_now(name, listener)`` returns the current value of a broker config.
    """

    def __init__(
        self,
        world: World,
        config: NodeConfig,
        *,
        files: OpenFiles,
        addons: Sequence[NodeAddOn],
        value_now: Callable[[str, str], Value],
    ) -> None:
        self.world = world
        self.config = config
        self.files = files
        self.addons = addons
        self.value_now = value_now
        self.controller_extension = next((a.controller for a in addons if a.controller), None)
        self.tls = NodeTls(
            world.disk.read_small, value_now, asks_visitors="certificate" in config.page_logins
        )
        self.networks = NodeNetworks(world, self.tls)
        self.process_stats = ProcessStats(world)
        self.issuers = Issuers(config, world)
        self.ready = asyncio.Event()
        self.failed: asyncio.Future[NodeError] = asyncio.get_running_loop().create_future()
        self.stopping = False
        self._tasks: list[asyncio.Task[None]] = []

    def spawn(self, work: Coroutine[None, None, None], name: str) -> None:
        """Run ``work`` in the background until the node begins to stop."""
        self._tasks.append(asyncio.create_task(work, name=name))

    async def end_tasks(self) -> None:
        await end_tasks(self._tasks)

    def fail(self, reason: str) -> None:
        """The node must stop. Only the first reason is kept."""
        if not self.failed.done():
            _log.critical("%s", reason)
            self.failed.set_result(NodeError(reason))

    async def unless_failed(self, waiting: Coroutine[None, None, None]) -> None:
        """Wait for ``waiting``, or raise the error with which the node fails meanwhile."""
        task = asyncio.create_task(waiting)
        try:
            await asyncio.wait({task, self.failed}, return_when=asyncio.FIRST_COMPLETED)  # type: ignore[type-var]
            if not task.done():
                raise self.failed.result()
            await task
        finally:
            task.cancel()
