"""A wrong offset index or time index deletes nothing, hides nothing, and is rebuilt."""

from __future__ import annotations

import pytest

from dev.support.damage import damaged_versions
from dev.support.logs import NOW, PATH, TOPIC_ID, Harness, config, drain, read, read_all, settle
from dev.support.memory_disk import MemoryDisk
from dev.support.tiers import marked
from pegel.protocol.record_batch import encode_batch
from pegel_broker.log import LogManager, PartitionLog
from pegel_broker.log.checking import index_check
from pegel_broker.log.checking.segment_check import at_full_speed
from pegel_broker.log.compaction.cleaner import Cleaner
from pegel_broker.log.log_check import LogCheck
from pegel_broker.log.segments.index import TIME_ENTRY

HOUR = 3_600_000
PER_SEGMENT = 7
# The hours of a segment's records. The newest is neither the first nor among the last.
IN_ORDER, OUT_OF_ORDER = (0, 1, 2, 3, 4, 5, 6), (0, 1, 2, 6, 1, 0, 1)
SETTINGS = {"index.interval.bytes": 100, "retention.ms": HOUR}


async def _written(hours=IN_ORDER, **settings) -> MemoryDisk:
    """Two segments with one key. The records of the second are ten hours newer."""
    h = Harness()
    manager = await h.manager(config(SETTINGS, **settings))
    log = manager.create("t", 0, TOPIC_ID)
    for later in 0, 10:
        log.roll(NOW)
        for hour in hours:
            at = NOW + (later + hour) * HOUR
            log.append_as_leader(encode_batch([b"v"], keys=[b"k"], timestamps=at), 0, at)
    log.high_watermark = log.log_end_offset
    await manager.close()
    return h.disk


async def _opened(disk: MemoryDisk, **settings) -> tuple[Harness, LogManager, PartitionLog]:
    h = Harness(disk=disk.copy())
    manager = await h.manager(config(SETTINGS, **settings))
    return h, manager, manager.get("t", 0)


def _replace(disk: MemoryDisk, path: str, content: bytes | None) -> None:
    disk.remove(path) if content is None else disk.write_file(path, content)


def _index(suffix: str, base: int = 0) -> str:
    return f"{PATH}/t-0/{base:020d}{suffix}"


async def _start_after_retention(log: PartitionLog, hours: float) -> int:
    log.retention(NOW + int(hours * HOUR))
    await drain(60)
    return log.log_start_offset


async def _answers(log: PartitionLog) -> list[object]:
    by_offset = [(await read(log, offset)).first_offset for offset in range(2 * PER_SEGMENT)]
    by_time = [await log.offset_for_timestamp(NOW + hour * HOUR) for hour in range(18)]
    return [by_offset, by_time, await log.max_timestamp()]


@pytest.mark.parametrize("stride", marked([1, 5], pytest.mark.ci, except_for=[5]))
@pytest.mark.parametrize("while_stopped", [False, True])
@pytest.mark.parametrize("base", [0, PER_SEGMENT], ids=["closed", "active"])
@pytest.mark.parametrize(("suffix", "entry_size"), [(".index", 8), (".timeindex", 12)])
async def test_lookups_are_right_and_a_check_rebuilds_the_index(
    suffix: str, entry_size: int, base: int, while_stopped: bool, stride: int, monkeypatch
) -> None:
    monkeypatch.setattr(index_check, "MISSING_ENTRIES_MAX", 0)
    disk, path = await _written(), _index(suffix, base)
    original, expected = disk.read_file(path), await _answers((await _opened(disk))[2])
    for content in damaged_versions(original, stride=stride, entry_size=entry_size):
        damaged = disk.copy()
        if while_stopped:
            _replace(damaged, path, content)
        h, manager, log = await _opened(damaged)
        if not while_stopped:
            _replace(h.disk, path, content)
        assert await _answers(log) == expected, content
        assert await LogCheck(log, at_full_speed).run()
        await manager.close()
        # The last entry of the active segment is in memory. The next start rebuilds its file.
        h, manager, log = await _opened(h.disk)
        await manager.close()
        assert (log.finding, h.disk.read_file(path)) == (None, original), content


@pytest.mark.parametrize("epochs", [(0, 0, 0), (0, 1, 2)], ids=["one epoch", "three epochs"])
async def test_a_time_entry_must_name_the_first_batch_with_its_timestamp(epochs) -> None:
    h = Harness()
    manager = await h.manager(config(SETTINGS))
    log = manager.create("t", 0, TOPIC_ID)
    for epoch in epochs:
        log.append_as_leader(encode_batch([b"v"], timestamps=NOW), epoch, NOW)
    log.roll(NOW)
    await manager.close()
    h.disk.write_file(_index(".timeindex"), TIME_ENTRY.pack(NOW, 1))
    h, manager, log = await _opened(h.disk)
    assert await LogCheck(log, at_full_speed).run()
    await manager.close()
    assert h.disk.read_file(_index(".timeindex")) == TIME_ENTRY.pack(NOW, 0)


