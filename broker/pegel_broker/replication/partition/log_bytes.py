"""Measures a local replica's log: its total bytes, and the bytes from an offset on."""

from __future__ import annotations

from pegel.monitoring.lag import LogBytes
from pegel_broker.log.errors import LogError
from pegel_broker.replication.partition.replica import LocalReplica


async def measure_log(replica: LocalReplica | None, offset: int) -> LogBytes | None:
    """Return None unless the replica is in sync and can be read."""
    if replica is None or not replica.keeps_up:
        return None
    try:
        return LogBytes(replica.log.size_bytes, await replica.log.size_from(offset))
    except LogError:
        return None
