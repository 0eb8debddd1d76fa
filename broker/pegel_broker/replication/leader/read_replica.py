"""Chooses the replica that serves a consumer which names its rack (KIP-392). Pure."""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import blake2b

from pegel_broker.replication.partition.partition import Leader, Partition
from pegel_controller.metadata.image import BrokerState

STAYS_WITH_LEADER = -1


def choose_read_replica(
    core: Partition, brokers: Mapping[int, BrokerState], rack: str, reader: str, fetch_offset: int
) -> int:
    """Return the follower to which the leader sends this ``reader``, or ``STAYS_WITH_LEADER``.

    The readers of a rack are spread over its in-sync replicas. If no broker has a rack, all
    replicas count. Replicas on ``async.brokers`` are distant or slow, so they get readers only if
    their rack has no other replica.

    Each reader ranks the replicas by a hash (rendezvous hashing). It therefore keeps its replica
    when other replicas come and go.
    """
    state = core.state
    if not isinstance(state, Leader):
        return STAYS_WITH_LEADER
    live = [r for r in state.isr + state.async_replicas if r in brokers and not brokers[r].fenced]
    in_rack = [r for r in live if brokers[r].rack == rack]
    if not in_rack and not any(broker.rack for broker in brokers.values()):
        in_rack = live
    candidates = [r for r in in_rack if r not in core.async_brokers] or in_rack
    if not candidates:
        return STAYS_WITH_LEADER
    name = f"{reader} {core.topic} {core.partition}"
    chosen = max(candidates, key=lambda r: blake2b(f"{name} {r}".encode(), digest_size=8).digest())
    progress = state.followers.get(chosen)
    if progress is None or progress.log_end_offset < 0:
        return STAYS_WITH_LEADER
    # An asynchronous replica trails the high watermark, but the reader can wait for it there.
    end = max(progress.log_end_offset, core.high_watermark)
    return chosen if progress.log_start_offset <= fetch_offset <= end else STAYS_WITH_LEADER
