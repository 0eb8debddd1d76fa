"""RPC messages about links and clocks between nodes; conventions as in `rpc.messages`."""

from enum import IntEnum

from pegel.protocol.immutable import immutable
from pegel_controller.metadata.wire import Wire

# Nodes that one node lists. If it cannot reach this many, the problem is its own.
UNREACHABLE_MAX = 64
# Folders that a broker names; it counts the others.
SET_ASIDE_NAMED_MAX = 5
# Damaged replicas that a broker names at a time.
DAMAGED_NAMED_MAX = 10


class AddressCheck(IntEnum):
    """Whether a broker's advertised address leads to its own process.

    A broker only checks that when another process has the same id.
    """

    NOT_NEEDED = 0
    PASSED = 1
    NOT_PASSED = 2


@immutable
class SetAside(Wire):
    """How many folders with records a broker has set aside, and the paths of the first ones."""

    count: int
    paths: tuple[str, ...]


@immutable
class ClusterTime(Wire):
    """The two middle readings of so many wall `clocks`; they are equal if the number is odd.

    The right time lies between the two unless most of the clocks are wrong.
    """

    earliest_ms: int
    latest_ms: int
    clocks: int


@immutable
class DamagedReplica(Wire):
    """A replica whose repair has not finished. `finding` names the file and the offsets.

    `obstacle` says why the repair waits, and `advice` what to do. Both are empty while it goes on.
    """

    topic: str
    partition: int
    finding: str
    obstacle: str = ""
    advice: str = ""


@immutable
class Precautions(Wire):
    """What a broker does, or has done, so that no records are lost or skipped.

    `expiry_held_back_ms`: data expires this much later, because the broker doubts the time.
    `correction_count`: how many offsets and transactions it has recently corrected after logs lost
    their ends. `corrections` describes the latest ones. `damaged`: the replicas that it repairs.
    """

    expiry_held_back_ms: int = 0
    correction_count: int = 0
    corrections: tuple[str, ...] = ()
    damaged: tuple[DamagedReplica, ...] = ()


NO_PRECAUTIONS = Precautions()


@immutable
class ProcessorLoad(Wire):
    """Percentages of the time in which a broker's event loop ran, and waited for a processor."""

    running: int = 0
    waiting: int = 0


NO_LOAD = ProcessorLoad()


@immutable
class NodeStatus(Wire):
    """`unreachable`: live nodes that do not respond to this one.

    `clock_ahead_ms`: how far its wall clock is at least ahead of the active controller's (negative:
    behind); 0 for a node that is not a broker. `version`: of its release.
    `second_process`: the host from which another process tries to register with its id.
    `slow`: the evidence that this broker keeps holding up writes; empty if it does not.
    `overloaded`: the same evidence, if the controller puts the hold-ups down to load.
    `disk_full`: this broker refuses clients' records for lack of space.
    `replicas_max`: the most replicas that this broker gets; -1 if it has no bound.
    """

    node_id: int
    clock_ahead_ms: int = 0
    unreachable: tuple[int, ...] = ()
    version: str = ""
    set_aside: SetAside | None = None
    second_process: str = ""
    slow: str = ""
    disk_full: bool = False
    precautions: Precautions = NO_PRECAUTIONS
    overloaded: str = ""
    replicas_max: int = -1


@immutable
class Countdown(Wire):
    """When the replicas of an absent broker will be rebuilt: 0 if that is due, -1 for never."""

    node_id: int
    left_ms: int


@immutable
class NodesRequest(Wire):
    with_topics: bool = False


@immutable
class NodesResponse(Wire):
    """`shrinkable_topics`: on request, those that may lose a replica if too few brokers remain."""

    error: int = 0
    message: str = ""
    nodes: tuple[NodeStatus, ...] = ()
    countdowns: tuple[Countdown, ...] = ()
    cordoned: tuple[int, ...] = ()
    shrinkable_topics: tuple[str, ...] = ()


def ahead_at_least_ms(sent_ms: int, elapsed_ms: int, reported_ms: int) -> int:
    """How far the local clock is at least ahead of a remote one; negative if behind.

    The remote clock was read at some unknown moment between sending the request and receiving its
    response, so 0 means that no difference can be proved.
    """
    least, most = sent_ms - reported_ms, sent_ms + elapsed_ms - reported_ms
    return least if least > 0 else min(most, 0)
