"""Recovery after crashes: torn ends are truncated, corruption is reported with file and byte."""

from __future__ import annotations

import struct

import pytest

from dev.support.logs import (
    NOW,
    PATH,
    TOPIC_ID,
    Harness,
    Listening,
    batch,
    config,
    drain,
    read_all,
    reopen,
    settle,
)
from dev.support.tiers import quick_first
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import iter_batches
from pegel.runtime.checksum import crc32c
from pegel_broker.log import LogError
from pegel_broker.log.checkpoint_files import CLEAN_SHUTDOWN_FILE, encode_clean_shutdown
from pegel_broker.log.producers.snapshot_part import ENTRY

SEGMENT = f"{PATH}/t-0/{0:020d}.log"


async def _written(batches: int = 6, **settings: int | str) -> tuple[Harness, bytes]:
    """A log of ``batches`` batches with two records each, whose process was killed.

    It has no journal, which would restore whatever a test removes.
    """
    harness = Harness()
    manager = await harness.manager(config(write_caching=True, **settings))
    log = manager.create("t", 0, TOPIC_ID)
    for number in range(batches):
        log.append_as_leader(batch(2, fill=b"%d" % number, producer=(7, 0, 2 * number)), 1, NOW)
    await settle(log)
    await drain()
    content = await read_all(log)
    harness.kill()
    return harness, content


def _batch_starts(content: bytes) -> list[int]:
    return [position for position, _header in iter_batches(content)]


async def test_a_log_truncated_at_any_byte_keeps_its_valid_batches() -> None:
    harness, content = await _written()
    starts = [*_batch_starts(content), len(content)]
    for cut in range(starts[-3], len(content) + 1):
        disk = harness.disk.copy()
        del disk.files[SEGMENT].data[cut:]
        manager, log = await reopen(disk)
        whole = max(n for n, start in enumerate(starts) if start <= cut)
        assert log.offline is None
        assert log.log_end_offset == 2 * whole
        assert len(disk.files[SEGMENT].data) == starts[whole]
        assert await read_all(log) == content[: starts[whole]]
        assert log.producers.describe()[7][1][-1].last_offset == 2 * whole - 1
        log.append_as_leader(batch(2, producer=(7, 0, 2 * whole)), 1, NOW)
        await manager.close()


@pytest.mark.parametrize("page_cache_lost", [True, False])
async def test_an_invalid_last_batch_is_truncated_only_if_a_crash_can_explain_it(
    page_cache_lost: bool,
) -> None:
    """A host failure may leave anything. A killed process leaves the beginning of its last
    write, so a complete but invalid last batch was corrupted later."""
    harness, content = await _written()
    start = _batch_starts(content)[-1]
    for position in range(start, len(content)):
        if start + 12 <= position < start + 16:
            continue  # the checksum does not cover the leader epoch
        disk = harness.disk.copy()
        disk.files[SEGMENT].data[position] ^= 0x40
        _manager, log = await reopen(disk, page_cache_lost=page_cache_lost)
        longer = start + 8 <= position < start + 11  # the batch seems to continue
        if page_cache_lost or longer:
            assert (log.offline, log.log_end_offset) == (None, 10), position
        else:
            assert log.offline is not None, position
            assert f"byte {start}:" in log.offline


async def test_zeros_instead_of_the_last_batch_are_not_truncated() -> None:
    """They come from a misdirected write. The lost batch may have been acknowledged, and the
    replica could be elected without it."""
    harness, content = await _written()
    start = _batch_starts(content)[-1]
    harness.disk.files[SEGMENT].data[start:] = bytes(len(content) - start)
    _manager, log = await reopen(harness.disk.copy())
    assert log.offline is not None
    assert "it does not look like a torn write" in log.offline


async def test_a_flipped_bit_in_the_middle_takes_the_log_offline_and_changes_no_file() -> None:
    harness, content = await _written()
    starts = _batch_starts(content)
    for position in range(starts[2], starts[3]):
        if starts[2] + 12 <= position < starts[2] + 16:
            continue
        disk = harness.disk.copy()
        disk.files[SEGMENT].data[position] ^= 0x40
        before = bytes(disk.files[SEGMENT].data)
        _manager, log = await reopen(disk)
        assert log.offline is not None, position
        assert SEGMENT in log.offline
        assert f"byte {starts[2]}:" in log.offline
        assert bytes(disk.files[SEGMENT].data) == before
        with pytest.raises(LogError) as caught:
            log.read(0, 100, limit_offset=1)
        assert caught.value.code == ErrorCode.KAFKA_STORAGE_ERROR
        with pytest.raises(LogError):
            log.append_as_leader(batch(), 1, NOW)


