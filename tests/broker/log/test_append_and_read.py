"""Appending, reading back from memory and files, restarting."""

from __future__ import annotations

import pytest

from dev.support.logs import (
    NOW,
    TOPIC_ID,
    Harness,
    batch,
    config,
    read,
    read_all,
    settle,
)
from pegel.protocol.errors import ErrorCode
from pegel_broker.log import LogError


async def test_appended_batches_can_be_read_before_and_after_a_restart() -> None:
    harness = Harness()
    manager = await harness.manager(config(segment_bytes=2000))
    log = manager.create("t", 0, TOPIC_ID)
    for number in range(50):
        result = log.append_as_leader(batch(2, size=40), leader_epoch=3, now_ms=NOW)
        assert (result.first_offset, result.last_offset) == (2 * number, 2 * number + 1)
    content = await read_all(log)
    await settle(log)
    assert log.stored_offset == 100
    assert len(log.segments) > 2
    log.high_watermark = 90
    await manager.close(broker_epoch=17)
    again = await harness.manager()
    assert again.was_clean
    assert again.last_broker_epoch == 17
    log = again.get("t", 0)
    assert log is not None
    assert log.offline is None
    assert (log.log_end_offset, log.stored_offset, log.high_watermark) == (100, 100, 90)
    assert log.topic_id == TOPIC_ID
    assert log.latest_epoch == 3
    assert await read_all(log) == content
    await again.close()
    assert harness.disk.open_files == 0


async def test_reading_outside_the_log_is_rejected() -> None:
    harness = Harness()
    manager = await harness.manager()
    log = manager.create("t", 0, TOPIC_ID)
    log.append_as_leader(batch(3), 0, NOW)
    for offset in (-1, 4):
        with pytest.raises(LogError) as caught:
            log.read(offset, 100, limit_offset=3)
        assert caught.value.code == ErrorCode.OFFSET_OUT_OF_RANGE
    assert (await read(log, 3)).records == []
    await manager.close()


async def test_a_follower_keeps_a_single_copy_of_a_response_appended_in_parts() -> None:
    """Otherwise each part keeps a copy of all that follows: 30 MB for a megabyte of single
    records."""
    manager = await Harness().manager()
    log = manager.create("t", 0, TOPIC_ID)
    batches = b"".join(batch(base_offset=offset) for offset in range(100))
    answer = memoryview(batches + bytes(9 * len(batches)))  # with those of other partitions
    left = answer[: len(batches)]
    while left:
        left = left[log.append_as_follower(left, 10).size :]
    assert await read_all(log) == batches
    kept = {id(piece.obj): len(piece.obj) for piece in map(memoryview, log._tail.batches_from(0))}
    assert sum(kept.values()) == len(batches)
    await manager.close()


async def test_a_follower_does_not_copy_the_large_parts_of_a_response() -> None:
    manager = await Harness().manager()
    log = manager.create("t", 0, TOPIC_ID)
    batches = [batch(base_offset=offset) for offset in range(5000)]
    size = sum(map(len, batches))
    response = b"".join(batches) + bytes(9 * size)  # with those of other partitions
    log.append_as_follower(memoryview(response)[:size])
    assert await read_all(log) == response[:size]
    assert all(memoryview(piece).obj is response for piece in log._tail.batches_from(0))
    await manager.close()
