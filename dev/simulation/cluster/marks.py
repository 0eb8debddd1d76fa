"""Records which processes have changed, so that ``checks`` need not look at everything each time.

Everything that its rules use is an attribute of one of a few classes, or appears and disappears
with one. Assignments to these attributes are recorded by process. A test verifies that nothing
changes in another way (``test_checks.py``).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from typing import Any
from unittest import mock

from dev.simulation.cluster.kernel import SimLoop, running_process
from pegel_broker.log.durability import Durability
from pegel_broker.log.segments.recent_batches import RecentBatches
from pegel_broker.log.state import LogState
from pegel_broker.membership.broker_lifecycle import BrokerSession
from pegel_broker.replication.partition.partition import Leader, Partition
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_controller.control.controller import Controller
from pegel_controller.raft.server_state import ServerState
from pegel_controller.raft.states import Leader as RaftLeader

IN_METADATA: dict[type, frozenset[str]] = {
    BrokerSession: frozenset({"broker_epoch", "image"}),
    Controller: frozenset({"committed"}),
    RaftLeader: frozenset({"first_index"}),  # assigned only once, on election
    ServerState: frozenset({"term"}),
}
# A batch that enters a log's tail moves the log end, one that leaves it moves the tail's head.
IN_REPLICAS: dict[type, frozenset[str]] = {
    LocalReplica: frozenset({"core", "log"}),
    Leader: frozenset({"epoch", "isr", "partition_epoch", "proposed"}),
    Partition: frozenset({"high_watermark", "state"}),
    LogState: frozenset({"deleted", "log_end_offset", "offline"}),
    Durability: frozenset({"stored_offset"}),
    RecentBatches: frozenset({"_head"}),
}


@dataclass(slots=True)
class Changed:
    """Processes in which something has changed; None stands for code outside any process."""

    metadata: set[SimLoop | None] = field(default_factory=set)
    replicas: set[SimLoop | None] = field(default_factory=set)

    def clear(self) -> None:
        self.metadata.clear()
        self.replicas.clear()


@contextmanager
def changes_noted(changed: Changed) -> Iterator[None]:
    """Record assignments to the attributes above in ``changed``."""
    with ExitStack() as patched:
        for marking, where in ((IN_METADATA, changed.metadata), (IN_REPLICAS, changed.replicas)):
            for owner, names in marking.items():
                assign = _assign_and_note(names, where)
                patched.enter_context(mock.patch.object(owner, "__setattr__", assign))
        yield


def _assign_and_note(
    names: frozenset[str], where: set[SimLoop | None]
) -> Callable[[object, str, Any], None]:
    assign_plainly = object.__setattr__

    def assign(owner: object, name: str, value: Any) -> None:
        if name in names and getattr(owner, name, None) is not value:
            where.add(running_process())
        assign_plainly(owner, name, value)

    return assign
