"""Rewriting the producers of many logs must not leave their old memory with the allocator."""

from __future__ import annotations

import subprocess
import sys
from unittest.mock import Mock

import pytest

from dev.support.logs import NOW, TOPIC_ID, Harness, drain
from pegel_broker.log import free_memory

DAY = 86_400_000


@pytest.mark.interpreted
@pytest.mark.parametrize(("now_ms", "returns"), [(NOW, 0), (NOW + DAY, 2)])
async def test_memory_is_returned_while_producers_expire(monkeypatch, now_ms, returns):
    monkeypatch.setattr(free_memory, "return_free_memory", returned := Mock())
    manager = await Harness().manager()
    logs = [manager.create("t", partition, TOPIC_ID) for partition in range(4)]
    for log in logs:
        store = log.producers.store
        for producer_id in range(10):
            store.to_change(producer_id, 0).last_timestamp = NOW + producer_id
        store.adopt(store.freeze().packed())
    monkeypatch.setattr(free_memory, "KEPT_BYTES_MAX", 2 * store.snapshot_bytes)
    for log in logs:
        log.retention(now_ms)
    await drain()
    assert returned.call_count == returns


_CHURN = """
import resource
from pegel_broker.log.free_memory import reuse_large_buffers

def churn():
    return len([bytearray(1 << 20) for _ in range(16)])

reuse_large_buffers()
churn()
before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
for _ in range(10):
    churn()
print(resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before)
"""


@pytest.mark.process
@pytest.mark.linux("other systems do not have glibc")
def test_the_memory_of_large_requests_is_used_again():
    faults = int(subprocess.check_output([sys.executable, "-c", _CHURN]))
    assert faults < 4096, "without it, each round gets 4,096 new pages"
