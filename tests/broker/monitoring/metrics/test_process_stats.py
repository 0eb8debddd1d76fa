"""The node's own metrics: event loop stalls, and disks."""

from __future__ import annotations

import asyncio
import random
from bisect import bisect_left
from dataclasses import replace

import pytest

from dev.support.disk_queue import LoopDiskQueues
from dev.support.memory_disk import MemoryDisk
from dev.support.node import free_port, running_node
from dev.support.waiting import until
from pegel.runtime import World
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.network import RealNetwork
from pegel_broker.config.node_config import ROLE_CONTROLLER, NodeConfig
from pegel_broker.log import LogManager
from pegel_broker.monitoring.metrics import process_stats
from pegel_broker.monitoring.metrics.collector import NodeCollector
from pegel_broker.node.controller_part import ControllerPart
from pegel_broker.node.node import Node


def test_a_stopping_node_does_not_use_a_closed_disk_queue(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The timer fires after the logs have closed and before the controller has."""
    monkeypatch.setattr(process_stats, "SAMPLE_INTERVAL", 1e-4)
    monkeypatch.setattr(process_stats, "DISK_INTERVAL", 0.0)
    honest = LogManager.close
    errors: list[dict[str, object]] = []

    async def close_and_wait(self: LogManager, **more: int) -> None:
        await honest(self, **more)
        await asyncio.sleep(0.02)

    monkeypatch.setattr(LogManager, "close", close_and_wait)

    async def main() -> None:
        asyncio.get_running_loop().set_exception_handler(lambda _loop, what: errors.append(what))
        async with running_node() as under_test:
            under_test.node.context.process_stats.start()

    asyncio.run(main())
    assert not errors


async def test_a_stall_is_counted_for_its_whole_duration() -> None:
    """There are no samples while the event loop is blocked, only a single late one."""
    sampled = process_stats.ProcessStats(
        World(RealClock(), RealNetwork(), MemoryDisk(), LoopDiskQueues(), random.Random(1))
    )
    for _ in range(5):  # minutes, a quarter of each without an iteration of the loop
        for _ in range(round(45 / process_stats.SAMPLE_INTERVAL)):
            sampled.on_sample(0.001)
        sampled.on_sample(15.0)
    late = sum(sampled.lag.counts[bisect_left(sampled.lag.bounds, 0.25) + 1 :])
    assert 0.24 < late / sampled.lag.count < 0.26
    before = sampled.lag.count
    sampled.on_sample(1e9)  # a process that was paused for years
    assert sampled.lag.count - before == process_stats.MAX_MISSED + 1


async def test_a_controller_only_node_reports_its_disk(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(process_stats, "SAMPLE_INTERVAL", 1e-3)
    monkeypatch.setattr(process_stats, "DISK_INTERVAL", 0.0)
    monkeypatch.setattr(MemoryDisk, "usage", lambda _disk, _path: (100, 40))

    world = World(RealClock(), RealNetwork(), MemoryDisk(), LoopDiskQueues(), random.Random(1))
    node = Node(
        world,
        NodeConfig(
            1,
            "/node",
            {1: ("127.0.0.1", free_port())},
            frozenset({ROLE_CONTROLLER}),
            http=("127.0.0.1", 0),
        ),
    )
    await node.start()
    try:
        collector = NodeCollector(node.components, lambda: None)

        def page() -> dict[str, dict[str, object]]:
            return {
                metric.name: {labels[0]: value for labels, value in points}
                for metric, points in collector.readings()
                if metric.labels == ("dir",)
            }

        await until(lambda: bool(page()["pegel_log_dir_free_bytes"]))
        assert page() == {
            "pegel_log_dir_free_bytes": {"/node/raft": 40},
            "pegel_log_dir_total_bytes": {"/node/raft": 100},
            "pegel_log_dir_offline": {"/node/raft": 0.0},
        }
        node.part(ControllerPart).on_metadata_log_failed(OSError("broken"))
        assert page()["pegel_log_dir_offline"] == {"/node/raft": 1.0}
    finally:
        node.hurried = True  # its last page is never requested
        await node.stop()


async def test_metrics_can_be_read_while_the_broker_is_assembled() -> None:
    async with running_node() as node:
        parts = replace(node.node.components(), coordinators=None, listener=None, broker=None)
        names = {metric.name for metric, _ in NodeCollector(lambda: parts, lambda: None).readings()}
        assert "pegel_build_info" in names
