"""An active segment keeps only its newest index entries in memory, and finds the others on disk."""

import pytest

from dev.support.logs import NOW, TOPIC_ID, Harness, batch, config, drain, read, settle
from pegel_broker.log.segments.index import KEPT_ENTRIES, OFFSET_ENTRY_SIZE, TIME_ENTRY_SIZE
from pegel_broker.log.segments.index_lookup import indexed_position, indexed_time


async def append_and_save(log, count):
    for _ in range(count):
        log.append_as_leader(batch(timestamp=NOW + log.log_end_offset), 0, NOW)
    await settle(log)
    log._writer.saver.save()
    await drain()


async def check(harness, log):
    (segment,) = log.segments
    assert len(segment.index.offsets) <= KEPT_ENTRIES * OFFSET_ENTRY_SIZE
    assert len(segment.index.times) <= KEPT_ENTRIES * TIME_ENTRY_SIZE
    for offset in range(2, log.log_end_offset, 37):
        assert indexed_position(harness.disk, segment, offset) == offset * len(batch())
        assert indexed_time(harness.disk, segment, NOW + offset) == offset - 1
        assert (await read(log, offset, 1)).first_offset == offset
        assert (await log.offset_for_timestamp(NOW + offset)).offset == offset


@pytest.mark.parametrize("event", ["nothing", "restart", "torn index", "truncation"])
async def test_old_entries_are_found_in_the_files(event):
    harness, settings = Harness(), config(index_interval_bytes=0)
    manager = await harness.manager(settings)
    log = manager.create("t", 0, TOPIC_ID)
    for _ in range(2):
        await append_and_save(log, 400)
    if event == "truncation":
        await log.truncate_to(300)
    elif event != "nothing":
        await manager.close()
        if event == "torn index":
            path = log.segments[0].path(".index")
            harness.disk.write_file(path, harness.disk.read_file(path) + bytes(16_000))
        log = (await harness.manager(settings)).get("t", 0)
    await check(harness, log)
    await append_and_save(log, 300)
    await check(harness, log)


async def test_a_full_index_still_ends_its_segment():
    settings = config(index_interval_bytes=0, segment_index_bytes=700 * TIME_ENTRY_SIZE)
    log = (await Harness().manager(settings)).create("t", 0, TOPIC_ID)
    for _ in range(4):
        await append_and_save(log, 200)
    assert [segment.base_offset for segment in log.segments] == [0, 701]


async def test_the_cache_of_batches_does_not_keep_deleted_logs():
    manager = await Harness().manager(config())
    logs = [manager.create("t", number, TOPIC_ID) for number in range(101)]
    for log in logs:
        log.append_as_leader(batch(), 0, NOW)
    await drain()
    for log in logs[1:]:
        await log.delete()
    assert [entry[0] for entry in log.checkpoints.directory._cached] == [logs[0]._writer]
