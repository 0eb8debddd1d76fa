"""Fills three nodes with topics until one is refused, each node under a memory limit.

The full cluster must then survive a write to each partition, the loss of a node, and a restart of
all nodes, and must keep every acknowledged record.
"""

from __future__ import annotations

import argparse
import asyncio
import os
import sys
from collections import defaultdict
from contextlib import ExitStack

import pegel
from dev.campaigns.small_site.host import MB, capped_cluster, peak_memory
from dev.support.command import count
from dev.support.waiting import wait_until
from pegel.errors import PegelError
from pegel.protocol.errors import ErrorCode
from pegel.testing import LocalCluster

PATIENCE = 600.0
Partition = tuple[str, int]


def fill(client: pegel.Client, size: int, replicas: int) -> list[Partition]:
    """Create topics of ``size`` partitions, then ever smaller ones, until not one more fits."""
    partitions: list[Partition] = []
    while size:
        name = f"topic-{len(partitions)}"
        try:
            client.admin.create_topic(name, partitions=size, replication=replicas, timeout=PATIENCE)
        except PegelError as error:
            if error.code != ErrorCode.POLICY_VIOLATION:
                raise
            size //= 2
            refusal = error
        else:
            partitions += [(name, number) for number in range(size)]
    print(f"{len(partitions):,} partitions were accepted; then: {refusal}", flush=True)
    return partitions


async def write(address: str, partitions: list[Partition], value: bytes) -> None:
    async with pegel.AsyncClient(address) as client:
        producer = client.producer(delivery_timeout=PATIENCE)
        await asyncio.gather(*(producer.send(t, value, partition=p) for t, p in partitions))


def read(client: pegel.Client, partitions: list[Partition]) -> dict[Partition, list[bytes | None]]:
    found = defaultdict(list)
    with client.consumer(partitions=partitions, offset_reset="earliest") as consumer:
        ends = consumer.end_offsets()
        for _ in range(sum(ends.values())):
            record = next(consumer)
            found[record.topic, record.partition].append(record.value)
    return found


def _await_in_sync(client: pegel.Client) -> None:
    def is_in_sync() -> bool:
        topics = client.admin.list_topics(timeout=PATIENCE)
        return all(len(p.isr) == len(p.replicas) for topic in topics for p in topic.partitions)

    wait_until(is_in_sync, "all replicas to be in sync", PATIENCE, pause=2.0)


def run(cluster: LocalCluster, size: int, replicas: int, value_bytes: int) -> bool:
    values: list[bytes] = []

    def write_all(when: str) -> None:
        values.append(os.urandom(value_bytes))
        asyncio.run(write(cluster.bootstrap, partitions, values[-1]))
        report(f"a write to each partition {when}")

    def report(step: str) -> None:
        alive = [node for node in cluster.nodes.values() if node.alive]
        if dead := [node.node_id for node in alive if not cluster.is_running(node.node_id)]:
            sys.exit(f"node {dead[0]} has died before {step}")
        peaks = {node.node_id: peak_memory(node.pid) // MB for node in alive}
        print(f"after {step}, the nodes have needed at most these MB: {peaks}", flush=True)

    with pegel.Client(cluster.bootstrap) as client:
        partitions = fill(client, size, replicas)
        report("the last topic")
        write_all("of the full cluster")
        _await_in_sync(client)
        lost = cluster.active_controller()
        cluster.kill(lost)
        if replicas > 1:
            write_all(f"without node {lost}")
        cluster.restart(lost)
        _await_in_sync(client)
        report(f"the return of node {lost}")
        cluster.kill_all()
        cluster.restart(*cluster.nodes)
        _await_in_sync(client)
        write_all("of the restarted cluster")
        found = read(client, partitions)
        report("reading")
    wrong = [partition for partition in partitions if found[partition] != values]
    print(f"{len(wrong):,} partitions do not have exactly their acknowledged records")
    return not wrong


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--memory", type=count, default=256, help="limit of each node, in MB")
    parser.add_argument("--partitions", type=count, default=1000, help="of the largest topics")
    parser.add_argument("--replicas", type=count, default=3, help="the replication factor")
    parser.add_argument("--record-bytes", type=count, default=1000)
    chosen = parser.parse_args()
    if sys.platform != "linux" or os.geteuid():
        parser.error("run this as root on Linux: it creates cgroups")
    with ExitStack() as caps, capped_cluster(caps, chosen.memory * MB)() as cluster:
        return 0 if run(cluster, chosen.partitions, chosen.replicas, chosen.record_bytes) else 1


if __name__ == "__main__":
    sys.exit(main())
