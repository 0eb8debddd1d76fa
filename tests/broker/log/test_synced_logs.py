"""What a power cut leaves: a topic's id, and the proof that a synced log has lost nothing."""

import errno
from unittest import mock
from uuid import UUID

import pytest

from dev.support.logs import (
    CACHING,
    NOW,
    PATH,
    SYNC_QUEUES,
    TOPIC_ID,
    Harness,
    batch,
    config,
    drain,
    settle,
)
from pegel.runtime.disks.disk import SyncError
from pegel_broker.log.checkpoint_files import (
    JOURNAL_FILES,
    JOURNAL_MARK,
    META_PROPERTIES_FILE,
    SYNCED_LOGS_FILE,
)
from pegel_broker.log.directory import synced_logs
from pegel_broker.log.errors import CorruptLogError, LogDirectoryError
from pegel_broker.log.journal.format import BLOCK

SYNCED = config()
SEGMENT = f"{PATH}/t-0/{0:020}.log"


# A decorator instead of a fixture, because the table of safeguards calls these tests by itself.
promptly = mock.patch.object(synced_logs, "WRITE_DELAY", 0)


class Host(Harness):
    """A host on which one process after the other keeps the log t-0."""

    incarnation = 0

    async def start(self, *, rebooted=False, settings=SYNCED, in_sync=True):
        self.logs = await self.manager(page_cache_lost=rebooted)
        self.incarnation += 1
        self.logs.on_incarnation(UUID(int=self.incarnation), UUID(int=self.incarnation - 1))
        self.log = self.logs.create("t", 0, TOPIC_ID, settings)
        self.log.set_in_sync(in_sync)
        await drain()
        return self

    async def write(self):
        self.log.append_as_leader(batch(), 0, NOW)
        await settle(self.log)
        await drain()

    async def has_proof_after_cut(self):
        self.lose_power()
        await self.start(rebooted=True, in_sync=False)
        return self.log.has_lost_nothing


async def with_a_record(**options):
    host = await Host().start(**options)
    await host.write()
    return host


@pytest.mark.parametrize("case", ["synced", "unsynced", "after a kill"])
async def test_no_batch_is_written_before_the_id_is_durable(case):
    harness, settings = Harness(), SYNCED if case == "synced" else CACHING
    manager = await harness.manager()
    if case == "after a kill":
        manager.create("t", 0, TOPIC_ID, settings).checkpoints.mark_id = lambda _log: None
        await drain()
        harness.kill()
        manager = await harness.manager()
    durable_ids = []

    def watch(call, path):
        if call == "append" and path.endswith(".log"):
            folder = path.rpartition("/")[0]
            durable_ids.append(harness.disk.files[f"{folder}/partition.metadata"].durable)

    harness.disk.fault = watch
    logs = [manager.create("t", number, TOPIC_ID, settings) for number in range(200)]
    for log in logs:
        log.append_as_leader(batch(), 0, NOW)
    for log in logs:
        await settle(log)
    assert len(durable_ids) == len(logs)
    assert all(b"topic_id" in durable for durable in durable_ids)


@pytest.mark.parametrize("is_torn", [False, True])
async def test_after_a_restart_only_a_log_without_its_id_waits_for_it(is_torn):
    host = await with_a_record(settings=CACHING)
    host.kill()
    if is_torn:
        host.disk.write_file(f"{PATH}/t-0/partition.metadata", b"")
    manager = await host.manager()
    host.queues.hold("log-background")
    log = manager.create("t", 0, TOPIC_ID)
    log.append_as_leader(batch(), 0, NOW)
    await drain()
    assert log.stored_offset == (1 if is_torn else 2)
    host.queues.release("log-background")
    await drain()
    assert log.stored_offset == 2


