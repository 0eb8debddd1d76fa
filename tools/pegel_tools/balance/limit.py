"""The replication throttle for reassignments, on each broker that copies data.

The cluster removes it when nothing has moved for some seconds, so it ends with the reassignments
even if whoever set it is gone.
"""

from __future__ import annotations

from pegel.admin.admin import Admin
from pegel.admin.types import ConfigResourceType
from pegel.errors import PegelError

_KEY = "reassignment.throttled.rate"
_UNLIMITED = 2**63 - 1


async def read_limit(admin: Admin, timeout: float) -> int | None:
    """Bytes per second; None if there is no limit.

    Raises:
        PegelError: the cluster has no such throttle, or did not respond.
    """
    brokers = (await admin.describe_cluster(timeout=timeout)).brokers
    live = next((str(broker.node_id) for broker in brokers if not broker.fenced), "")
    entries = await admin.describe_config(ConfigResourceType.BROKER, live, timeout=timeout)
    for entry in entries:
        if entry.name == _KEY:
            rate = int(entry.value or _UNLIMITED)
            return None if rate == _UNLIMITED else rate
    raise PegelError(
        "this cluster cannot remove a limit after its moves: with Apache Kafka, move replicas "
        "with kafka-reassign-partitions --throttle, and remove the limit with --verify"
    )


async def set_limit(admin: Admin, rate: float | None, timeout: float) -> None:
    """Limit all reassignments, also current ones, to ``rate`` bytes per second, or not (None)."""
    value = None if rate is None else max(1, round(rate))
    await admin.alter_config(ConfigResourceType.BROKER, "", {_KEY: value}, timeout=timeout)