async def test_a_corrupt_log_stays_offline_and_does_not_affect_the_others() -> None:
    """None of its records were committed, but they were synced."""
    harness = Harness()
    manager = await harness.manager()
    for partition in range(3):
        log = manager.create("t", partition, TOPIC_ID)
        for _ in range(3):
            log.append_as_leader(batch(2), 1, NOW)
        await settle(log)
    await manager.close()
    path = f"{PATH}/t-1/{0:020d}.log"
    del harness.disk.files[path].data[-10:]
    damaged = bytes(harness.disk.files[path].data)
    for _ in range(2):
        manager = await harness.manager()
        states = [log.offline is None for log in manager.logs()]
        assert states == [True, False, True]
        assert harness.disk.files[path].data == damaged, "and as it was found"
        await manager.close()


async def test_an_invalid_batch_below_the_high_watermark_is_corruption() -> None:
    harness, content = await _written()
    del harness.disk.files[SEGMENT].data[-1:]
    for high_watermark, torn in ((10, True), (11, False), (12, False)):
        disk = harness.disk.copy()
        disk.write_file(f"{PATH}/replication-offset-checkpoint", b"0\n1\nt 0 %d\n" % high_watermark)
        _manager, log = await reopen(disk)
        assert (log.offline is None) == torn
        if not torn:  # the message says which records would be lost
            acknowledged = f"records up to offset {high_watermark - 1} were acknowledged"
            assert f"this is offset 10, and {acknowledged}: nothing was truncated" in log.offline
    disk = harness.disk.copy()  # but after a host failure it may be torn
    disk.write_file(f"{PATH}/replication-offset-checkpoint", b"0\n1\nt 0 12\n")
    _manager, log = await reopen(disk, page_cache_lost=True)
    assert (log.offline, log.log_end_offset, log.high_watermark) == (None, 10, 10)
    assert content


async def test_data_loss_can_be_accepted_as_the_runbook_says() -> None:
    """Truncate the file at the reported byte, and delete the files that say more was there."""
    harness, content = await _written()
    disk, start = harness.disk, _batch_starts(content)[2]
    disk.files[SEGMENT].data[start + 30] ^= 0x40
    for name in ("replication-offset", "recovery-point-offset"):
        disk.write_file(f"{PATH}/{name}-checkpoint", b"0\n1\nt 0 12\n")
    _manager, log = await reopen(disk.copy())
    assert f"damaged at byte {start}: " in log.offline
    del disk.files[SEGMENT].data[start:]
    _manager, log = await reopen(disk.copy())
    assert "synced up to 12" in log.offline, "cut alone, it is still known to be too short"
    for name in ("replication-offset", "recovery-point-offset"):
        disk.remove(f"{PATH}/{name}-checkpoint")
    _manager, log = await reopen(disk.copy())
    assert (log.offline, log.log_end_offset) == (None, 4)
    assert await read_all(log) == content[:start]


async def test_a_corrupt_swap_file_affects_one_log() -> None:
    harness, _content = await _written()
    harness.disk.write_file(f"{SEGMENT}.swap", b"\0" * 10)
    _manager, log = await reopen(harness.disk.copy())
    assert log.offline == f"{SEGMENT}.swap: damaged at byte 0: 10 bytes are too few for a header"


async def test_later_starts_do_not_miss_records_lost_in_a_power_failure() -> None:
    """The next process leaves a torn end, below a high watermark from before the power failure."""
    harness, content = await _written()
    disk = harness.disk
    disk.make_directories(f"{PATH}/other-0")
    disk.write_file(f"{PATH}/other-0/{0:020d}.log", content)
    disk.write_file(
        f"{PATH}/replication-offset-checkpoint", b"0\n3\ngone 0 4\nother 0 12\nt 0 12\n"
    )
    del disk.files[SEGMENT].data[_batch_starts(content)[-2] + 5 :]
    _manager, log = await reopen(disk, page_cache_lost=True)
    assert (log.offline, log.log_end_offset) == (None, 8)
    disk.locks.clear()  # killed during its first write, like one that a full disk interrupts
    disk.files[SEGMENT].data += content[_batch_starts(content)[-2] :][:40]
    manager, log = await reopen(disk)
    assert (log.offline, log.log_end_offset, log.high_watermark) == (None, 8, 8)
    other = manager.get("other", 0)
    assert other is not None
    assert other.high_watermark == 12


@pytest.mark.parametrize("clean", [False, True])
async def test_a_log_that_ends_below_its_recovery_point_is_corrupt(clean: bool) -> None:
    harness, content = await _written()
    disk = harness.disk
    if clean:  # the file lost whole batches while no process ran
        disk.write_file(f"{PATH}/{CLEAN_SHUTDOWN_FILE}", encode_clean_shutdown(-1))
    disk.write_file(f"{PATH}/recovery-point-offset-checkpoint", b"0\n1\nt 0 12\n")
    del disk.files[SEGMENT].data[_batch_starts(content)[-1] :]
    _manager, log = await reopen(disk, page_cache_lost=True)
    assert log.offline is not None
    assert "synced up to 12" in log.offline