@pytest.mark.parametrize("records", [0, 2])
@promptly
async def test_a_synced_log_keeps_its_proof_through_kills_and_power_cuts(records):
    host = await Host().start()
    for _ in range(records):
        await host.write()
    host.kill()
    await host.start(in_sync=False)
    assert await host.has_proof_after_cut()
    assert await host.has_proof_after_cut()
    assert host.log.log_end_offset == records


WITHOUT_PROOF = {
    "unsynced": {"settings": CACHING},
    "every second record": {"settings": config(write_caching=True, flush_messages=2)},
    "never in sync": {"in_sync": False},
}


@pytest.mark.parametrize("case", WITHOUT_PROOF)
@promptly
async def test_only_a_synced_log_in_the_isr_gets_proof(case):
    host = await with_a_record(**WITHOUT_PROOF[case])
    assert not await host.has_proof_after_cut()


@pytest.mark.parametrize("sync", ["hangs", "returns"])
@promptly
async def test_records_from_before_the_setting_have_to_be_synced_first(sync):
    is_synced = sync == "returns"
    host = await with_a_record(settings=CACHING)
    if not is_synced:
        host.queues.hold(*SYNC_QUEUES)
    host.log.update_config(SYNCED)
    await drain()
    assert await host.has_proof_after_cut() is is_synced
    assert host.log.log_end_offset == is_synced


@promptly
async def test_a_log_keeps_syncing_until_its_proof_is_gone_from_the_disk():
    host = await with_a_record()
    host.queues.hold("log-background")
    host.log.update_config(CACHING)
    await host.write()
    assert await host.has_proof_after_cut()
    assert host.log.log_end_offset == 2


@promptly
async def test_a_log_stops_syncing_once_its_proof_is_gone():
    host = await with_a_record()
    host.log.update_config(CACHING)
    await drain()
    await host.write()
    assert not await host.has_proof_after_cut()
    assert host.log.log_end_offset == 1


@promptly
async def test_a_truncated_log_gets_proof_without_a_further_write():
    host = await with_a_record(in_sync=False)
    await host.write()
    await host.log.truncate_to(1)
    host.log.set_in_sync(True)
    await drain()
    assert await host.has_proof_after_cut()


async def another_release_runs(host):
    host.incarnation += 1


async def the_directory_is_copied(host):
    host.disk.files[f"{PATH}/{META_PROPERTIES_FILE}"].identity = "another"
    host.kill()
    await host.manager()  # Only the first start sees the copy, and it may end at once.


async def a_read_finds_damage(host):
    host.log.on_damage(CorruptLogError(SEGMENT, 0, "a wrong checksum"))


async def the_log_fails(host):
    host.log.fail("its epochs are wrong")


async def the_log_is_replaced(host):
    await host.logs.delete("t", 0, keeps_files=True)
    host.logs.create("t", 0, TOPIC_ID, SYNCED)


async def the_folder_is_removed(host):
    host.disk.remove_tree(f"{PATH}/t-0")
    host.disk.sync_directory(PATH)


async def the_disk_has_lied(host):
    host.log.high_watermark = 1
    host.log.state.durability.recovery_point = 0
    host.log.checkpoints.write_checkpoints()
    await drain()
    journal = host.disk.files[f"{PATH}/{JOURNAL_FILES[0]}"]
    journal.durable = journal.durable[:BLOCK] + bytes(BLOCK)


async def the_journal_is_damaged(host):
    file = host.disk.files[f"{PATH}/{JOURNAL_FILES[0]}"]
    file.durable = file.durable[: BLOCK + 50] + b"?" + file.durable[BLOCK + 51 :]


async def the_journal_is_missing(host):
    host.disk.remove(f"{PATH}/{JOURNAL_FILES[1]}")
    host.disk.sync_directory(PATH)


async def meta_properties_is_written_anew(host):
    file = host.disk.files[f"{PATH}/{META_PROPERTIES_FILE}"]
    file.durable = file.durable.removesuffix(JOURNAL_MARK)


