"""The journal: what is stored survives a power cut, and a replay restores nothing else."""

import errno
from contextlib import suppress
from random import Random
from unittest import mock
from uuid import UUID

import pytest

from dev.support.logs import (
    CACHING,
    NOW,
    PATH,
    TOPIC_ID,
    Harness,
    batch,
    config,
    drain,
    read_all,
    settle,
)
from dev.support.memory_disk import FLUSHES
from dev.support.tiers import quick_first
from dev.support.waiting import until
from pegel_broker.log.checkpoint_files import (
    JOURNAL_FILES,
    JOURNAL_MARK,
    META_PROPERTIES_FILE,
    UNREPLAYED_FILE,
    decode_properties,
)
from pegel_broker.log.durability import SyncUrgency
from pegel_broker.log.journal import journal, writeback
from pegel_broker.log.journal.format import BLOCK
from pegel_broker.log.manager.open_directory import Identity, OpenOptions, open_directory
from pegel_broker.log.progress import LoadProgress

META = f"{PATH}/{META_PROPERTIES_FILE}"
JOURNAL = f"{PATH}/{JOURNAL_FILES[0]}"
LARGE = 300_000  # more than an entry may have
# A decorator instead of a fixture, because the table of safeguards calls these tests by itself.
with_small_files = mock.patch.object(journal, "FILE_BYTES_MAX", 6 * BLOCK)


async def write(log, *sizes, epoch=0):
    for size in sizes:
        log.append_as_leader(batch(size=size), epoch, NOW)
        await settle(log)


async def started(*sizes, settings=None):
    harness = Harness()
    manager = await harness.manager(settings)
    log = manager.create("t", 0, TOPIC_ID)
    await write(log, *sizes)
    await drain()
    return harness, manager, log


async def after_power_cut(harness, partition=0):
    harness.lose_power()
    return (await harness.manager(page_cache_lost=True)).get("t", partition)


def watch(harness):
    """Return a list that gets the path of each flush from now on."""
    paths = []
    harness.disk.fault = lambda call, path: call in FLUSHES and paths.append(path)
    return paths


@pytest.mark.parametrize("sizes", [(10, 10, 10), (10, LARGE, 10), (LARGE, 10, LARGE)])
async def test_stored_batches_survive_one_power_cut_after_another(sizes):
    harness, _, log = await started(*sizes)
    content = await read_all(log)
    for _ in range(2):
        assert await read_all(await after_power_cut(harness)) == content


async def test_with_write_caching_nothing_is_synced_and_there_is_no_journal():
    harness, _, log = await started(10, settings=CACHING)
    flushes = watch(harness)
    await write(log, 10)
    assert not flushes
    assert not harness.disk.exists(JOURNAL)
    assert (await after_power_cut(harness)).log_end_offset == 0


async def test_the_appends_of_many_logs_share_one_flush():
    harness, manager, _ = await started(10)
    logs = [manager.create("u", number, TOPIC_ID) for number in range(96)]
    for _ in range(2):
        await drain()
        flushes = watch(harness)
        for log in logs:
            log.append_as_leader(batch(), 0, NOW)
        await settle(logs[-1])
    assert flushes == [JOURNAL]


@pytest.mark.parametrize("settings", [None, CACHING])
async def test_journaled_batches_are_written_back_in_steps_of_whole_pages(settings, monkeypatch):
    monkeypatch.setattr(writeback, "STEP_BYTES", 30_000)
    harness, manager, busy = await started(10, settings=settings)
    steps = []
    monkeypatch.setattr(harness.disk, "start_writeback", lambda *step: steps.append(step))
    await write(manager.create("t", 1, TOPIC_ID), 10)
    for _ in range(9):
        await write(busy, 10_000)
        await drain()
    path = busy.state.segments.all[0].path()
    pages = [] if settings else [7, 14, 22]
    assert steps == [(path, count * 4096) for count in pages]


async def test_a_large_append_is_written_only_once():
    harness, _, log = await started(10)
    flushes = watch(harness)
    await write(log, LARGE)
    assert JOURNAL not in flushes


