"""RPC messages for partition reassignments; conventions as in `rpc.messages`. Pure."""

from dataclasses import dataclass

from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc.change import Change


@dataclass(frozen=True, slots=True)
class ReassignablePartition(Wire):
    """`replicas` None cancels a reassignment in progress."""

    topic: str
    partition: int
    replicas: tuple[int, ...] | None = None


@dataclass(frozen=True, slots=True)
class AlterReassignmentsRequest(Change):
    """`cordoned`: a broker that gets no further replicas, or -1.

    `keeps_defaults`: the request chooses no topic's number of replicas, even if it changes one.
    `chooses_replicas`: it chooses that of each of its topics, even if it changes none.
    """

    partitions: tuple[ReassignablePartition, ...]
    allow_replication_factor_change: bool = True
    timeout_ms: int = 60_000
    request_id: bytes = b""
    cordoned: int = -1
    keeps_defaults: bool = False
    chooses_replicas: bool = False


@dataclass(frozen=True, slots=True)
class ReassignmentResult(Wire):
    topic: str
    partition: int
    error: int = 0
    message: str | None = None


@dataclass(frozen=True, slots=True)
class AlterReassignmentsResponse(Wire):
    partitions: tuple[ReassignmentResult, ...] = ()
    error: int = 0
    message: str = ""