async def the_list_is_damaged(host):
    file = host.disk.files[f"{PATH}/{SYNCED_LOGS_FILE}"]
    file.durable = file.durable.replace(b"t 0", b"t 1")


EVENTS = {
    event.__name__: event
    for event in [
        another_release_runs,
        the_directory_is_copied,
        a_read_finds_damage,
        the_log_fails,
        the_log_is_replaced,
        the_folder_is_removed,
        the_disk_has_lied,
        the_journal_is_damaged,
        the_journal_is_missing,
        meta_properties_is_written_anew,
        the_list_is_damaged,
    ]
}


@pytest.mark.parametrize("event", EVENTS)
@promptly
async def test_the_proof_ends_for_good(event):
    host = await with_a_record()
    await EVENTS[event](host)
    await drain()
    assert not await host.has_proof_after_cut()
    assert not await host.has_proof_after_cut()


@promptly
async def test_a_log_keeps_its_proof_when_another_is_lost():
    host = await with_a_record()
    host.logs.create("u", 0, TOPIC_ID, SYNCED).set_in_sync(True)
    await drain()
    assert host.logs.get("u", 0).has_lost_nothing
    host.disk.remove_tree(f"{PATH}/u-0")
    host.disk.sync_directory(PATH)
    assert await host.has_proof_after_cut()
    assert await host.has_proof_after_cut()


@pytest.mark.parametrize("start_fails_too", [False, True])
@promptly
async def test_a_start_writes_again_what_a_failed_sync_has_left_in_the_page_cache(start_fails_too):
    host = await with_a_record()

    def fail(call, path):
        if (call, path) == ("sync", SEGMENT):
            raise SyncError(errno.EIO, "Input/output error")

    host.disk.fault = fail
    host.log.append_as_leader(batch(size=300_000), 0, NOW)
    await drain()
    assert host.log.offline is not None
    host.kill()
    if start_fails_too:
        with pytest.raises(LogDirectoryError):
            await host.start()
        host.kill()
    calls = []
    host.disk.fault = lambda call, path: path == SEGMENT and calls.append(call)
    await host.start()
    assert calls.index("write_at") < calls.index("sync")
    await host.write()
    assert await host.has_proof_after_cut()
    assert host.log.log_end_offset == 3


@promptly
async def test_a_failed_write_does_not_cost_the_proof():
    host = await with_a_record()

    def fail(call, _path):
        if call == "append":
            raise OSError(errno.EIO, "Input/output error")

    host.disk.fault = fail
    await host.write()
    assert host.log.offline is not None
    host.kill()
    host.disk.fault = None
    await host.start()
    assert await host.has_proof_after_cut()


@promptly
async def test_changes_during_a_write_of_the_list_share_the_next_write():
    host = await Host().start()
    logs = [host.logs.create("u", number, TOPIC_ID, SYNCED) for number in range(5)]
    await drain()
    calls = []
    host.disk.fault = lambda *call: calls.append(call)
    host.queues.hold("log-background")
    for log in logs:
        log.set_in_sync(True)
        await drain()
    host.queues.release("log-background")
    await drain()
    assert calls.count(("write_file", f"{PATH}/{SYNCED_LOGS_FILE}")) == 2


@promptly
async def test_a_directory_without_synced_logs_has_no_list():
    host = await with_a_record(settings=CACHING)
    await host.logs.close()
    assert not host.disk.exists(f"{PATH}/{SYNCED_LOGS_FILE}")


@pytest.mark.parametrize("is_torn", [False, True])
@promptly
async def test_a_directory_with_an_invalid_end_may_have_lost_records(is_torn):
    host = await with_a_record()
    host.lose_power()
    if is_torn:
        host.disk.write_file(SEGMENT, host.disk.read_file(SEGMENT) + bytes(batch())[:30])
    await host.start(rebooted=True, in_sync=False)
    assert host.log.log_end_offset == 1
    assert host.logs.has_lost_nothing is not is_torn
