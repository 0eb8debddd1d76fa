"""Refused requests leave nothing in memory, and default budgets fit a cgroup's limit."""

from __future__ import annotations

import asyncio
import gc
import tracemalloc
from pathlib import Path
from unittest.mock import Mock

import pytest

import pegel
from dev.campaigns.small_site import access, refusals
from dev.support.node import free_port, running_node
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.runtime.processes.cgroups import memory_limit
from pegel_broker.config.memory_limit import (
    budgets_within,
    nodes_sharing_memory,
    note_shared_memory,
    usable_memory,
)
from pegel_broker.config.node_config import ListenerConfig, NodeConfig
from pegel_broker.network.receiving import ReceivingMemory


@pytest.mark.ci
async def test_refused_requests_are_freed_without_the_garbage_collector(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level("ERROR", "pegel.broker")  # captured warnings would keep their exceptions
    sasl_port = free_port()
    async with running_node(
        further=(ListenerConfig("SASL_PLAINTEXT", "SASL_PLAINTEXT", ("127.0.0.1", sasl_port)),),
        **access.SETTINGS,
        max_decompressed_batch_bytes=2_000_000,
        broker_session_timeout_ms=600_000,
    ) as node:
        for topic, config in refusals.TOPICS.items():
            await node.create(topic, **config)
        assert node.node.addresses.client is not None
        port = node.node.addresses.client[1]
        assert await refusals.send(port, refusals.first_request()) is ErrorCode.NONE
        async with pegel.AsyncClient(f"127.0.0.1:{port}") as client:
            await access.prepare(client)
        await access.use_up_quota(sasl_port)
        with_sasl = access.refusals()
        await with_sasl["malformed SCRAM"].send(sasl_port)  # imports a library
        requests, errors, kept = refusals.refusals(bomb_bytes=3_000_000) | with_sasl, {}, {}
        gc.disable()
        tracemalloc.start()
        try:
            for name, refusal in requests.items():
                tracemalloc.clear_traces()
                errors[name] = await refusal.send(sasl_port if name in with_sasl else port)
                await refusals.send(port, refusals.first_request())
                kept[name], _ = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
            gc.enable()
    assert errors == {name: refusal.error for name, refusal in requests.items()}
    del kept["over the byte quota"]  # That batch is stored, and the disk is in memory.
    assert not {name: size for name, size in kept.items() if size > refusals.SIZE // 2}


async def test_a_long_token_is_not_kept_while_its_refusal_is_delayed(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with running_node(
        users="guest:secret", connection_failed_authentication_delay_ms=20_000
    ) as node:
        assert node.node.addresses.client is not None
        refusal = access.refusals()["password too long"]
        tracemalloc.start()
        sending = asyncio.create_task(refusal.send(node.node.addresses.client[1]))
        try:
            await until(lambda: "authentication_failed" in caplog.text, pause=0)
            kept, _ = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
            sending.cancel()
    assert kept < len(refusal.frame)


@pytest.mark.parametrize(
    ("groups", "files", "limit"),
    [
        ("0::/a/b", {"a/b/memory.max": "max", "a/memory.max": "500"}, 500),
        ("0::/a/b", {"a/b/memory.max": "700", "a/memory.max": "500"}, 500),
        ("0::/a", {"a/memory.max": "700", "a/memory.high": "400"}, 400),
        (
            "4:memory:/",
            {
                "memory/memory.limit_in_bytes": "900",
                "memory/memory.stat": "rss 1\nhierarchical_memory_limit 200\ntotal_rss 1",
            },
            200,
        ),
        ("0::/", {"memory.max": "max"}, None),
        ("4:memory:/docker/x\n0::/", {"memory/memory.limit_in_bytes": "300"}, 300),
    ],
)
def test_the_lowest_limit_counts(
    tmp_path: Path, groups: str, files: dict[str, str], limit: int | None
) -> None:
    assert memory_limit(tmp_path) is None
    texts = {"proc/self/cgroup": groups} | {f"sys/fs/cgroup/{k}": v for k, v in files.items()}
    for name, text in texts.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    assert memory_limit(tmp_path) == limit


def test_the_nodes_of_a_local_cluster_share_their_memory_unless_they_have_a_cgroup(tmp_path):
    for node in 1, 2, 3:
        (tmp_path / f"node-{node}").mkdir()
    assert nodes_sharing_memory(tmp_path / "node-1") == 1
    note_shared_memory(tmp_path)
    assert nodes_sharing_memory(tmp_path / "node-1") == 3
    (tmp_path / "nodes.cgroup").write_text("0::/another")
    assert nodes_sharing_memory(tmp_path / "node-1") == 1


def test_only_a_small_limit_lowers_the_budgets() -> None:
    assert budgets_within(None) == budgets_within(2 << 30) == {}
    assert budgets_within(256 << 20)["queued.max.request.bytes"] == str(32 << 20)


def test_a_crowd_of_incomplete_requests_gets_memory_only_as_its_bytes_arrive() -> None:
    memory, allocated = ReceivingMemory(limit=32_000_000), 0
    for _ in range(250):
        allocated += memory.may_allocate(1_000_000)
        memory.on_received(Mock(), 100)
    assert allocated == 16


def test_the_bound_on_replicas_follows_the_memory_unless_it_is_set() -> None:
    def bound(memory, **settings):
        controllers = {1: ("127.0.0.1", 9093)}
        config = NodeConfig(1, "/data", controllers, settings=settings, memory_bytes=memory)
        return config.capacity.replicas_max

    assert (bound(256_000_000), bound(1_000_000_000)) == (8_000, 39_000)  # as the manual says
    assert bound(64_000_000) > 0
    assert bound(None) == bound(256_000_000, **{"broker.replicas.max": "-1"}) == -1
    assert bound(256_000_000, **{"broker.replicas.max": "50000"}) == 50_000
    assert usable_memory(256_000_000) == 256_000_000
    assert usable_memory(2**63 - 4096) == usable_memory(None) < 2**60  # no limit, in cgroups v1
