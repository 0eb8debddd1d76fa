"""Settings of consumer groups with the protocol of KIP-848. Each group can override them."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class ConsumerOptions:
    """Timeouts, limits and assignors of a consumer group.

    Times are in ms. Defaults are Kafka's.

    Attributes:
        assignment_interval_ms: the minimum time between two target assignments of a group.
        assignors: the assignors that members may ask for; the first one is the default.
        may_upgrade: whether a running classic group may become a consumer group.
        may_downgrade: whether a consumer group with only classic members becomes a classic group.
        max_classic_size: the size limit of classic groups (``group.max.size``), which matters when
            a consumer group is to become a classic group.
    """

    session_timeout_ms: int = 45_000
    heartbeat_interval_ms: int = 5_000
    assignment_interval_ms: int = 1_000
    regex_refresh_interval_ms: int = 600_000
    max_size: int = 2**31 - 1
    assignors: tuple[str, ...] = ("uniform", "range")
    may_upgrade: bool = True
    may_downgrade: bool = True
    max_classic_size: int = 10_000
