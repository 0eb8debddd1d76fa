"""Stops a controller that has kept its metadata log although the quorum was recovered without it.

Its log may have other entries under the same index and term as the recovered one, so Raft cannot
repair it. And a majority of such controllers would elect a rival leader.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from pegel_controller.metadata.log_id import are_different
from pegel_controller.metadata.quorum_recovery import is_later
from pegel_controller.node.obstacles import recovered_without
from pegel_controller.raft.runner import RaftRunner


class LostHistory:
    """Compares the recoveries that other controllers report with this controller's.

    A controller that is still copying the recovered log lacks the recovery too. But its directory
    is new, so only entries after the recovery can give it a vote.

    Args:
        recovery: the last one in this controller's committed metadata.
        on_lost: called with the reason if this node must stop serving.
    """

    def __init__(
        self,
        raft: RaftRunner,
        *,
        log_id: Callable[[], str],
        recovery: Callable[[], str],
        on_lost: Callable[[str], None],
    ) -> None:
        self._raft = raft
        self._log_id = log_id
        self._recovery = recovery
        self._on_lost = on_lost
        # By controller: the id of its log, and a recovery that this controller has not applied.
        self._unknown: dict[int, tuple[str, str]] = {}
        self.is_lost = False

    def on_reported(self, node_id: int, log_id: str, recovery: str) -> None:
        """Another controller has named its log and its last recovery in a handshake."""
        if log_id and recovery:
            self._unknown[node_id] = log_id, recovery
            self.check()

    def on_applied(self) -> None:
        """A report may arrive while this controller is still replaying its log."""
        if self._unknown:
            asyncio.get_running_loop().call_soon(self.check)

    def check(self) -> None:
        if self.is_lost or not self._unknown:
            return
        for node_id, (log_id, recovery) in list(self._unknown.items()):
            if are_different(self._log_id(), log_id) or not is_later(recovery, self._recovery()):
                del self._unknown[node_id]
            elif self._raft.has_applied_own_vote:
                self.is_lost = True
                self._on_lost(recovered_without(self._raft.node_id, node_id))
                return
