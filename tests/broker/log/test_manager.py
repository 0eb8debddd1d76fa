"""Which folders a broker with several log directories creates, sets aside and removes."""

import asyncio
import gc
import re
import weakref
from uuid import UUID

import pytest

from dev.support.logs import NOW, PATH, TOPIC_ID, Harness, batch, config, drain, settle
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel_broker.log import LogError, LogManager
from pegel_broker.log.checkpoint_files import DELETING_FILE
from pegel_broker.log.directory import set_aside
from pegel_broker.log.errors import LogDirectoryError


async def started(harness: Harness, **options) -> LogManager:
    manager = LogManager(harness.world, ["/a/", "/b"], **options)
    await manager.start("cluster", 1)
    return manager


async def with_logs(harness: Harness, count: int, **options) -> LogManager:
    manager = await started(harness, **options)
    for number in range(count):
        manager.create("t", number, TOPIC_ID).append_as_leader(batch(), 0, NOW)
    await drain()
    return manager


def folders(harness: Harness) -> list[str]:
    return sorted(
        re.sub("[0-9a-f]{32}", "ID", path) for path in harness.disk.directories if "/t-" in path
    )


async def test_what_is_set_aside_stays_until_somebody_removes_it(monkeypatch):
    monkeypatch.setattr(set_aside, "CHECK_INTERVAL", 0.001)
    manager = await with_logs(harness := Harness(), 4)
    for number in 0, 1:
        await manager.delete("t", number, keeps_files=True)
    for _ in range(2):
        await manager.delete("t", 2)
    await drain()
    expected = ["/a/t-0.ID-stray", "/b/t-1.ID-stray", "/b/t-3"]
    assert folders(harness) == expected
    first, second = manager.set_aside()
    await manager.close()

    harness.disk.make_directories(f"/a/t-2.{0:032x}-delete")  # as a crash leaves it
    manager = await started(harness)
    await manager.remove_set_aside("t-3")
    assert manager.set_aside() == [first, second]
    await drain()
    assert folders(harness) == expected
    harness.disk.remove_tree(first)
    await until(lambda: manager.set_aside() == [second])
    await manager.remove_set_aside(second.removeprefix("/b/"))
    assert (manager.set_aside(), folders(harness)) == ([], ["/b/t-3"])


async def test_a_log_without_its_topic_id_gets_it_back_but_never_another():
    await (await with_logs(harness := Harness(), 1)).close()
    harness.disk.write_file("/a/t-0/partition.metadata", b"vers")
    manager, settings = await started(harness), config(retention_ms=5)
    log = manager.create("t", 0, TOPIC_ID, settings)
    assert (log.log_end_offset, log.config) == (1, settings)
    await manager.close()
    with pytest.raises(LogError) as refusal:
        (await started(harness)).create("t", 0, UUID(int=5))
    assert refusal.value.code is ErrorCode.INCONSISTENT_TOPIC_ID


async def test_two_logs_of_one_partition_stop_the_start():
    await (await with_logs(harness := Harness(), 2)).close()
    harness.disk.rename("/b/t-1", "/b/t-0")
    with pytest.raises(LogDirectoryError, match=r"/b/t-0.*/a/t-0"):
        await started(harness)


async def test_a_start_that_fails_releases_the_other_directories():
    await LogManager((harness := Harness()).world, ["/b"]).start("cluster", 1)
    held = set(harness.disk.locks)
    with pytest.raises(LogDirectoryError):
        await started(harness)
    await drain()
    assert harness.disk.locks == held


async def test_a_failed_directory_takes_only_its_own_logs_along():
    failed = []
    manager = await with_logs(Harness(), 2, on_directory_offline=lambda *told: failed.append(told))
    assert (manager.can_replicate(), manager.is_full, manager.loading) == (True, False, "")
    manager.directories[0].fail("broken")
    assert [log.offline is not None for log in manager.logs()] == [True, False]
    assert [(path, "broken" in reason) for path, reason in failed] == [("/a", True)]
    assert manager.create("t", 2, TOPIC_ID).folder == "/b/t-2"
    manager.directories[1].fail("broken")
    with pytest.raises(LogError) as refusal:
        manager.create("t", 3, TOPIC_ID)
    assert refusal.value.code is ErrorCode.KAFKA_STORAGE_ERROR


async def test_a_run_without_a_registration_keeps_the_epoch_of_a_clean_shutdown():
    manager = await started(harness := Harness())
    for epoch, stored in (7, 7), (-1, 7), (0, 0):
        await manager.close(broker_epoch=epoch)
        manager = await started(harness)
        assert manager.last_broker_epoch == stored


@pytest.mark.parametrize("turns", range(8))
async def test_deleting_a_log_spares_its_successors_with_the_same_name(turns):
    manager = await with_logs(harness := Harness(), 2)
    for number in 1, 2:
        manager.get("t", 0).append_as_leader(batch(), 0, NOW)
        manager.delete("t", 0)
        successor = manager.create("t", 0, UUID(int=number))
        successor.append_as_leader(batch(), 0, NOW)
        for _ in range(turns):
            await asyncio.sleep(0)
    end = successor.log_end_offset
    await drain()
    await manager.close()

    manager = await started(harness)
    found = [(log.topic_id, log.log_end_offset) for log in manager.logs()]
    assert found == [(UUID(int=2), end), (TOPIC_ID, end)]
    assert folders(harness) == ["/a/t-0", "/b/t-1"]
    await manager.close()


async def test_a_finished_deletion_is_forgotten():
    manager = await with_logs(Harness(), 1)
    deletion = weakref.ref(manager.delete("t", 0))
    await drain()
    gc.collect()
    assert deletion() is None
    await manager.close()


async def test_a_deleted_log_never_looks_as_if_it_had_vanished() -> None:
    """The process is killed before each change of a file, and a new log has the same name."""
    harness, states = Harness(), []
    manager = await harness.manager()
    log = manager.create("t", 0, TOPIC_ID)
    log.append_as_leader(batch(), 0, NOW)
    await settle(log)
    log.high_watermark = 1
    log.checkpoints.write_checkpoints()
    await drain()
    harness.disk.fault = lambda _call, _path: states.append(harness.disk.copy())
    await manager.delete("t", 0)
    manager.create("t", 0, UUID(int=2))
    await drain()
    assert not harness.disk.exists(f"{PATH}/{DELETING_FILE}")
    assert not all(disk.exists(f"{PATH}/t-0") for disk in states)
    for disk in states:
        restarted = await Harness(disk=disk).manager()
        restarted.refuse_if_vanished("t", 0)
        assert all(log.offline is None for log in restarted.logs())
        await restarted.close()