@pytest.mark.parametrize("hours", [IN_ORDER, OUT_OF_ORDER])
@pytest.mark.parametrize("base", [0, PER_SEGMENT], ids=["closed", "active"])
async def test_retention_takes_the_age_of_a_segment_from_its_batches(hours, base: int) -> None:
    disk, path = await _written(hours), _index(".timeindex", base)
    expires = 17 if base else 7
    for content in damaged_versions(disk.read_file(path), stride=3, entry_size=12):
        _replace(disk, path, content)
        _, manager, log = await _opened(disk)
        assert await _start_after_retention(log, expires) == base, content
        assert await _start_after_retention(log, expires + 0.1) == base + PER_SEGMENT, content
        assert log.finding is None
        await manager.close()


async def test_compaction_takes_the_age_of_a_segment_from_its_batches() -> None:
    settings = {"cleanup_policy": "compact", "min_compaction_lag_ms": HOUR}
    disk, path = await _written(OUT_OF_ORDER, **settings), _index(".timeindex")
    disk.write_file(path, disk.read_file(path)[: -TIME_ENTRY.size])
    h = Harness(disk=disk)
    h.clock.now_ms = NOW + 6 * HOUR
    manager = await h.manager(config(SETTINGS, **settings))
    log = manager.get("t", 0)
    assert log.segments[0].max_timestamp == NOW + 2 * HOUR
    before = await read_all(log)
    await Cleaner(h.world, manager).clean(log)
    assert await read_all(log) == before
    h.clock.now_ms += HOUR
    await Cleaner(h.world, manager).clean(log)
    assert len(await read_all(log)) < len(before)


async def test_an_intact_segment_is_read_only_once_and_only_when_it_is_due() -> None:
    _, manager, log = await _opened(await _written())
    stats, size = manager.directories[0].stats, log.segments[0].size
    assert (await _start_after_retention(log, 7), stats.checked_bytes) == (0, 0)
    assert (await _start_after_retention(log, 8), stats.checked_bytes) == (PER_SEGMENT, size)
    assert await LogCheck(log, at_full_speed).run()
    assert (await _start_after_retention(log, 18), stats.checked_bytes) == (14, 2 * size)
    assert stats.rebuilt_indexes == 0


async def test_a_damaged_segment_is_as_old_as_its_file() -> None:
    """Its index proves nothing, but the last copy of a partition still has to expire."""
    disk = await _written()
    file = disk.files[_index(".log")]
    file.data[-1] ^= 1
    file.changed_ms = NOW + 8 * HOUR
    _, _, log = await _opened(disk)
    assert await _start_after_retention(log, 9) == 0
    assert "the checksum is wrong" in log.finding
    assert await _start_after_retention(log, 9.1) == PER_SEGMENT


async def test_the_damaged_timestamp_of_a_trimmed_batch_does_not_stop_retention() -> None:
    disk = await _written()
    disk.files[_index(".log")].data[36] ^= 1
    _, _, log = await _opened(disk)
    log.delete_records_before(1)
    assert await LogCheck(log, at_full_speed).run()
    assert await _start_after_retention(log, 7.1) == PER_SEGMENT


@pytest.mark.parametrize("ahead_hours", [1, 365 * 24])
async def test_the_indexes_that_earlier_leaders_wrote_for_log_append_time(ahead_hours: int) -> None:
    """They have the producer's time, if that was later than the broker's."""
    settings = {"message_timestamp_type": "LogAppendTime"}
    h = Harness()
    manager = await h.manager(config(SETTINGS, **settings))
    log, ahead = manager.create("t", 0, TOPIC_ID), NOW + ahead_hours * HOUR
    for _ in range(2):
        log.roll(NOW)
        for _ in range(PER_SEGMENT):
            log.append_as_leader(encode_batch([b"v"], timestamps=ahead), 0, NOW)
        await settle(log)
    log.high_watermark = log.log_end_offset
    await manager.close()
    for base in 0, PER_SEGMENT:
        h.disk.write_file(_index(".timeindex", base), TIME_ENTRY.pack(ahead, 0))
    _, _, checked = await _opened(h.disk, **settings)
    assert await LogCheck(checked, at_full_speed).run()
    assert (await checked.max_timestamp()).timestamp == NOW
    _, _, unchecked = await _opened(h.disk, **settings)
    for log in checked, unchecked:
        assert await _start_after_retention(log, 0.5) == 0
        assert (await _start_after_retention(log, 1.1), log.finding) == (2 * PER_SEGMENT, None)
