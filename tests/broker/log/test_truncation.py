"""Operations concurrent with a truncation: reads, syncs, deletions, rolls."""

from __future__ import annotations

import asyncio
import errno
from functools import partial
from itertools import count

import pytest

from dev.support.logs import (
    NOW,
    PATH,
    TOPIC_ID,
    Harness,
    batch,
    config,
    drain,
    read,
    read_all,
    reopen,
    settle,
)
from pegel.protocol.errors import ErrorCode
from pegel_broker.log import LogError, PartitionLog
from pegel_broker.log.phases import run_all
from pegel_broker.log.write.file_truncation import FileTruncation


async def _log(harness: Harness, count: int = 10, **settings: int | str) -> PartitionLog:
    """A log with so many batches of one record, all on disk."""
    log = (await harness.manager(config(**settings))).create("t", 0, TOPIC_ID)
    for number in range(count):
        log.append_as_leader(batch(timestamp=NOW + number), 0, NOW)
    await settle(log)
    log.high_watermark = count
    return log


async def test_a_sync_that_is_due_during_a_truncation_waits_for_it() -> None:
    harness = Harness()
    log = await _log(harness, flush_ms=3_600_000)
    queue = harness.queues.named("log-write")
    queue.hold()
    cut = log.truncate_to(4)
    await drain()
    log._writer.syncer.require_all()
    flushed = log.flush()
    await drain()
    queue.release()
    await asyncio.wait_for(cut, 5)
    await asyncio.wait_for(flushed, 5)
    assert log.log_end_offset == log.stored_offset == log.recovery_point == 4
    log.append_as_leader(batch(), 0, NOW)
    await settle(log)
    assert (log.stored_offset, log.offline) == (5, None)


async def test_records_are_not_deleted_during_a_truncation() -> None:
    """They would return when the files are loaded again."""
    harness = Harness()
    log = await _log(harness)
    cut = log.truncate_to(8)
    with pytest.raises(LogError) as caught:
        log.delete_records_before(5)
    assert caught.value.code == ErrorCode.KAFKA_STORAGE_ERROR
    await cut
    log.delete_records_before(5)
    assert log.log_start_offset == 5


@pytest.mark.parametrize("to_send", [False, True])
async def test_a_read_that_finds_its_file_truncated_does_not_report_corruption(
    to_send: bool,
) -> None:
    harness = Harness()
    log = await _log(harness)
    log._tail.clear()
    harness.disk.cached = False
    queue = harness.queues.named("log-read")
    queue.hold()
    memory = 0 if to_send else None
    found = [
        log.read(7, 1 << 20, limit_offset=10, memory_bytes=memory),
        log.offset_for_timestamp(NOW + 9),
        log.max_timestamp(),
    ]
    await drain()
    await log.truncate_to(4)
    queue.release()
    for future in found:
        assert isinstance(future, asyncio.Future)
        with pytest.raises(LogError) as caught:
            await future
        assert caught.value.code == ErrorCode.KAFKA_STORAGE_ERROR
    assert (log.offline, log.checkpoints.directory.offline) == (None, None)
    assert len(await read_all(log)) == 4 * len(batch())


async def test_a_read_during_a_truncation_is_postponed_and_leaves_no_file_open() -> None:
    harness = Harness()
    log = await _log(harness)
    log._tail.clear()
    await read(log, 0)
    before = harness.disk.open_files
    queue = harness.queues.named("log-write")
    queue.hold()
    cut = log.truncate_to(4)
    await drain()
    assert (await read(log, 0)).size == 0
    queue.release()
    await cut
    assert len(await read_all(log)) == 4 * len(batch())
    await drain()
    assert harness.disk.open_files <= before
    assert log.offline is None


async def test_corruption_found_during_a_truncation_affects_one_log() -> None:
    harness = Harness()
    log = await _log(harness)
    path = log.segments[0].path()
    length = 3 * len(batch()) + 8
    harness.disk.files[path].data[length : length + 4] = b"\xff" * 4
    with pytest.raises(LogError, match=f"{path}: damaged at byte {length - 8}: length -1"):
        await log.truncate_to(6)
    assert log.offline is not None
    assert log.checkpoints.directory.offline is None


