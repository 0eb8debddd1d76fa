"""Replication settings from the broker's configuration."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class ReplicationOptions:
    """Timeouts and sizes of replication.

    Times are in seconds unless the name says otherwise. Two defaults differ from Kafka's.

    First, fetches wait longer for data, because an earlier empty response would only cause needless
    wake-ups.

    Second, followers fetch four times as much from each partition. With Kafka's 1 MB, the extra
    round trips raise the brokers' total load by a fifth. With acks=1, followers also fall so far
    behind that the records they fetch are no longer in the leader's memory.
    """

    lag_time_max: float = 30.0
    # A follower that has been silent for this long can be removed from the ISR without waiting for
    # ``lag_time_max``.
    silence_max: float = 2.5
    fetch_wait_max_ms: int = 2000
    fetch_max_bytes: int = 4 * 1024 * 1024
    fetch_response_max_bytes: int = 10 * 1024 * 1024
    # The maximum number of bytes in one fetch response that this broker sends.
    answer_max_bytes: int = 55 * 1024 * 1024
    static_configs: Mapping[str, str] = field(default_factory=dict)
