"""A leader change can be followed through the logs of three nodes with one grep."""

from __future__ import annotations

import asyncio
import json
from typing import Any

import pytest

import pegel
from dev.support.processes import PATIENT, WAIT
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster

pytestmark = pytest.mark.process


def _events(cluster: LocalCluster, partition: str) -> list[dict[str, Any]]:
    """``grep partition`` in all logs, sorted by time."""
    lines = [
        json.loads(line)
        for node_id in cluster.nodes
        for line in cluster.log_of(node_id).splitlines()
        if f'"{partition}"' in line
    ]
    return sorted(lines, key=lambda line: (line["time"], line.get("at_ms", 0)))


@pytest.mark.ci
def test_a_killed_leader_can_be_followed_across_nodes() -> None:
    async def create(bootstrap: str) -> None:
        async with pegel.AsyncClient(bootstrap) as client:
            await client.create_topic("orders", partitions=1, replication=3)
            await client.send_many("orders", [b"x"] * 10)

    with LocalCluster(brokers=3, settings=PATIENT, log_format="json") as cluster:
        asyncio.run(create(cluster.bootstrap))
        old = cluster.leader_of("orders", 0, timeout=WAIT)
        cluster.kill(old)
        wait_until(lambda: cluster.leader_of("orders", 0, timeout=WAIT) != old, "another leader")
        new = cluster.leader_of("orders", 0, timeout=WAIT)

        def told(event: str) -> list[dict[str, Any]]:
            return [e for e in _events(cluster, "orders-0") if e["event"] == event]

        # The controller may write its line after the new leader has begun.
        wait_until(
            lambda: new in [e["leader"] for e in told("elected")], "a line about its election"
        )
        elected, leads = told("elected"), told("leads")
        assert elected[-1]["leader"] == new
        assert elected[-1]["reason"] == "killed"
        assert leads[0]["node"] == leads[0]["isr"][0] == old
        assert leads[-1]["node"] == new
        assert leads[-1]["epoch"] == elected[-1]["epoch"] == leads[0]["epoch"] + 1
        fenced = [
            json.loads(line)
            for node_id in cluster.nodes
            for line in cluster.log_of(node_id).splitlines()
            if '"fenced"' in line
        ]
        assert {line["broker"] for line in fenced} == {old}