async def test_indexes_are_truncated_with_their_segment() -> None:
    """Otherwise the maximum timestamp is that of a truncated record, and everything is scanned
    again."""
    harness = Harness()
    log = await _log(harness, 200, index_interval_bytes=200)
    log.append_as_leader(batch(timestamp=NOW + 10**6), 0, NOW)
    await settle(log)
    log.roll(NOW)
    await drain()
    log.append_as_leader(batch(), 0, NOW)
    await settle(log)
    log.high_watermark = 100
    path = log.segments[0].path(".index")

    def saved_bytes() -> int:
        index = log.segments[-1].index
        return index.unloaded_offsets + index.saved_offsets

    await log.truncate_to(200)
    assert log.log_end_offset == 200
    assert log.segments[-1].max_timestamp == NOW + 199
    assert saved_bytes() == len(harness.disk.files[path].data) > 0
    await log.truncate_to(150)
    assert log.segments[-1].max_timestamp == NOW + 149
    assert saved_bytes() == len(harness.disk.files[path].data) > 0
    found = await log.max_timestamp()
    assert found is not None
    assert found.offset == 149


@pytest.mark.parametrize("suffix", [".index", ".timeindex"])
async def test_index_entries_of_truncated_records_do_not_return_after_a_power_failure(
    suffix: str,
) -> None:
    """They would be applied to the records that get the same offsets."""
    harness = Harness()
    log = await _log(harness, index_interval_bytes=0)
    log.high_watermark = 0
    log.roll(NOW)
    await drain()
    path = log.segments[0].path(suffix)
    before = harness.disk.read_file(path)
    await log.truncate_to(5)
    harness.lose_power()
    left = harness.disk.read_file(path)
    assert before.startswith(left)
    assert 0 < len(left) <= len(before) / 2


async def test_a_log_that_ends_within_deleted_records_takes_records_without_timestamps() -> None:
    """The age of their segment counts from the truncation."""
    harness = Harness()
    log = await _log(harness, 0, segment_ms=1000)
    log.append_as_leader(batch(10), 0, NOW)
    await settle(log)
    log.high_watermark = 10
    log.delete_records_before(5)
    harness.clock.now_ms = cut_ms = NOW + 5000
    await log.truncate_to(7)
    for age_ms in 0, 500, 1500:
        log.append_as_leader(batch(timestamp=-1), 0, cut_ms + age_ms)
    assert [segment.base_offset for segment in log.segments] == [5, 7]


async def test_a_log_that_ends_within_deleted_records_can_be_reopened() -> None:
    harness = Harness()
    manager = await harness.manager()
    log = manager.create("t", 0, TOPIC_ID)
    log.append_as_leader(batch(10), 0, NOW)
    await settle(log)
    log.high_watermark = 10
    log.delete_records_before(5)
    await log.truncate_to(7)
    assert (log.log_start_offset, log.log_end_offset) == (5, 5)
    for _ in range(2):
        await manager.close()
        manager, log = await reopen(harness.disk)
        assert log.offline is None
        assert (log.log_start_offset, log.log_end_offset) == (5, 5)
    log.append_as_leader(batch(), 0, NOW)
    await settle(log)
    await manager.close()


async def test_unverified_timestamps_remain_unverified_after_a_truncation() -> None:
    log = await _log(Harness(), segment_bytes=300)
    assert len(log.segments) > 3
    for segment in log.segments[:2]:
        segment.doubtful = True
    await log.truncate_to(9)
    assert [s.doubtful for s in log.segments[:3]] == [True, True, False]


async def test_missing_offsets_are_skipped_in_memory_as_on_disk() -> None:
    """Otherwise a fetch of a missing offset returns the previous batch, again and again."""
    log = (await Harness().manager()).create("t", 0, TOPIC_ID)
    first, second = batch(5), batch(5, base_offset=20)
    log.append_as_follower(first + second)
    await settle(log)
    for _ in range(2):
        for offset in (5, 12, 20, 24):
            found = await read(log, offset, len(first))
            assert (found.first_offset, found.next_offset) == (20, 25)
        found = await read(log, 0, limit_offset=5)
        assert (found.first_offset, found.size) == (0, len(first))
        assert found.next_offset == 5
        assert not (await read(log, 5, limit_offset=12)).size
        log._tail.clear()