async def test_recovery_reads_only_what_follows_the_recovery_point() -> None:
    harness = Harness()
    manager = await harness.manager(config(segment_bytes=4000, index_interval_bytes=300))
    log = manager.create("t", 0, TOPIC_ID)
    for _ in range(200):
        log.append_as_leader(batch(2, size=30), 1, NOW)
    await settle(log)
    await drain()
    sealed = [s.base_offset for s in log.segments[:-1]]
    assert log.recovery_point >= log.segments[-1].base_offset
    log.checkpoints.write_checkpoints()
    await drain()
    harness.kill()
    for base in sealed:  # this corruption is not read, so the start does not detect it
        harness.disk.files[f"{PATH}/t-0/{base:020d}.log"].data[70] ^= 1
    opened: list[str] = []

    def watch(call: str, path: str) -> None:
        if call == "read" and path.endswith(".log"):
            opened.append(path)

    disk = harness.disk.copy()
    disk.fault = watch
    _manager, log = await reopen(disk)
    assert (log.offline, log.log_end_offset) == (None, 400)
    # These are the first header, the end of the segment, and what its last index entries name.
    assert len([p for p in opened if p != log.segments[-1].path()]) <= 4 * len(sealed)


async def test_a_missing_or_torn_segment_before_others_is_corruption() -> None:
    harness, _content = await _written(60, segment_bytes=1000)
    bases = sorted(p for p in harness.disk.files if p.endswith(".log"))
    assert len(bases) > 3
    disk = harness.disk.copy()
    disk.remove(bases[1])
    _manager, log = await reopen(disk)
    assert log.offline is not None
    disk = harness.disk.copy()
    del disk.files[bases[1]].data[-1:]
    _manager, log = await reopen(disk)
    assert log.offline is not None
    assert bases[1] in log.offline


@pytest.mark.parametrize("suffix", [".index", ".timeindex"])
async def test_a_missing_or_corrupt_index_is_rebuilt(suffix: str) -> None:
    harness = Harness()
    manager = await harness.manager(config(segment_bytes=4000, index_interval_bytes=300))
    log = manager.create("t", 0, TOPIC_ID)
    for number in range(100):
        log.append_as_leader(batch(2, size=30, timestamp=NOW + number), 1, NOW)
    content = await read_all(log)
    await manager.close()
    good = {p: bytes(n.data) for p, n in harness.disk.files.items() if p.endswith(suffix)}
    assert len(good) > 2
    for damage in ("remove", "cut", "garbage"):
        disk = harness.disk.copy()
        for path, content_of in good.items():
            if damage == "remove":
                disk.remove(path)
            elif damage == "cut":
                del disk.files[path].data[-3:]
            else:
                disk.files[path].data[:] = b"\xff" * len(content_of)
        again = await Harness(disk=disk).manager(config(index_interval_bytes=300))
        log = again.get("t", 0)
        assert log is not None
        assert log.offline is None
        assert await read_all(log) == content
        await again.close()
        if damage != "garbage":
            assert {p: bytes(disk.files[p].data) for p in good} == good


async def test_flush_messages_1_loses_nothing_in_a_power_failure() -> None:
    harness = Harness()
    manager = await harness.manager(config(flush_messages=1, segment_bytes=600))
    log = manager.create("t", 0, TOPIC_ID)
    stable = 0

    def on_stored() -> None:
        nonlocal stable
        stable = log.stored_offset

    log.listen(Listening(stored=on_stored))
    for number in range(40):
        log.append_as_leader(batch(2, producer=(7, 0, 2 * number)), 1, NOW)
        if number % 3 == 0:
            await drain(number % 7)
    content = await read_all(log)
    harness.lose_power()
    _manager, again = await reopen(harness.disk, page_cache_lost=True)
    assert again.offline is None
    assert stable > 10
    assert again.log_end_offset >= stable
    kept = await read_all(again)
    assert content.startswith(kept)


@pytest.mark.parametrize("seed", quick_first(range(20), quick=6))
async def test_any_part_of_unsynced_files_may_survive_a_power_failure(seed: int) -> None:
    harness = Harness()
    manager = await harness.manager(config(segment_bytes=500))
    log = manager.create("t", 0, TOPIC_ID)
    for number in range(30):
        log.append_as_leader(batch(2, producer=(7, 0, 2 * number)), 1, NOW)
        await drain(seed % 5)
    await drain(seed)
    content = await read_all(log)
    harness.lose_power(seed)
    manager = await harness.manager(page_cache_lost=True)
    again = manager.get("t", 0)
    if again is None:
        return  # even its directory was not synced
    assert again.offline is None
    assert content.startswith(await read_all(again))
    again.append_as_leader(batch(2, producer=(7, 0, again.log_end_offset)), 2, NOW)