@with_small_files
async def test_a_checkpoint_that_hangs_holds_no_write_up_and_loses_nothing():
    harness, _, log = await started(10)
    harness.queues.hold("log-bulk-sync")
    await write(log, *[10] * 20)
    assert max(len(harness.disk.read_file(f"{PATH}/{name}")) for name in JOURNAL_FILES) == 6 * BLOCK
    assert (await after_power_cut(harness)).log_end_offset == 21


@with_small_files
async def test_a_file_is_emptied_only_once_its_logs_are_synced():
    harness, manager, log = await started(10)
    quiet = manager.create("t", 1, TOPIC_ID)
    await write(quiet, 10)
    await write(log, *[10] * 20)
    assert (await after_power_cut(harness, partition=1)).log_end_offset == 1


async def test_a_replica_that_is_made_again_gets_nothing_of_its_predecessor():
    harness, manager, _ = await started(10, 10)
    manager.delete("t", 0)
    log = manager.create("t", 0, TOPIC_ID)
    await until(lambda: log.state.has_synced_id)
    assert (await after_power_cut(harness)).log_end_offset == 0


async def test_a_replica_that_is_set_aside_keeps_its_batches():
    harness, manager, log = await started(10, 10)
    content = await read_all(log)
    await manager.delete("t", 0, keeps_files=True)
    harness.lose_power()
    segments = [node.data for path, node in harness.disk.files.items() if path.endswith(".log")]
    assert segments == [content]


@pytest.mark.parametrize("fully", [False, True])
async def test_truncated_batches_do_not_return(fully):
    harness, _, log = await started(10, 10, 10)
    await (log.truncate_fully_and_start_at(1) if fully else log.truncate_to(1))
    assert (await after_power_cut(harness)).log_end_offset == 1


async def test_a_truncation_keeps_the_batches_before_it_at_each_moment():
    harness, _, log = await started(10, 10, 10)
    harness.queues.hold("log-background")
    log.truncate_to(2)
    await drain()
    assert (await after_power_cut(harness)).log_end_offset >= 2


async def test_a_replica_that_begins_within_a_batch_is_restored():
    harness, _, log = await started()
    await log.truncate_fully_and_start_at(5)
    log.append_as_follower(batch(4, base_offset=3, leader_epoch=0))
    await settle(log)
    log = await after_power_cut(harness)
    assert (log.log_start_offset, log.log_end_offset) == (5, 7)


async def test_earlier_releases_refuse_the_directory_until_the_journal_is_gone():
    def version():
        return decode_properties(harness.disk.read_file(META))["version"]

    harness, _, _ = await started(10)
    harness.lose_power()
    assert version() != "1"
    manager = await harness.manager(page_cache_lost=True)
    assert version() == "1"
    await write(manager.get("t", 0), 10)
    assert version() != "1"
    await manager.close()
    harness.lose_power()
    assert version() == "1"
    assert (await harness.manager()).get("t", 0).log_end_offset == 2


async def test_a_journal_is_not_replayed_after_another_release_has_run(caplog):
    harness, _, log = await started(10, 10)
    harness.kill()
    files = harness.disk.files
    del files[META].data[-len(JOURNAL_MARK) :]  # An operator has made that release start.
    del files[log.segments[0].path()].data[len(batch()) :]  # It has truncated the log.
    assert (await harness.manager()).get("t", 0).log_end_offset == 1
    assert "was not replayed" in caplog.text


@pytest.mark.parametrize("page_cache_lost", [False, True])
async def test_damage_is_reported_with_what_it_may_have_cost(page_cache_lost, caplog):
    harness, _, _ = await started(10, 10, 10)
    harness.lose_power() if page_cache_lost else harness.kill()
    harness.disk.files[JOURNAL].data[2 * BLOCK + 50] ^= 1
    log = (await harness.manager(page_cache_lost=page_cache_lost)).get("t", 0)
    assert log.log_end_offset == (1 if page_cache_lost else 3)
    assert f"{JOURNAL}, byte {2 * BLOCK}" in caplog.text
    assert ("may be missing" in caplog.text) == page_cache_lost


