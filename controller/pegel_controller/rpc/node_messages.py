"""RPC messages about links and clocks between nodes; conventions as in `rpc.messages`."""

from pegel.protocol.immutable import immutable
from pegel_controller.metadata.wire import Wire

# Nodes that one node lists. If it cannot reach this many, the problem is its own.
UNREACHABLE_MAX = 64


@immutable
class NodeStatus(Wire):
    """`unreachable`: live nodes that do not respond to this one.

    `clock_ahead_ms`: how far its wall clock is at least ahead of the active controller's (negative:
    behind); 0 for a node that is not a broker. `version`: of its release; empty for releases before
    0.2.0.
    """

    node_id: int
    clock_ahead_ms: int = 0
    unreachable: tuple[int, ...] = ()
    version: str = ""


@immutable
class NodesRequest(Wire):
    pass


@immutable
class NodesResponse(Wire):
    error: int = 0
    message: str = ""
    nodes: tuple[NodeStatus, ...] = ()


def ahead_at_least_ms(sent_ms: int, elapsed_ms: int, reported_ms: int) -> int:
    """How far the local clock is at least ahead of a remote one; negative if behind.

    The remote clock was read at some unknown moment between sending the request and receiving its
    response, so 0 means that no difference can be proved.
    """
    least, most = sent_ms - reported_ms, sent_ms + elapsed_ms - reported_ms
    return least if least > 0 else min(most, 0)
