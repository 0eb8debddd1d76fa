"""Stops a controller that has kept its metadata log although the quorum was recovered without it.

Its log may have other entries under the same index and term as the recovered one, so Raft cannot
repair it. And a majority of such controllers would elect a rival leader.

If two controllers were recovered separately, only the operator knows which history counts, so both
stop. A controller that has been given other voters since is evidently in use, and goes on.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from pegel_controller.metadata.image import MetadataImage
from pegel_controller.metadata.log_id import are_different
from pegel_controller.metadata.quorum_recovery import is_later, is_rival, recovery_of
from pegel_controller.node.obstacles import recovered_twice, recovered_without
from pegel_controller.raft.runner import RaftRunner
from pegel_controller.rpc.hello import HelloRequest, HelloResponse


class LostHistory:
    """Compares the recoveries that other controllers report with this controller's.

    A controller that is still copying the recovered log lacks the recovery too. But its directory
    is new, so only entries after the recovery can give it a vote.

    Args:
        image: this controller's committed metadata.
        on_lost: called with the reason if this node must stop serving.
    """

    def __init__(
        self,
        raft: RaftRunner,
        *,
        log_id: Callable[[], str],
        image: Callable[[], MetadataImage],
        on_lost: Callable[[str], None],
    ) -> None:
        self._raft = raft
        self._log_id = log_id
        self._image = image
        self._on_lost = on_lost
        # By controller: a handshake with a recovery that this controller has not applied.
        self._unknown: dict[int, HelloRequest | HelloResponse] = {}
        self.is_lost = False

    def on_reported(self, hello: HelloRequest | HelloResponse) -> None:
        """Another controller has named its log and its last recovery in a handshake."""
        if hello.log_id and hello.recovery:
            self._unknown[hello.node_id] = hello
            self.check()

    def on_applied(self) -> None:
        """A report may arrive while this controller is still replaying its log."""
        if self._unknown:
            asyncio.get_running_loop().call_soon(self.check)

    def check(self) -> None:
        if self.is_lost or not self._unknown:
            return
        for node_id, hello in list(self._unknown.items()):
            if not (reason := self._reason_to_stop(hello)):
                del self._unknown[node_id]
            elif self._raft.has_applied_own_vote:
                self.is_lost = True
                self._on_lost(reason)
                return

    def _reason_to_stop(self, hello: HelloRequest | HelloResponse) -> str:
        image, own_id = self._image(), self._raft.node_id
        if are_different(self._log_id(), hello.log_id):
            return ""
        if is_later(hello.recovery, recovery_of(image)):
            return recovered_without(own_id, hello.node_id)
        is_alone = self._raft.running and self._raft.status().voters == (own_id,)
        if is_alone and is_rival(image, hello.recovery, hello.recovery_time):
            return recovered_twice(own_id, hello.node_id)
        return ""
