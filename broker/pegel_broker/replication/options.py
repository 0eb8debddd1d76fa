"""Replication settings from the broker's configuration."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class ReplicationOptions:
    """Timeouts and sizes of replication.

    Times are in seconds unless the name says otherwise. Two defaults differ from Kafka's.

    Fetches wait longer, because returning earlier without data only costs wake-ups. And followers
    fetch four times as much from each partition: with 1 MB, the extra round trips raise the
    brokers' total load by a fifth, and with acks=1 followers fall so far behind that the leader no
    longer has their records in memory.
    """

    lag_time_max: float = 30.0
    # A follower that has been silent for this long can be removed from the ISR before
    # ``lag_time_max``.
    silence_max: float = 2.5
    fetch_wait_max_ms: int = 2000
    fetch_max_bytes: int = 4 * 1024 * 1024
    fetch_response_max_bytes: int = 10 * 1024 * 1024
    # The most bytes in one fetch response of this broker.
    answer_max_bytes: int = 55 * 1024 * 1024
    static_configs: Mapping[str, str] = field(default_factory=dict)
