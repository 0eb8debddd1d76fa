"""Settings of groups that are fixed while the broker runs; `GroupSettings` has the others."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

# These limits bound the memory that a broker needs. They are so high that no client will exceed
# them by accident.
MAX_MEMBER_METADATA_BYTES = 1 << 20
MAX_GROUP_METADATA_BYTES = 32 << 20
# A new member that is still waiting for other members to join is removed after this many seconds,
# as in Kafka.
NEW_MEMBER_JOIN_TIMEOUT = 300.0


@dataclass(frozen=True, slots=True)
class GroupOptions:
    """Limits and timeouts of all groups.

    Times are in seconds unless the name says ms.

    Defaults are Kafka's if Kafka has the setting.
    """

    new_member_timeout: float = NEW_MEMBER_JOIN_TIMEOUT
    session_timeout_min_ms: int = 6_000
    session_timeout_max_ms: int = 1_800_000
    max_size: int = 10_000
    max_groups: int = 100_000
    offsets_retention_ms: int = 7 * 24 * 60 * 60_000
    offsets_retention_check_interval: float = 600.0

    @classmethod
    def from_numbers(cls, number: Callable[[str], int]) -> GroupOptions:
        """Build the options from broker configs; ``number(name)`` returns a config's value."""
        return cls(
            session_timeout_min_ms=number("group.min.session.timeout.ms"),
            session_timeout_max_ms=number("group.max.session.timeout.ms"),
            max_size=number("group.max.size"),
            max_groups=number("group.max.groups"),
            offsets_retention_ms=number("offsets.retention.minutes") * 60_000,
            offsets_retention_check_interval=number("offsets.retention.check.interval.ms") / 1000,
        )
