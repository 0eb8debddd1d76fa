"""Timings, limits and static configuration of the controller."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from pegel.protocol.immutable import immutable
from pegel.runtime.clock import CLOCK_DRIFT
from pegel_controller.metadata.records import Record
from pegel_controller.metadata.wire import Wire

# A new active controller fences nobody for this many seconds. By then, all leases that its
# predecessor granted have expired.
TAKEOVER_GRACE = 1.4
# If a controller hangs, it has been silent for at least this many seconds when another takes over,
# and so has the broker on its node. This time counts towards the session timeout.
ELECTION_SILENCE = 0.6
# Impaired leaders and feature levels are checked at least this often, in seconds.
UPKEEP_INTERVAL = 5.0


@dataclass(frozen=True, slots=True)
class ControllerOptions:
    """Settings of the pure controller; times are in seconds.

    `session_timeout` and `takeover_grace` must outlast a lease, even if clocks differ by
    `CLOCK_DRIFT`. Otherwise a partition could have two leaders that accept writes.
    """

    lease: float = 1.2
    session_timeout: float = 2.0
    takeover_grace: float = TAKEOVER_GRACE
    # Seconds for which an unclean recovery waits for the other replicas to return. The wait begins
    # with the return of the replica that was the last to hold all records (see the module
    # ``recovery``).
    recovery_timeout: float = 10.0
    # Seconds between preferred elections. A broker that has restarted waits this long for them.
    balance_interval: float = 5.0
    balance_batch_max: int = 1000
    reassignment_check_interval: float = 1.0
    partitions_per_request_max: int = 10_000
    partitions_per_topic_max: int = 100_000
    producer_id_block: int = 1000
    # A client can save up this many seconds' worth of its controller mutation quota (see the module
    # `mutations`).
    mutation_span: float = 11.0
    static_configs: Mapping[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        assert self.lease * CLOCK_DRIFT < self.session_timeout
        assert self.lease * CLOCK_DRIFT < self.takeover_grace

    @property
    def first_heartbeat_timeout(self) -> float:
        """Seconds for which a new active controller waits for each broker's first heartbeat."""
        return max(self.takeover_grace, self.session_timeout - ELECTION_SILENCE)


@immutable
class ControllerResult:
    """A decision of the controller, which consists of records to propose and a response.

    The records must be proposed as ONE entry, and the response must not be sent until that entry is
    committed. The records are already applied to the controller's proposed state. `response` is
    None for events that nobody waits for.
    """

    records: tuple[Record, ...] = ()
    response: Wire | None = None
