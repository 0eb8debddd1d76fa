"""Reads and checks find every changed byte, and nothing in a log that changes legitimately."""

from __future__ import annotations

import errno
import os
from contextlib import closing, suppress

import pytest

from dev.support.logs import NOW, TOPIC_ID, Harness, batch, config, drain, read, read_all, settle
from dev.support.memory_disk import MemoryFile
from dev.support.tiers import marked
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.check_replica import Verdict
from pegel.protocol.record_batch.encode import encode_batch
from pegel.runtime.disks.disk import RealDisk
from pegel_broker.log import CorruptLogError, LogError, PartitionLog, ReadResult
from pegel_broker.log.checking import segment_check
from pegel_broker.log.compaction.cleaner import Cleaner
from pegel_broker.log.log_check import LogCheck
from pegel_broker.log.read.file_slice import SliceLostError
from pegel_broker.replication.repair.requested_checks import RequestedChecks

PER_SEGMENT = 5


async def _stored(h: Harness, policy: str = "delete", size: int = 10):
    """Three segments of batches with two records, none of which are in memory."""
    settings = config(cleanup_policy=policy, index_interval_bytes=100)
    manager = await h.manager(settings)
    log = manager.create("t", 0, TOPIC_ID)
    for number in range(3 * PER_SEGMENT):
        if number % PER_SEGMENT == 0:
            log.roll(NOW)
        records = encode_batch([b"v" * size] * 2, keys=[b"a", b"b"], timestamps=NOW + number)
        log.append_as_leader(records, number // 4, NOW)
    await settle(log)
    log.high_watermark = log.log_end_offset
    await manager.close()
    manager = await h.manager(settings)
    return manager, manager.get("t", 0)


async def _is_intact(log: PartitionLog) -> bool:
    return await LogCheck(log, lambda *_: drain(0)).run()


def _each_flip(h: Harness, log: PartitionLog, path: str, wanted=lambda _at: True):
    data = h.disk.files[path].data
    for at in filter(wanted, range(len(data))):
        for bit in (0x01, 0x02, 0x80):
            data[at] ^= bit
            yield at
            data[at] ^= bit
            log.forget_damage()


@pytest.mark.parametrize("policy", ["delete", pytest.param("compact", marks=pytest.mark.ci)])
@pytest.mark.parametrize("segment", [0, -1])
async def test_a_check_finds_a_change_of_any_byte(policy: str, segment: int) -> None:
    h = Harness()
    _, log = await _stored(h, policy)
    path = log.segments[segment].path()
    for at in _each_flip(h, log, path):
        assert not await _is_intact(log), at
        assert log.damage.segment is log.segments[segment]
    assert await _is_intact(log)


async def test_a_check_that_a_shutdown_interrupts_has_no_verdict() -> None:
    """A broker answers requests while it hands its partitions over, after its checks have ended."""
    (_, finished), (_, interrupted) = await _stored(Harness()), await _stored(Harness())
    checks = RequestedChecks()
    await checks.start(finished)
    checks.start(interrupted)
    await checks.close()
    assert checks.verdict(interrupted)[0] is Verdict.UNKNOWN
    assert checks.verdict(finished)[0] is Verdict.INTACT


@pytest.mark.parametrize("policy", ["delete", "compact"])
@pytest.mark.parametrize("suffix", [".log", ".index"])
@pytest.mark.parametrize("start", marked([0, 2, 6, 8], pytest.mark.ci, except_for=[2]))
async def test_a_read_neither_changes_nor_skips_records(
    policy: str, suffix: str, start: int
) -> None:
    h = Harness()
    _, log = await _stored(h, policy)
    original = await read_all(log, start)
    for at in _each_flip(h, log, log.segments[0].path(suffix)):
        with suppress(CorruptLogError if suffix == ".log" else ()):
            assert await read_all(log, start) == original, at


async def test_a_read_that_continues_another_refuses_a_lowered_offset() -> None:
    h = Harness()
    _, log = await _stored(h)
    first = await read(log, 0, max_bytes=1)
    h.disk.files[log.segments[0].path()].data[first.size + 7] -= 1
    with pytest.raises(CorruptLogError, match=f"at byte {first.size}: base offset 1 after 1"):
        await read(log, first.next_offset, max_bytes=1)


@pytest.mark.parametrize("piece", [1_000, 40_100])
async def test_a_large_response_with_damage_is_not_completed(piece: int) -> None:
    h = Harness()
    _, log = await _stored(h, size=20_000)
    await read(log, 0)  # opens the file
    h.disk.cached = True

    def send() -> None:
        found = log.read(0, 1 << 20, limit_offset=30, memory_bytes=0)
        assert isinstance(found, ReadResult)
        for start in range(0, found.size, piece):
            buffer = memoryview(bytearray(min(piece, found.size - start)))
            assert found.stored.fill_nowait(start, buffer)
            found.stored.check(start, buffer, 99)

    send()
    h.disk.files[log.segments[0].path()].data[-5] ^= 1
    with pytest.raises(SliceLostError):
        send()
    assert "offsets 8 to 9" in log.finding


async def test_a_last_copy_serves_all_other_batches_and_takes_writes() -> None:
    h = Harness()
    _, log = await _stored(h)
    data = h.disk.files[log.segments[0].path()].data
    data[3 * len(data) // PER_SEGMENT - 3] ^= 1
    log.state.is_damage_lasting = True
    assert (await read(log, 0)).next_offset == 4
    with pytest.raises(CorruptLogError) as raised:
        await read(log, 4)
    assert (raised.value.code, raised.value.offsets) == (ErrorCode.CORRUPT_MESSAGE, (4, 5))
    assert (await read(log, 6)).next_offset == 10
    assert log.append_as_leader(batch(), 9, NOW).first_offset == 30


@pytest.mark.parametrize("fault", ["bad sector", "shortened", "removed"])
async def test_an_unreadable_file_costs_only_its_replica(fault: str, monkeypatch) -> None:
    h = Harness()
    manager, log = await _stored(h)
    path = log.segments[0].path()

    def fail(*_: object) -> bytes:
        raise OSError(errno.EIO, "Input/output error")

    if fault == "bad sector":
        monkeypatch.setattr(MemoryFile, "read_once", fail)
    elif fault == "shortened":
        del h.disk.files[path].data[-10:]
    else:
        h.disk.remove(path)
    assert not await _is_intact(log)
    assert path in log.finding
    assert manager.directories[0].offline is None


@pytest.mark.parametrize("reader", ["fetch", "lookup by time", "compaction"])
async def test_a_file_that_vanishes_does_not_pass_for_retention(reader: str) -> None:
    h = Harness()
    manager, log = await _stored(h, "compact")
    h.disk.remove(path := log.segments[1].path())
    if reader == "compaction":
        await Cleaner(h.world, manager).clean(log)
    else:
        with pytest.raises(CorruptLogError) as raised:
            await (read(log, 12) if reader == "fetch" else log.offset_for_timestamp(NOW + 6))
        assert raised.value.code == ErrorCode.KAFKA_STORAGE_ERROR
    assert log.finding == f"{path}: damaged at byte 0: the file is missing (offsets 10 to 19)"
    assert manager.directories[0].offline is None


@pytest.mark.parametrize("fault", ["emptied", "removed"])
async def test_appends_do_not_hide_that_the_active_segment_has_lost_its_batches(fault: str) -> None:
    h = Harness()
    manager, log = await _stored(h, "compact")
    path = log.segments[-1].path()
    h.disk.remove(path) if fault == "removed" else h.disk.write_file(path, b"")
    log.append_as_leader(encode_batch([b"new"], keys=[b"a"], timestamps=NOW), 9, NOW)
    await manager.close()
    log = (await h.manager(config(cleanup_policy="compact"))).get("t", 0)
    assert not await _is_intact(log)


async def test_a_file_that_retention_removes_during_a_read_is_no_damage() -> None:
    h = Harness()
    _, log = await _stored(h)
    path, reading = log.segments[0].path(), log.read(2, 1_000, limit_offset=30)
    log.delete_records_before(10)
    h.disk.remove(path)
    with pytest.raises(LogError) as raised:
        await reading
    assert (raised.value.code, log.finding) == (ErrorCode.OFFSET_OUT_OF_RANGE, None)


@pytest.mark.parametrize("change", ["retention", "truncation", "restart", "compaction"])
@pytest.mark.parametrize("after_steps", [1, 4, 9, 16])
async def test_files_that_change_during_a_check_are_no_damage(
    change: str, after_steps: int, monkeypatch
) -> None:
    monkeypatch.setattr(segment_check, "STEP_BYTES", 70)
    h = Harness()
    manager, log = await _stored(h, "compact" if change == "compaction" else "delete")
    steps = []

    async def rest(size: int, _batches: int) -> None:
        steps.append(size)
        if len(steps) != after_steps:
            return
        if change == "retention":
            log.delete_records_before(23)
        elif change == "truncation":
            await log.truncate_to(2)
        elif change == "restart":
            await log.truncate_fully_and_start_at(7)
        else:
            await Cleaner(h.world, manager).clean(log)
        for _ in range(20):
            log.append_as_leader(encode_batch([b"new"], keys=[b"a"], timestamps=NOW), 9, NOW)
        await drain()

    assert await LogCheck(log, rest).run()
    assert len(steps) > after_steps


@pytest.mark.parametrize(("skips", "reads"), [(True, 1), (False, 4)])
async def test_a_slow_check_gets_past_a_segment_that_compaction_keeps_rewriting(
    skips: bool, reads: int
) -> None:
    h = Harness()
    manager = await h.manager(config(cleanup_policy="compact"))
    log, keys, sizes = manager.create("t", 0, TOPIC_ID), [b"a", b"b", b"c"], []

    async def write(*some: bytes) -> None:
        log.append_as_leader(encode_batch(some, keys=some, timestamps=NOW), 0, NOW)
        log.roll(NOW)
        await settle(log)
        await drain()
        log.high_watermark = log.log_end_offset

    async def compact(size: int, _batches: int) -> None:
        sizes.append(size)
        if keys:
            await write(keys.pop())
            await Cleaner(h.world, manager).clean(log)

    await write(*keys, b"stays")
    assert await LogCheck(log, compact, skips_rewritten=skips).run()
    assert len(sizes) == reads


@pytest.mark.parametrize("was_cached", [False, True])
def test_reading_once_drops_only_what_it_has_brought_into_the_cache(
    was_cached: bool, tmp_path, monkeypatch
) -> None:
    (tmp_path / "file").write_bytes(b"records")
    advice = []
    monkeypatch.setattr(os, "posix_fadvise", lambda *given: advice.append(given[-1]), raising=False)
    for name in ("POSIX_FADV_RANDOM", "POSIX_FADV_DONTNEED"):
        monkeypatch.setattr(os, name, name, raising=False)
    with closing(RealDisk().open(str(tmp_path / "file"))) as file:
        file._nowait = True
        monkeypatch.setattr(
            type(file), "read_nowait", lambda *_: b"records" if was_cached else None
        )
        assert file.read_once(0, 7) == b"records"
    assert ("POSIX_FADV_DONTNEED" in advice) != was_cached