async def test_an_emptied_log_keeps_few_snapshots() -> None:
    harness = Harness()
    log = await _log(harness, 1, retention_ms=1000)
    for number in range(1, 5):
        harness.clock.now_ms += 10_000
        assert log.retention(harness.clock.now_ms) == 1
        await drain()
        log.append_as_leader(batch(timestamp=harness.clock.now_ms), 0, harness.clock.now_ms)
        await settle(log)
        log.high_watermark = number + 1
    names = [name for name in harness.disk.files if name.endswith(".snapshot")]
    assert names == [f"{PATH}/t-0/{4:020d}.snapshot"]


@pytest.mark.parametrize("lose_power", [False, True])
async def test_a_crash_at_any_disk_call_keeps_the_records_before_the_truncation(
    lose_power: bool,
) -> None:
    offset = 6

    async def crash_at(number: int) -> bool:
        """Returns whether there are so many calls."""
        harness = Harness(seed=number)
        log = await _log(harness, segment_bytes=300, index_interval_bytes=0)
        log.high_watermark = offset
        await log.flush()
        log.checkpoints.write_checkpoints()
        await drain()
        whole, kept = await read_all(log), offset * len(batch())
        calls = count()

        def fault(call: str, path: str) -> None:
            if next(calls) >= number:
                raise OSError(errno.EIO, "the crash", path)

        harness.disk.fault = fault
        log.truncate_to(offset).add_done_callback(lambda future: future.exception())
        await drain()
        log.checkpoints.write_checkpoints()
        await drain()
        reached = log.offline is not None
        harness.disk.fault = None
        harness.lose_power(number) if lose_power else harness.kill()
        _, log = await reopen(harness.disk, page_cache_lost=lose_power)
        assert log.offline is None, (number, log.offline)
        left = await read_all(log)
        assert len(left) >= kept
        assert whole.startswith(left)
        if not reached:
            assert len(left) == kept
        return reached

    number = 0
    while await crash_at(number):
        number += 1
    assert number > 10


