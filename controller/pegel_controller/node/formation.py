"""Keeps a controller that has lost its disk from replacing its cluster with an empty one.

Its configuration may name it as the only voter, as when the cluster began with it, so it has nobody
to ask. But the other nodes keep calling its address. If they call before it has formed a cluster,
it waits for theirs. If they call later, it has to stop: it would acknowledge writes that the real
cluster never gets. The same holds for several voters that have all lost their disks, and for a
sole voter that was restored from a copy made before the other controllers joined.
"""

from __future__ import annotations

from collections.abc import Callable, Container

from pegel_controller.metadata.image import MetadataImage
from pegel_controller.metadata.log_id import began_at_ms, is_older
from pegel_controller.metadata.quorum_recovery import recovery_of
from pegel_controller.node.obstacles import formed_again, old_copy
from pegel_controller.raft.runner import RaftRunner
from pegel_controller.rpc.hello import ROLE_CONTROLLER, HelloRequest

# For this long, several voters give way to an older cluster. Later, a caller is more likely a
# forgotten node of a cluster that was given up, and it must not stop the cluster that is in use.
NEW_FOR_MS = 60 * 60 * 1000


class Formation:
    """Compares the metadata logs of callers with this controller's.

    Args:
        configured: the controllers in this node's settings.
        new_log_id: the id of a log that this process begins.
        is_cluster_id_chosen: whether the operator has configured the cluster id. Nodes with another
            one then belong to a cluster that this one is not meant to be.
        on_formed_again: called with the reason if this node must stop serving.
    """

    def __init__(
        self,
        raft: RaftRunner,
        *,
        cluster_id: Callable[[], str],
        log_id: Callable[[], str],
        wall_ms: Callable[[], int],
        configured: Container[int],
        new_log_id: str,
        is_cluster_id_chosen: bool,
        on_formed_again: Callable[[str], None],
    ) -> None:
        self._raft = raft
        self._cluster_id = cluster_id
        self._log_id = log_id
        self._wall_ms = wall_ms
        self._new_log_id = new_log_id
        self._is_cluster_id_chosen = is_cluster_id_chosen
        self._on_formed_again = on_formed_again
        self._configured = configured
        # The latest call of a voter that this node's settings do not name, until it is checked.
        self._other_voter: HelloRequest | None = None
        self._began_empty = False
        self.has_formed_again = False

    def on_started(self) -> None:
        self._began_empty = self._is_empty

    @property
    def _is_empty(self) -> bool:
        return not self._raft.running or self._raft.status().last_index == 0

    def on_hello(self, hello: HelloRequest) -> bool:
        """Returns whether this controller is empty, and the caller belongs to its cluster."""
        if not hello.log_id or hello.called_id != self._raft.node_id:
            return False
        is_other_cluster = hello.cluster_id != self._cluster_id()
        if is_other_cluster and self._is_cluster_id_chosen:
            return False
        if hello.is_voter and hello.node_id not in self._configured:
            self._other_voter = hello
        if self._is_empty:
            self._raft.on_cluster_exists()
            return True
        # A broker that was given the address of the wrong cluster must not stop that cluster.
        if not is_other_cluster or hello.role == ROLE_CONTROLLER:
            self.on_other_node(hello.node_id, hello.log_id)
        return False

    def check_callers(self, image: MetadataImage) -> None:
        """Stop if this active controller votes alone, and a voter that it never added has called.

        Only this controller could have given the caller its vote, so its log has lost entries.
        """
        hello, self._other_voter = self._other_voter, None
        if hello is None or self.has_formed_again or hello.node_id in image.controllers:
            return
        is_same_history = (hello.log_id, hello.recovery) == (self._log_id(), recovery_of(image))
        if is_same_history and self._raft.status().voters == (self._raft.node_id,):
            self.has_formed_again = True
            self._on_formed_again(old_copy(hello.node_id))

    def on_other_node(self, node_id: int, log_id: str) -> None:
        """Stop if this controller votes on a log that is younger than the one of ``node_id``."""
        if self.has_formed_again or self._is_empty:
            return
        status, ours = self._raft.status(), self._log_id()
        is_alone = status.voters == (status.node_id,)
        if not ours and is_alone and self._began_empty:
            ours = self._new_log_id  # in its first milliseconds, a log does not contain its id yet
        if not is_older(log_id, ours):
            return
        is_new = abs(self._wall_ms() - began_at_ms(ours)) < NEW_FOR_MS
        if status.is_voter and (is_alone or is_new):
            self.has_formed_again = True
            self._on_formed_again(formed_again(ours, node_id, log_id))