@pytest.mark.parametrize("place", [10, 2 * BLOCK + 50, 3 * BLOCK + 50, None])
@pytest.mark.parametrize("page_cache_lost", [False, True])
async def test_a_journal_is_set_aside_if_it_may_have_the_last_copy(place, page_cache_lost):
    harness, _, _ = await started(10, 10, 10)
    harness.lose_power() if page_cache_lost else harness.kill()
    if place is not None:
        harness.disk.files[JOURNAL].data[place] ^= 1
    content = harness.disk.read_file(JOURNAL)
    for _ in range(2):
        manager = await harness.manager(page_cache_lost=page_cache_lost)
        kept = [harness.disk.read_file(f"{path}/journal.a") for path in manager.set_aside()]
        assert kept == ([content] if page_cache_lost and place else [])
        await manager.close()


@pytest.mark.parametrize("lost", ["id", "folder", "mark"])
async def test_intact_batches_that_no_log_takes_are_set_aside(lost):
    harness, _, log = await started(10, 10)
    log.high_watermark = 2
    log.checkpoints.write_checkpoints()
    await drain()
    harness.kill()
    if lost == "id":
        harness.disk.write_file(f"{log.folder}/partition.metadata", b"")
    elif lost == "folder":
        harness.disk.remove_tree(log.folder)
    else:
        del harness.disk.files[META].data[-len(JOURNAL_MARK) :]
    (path,) = (await harness.manager()).set_aside()
    assert harness.disk.exists(f"{path}/journal.a")


async def test_the_clean_shutdown_file_of_an_earlier_copy_does_not_hide_the_journal():
    harness, _, _ = await started(10, 10)
    harness.lose_power()
    harness.disk.write_file(f"{PATH}/.kafka_cleanshutdown", b"")
    assert (await harness.manager(page_cache_lost=True)).get("t", 0).log_end_offset == 2


async def test_a_damaged_log_keeps_its_entries_until_it_can_be_loaded():
    harness, _, log = await started(LARGE, 10)
    log.checkpoints.write_checkpoints()
    await drain()
    harness.lose_power()
    segment = harness.disk.files[log.segments[0].path()]
    segment.data[100] ^= 1
    for _ in range(2):
        manager = await harness.manager(page_cache_lost=True)
        assert manager.get("t", 0).offline
        await manager.close()
    segment.data[100] ^= 1
    assert (await harness.manager()).get("t", 0).log_end_offset == 2
    assert not harness.disk.exists(f"{log.folder}/{UNREPLAYED_FILE}")


@pytest.mark.parametrize("journal_exists", [False, True])
async def test_without_room_for_the_journal_logs_are_synced_and_deleted(journal_exists):
    def refuse(call, path):
        if call in {"write_at", "write_file"} and "journal" in path:
            raise OSError(errno.ENOSPC, "No space left on device")

    harness, manager, log = await started(*[10] * journal_exists)
    other = manager.create("t", 1, TOPIC_ID)
    harness.disk.fault = refuse
    await write(log, 10)
    await write(other, 10)
    await manager.delete("t", 1)
    assert (await after_power_cut(harness)).log_end_offset == 1 + journal_exists


async def test_a_round_that_is_refused_after_its_file_has_grown_does_no_harm(monkeypatch):
    monkeypatch.setattr(journal, "_SHORTAGE_SECONDS", 0.0)
    harness, _, log = await started()
    writes = []

    def refuse(call, path):
        if (call, path) == ("write_at", JOURNAL):
            writes.append(path)
            if len(writes) == 2:  # The first one is the growth.
                raise OSError(errno.ENOSPC, "No space left on device")

    harness.disk.fault = refuse
    await write(log, 20_000, 10)
    assert (await after_power_cut(harness)).log_end_offset == 2


@pytest.mark.parametrize("had_records", [True, False])
async def test_a_lost_topic_id_is_damage_only_if_batches_are_left_over(had_records, caplog):
    harness, manager, log = await started(*[10] * had_records)
    await write(manager.create("other", 0, UUID(int=9)), 10)
    harness.lose_power()
    harness.disk.write_file(f"{log.folder}/partition.metadata", b"")
    await harness.manager(page_cache_lost=True)
    assert ("has lost its topic id" in caplog.text) == had_records


async def test_a_replay_restores_each_batch_to_its_own_segment():
    harness, _, log = await started(*[400] * 7, settings=config({"segment.bytes": 1000}))
    before = [(segment.base_offset, segment.size) for segment in log.state.segments.all]
    segments = (await after_power_cut(harness)).state.segments.all
    assert len(before) == 4
    assert [(segment.base_offset, segment.size) for segment in segments] == before


