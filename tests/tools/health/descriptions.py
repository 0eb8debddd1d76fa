"""Descriptions of clusters, topics and quorums, as the admin client returns them."""

from __future__ import annotations

import uuid

from pegel.admin.types import (
    BrokerDescription,
    ClusterDescription,
    PartitionDescription,
    QuorumDescription,
    QuorumReplica,
    TopicDescription,
)

NOW = 1_000_000


def cluster(*fenced, brokers=3):
    found = [BrokerDescription(i, "h", i, None, i in fenced) for i in range(1, brokers + 1)]
    return ClusterDescription("c", 1, tuple(found))


def voter(node_id, end=100, heard=NOW, caught_up=NOW):
    return QuorumReplica(node_id, f"h:{node_id}", end, heard, caught_up)


def quorum(*voters):
    return QuorumDescription(1, 4, 100, voters or (voter(1), voter(2), voter(3)), ())


def topic(leader, isr, replicas=(1, 2, 3), name="t"):
    partition = PartitionDescription(0, leader, 5, replicas, isr, ())
    return TopicDescription(name, uuid.UUID(int=1), False, (partition,))
