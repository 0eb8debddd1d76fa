"""The age of records: with wrong headers, without timestamps, in a trimmed log."""

from __future__ import annotations

import errno

import pytest

from dev.support.logs import (
    NOW,
    PATH,
    TOPIC_ID,
    Harness,
    batch,
    config,
    drain,
    settle,
)
from pegel.protocol.record_batch import encode_batch, read_header
from pegel.protocol.record_batch.batch import write_header
from pegel.runtime.scheduling.steps import at_once
from pegel_broker.log import LogManager, PartitionLog
from pegel_broker.log.compaction.cleaner import Cleaner
from pegel_broker.log.segments.start_marker import marker_name

HOUR = 3_600_000


def _without_maximum(timestamp: int, count: int = 2) -> bytearray:
    """Like a batch from Sarama: without the maximum timestamp."""
    written = batch(count, timestamp=timestamp)
    write_header(written, 0, read_header(written)._replace(max_timestamp=-1))
    return written


async def _retain(manager: LogManager, log: PartitionLog, now_ms: int) -> int:
    """The log start offset after retention at that time, and which segments it examined."""
    log.high_watermark = log.log_end_offset
    at_once(manager.retention(now_ms))
    await drain()
    return log.log_start_offset


@pytest.mark.parametrize("restart", [False, True])
async def test_records_without_a_timestamp_are_as_old_as_their_file(restart: bool) -> None:
    harness = Harness()
    harness.disk.wall_ms = harness.clock.wall_ms
    settings = config(retention_ms=HOUR, segment_bytes=500)
    manager = await harness.manager(settings)
    log = manager.create("t", 0, TOPIC_ID)
    for number in range(20):  # a segment may outlast the retention of its records
        harness.clock.now_ms = NOW + number * HOUR // 2
        log.append_as_leader(batch(1, timestamp=-1), 0, harness.clock.now_ms)
        await settle(log)
        assert await _retain(manager, log, harness.clock.now_ms) <= max(0, number - 2)
    if restart:
        await manager.close()
        harness.clock.now_ms += HOUR // 2
        manager = await harness.manager(settings)
        log = manager.get("t", 0)  # type: ignore[assignment]
        assert await _retain(manager, log, harness.clock.now_ms) < 20
    assert await _retain(manager, log, harness.clock.now_ms + HOUR + 1) == 20
    await manager.close()


async def test_batches_without_a_maximum_timestamp_are_not_deleted_early() -> None:
    harness = Harness()
    manager = await harness.manager(config(retention_ms=HOUR, segment_bytes=300))
    log = manager.create("t", 0, TOPIC_ID)
    for number in range(10):
        log.append_as_leader(_without_maximum(NOW + number), 0, NOW)
    await settle(log)
    assert await _retain(manager, log, NOW + HOUR) == 0
    found = await log.offset_for_timestamp(NOW + 5)
    assert found is not None
    assert (found.offset, found.timestamp) == (10, NOW + 5)
    assert await _retain(manager, log, NOW + 2 * HOUR) == 20
    await manager.close()