@with_small_files
async def test_batches_that_do_not_continue_their_log_reveal_a_lost_round(caplog):
    harness, _, log = await started(10)
    harness.queues.hold("log-bulk-sync")
    await write(log, *[10] * 6)  # The first file has four rounds.
    harness.lose_power()
    harness.disk.files[JOURNAL].data[4 * BLOCK : 5 * BLOCK] = bytes(BLOCK)
    assert (await harness.manager(page_cache_lost=True)).get("t", 0).log_end_offset == 3
    assert "do not continue offset 3" in caplog.text


async def test_truncated_batches_do_not_follow_new_ones_if_their_cancellation_is_damaged():
    harness, _, log = await started(10, 10, 10)
    await log.truncate_to(1)  # This writes the fourth round.
    await write(log, LARGE)
    harness.kill()
    harness.disk.files[JOURNAL].data[4 * BLOCK + 40] ^= 1
    assert (await harness.manager()).get("t", 0).log_end_offset == 2


async def test_a_torn_end_is_restored_even_if_the_host_seems_to_have_kept_running():
    harness, _, log = await started(10, 10, 10)
    log.high_watermark = 3
    log.checkpoints.write_checkpoints()
    await drain()
    harness.kill()
    del harness.disk.files[log.segments[0].path()].data[-20:]
    log = (await harness.manager()).get("t", 0)
    assert (log.offline, log.log_end_offset) == (None, 3)


async def test_a_replica_that_has_caught_up_does_not_wait_behind_bulk_syncs():
    harness, manager, log = await started(10)
    logs = [manager.create("t", 1, TOPIC_ID), log]
    harness.queues.hold("log-bulk-sync")
    for each in logs:
        each.state.durability.set_urgency(SyncUrgency.COPYING)
        each.append_as_follower(batch(base_offset=each.log_end_offset, leader_epoch=0))
        await drain(100)
    log.hurry_sync()
    await until(lambda: log.stored_offset == 2)


