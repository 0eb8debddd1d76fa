"""Semi-synchronous replication: which replicas on ``async.brokers`` belong in the ISR.

Such a replica copies everything, but stays outside the ISR while enough others are in it. Writes
therefore do not wait for it, and the controller does not elect it. It joins and leaves the ISR like
any other follower, so a mistake here can delay writes, but cannot lose a record.

This module is pure.
"""

from __future__ import annotations

from collections.abc import Mapping, Set

from pegel_broker.replication.partition.follower_links import FollowerLinks, Trouble
from pegel_broker.replication.partition.isr import ReplicaProgress


def outpaced(
    followers: Mapping[int, ReplicaProgress], stuck: Set[int], async_brokers: Set[int]
) -> set[int]:
    """Return the ``stuck`` followers that lack a record which an asynchronous one has stored.

    If none has, the cause may be the leader or a disk that all share, and a swap would not help.
    """
    ends = [p.stored_offset for replica, p in followers.items() if replica in async_brokers]
    return {r for r in stuck if followers[r].stored_offset < max(ends, default=-1)}


def choose_awaited(
    *,
    candidates: Set[int],
    isr: tuple[int, ...],
    async_brokers: Set[int],
    troubled: Set[int],
    stuck: Set[int],
    needed: int,
) -> set[int]:
    """Return the followers that writes should wait for, from the ``candidates`` for the ISR.

    Asynchronous replicas are added until ``needed`` followers are neither ``troubled`` nor
    ``stuck``. Those in the ``isr`` come first, so that equal replicas do not take turns.
    """
    weak = troubled | stuck
    chosen = set(candidates - async_brokers)
    for replica in sorted(candidates & async_brokers, key=lambda r: (r in weak, r not in isr, r)):
        if len(chosen if replica in weak else chosen - weak) < needed:
            chosen.add(replica)
    return chosen - stuck if len(chosen - stuck) >= needed else chosen


def is_cut_off(
    replica: int, progress: ReplicaProgress, links: FollowerLinks, now: float, leader_end: int
) -> bool:
    """Whether an asynchronous replica lacks records that it cannot fetch or store for now.

    Slowness does not count, because writes do not wait for the replica.
    """
    trouble = links.trouble(replica, now)
    if trouble is Trouble.SILENT:
        return progress.lags(now, leader_end, links.silence_max)
    return trouble is Trouble.FULL and progress.stored_offset < leader_end


def describe_steps(
    old_isr: tuple[int, ...],
    old_async: tuple[int, ...],
    isr: tuple[int, ...],
    async_replicas: tuple[int, ...],
) -> str:
    """Say what changes for the asynchronous replicas, for the partition's history."""
    joining = [f"writes now wait for broker {r}" for r in isr if r in old_async]
    leaving = [f"writes no longer wait for broker {r}" for r in async_replicas if r in old_isr]
    known = old_isr + old_async
    back = [f"broker {r} follows asynchronously" for r in async_replicas if r not in known]
    return ", ".join(joining + leaving + back)