async def test_truncations_in_the_same_iteration_share_one_write(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Each checkpoint lists every log, and a failed broker may cause a thousand truncations."""
    writes: list[str] = []

    harness = Harness()
    log = await _log(harness)
    await log.flush()
    write = harness.disk.write_file

    def note(path: str, data: bytes) -> None:
        writes.append(path)
        write(path, data)

    monkeypatch.setattr(harness.disk, "write_file", note)
    called: list[int] = []
    for number in range(5):
        log.checkpoints.mark("recovery-point-offset-checkpoint")
        log.checkpoints.when_written(partial(called.append, number))
    assert called == []
    await drain()
    assert called == [0, 1, 2, 3, 4]
    assert len(writes) == len(set(writes)) > 0


async def test_a_truncation_that_begins_during_the_checkpoints_of_another_ends_too() -> None:
    harness = Harness()
    manager = await harness.manager(config(flush_messages=1))
    logs = [manager.create("t", number, TOPIC_ID) for number in range(2)]
    for log in logs * 2:
        log.append_as_leader(batch(), 0, NOW)
        await settle(log)
    await drain()
    harness.queues.hold("log-background")
    cuts = []
    for log in logs:
        cuts.append(log.truncate_to(1))
        await drain()
    harness.queues.release("log-background")
    await drain()
    assert [cut.done() for cut in cuts] == [True, True]
    assert [log.log_end_offset for log in logs] == [1, 1]


async def test_a_truncation_that_is_tried_again_after_a_deletion_touches_no_file() -> None:
    harness = Harness()
    manager = await harness.manager()
    log, other = (manager.create(topic, 0, TOPIC_ID) for topic in "tu")
    log.append_as_leader(batch(), 0, NOW)
    await drain()

    def lack_files(*call: str) -> None:
        if call == ("list_directory", log.folder):
            raise OSError(errno.EMFILE, "Too many open files")

    harness.disk.fault = lack_files
    cut = log.truncate_fully_and_start_at(5)
    await drain()
    assert not cut.done()
    await manager.delete("t", 0)
    await asyncio.gather(cut, return_exceptions=True)
    harness.disk.fault = None
    await manager.close()
    assert other.offline is None
    assert (await harness.manager()).was_clean


async def test_deleted_records_stay_deleted_though_a_crash_leaves_their_files() -> None:
    harness = Harness()
    log = await _log(harness, segment_bytes=300)
    await drain()
    start = log.segments[2].base_offset
    harness.queues.named("log-write").hold()
    log.delete_records_before(start)
    log.checkpoints.write_checkpoints()
    await drain()
    harness.kill()
    _, log = await reopen(harness.disk)
    assert (log.offline, log.log_start_offset, log.log_end_offset) == (None, start, 10)


@pytest.mark.parametrize("start", [4, 10])
async def test_a_power_failure_during_the_removal_of_a_segment_is_no_damage(start: int) -> None:
    """A power failure may keep the removal of a file, and lose earlier changes to its folder."""
    harness = Harness()
    log = await _log(harness, segment_bytes=300)
    await log.flush()
    log.checkpoints.write_checkpoints()
    await drain()
    oldest = log.segments[0].path()

    def lose_power_at_the_removal(*call: str) -> None:
        if call == ("remove", oldest):
            harness.lose_power()
            harness.disk.remove(oldest)
            disks.append(harness.disk.copy())

    disks = []
    harness.disk.fault = lose_power_at_the_removal
    harness.queues.hold("log-write")  # The leader epochs get ahead, with their sync of the folder.
    log.delete_records_before(start)
    await drain()
    harness.queues.release("log-write")
    await drain()
    _, log = await reopen(*disks, page_cache_lost=True)
    assert (log.offline, log.log_end_offset) == (None, 10)
    assert 0 < log.log_start_offset <= start


async def test_a_truncation_waits_until_the_files_of_deleted_records_are_gone() -> None:
    """Otherwise it would load them, and they would then be deleted while the log uses them."""
    harness = Harness()
    log = await _log(harness, segment_bytes=300)
    await drain()
    start = log.segments[2].base_offset
    queue = harness.queues.named("log-background")
    log.delete_records_before(start)
    queue.hold()
    cut = log.truncate_to(9)
    await drain()
    queue.release()
    await cut
    assert log.segments[0].base_offset == start
    assert len(await read_all(log)) == (9 - start) * len(batch())


@pytest.mark.parametrize("offset", [0, 1, 14, 29])
async def test_a_truncation_can_set_aside_exactly_what_it_removes(offset: int) -> None:
    harness = Harness()
    log = await _log(harness, 30, segment_bytes=1024)
    assert len(log.segments) > 1

    def batches_in(folder: str) -> bytes:
        paths = sorted(p for p in harness.disk.files if p.startswith(f"{folder}/"))
        return b"".join(harness.disk.read_file(p) for p in paths if p.endswith(".log"))

    before = batches_in(log.folder)
    await log.truncate_to(offset, keeps_copy=True)
    (folder,) = log.checkpoints.set_aside.paths()
    assert log.log_end_offset == offset
    assert batches_in(log.folder) + batches_in(folder) == before
    assert harness.disk.exists(f"{folder}/partition.metadata")


async def test_segments_that_a_cut_has_removed_do_not_return_after_a_power_failure() -> None:
    """The log would have a hole between the cut and those segments."""
    harness = Harness()
    log = await _log(harness, segment_bytes=200)
    await log.flush()
    segments = list(log.segments)
    cut = FileTruncation(
        offset=3,
        segments=segments,
        snapshots=[],
        aborted=b"",
        log_start_offset=0,
        high_watermark=3,
        index_interval_bytes=4096,
        now_ms=NOW,
        has_gaps=False,
    )
    run_all(harness.disk, [cut.apply(harness.disk)])
    harness.lose_power()
    assert [s.base_offset for s in segments if harness.disk.exists(s.path())] == [0, 2]