async def test_compaction_and_producer_expiry_compute_a_missing_maximum_timestamp() -> None:
    """Followers have such batches from leaders with an earlier release."""
    harness = Harness()
    settings = config(
        {"cleanup.policy": "compact,delete", "min.cleanable.dirty.ratio": 0},
        retention_ms=HOUR,
        segment_bytes=400,
    )
    manager = await harness.manager(settings)
    log = manager.create("t", 0, TOPIC_ID)
    for offset, time in enumerate([NOW - HOUR, NOW, NOW - HOUR, NOW, NOW, NOW]):
        key = b"k%d" % (offset % 5)
        written = encode_batch([b"x" * 30], keys=[key], timestamps=time, base_offset=offset)
        header = read_header(written)._replace(
            max_timestamp=-1, producer_id=offset, producer_epoch=0, base_sequence=0
        )
        write_header(written, 0, header)
        log.append_as_follower(written)
    log.roll(NOW)
    await settle(log)
    await drain()
    log.high_watermark = log.log_end_offset
    assert await Cleaner(harness.world, manager).clean_dirtiest()
    assert [segment.max_timestamp for segment in log.segments[:-1]] == [NOW, NOW]
    assert await _retain(manager, log, NOW + HOUR // 2) == 0
    assert set(log.producers.describe()) == set(range(6))
    await manager.close()


async def test_the_maximum_timestamp_of_a_trimmed_log_is_that_of_a_remaining_record() -> None:
    harness = Harness()
    manager = await harness.manager(config(segment_bytes=1000))
    log = manager.create("t", 0, TOPIC_ID)
    times = [NOW + 100, NOW + 90, NOW + 50, NOW + 70, NOW + 60, NOW + 10]
    log.append_as_leader(encode_batch([b"x"] * 3, timestamps=times[:3]), 0, NOW)
    log.append_as_leader(encode_batch([b"x"] * 3, timestamps=times[3:]), 0, NOW)
    log.high_watermark = 6
    for written in (False, True):
        if written:
            await settle(log)
        for start in range(log.log_start_offset, 6 if written else 3):
            log.delete_records_before(start)
            newest = await log.max_timestamp()
            assert newest is not None
            left = [(time, offset) for offset, time in enumerate(times) if offset >= start]
            assert (newest.timestamp, newest.offset) == max(left)
    log.delete_records_before(6)
    assert await log.max_timestamp() is None
    await manager.close()


async def test_timestamps_of_an_earlier_release_are_verified_before_deletion() -> None:
    """Its segments know only the timestamps in batch headers."""
    harness = Harness()
    settings = config(retention_ms=HOUR, segment_bytes=700)
    manager = await harness.manager(settings)
    log = manager.create("t", 0, TOPIC_ID)
    for number in range(20):
        log.append_as_leader(batch(2, timestamp=NOW - HOUR), 0, NOW)
        wrong = _without_maximum(NOW + number * HOUR)
        log.append_as_follower(_at(wrong, log.log_end_offset))
        for segment in log.segments[-1:]:  # as that release wrote it
            assert segment.index is not None
            segment.index.max_timestamp = segment.max_timestamp = NOW - HOUR
    await settle(log)
    await manager.close()
    for _ in range(2):  # even if there was no time to check
        manager = await harness.manager(settings)
        log = manager.get("t", 0)  # type: ignore[assignment]
        assert log.offline is None
        assert [s.doubtful for s in log.segments] == [True] * len(log.segments)
        assert len(log.segments) > 5
        log.append_as_leader(batch(1, timestamp=NOW + 20 * HOUR), 0, NOW + 20 * HOUR)
        await settle(log)
        await manager.close()
    manager = await harness.manager(settings)
    log = manager.get("t", 0)  # type: ignore[assignment]
    harness.clock.now_ms = NOW + 10 * HOUR
    start = await _retain(manager, log, harness.clock.now_ms)
    oldest_to_stay = 4 * 9 + 2
    assert 0 < start <= oldest_to_stay < log.segments[1].base_offset
    await manager.close()


def _at(written: bytearray, offset: int) -> bytearray:
    write_header(
        written, 0, read_header(written)._replace(base_offset=offset, partition_leader_epoch=0)
    )
    return written


@pytest.mark.parametrize(("jitter", "fewest"), [(0, 1), (HOUR // 2, 5), (2 * HOUR, 5)])
async def test_segments_of_the_same_age_are_rolled_at_different_times(
    jitter: int, fewest: int
) -> None:
    manager = await Harness().manager(config(segment_ms=HOUR, segment_jitter_ms=jitter))
    ages = set()
    for partition in range(12):
        log = manager.create("t", partition, TOPIC_ID)
        minute = 0
        while len(log.segments) == 1:
            at = NOW + minute * 60_000
            log.append_as_leader(batch(timestamp=at), 0, at)
            minute += 1
        ages.add(minute - 1)
    assert len(ages) >= fewest
    assert max(ages) <= 61
    assert min(ages) >= 61 - jitter // 60_000
    await manager.close()


async def test_a_directory_of_an_earlier_release_can_be_opened_on_a_full_disk() -> None:
    harness = Harness()
    manager = await harness.manager()
    manager.create("t", 0, TOPIC_ID).append_as_leader(batch(3), 0, NOW)
    await manager.close()
    marker = f"{PATH}/t-0/{marker_name(0)}"
    harness.disk.remove(marker)

    def fault(_call: str, path: str) -> None:
        if path == marker:
            raise OSError(errno.ENOSPC, "No space left on device", path)

    harness.disk.fault = fault
    for _ in range(2):
        manager = await harness.manager()
        log = manager.get("t", 0)
        assert log is not None
        assert (log.log_end_offset, log.segments[0].doubtful) == (3, True)
        await manager.close()