async def test_a_follower_rejects_batches_corrupted_in_transit() -> None:
    manager = await Harness().manager()
    log = manager.create("t", 0, TOPIC_ID)
    await drain()
    log.append_as_follower(batch())
    damaged = bytearray(batch(2, base_offset=1))
    damaged[-1] ^= 1
    with pytest.raises(LogError) as caught:
        log.append_as_follower(bytes(batch(base_offset=1)) + bytes(damaged))
    assert caught.value.code is ErrorCode.CORRUPT_MESSAGE
    assert log.log_end_offset == 1
    await manager.close()


async def test_a_high_watermark_beyond_the_disk_does_not_turn_a_torn_end_into_corruption() -> None:
    """A follower that catches up learns a high watermark beyond what it has on disk."""
    harness = Harness()
    manager = await harness.manager()
    log = manager.create("t", 0, TOPIC_ID)
    await drain()
    log.append_as_follower(batch())
    await settle(log)
    harness.queues.named("log-write").hold()
    log.append_as_follower(batch(size=1000, base_offset=1))
    log.high_watermark = log.log_end_offset
    log.checkpoints.write_checkpoints()
    await drain()
    harness.kill()
    file = harness.disk.open(SEGMENT)
    file.append([bytes(batch(size=1000, base_offset=1))[:500]])  # killed during the write
    file.close()
    manager, found = await reopen(harness.disk)
    assert found.offline is None
    assert (found.log_end_offset, found.high_watermark) == (1, 1)
    await manager.close()


@pytest.mark.parametrize("policy", ["compact", "delete"])
@pytest.mark.parametrize("settled", [False, True], ids=["new", "settled"])
@pytest.mark.parametrize("clean", [False, True])
async def test_a_follower_of_a_compacted_log_restarts(
    clean: bool, settled: bool, policy: str
) -> None:
    """At the start the topic's policy is unknown: gaps left by compaction are not corruption,
    even if the policy became ``delete`` before this replica was created."""
    harness = Harness()
    manager = await harness.manager()  # as a node creates it
    log = manager.create("t", 0, TOPIC_ID, config(cleanup_policy=policy))
    if settled:
        await drain()
    for offset in (0, 3, 9):
        log.append_as_follower(batch(base_offset=offset))
    with pytest.raises(LogError, match="overlaps the log of t-0, which ends at 10"):
        log.append_as_follower(batch(base_offset=9))
    log.high_watermark = log.log_end_offset
    await settle(log)
    await drain()
    content = await read_all(log)
    if clean:
        await manager.close()
    harness.kill()
    manager, found = await reopen(harness.disk)
    assert found.offline is None
    assert (found.log_end_offset, await read_all(found)) == (10, content)
    await manager.close()


async def test_checkpoints_of_a_deleted_log_do_not_apply_to_a_new_one() -> None:
    """Otherwise a process killed soon after creating it would seem to lack synced records."""
    harness = Harness()
    manager = await harness.manager()
    log = manager.create("t", 0, TOPIC_ID)
    log.append_as_leader(memoryview(batch(6)), 0, NOW)
    await log.flush()
    log.checkpoints.write_checkpoints()
    await drain()
    for gone in ("deleted", "deleted before the process was killed"):
        manager.delete("t", 0)
        if gone != "deleted":
            await drain()
            harness.kill()
            manager = await harness.manager()
        log = manager.create("t", 0, TOPIC_ID)
        await drain()
        log.append_as_leader(memoryview(batch(1)), 0, NOW)
        await settle(log)
        harness.kill()
        manager = await harness.manager()
        again = manager.get("t", 0)
        assert again is not None
        assert (again.offline, again.log_end_offset) == (None, 1), gone
        again.append_as_leader(memoryview(batch(6)), 0, NOW)
        await again.flush()
        again.checkpoints.write_checkpoints()
        await drain()
    await manager.close()


async def test_retries_are_recognized_though_a_snapshot_has_only_the_last_batch() -> None:
    """Kafka writes such snapshots."""
    harness, _ = await _written()
    manager, _ = await reopen(harness.disk)
    await manager.close()
    path = f"{PATH}/t-0/{12:020d}.snapshot"
    entries = struct.pack(">i", 1) + harness.disk.read_file(path)[-ENTRY.size :]
    harness.disk.write_file(path, struct.pack(">hI", 1, crc32c(entries)) + entries)
    _, log = await reopen(harness.disk)
    for sequence in range(2, 12, 2):
        retry = log.append_as_leader(batch(2, producer=(7, 0, sequence)), 1, NOW)
        assert (retry.duplicate, retry.first_offset) == (True, sequence)
