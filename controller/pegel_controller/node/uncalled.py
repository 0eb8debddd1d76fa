"""Hands the leadership on if the other controllers cannot call the active one.

Raft also works on the connections that the leader has opened itself. But brokers have to call the
active controller, and it fences those that do not. So a controller must not stay the leader while
its name leads elsewhere, as after it has got a new address.
"""

from __future__ import annotations

import asyncio
import logging

from pegel.runtime.scheduling.timeouts import end_tasks
from pegel_controller.raft.errors import RaftError
from pegel_controller.raft.runner import RaftRunner
from pegel_controller.rpc.links import RaftLinks
from pegel_controller.rpc.server import RpcServer

_log = logging.getLogger("pegel.controller")

# Seconds. That is more than it takes to connect again, and less than a new leader waits before it
# fences a broker.
UNCALLED_MAX = 0.7


class UncalledLeader:
    """Watches whether any other voter has a connection to this controller while it leads."""

    def __init__(self, raft: RaftRunner, server: RpcServer, links: RaftLinks) -> None:
        self._raft = raft
        self._server = server
        self._links = links
        self._task: asyncio.Task[None] | None = None

    async def close(self) -> None:
        await end_tasks([] if self._task is None else [self._task])

    def check(self) -> None:
        """Call this when this controller has become the leader, or a peer has disconnected."""
        if (self._task is None or self._task.done()) and self._is_uncalled():
            self._task = asyncio.create_task(self._hand_over(), name="uncalled-leader")

    def _other_voters(self) -> list[int]:
        return [voter for voter in self._raft.status().voters if voter != self._raft.node_id]

    def _is_uncalled(self) -> bool:
        if not self._raft.is_leader:
            return False
        others = self._other_voters()
        return bool(others) and all(self._server.controller(peer) is None for peer in others)

    async def _hand_over(self) -> None:
        await asyncio.sleep(UNCALLED_MAX)
        attempts = 0
        while self._is_uncalled():
            # This controller can call its successor, so that one will not hand the leadership back.
            silent = self._links.unreachable()
            if reached := [peer for peer in self._other_voters() if peer not in silent]:
                # A voter may answer and still be unable to lead, so the voters take turns.
                successor = reached[attempts % len(reached)]
                attempts += 1
                _log.warning(
                    "no other controller can connect to this one, so controller %d takes over; "
                    "check this node's address in DNS and in controller.quorum.voters",
                    successor,
                )
                try:
                    await self._raft.transfer_leadership(successor)
                except RaftError as error:
                    _log.info("leadership was not handed over: %s", error)
            await asyncio.sleep(UNCALLED_MAX)
