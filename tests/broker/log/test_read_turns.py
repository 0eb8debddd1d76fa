"""Reads of many small batches leave the event loop to other work in between."""

from __future__ import annotations

import asyncio

import pytest

from dev.support.calls import counting_turns
from dev.support.logs import TOPIC_ID, Harness, batch, config, drain, read, settle
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.kernel import reference
from pegel_broker.log import PartitionLog, ReadResult
from pegel_broker.log.directory import log_directory
from pegel_broker.log.errors import LogError
from pegel_broker.log.read.file_reader import Reading
from pegel_broker.log.read.file_slice import FileSlice
from pegel_broker.log.segments import batch_cursor, reading

BATCHES, BATCH_BYTES = 500, len(batch())


@pytest.fixture(autouse=True)
def short_turns(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(log_directory, "READ_BYTES_PER_TURN", BATCHES * BATCH_BYTES // 2)


async def _old_log(harness: Harness, *, is_compacted: bool = False) -> PartitionLog:
    """Reads cannot skip batches: the index has no entries, or the small segment is closed."""
    closed = config(segment_bytes=BATCHES * BATCH_BYTES)
    compacted = config(cleanup_policy="compact", index_interval_bytes=1 << 20)
    manager = await harness.manager(compacted if is_compacted else closed)
    log = manager.create("t", 0, TOPIC_ID)
    for offset in range(BATCHES + 1):
        log.append_as_follower(batch(base_offset=offset))
    await settle(log)
    log._tail.clear()
    await read(log, 0)  # opens the file
    await drain()
    return log


def _fetch(log: PartitionLog, memory_bytes: int | None = 0) -> Reading:
    return log.read(0, 1 << 20, limit_offset=BATCHES, memory_bytes=memory_bytes)


async def _result(found: Reading) -> ReadResult:
    result = found if isinstance(found, ReadResult) else await found
    if isinstance(result.stored, FileSlice):
        result.stored.close()
    return result


@pytest.mark.ci
@pytest.mark.parametrize("memory_bytes", [0, None])
@pytest.mark.parametrize("is_compacted", [False, True])
async def test_ten_times_the_reads_take_more_turns_and_not_longer_ones(
    is_compacted: bool, memory_bytes: int | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Work is counted in calls, and the C kernel makes none for the batches that it passes.
    monkeypatch.setattr(batch_cursor, "scan", reference.scan)
    log = await _old_log(Harness(), is_compacted=is_compacted)
    busiest = []
    for count in (2, 20):
        with counting_turns() as turns:
            reads = [_fetch(log, memory_bytes) for _ in range(count)]
            assert [(await _result(one)).next_offset for one in reads] == [BATCHES] * count
        busiest.append(turns.most)
    assert busiest[1] < 2 * busiest[0]


async def test_a_new_read_does_not_wait_for_a_whole_replay() -> None:
    log = await _old_log(Harness())
    *earlier, last = [_fetch(log) for _ in range(10)]
    await drain(2)
    assert isinstance(_fetch(log), ReadResult)
    assert isinstance(last, asyncio.Future)
    assert not last.done()
    for one in (*earlier, last):
        await _result(one)


async def test_a_read_is_refused_if_its_log_was_truncated_while_it_waited() -> None:
    """Other records, which are not committed, may be below its limit by then."""
    log = await _old_log(Harness())
    await _result(_fetch(log))
    waiting = _fetch(log)
    await log.truncate_to(5)
    with pytest.raises(LogError) as refused:
        await _result(waiting)
    assert refused.value.code == ErrorCode.KAFKA_STORAGE_ERROR


async def test_one_read_looks_at_a_limited_number_of_batches(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(reading, "HEADERS_MAX", 100)
    found = await _result(_fetch(await _old_log(Harness())))
    assert (found.next_offset, found.size) == (100, 100 * BATCH_BYTES)


async def test_batches_from_the_device_stay_in_their_file_until_they_are_sent() -> None:
    harness = Harness()
    log = await _old_log(harness)
    harness.disk.cached = False
    found = await _result(_fetch(log))
    assert found.stored is not None
    assert (found.records, len(found.stored)) == ([], BATCHES * BATCH_BYTES)
