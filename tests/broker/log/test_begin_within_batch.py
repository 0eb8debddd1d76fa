"""A follower's log whose start offset is within a batch, and crashes while it is created."""

from __future__ import annotations

import errno
from itertools import count

import pytest

from dev.support.logs import (
    TOPIC_ID,
    Harness,
    batch,
    drain,
    read_all,
    reopen,
    settle,
)
from pegel.protocol.errors import ErrorCode
from pegel_broker.log import LogError, PartitionLog

START = 7
FIRST = batch(5, base_offset=5)
SECOND = batch(5, base_offset=10)


async def _empty_log(harness: Harness) -> PartitionLog:
    """A follower's log whose leader has deleted its records up to an offset within a batch."""
    log = (await harness.manager()).create("t", 0, TOPIC_ID)
    log.append_as_follower(batch(5))
    await settle(log)
    await log.truncate_fully_and_start_at(START)
    return log


async def test_it_has_the_whole_batch_and_returns_only_records_that_are_not_deleted() -> None:
    harness = Harness()
    log = await _empty_log(harness)
    log.append_as_follower(FIRST + SECOND)
    await settle(log)
    for _ in range(2):
        assert (log.log_start_offset, log.log_end_offset) == (START, 15)
        assert await read_all(log) == FIRST + SECOND
        with pytest.raises(LogError) as caught:
            log.read(START - 1, 100, limit_offset=15)
        assert caught.value.code == ErrorCode.OFFSET_OUT_OF_RANGE
        harness.kill()
        _, log = await reopen(harness.disk)


@pytest.mark.parametrize("offset", [0, 2, START])
async def test_other_overlaps_are_rejected(offset: int) -> None:
    log = await _empty_log(Harness())
    if offset == START:  # not empty any more
        log.append_as_follower(FIRST)
    with pytest.raises(LogError) as caught:
        log.append_as_follower(batch(5, base_offset=offset))
    assert caught.value.code == ErrorCode.OFFSET_OUT_OF_RANGE


@pytest.mark.parametrize("lose_power", [False, True])
async def test_a_crash_at_any_disk_call_leaves_a_usable_log(lose_power: bool) -> None:
    async def crash_at(number: int) -> bool:
        """Returns whether there are so many calls."""
        harness = Harness(seed=number)
        log = await _empty_log(harness)
        calls = count()

        def fault(call: str, path: str) -> None:
            if next(calls) >= number:
                raise OSError(errno.EIO, "the crash", path)

        harness.disk.fault = fault
        log.append_as_follower(FIRST)
        await drain()
        log.append_as_follower(SECOND) if log.offline is None else None
        await drain()
        log.flush().add_done_callback(lambda future: future.exception())
        await drain()
        reached = log.offline is not None
        harness.disk.fault = None
        harness.lose_power(number) if lose_power else harness.kill()
        _, log = await reopen(harness.disk, page_cache_lost=lose_power)
        assert log.offline is None
        assert (log.log_start_offset, log.log_end_offset) in {
            (START, START),
            (START, 10),
            (START, 15),
        }
        log.append_as_follower((FIRST + SECOND)[log.size_bytes :])
        await settle(log)
        assert await read_all(log) == FIRST + SECOND
        return reached

    assert await crash_at(0)
    number = 1
    while await crash_at(number):
        number += 1
    assert number > 10