async def test_a_small_disk_gets_a_small_journal():
    harness = Harness()
    harness.disk.capacity = 32 << 20
    manager = await harness.manager()
    log = manager.create("t", 0, TOPIC_ID)
    manager.directories[0].space.look()
    await drain()
    await write(log, *[10] * 100)
    sizes = [len(harness.disk.read_file(f"{PATH}/{name}")) for name in JOURNAL_FILES]
    assert sizes == [harness.disk.usage(PATH)[0] // 256 // BLOCK * BLOCK] * 2


async def test_only_the_log_that_outruns_the_disk_holds_its_producer_up():
    harness, manager, log = await started(10)
    small, resumed = manager.create("t", 1, TOPIC_ID), []
    harness.queues.hold("log-sync-0", "log-sync-1", "log-sync-2")
    while not log.await_room(lambda: resumed.append(True)):
        log.append_as_leader(batch(size=1_000_000), 0, NOW)
        await drain(10)
    assert manager.is_behind
    assert 8 << 20 < log.size_bytes < 10 << 20
    await write(small, 10)
    assert not small.await_room(resumed.clear)
    assert not resumed
    harness.queues.release("log-sync-0", "log-sync-1", "log-sync-2")
    await until(lambda: resumed)


@pytest.mark.parametrize("size", [10, LARGE])
async def test_bulk_work_holds_up_neither_a_write_nor_a_new_log(size):
    harness, manager, moving = await started(10)
    trimmed = manager.create("t", 1, TOPIC_ID)
    await write(trimmed, 10)
    harness.queues.hold("log-bulk-sync", "log-bulk-files")
    moving.state.durability.set_urgency(SyncUrgency.COPYING)
    moving.append_as_follower(batch(base_offset=1, leader_epoch=0))
    trimmed.roll(NOW)
    trimmed.high_watermark = 1
    trimmed.delete_records_before(1)
    await drain()
    await write(manager.create("t", 2, TOPIC_ID), size)
    await write(trimmed, size)
    assert moving.stored_offset == 1


class PowerCut(BaseException):
    pass


@pytest.mark.parametrize("seed", quick_first(range(300), 15))
@with_small_files
async def test_a_power_cut_at_any_call_keeps_what_was_stored(seed):
    """Logs append, roll and truncate through several laps. The replay is interrupted too."""
    random, harness = Random(seed), Harness()
    settings = config(segment_bytes=random.choice((2_000, 1 << 20)))
    manager = await harness.manager(settings)
    logs = [manager.create("t", number, TOPIC_ID) for number in range(3)]
    batches = [[] for _ in logs]  # what each log has had most recently
    kept = [0] * len(logs)  # how many of them it has to have
    images = []

    def take_image(_call, _path):
        if random.random() < 0.03:
            for number, log in enumerate(logs):
                if log.truncation is None:
                    kept[number] = max(kept[number], log.stored_offset)
            disk = harness.disk.after_crash(random)
            images.append((disk, list(kept), [list(each) for each in batches]))

    harness.disk.fault = take_image
    for epoch in range(40):
        number = random.randrange(len(logs))
        log = logs[number]
        if batches[number] and random.random() < 0.15:
            offset = random.randrange(len(batches[number]))
            kept[number] = min(kept[number], offset)
            await log.truncate_to(offset)
            del batches[number][offset:]
        else:
            size = random.choice((10, 10, 700, 5_000, 30_000))
            data = batch(size=size, base_offset=log.log_end_offset, leader_epoch=epoch)
            batches[number].append(bytes(data))
            log.append_as_follower(data)
        await drain(random.choice((0, 3, 30)))
    harness.kill()
    assert images
    for image, counts, contents in images:
        await check_start(interrupted_start(image, random), counts, contents)


def interrupted_start(disk, random):
    """Return a disk on which a start was cut off at a random call."""
    calls_left = random.randrange(150)

    def cut(_call, _path):
        nonlocal calls_left
        calls_left -= 1
        if calls_left < 0:
            raise PowerCut

    disk.fault = cut
    options = OpenOptions(
        Identity("cluster-1", 1), TOPIC_ID, False, 4096, True, NOW, LoadProgress()
    )
    with suppress(PowerCut):
        open_directory(disk, PATH, options)
    return disk.after_crash(random)


async def check_start(disk, counts, contents):
    harness = Harness(disk=disk)
    manager = await harness.manager(page_cache_lost=True)
    for number, (count, batches) in enumerate(zip(counts, contents, strict=True)):
        log = manager.get("t", number)
        found = b"" if log is None else await read_all(log)
        assert log is None or log.offline is None
        assert b"".join(batches).startswith(found)
        assert found.startswith(b"".join(batches[:count]))
    harness.kill()


@pytest.mark.parametrize("earlier_rounds", range(1, 10))
@with_small_files
async def test_the_older_file_is_replayed_first_whatever_its_name(earlier_rounds):
    harness, _, log = await started(*[10] * earlier_rounds)
    harness.queues.hold("log-bulk-sync")
    await write(log, *[10] * 4)
    assert (await after_power_cut(harness)).log_end_offset == earlier_rounds + 4


async def test_a_clean_stop_closes_the_journals_files():
    harness, manager, _ = await started(10)
    await manager.close()
    assert harness.disk.open_files == 0


async def test_a_stopped_journal_begins_no_round():
    harness, _, log = await started(10)
    flushes = watch(harness)
    log.append_as_leader(batch(), 0, NOW)
    stopped = log.checkpoints.directory.journal
    stopped.stop()
    stopped.hurry()
    await drain()
    assert not flushes
    assert log.checkpoints.directory.offline is None


async def test_a_deletion_goes_on_once_the_journal_has_room_again():
    refused = []

    def refuse_once(call, path):
        if call == "write_at" and "journal" in path and not refused:
            refused.append(path)
            raise OSError(errno.ENOSPC, "No space left on device")

    harness, manager, _ = await started(10, 10)
    harness.disk.fault = refuse_once
    manager.delete("t", 0)
    log = manager.create("t", 0, TOPIC_ID)
    await until(lambda: log.state.has_synced_id)
    assert refused
    assert (await after_power_cut(harness)).log_end_offset == 0


async def test_the_disk_can_be_tried_again_and_again():
    harness, manager, _ = await started(10)
    for _ in range(2):
        flushes = watch(harness)
        manager.try_disks()
        await drain()
        assert flushes
