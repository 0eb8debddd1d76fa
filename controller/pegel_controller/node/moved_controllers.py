"""Follows a controller that joined the running cluster to the new address in the settings.

The metadata has the address with which such a controller joined. If the settings have another one,
either may be outdated. So the stored address stays until it fails, and the right controller answers
at the configured one. The active controller then stores that for all nodes.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress

from pegel.runtime.scheduling.timeouts import end_tasks
from pegel.text.parsing.addresses import write_address
from pegel_controller.metadata.records import ControllerRegisteredRecord
from pegel_controller.node.controller_addresses import Address, ControllerAddresses
from pegel_controller.node.leadership import Leadership
from pegel_controller.rpc.framing import RpcError
from pegel_controller.rpc.hello import HelloRequest
from pegel_controller.rpc.links import RaftLinks

_log = logging.getLogger("pegel.controller")

CHECK_INTERVAL = 1.0


class MovedControllers:
    """``on_moved`` is called after ``addresses`` have changed."""

    def __init__(
        self,
        node_id: int,
        *,
        addresses: ControllerAddresses,
        links: RaftLinks,
        leadership: Leadership,
        on_moved: Callable[[], None],
    ) -> None:
        self._node_id = node_id
        self._addresses = addresses
        self._links = links
        self._leadership = leadership
        self._on_moved = on_moved
        self._task: asyncio.Task[None] | None = None

    def check(self) -> None:
        """Watch the controllers whose stored and configured addresses differ, if there are any."""
        differing = self._addresses.differing()
        if not differing or (self._task is not None and not self._task.done()):
            return
        for node_id, (stored, configured) in differing.items():
            _log.info(
                "controller %d joined at %s; its address in the settings, %s, is used once it "
                "answers only there",
                node_id,
                write_address(*stored),
                write_address(*configured),
            )
        self._task = asyncio.create_task(self._watch(), name="moved-controllers")

    async def close(self) -> None:
        if self._task is not None:
            await end_tasks([self._task])

    def on_hello(self, hello: HelloRequest) -> None:
        """This controller learns of its own move from a peer that reaches it at the new address."""
        if own := self._addresses.differing().get(self._node_id):
            _, configured = own
            if (self._node_id, *configured) in hello.controllers:
                self._move(self._node_id, configured)

    async def _watch(self) -> None:
        while self._addresses.differing():
            await asyncio.sleep(CHECK_INTERVAL)
            for node_id, (_, configured) in self._addresses.differing().items():
                await self._follow(node_id, configured)

    async def _follow(self, node_id: int, configured: Address) -> None:
        if await self._answers_only_at(node_id, configured):
            # Both addresses may lead to it. After its restart, the link needs a moment to notice.
            await asyncio.sleep(CHECK_INTERVAL)
            if await self._answers_only_at(node_id, configured):
                self._move(node_id, configured)
        if node_id in self._addresses.moved and self._leadership.active:
            with suppress(RpcError):  # the next active controller stores it
                await self._leadership.record(ControllerRegisteredRecord(node_id, *configured))

    async def _answers_only_at(self, node_id: int, configured: Address) -> bool:
        def is_missing() -> bool:
            return node_id not in self._addresses.moved and node_id in self._links.unreachable()

        return is_missing() and await self._links.answers_at(node_id, configured) and is_missing()

    def _move(self, node_id: int, configured: Address) -> None:
        if self._addresses.move(node_id):
            _log.info("controller %d has moved to %s", node_id, write_address(*configured))
            self._on_moved()
