"""Finds the disks that are full or nearly full. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from pegel.admin.types import (
    LogDir,
    NodeDescription,
    PartitionDescription,
    TopicDescription,
)
from pegel.runtime.disks.reserved_space import AUTOMATIC, reserve_of
from pegel.text.plurals import counted
from pegel_tools.health.judging.causes import BrokerFault, Condition
from pegel_tools.health.judging.problem import Health, Problem

# A disk is nearly full if its free space is less than this many times the reserve.
_EARLY = 5


def led_from(
    d: LogDir, topics: Iterable[TopicDescription]
) -> Iterator[tuple[TopicDescription, PartitionDescription]]:
    """Partitions whose leader's log is in this directory; all led there if that is unknown."""
    held = {(r.topic, r.partition) for r in d.replicas}
    for topic in topics:
        for p in topic.partitions:
            if p.leader == d.node_id and (not held or (topic.name, p.partition) in held):
                yield topic, p


def is_full(d: LogDir, reserved: Mapping[int, int], nodes: Sequence[NodeDescription]) -> bool:
    """Whether the broker says that it rejects clients' records, or is certain to reject the next.

    No broker's word is available without a controller, from earlier releases, or while a broker is
    idle and does not look at its disk. Less free space than the reserve is proof enough then.
    Brokers other than Pegel's have no reserve.
    """
    if any(node.disk_full for node in nodes if node.node_id == d.node_id):
        return True
    if d.error or d.total_bytes <= 0 or d.usable_bytes < 0 or d.node_id not in reserved:
        return False
    return d.usable_bytes < reserve_of(d.total_bytes, reserved[d.node_id])


def space_problems(
    log_dirs: Sequence[LogDir],
    reserved: Mapping[int, int],
    topics: Sequence[TopicDescription],
    nodes: Sequence[NodeDescription],
) -> list[Problem]:
    """Disks that are full or nearly full; the warning comes long before brokers reject records."""
    found = []
    for d in log_dirs:
        if d.error or d.total_bytes <= 0 or d.usable_bytes < 0:
            continue
        reserve = reserve_of(d.total_bytes, reserved.get(d.node_id, AUTOMATIC))
        where = f"the disk with {d.path} on broker {d.node_id}"
        left = f"{d.usable_bytes >> 20} MiB of {d.total_bytes >> 20} are free"
        advice = _how_to_make_room(d)
        about: dict[str, object] = {
            "broker": d.node_id,
            "path": d.path,
            "free": d.usable_bytes,
            "total": d.total_bytes,
        }
        if is_full(d, reserved, nodes):
            # If other brokers can lead in its place, nothing is rejected.
            led = sum(1 for _ in led_from(d, topics))
            text = f"{where} is full ({left}): it refuses writes until there is space"
            if led:
                text += f", so {counted(led, 'partition')} cannot be written"
            health = Health.UNAVAILABLE if led else Health.DEGRADED
            about["partitions"] = led
            fault = BrokerFault(d.node_id, Condition.DISK_FULL)
            found.append(Problem(health, text, advice, "disk full", about, fault))
        elif d.usable_bytes < _EARLY * max(reserve, reserve_of(d.total_bytes)):
            text = f"{where} is nearly full ({left})"
            found.append(Problem(Health.DEGRADED, text, advice, "disk nearly full", about))
    return found


def _how_to_make_room(d: LogDir) -> str:
    """Records are given up only if it is they that fill the disk."""
    records = sum(replica.size_bytes for replica in d.replicas)
    if 2 * records >= d.total_bytes - d.usable_bytes:
        shorten = "pegel topics alter TOPIC --set retention.bytes=BYTES"
        return f"add space, or delete old records: {shorten}"
    return (
        f"add space, or find out what else fills it: records take only {records >> 20} MiB, so a "
        "shorter retention would free little"
    )
