"""Fits the defaults of a node's memory budgets, and its bound on replicas, to its memory."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

from pegel.runtime.processes.cgroups import own_cgroups
from pegel_controller.config import BROKER_CONFIGS
from pegel_controller.metadata.records import UNBOUNDED, Capacity

# By default, each of these settings gets at most the limit divided by this number.
# socket.request.max.bytes is not among them: clients cannot learn it, and would resend for ever.
_DIVISORS = {
    "queued.max.request.bytes": 8,
    "log.cleaner.dedupe.buffer.size": 8,
    "max.decompressed.batch.bytes": 16,
}
# What a node needs without any replica, and for each replica that is written and read. Both include
# the kernel's memory for the files, and the peaks of a failover and of a start.
# dev/campaigns/small_site/full.py measures them.
_NODE_BYTES = 64_000_000
_REPLICA_BYTES = 24_000
_SHARED_FILE = "nodes.cgroup"


def note_shared_memory(cluster: Path) -> None:
    """Let the nodes in the directory of `pegel up` know that they run in this process's cgroup."""
    (cluster / _SHARED_FILE).write_bytes(own_cgroups())


def nodes_sharing_memory(data_dir: Path) -> int:
    """Return the number of nodes that share their memory with this one, including itself."""
    cluster = data_dir.absolute().parent
    with suppress(OSError):  # The node does not belong to `pegel up`.
        if (cluster / _SHARED_FILE).read_bytes() == own_cgroups():
            return max(1, len(list(cluster.glob("node-*"))))
    return 1


def budgets_within(limit: int | None) -> dict[str, str]:
    """Return lower values for the settings whose defaults are too large for this limit."""
    return {
        name: str(limit // divisor)
        for name, divisor in _DIVISORS.items()
        if limit is not None and limit // divisor < int(BROKER_CONFIGS[name].default or 0)
    }


def usable_memory(limit: int | None) -> int:
    """Return the bytes that the node may use: its cgroup's limit, or the machine's memory."""
    physical = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    return physical if limit is None else min(limit, physical)


def capacity_of(memory_bytes: int | None, setting: int | None) -> Capacity:
    """Return a broker's bound on replicas; ``setting`` is ``broker.replicas.max``."""
    if setting is not None:
        return Capacity(setting)
    if memory_bytes is None:
        return UNBOUNDED
    # Below the smallest tested limit, a node may still hold a few topics.
    for_replicas = max(memory_bytes - _NODE_BYTES, memory_bytes // 8)
    return Capacity(for_replicas // _REPLICA_BYTES, memory_bytes)
