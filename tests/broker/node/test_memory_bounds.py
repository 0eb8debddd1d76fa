"""Refused requests leave nothing in memory, and default budgets fit a cgroup's limit."""

from __future__ import annotations

import gc
import tracemalloc
from pathlib import Path
from unittest.mock import Mock

import pytest

from dev.campaigns.small_site import refusals
from dev.support.node import running_node
from pegel.protocol.errors import ErrorCode
from pegel_broker.config.memory_limit import budgets_within, memory_limit
from pegel_broker.network.receiving import ReceivingMemory


async def test_refused_requests_are_freed_without_the_garbage_collector(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level("ERROR", "pegel.broker")  # captured warnings would keep their exceptions
    async with running_node(
        max_decompressed_batch_bytes=2_000_000, broker_session_timeout_ms=600_000
    ) as node:
        for topic, config in refusals.TOPICS.items():
            await node.create(topic, **config)
        assert node.node.addresses.client is not None
        port = node.node.addresses.client[1]
        assert await refusals.send(port, refusals.first_request()) is ErrorCode.NONE
        requests, errors, kept = refusals.refusals(bomb_bytes=3_000_000), {}, {}
        gc.disable()
        tracemalloc.start()
        try:
            for name, refusal in requests.items():
                tracemalloc.clear_traces()
                errors[name] = await refusals.send(port, refusal.frame)
                await refusals.send(port, refusals.first_request())
                kept[name], _ = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
            gc.enable()
    assert errors == {name: refusal.error for name, refusal in requests.items()}
    assert not {name: size for name, size in kept.items() if size > refusals.SIZE // 2}


@pytest.mark.parametrize(
    ("groups", "files", "limit"),
    [
        ("0::/a/b", {"a/b/memory.max": "max", "a/memory.max": "500"}, 500),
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


def test_only_a_small_limit_lowers_the_budgets() -> None:
    assert budgets_within(None) == budgets_within(2 << 30) == {}
    assert budgets_within(256 << 20)["queued.max.request.bytes"] == str(32 << 20)


def test_a_crowd_of_incomplete_requests_gets_memory_only_as_its_bytes_arrive() -> None:
    memory, allocated = ReceivingMemory(limit=32_000_000), 0
    for _ in range(250):
        allocated += memory.may_allocate(1_000_000)
        memory.on_received(Mock(), 100)
    assert allocated == 16
