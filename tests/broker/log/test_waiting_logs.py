"""A start on a full disk: the replay has its own room, and a log that lacks room waits for it."""

import errno
from contextlib import suppress
from random import Random

import pytest

from dev.support.logs import NOW, PATH, TOPIC_ID, Harness, batch, drain, read_all, settle
from dev.support.tiers import quick_first
from pegel.runtime.disks.reserved_space import RESERVED_SPACE_FILE
from pegel_broker.log.checkpoint_files import JOURNAL_FILES, REPLAY_ROOM_FILE, WAITING_FILE

ROOM = 400_000  # for the small log's replay, but not for the large one's
LARGE, SMALL = 0, 1


async def write(log, count, size, epoch=0):
    for _ in range(count):
        log.append_as_leader(batch(size=size), epoch, NOW)
        await settle(log)


async def after_power_cut(*, room=ROOM, loses=(REPLAY_ROOM_FILE, RESERVED_SPACE_FILE), intact=()):
    """Return a host whose journal has the only copy of two logs, and their contents."""
    harness = Harness()
    manager = await harness.manager()
    logs = [manager.create("t", number, TOPIC_ID) for number in (LARGE, SMALL)]
    await write(logs[LARGE], 10, 50_000)
    await write(logs[SMALL], 3, 100)
    contents = [await read_all(log) for log in logs]
    for number in intact:
        logs[number].segments[0].sync(harness.disk)
        harness.disk.sync_directory(logs[number].folder)
    harness.lose_power()
    for name in loses:
        with suppress(FileNotFoundError):
            harness.disk.remove(f"{PATH}/{name}")
    harness.disk.sync_directory(PATH)
    harness.disk.capacity = room
    return harness, contents


async def retry(manager):
    replaced = []
    await manager.replay_waiting(replaced.append)
    return [log.partition for log in replaced]


def traces(harness):
    return [path for path in harness.disk.files if "journal" in path]


async def test_the_replay_has_room_although_another_program_has_filled_the_disk():
    harness, contents = await after_power_cut(room=0, loses=[RESERVED_SPACE_FILE])
    manager = await harness.manager(page_cache_lost=True)
    assert [await read_all(log) for log in manager.logs()] == contents


async def test_a_log_waits_for_room_while_the_others_work():
    harness, contents = await after_power_cut()
    manager = await harness.manager(page_cache_lost=True)
    large, small = manager.logs()
    assert "no room to replay" in large.offline
    assert large.finding is None, "it needs no repair"
    assert await read_all(small) == contents[SMALL]
    await write(small, 1, 100)
    assert await retry(manager) == []
    harness.disk.capacity = None
    assert await retry(manager) == [LARGE]
    assert await read_all(manager.get("t", LARGE)) == contents[LARGE]
    assert not manager.awaits_room
    assert not traces(harness)
    await write(manager.get("t", LARGE), 1, 100)
    assert traces(harness), "the journal is in use again"


async def test_a_log_whose_segment_has_everything_needs_no_room():
    harness, contents = await after_power_cut(room=20_000, intact=[SMALL])
    large, small = (await harness.manager(page_cache_lost=True)).logs()
    assert large.offline
    assert await read_all(small) == contents[SMALL]


@pytest.mark.parametrize("end", ["stop", "kill", "power cut"])
async def test_a_later_start_replays_only_the_log_that_has_waited(end):
    harness, contents = await after_power_cut()
    manager = await harness.manager(page_cache_lost=True)
    await manager.get("t", SMALL).truncate_to(0)
    await drain()
    if end == "stop":
        await manager.close(broker_epoch=1)
    else:
        (harness.kill if end == "kill" else harness.lose_power)()
    harness.disk.capacity = None
    manager = await harness.manager(page_cache_lost=end == "power cut")
    assert [await read_all(log) for log in manager.logs()] == [contents[LARGE], b""]
    assert not traces(harness)


async def test_deleting_the_waiting_log_frees_the_journal():
    harness, _ = await after_power_cut()
    manager = await harness.manager(page_cache_lost=True)
    await manager.delete("t", LARGE)
    new = manager.create("t", LARGE, TOPIC_ID)
    assert await retry(manager) == []
    await drain()
    assert not traces(harness)
    assert (manager.get("t", LARGE), new.log_end_offset) == (new, 0)


async def test_a_held_journal_with_damage_is_set_aside_in_the_end():
    harness, _ = await after_power_cut()
    harness.disk.remove(f"{PATH}/{JOURNAL_FILES[1]}")
    manager = await harness.manager(page_cache_lost=True)
    assert not manager.set_aside()
    harness.disk.capacity = None
    assert await retry(manager) == [LARGE]
    assert len(manager.set_aside()) == 1


@pytest.mark.parametrize("seed", quick_first(range(20), 2))
async def test_a_power_cut_at_any_call_keeps_the_waiting_records(seed):
    (harness, contents), random, images = await after_power_cut(), Random(seed), []
    disk = harness.disk
    disk.fault = lambda *_: random.random() < 0.1 and images.append(disk.after_crash(random))
    manager = await harness.manager(page_cache_lost=True)
    assert disk.exists(f"{PATH}/t-{LARGE}/{WAITING_FILE}")
    disk.capacity = None
    await retry(manager)
    assert images
    for image in images:
        image.capacity = None
        manager = await Harness(disk=image).manager(page_cache_lost=True)
        assert [await read_all(log) for log in manager.logs()] == contents


async def test_a_start_needs_no_room_to_overwrite_the_journal():
    """A file system that copies on write, such as btrfs, has none when it is full."""

    def copy_on_write(call, path):
        if call == "write_at":
            raise OSError(errno.ENOSPC, "No space left on device", path)

    harness, contents = await after_power_cut(room=None)
    harness.disk.fault = copy_on_write
    manager = await harness.manager(page_cache_lost=True)
    assert [await read_all(log) for log in manager.logs()] == contents
    assert not traces(harness)
