"""What an operation on a log costs must not depend on its history: counted at N and at 10 N."""

from __future__ import annotations

import asyncio
import sys
from contextlib import contextmanager
from types import SimpleNamespace
from unittest.mock import Mock, patch

import pytest

from dev.support.logs import (
    NOW,
    TOPIC_ID,
    Harness,
    admit,
    batch,
    config,
    drain,
    read,
    reopen,
    settle,
)
from dev.support.memory_disk import MemoryFile
from dev.support.tiers import marked
from pegel.protocol.record_batch.control import EndMarker
from pegel.protocol.record_batch.encode import encode_batch
from pegel_broker.log.directory import checkpointing, log_directory, save_turns
from pegel_broker.log.producers import replay
from pegel_broker.log.read import timestamp_lookup
from pegel_broker.log.segments import reading, recovery
from pegel_broker.log.write import saving

N = 100
TAIL = 20  # batches


@pytest.fixture(autouse=True)
def small_thresholds(monkeypatch):
    monkeypatch.setattr(saving, "TAIL_COST", TAIL * recovery.BATCH_COST)
    monkeypatch.setattr(saving, "COST_PER_SNAPSHOT_BYTE", 0)
    monkeypatch.setattr(save_turns, "INTERVAL", 0)
    monkeypatch.setattr(save_turns, "URGENT_INTERVAL", 0)
    monkeypatch.setattr(replay, "REFILL_BYTES", 0)
    monkeypatch.setattr(recovery, "HEADER_SCAN_CHUNK_BYTES", 4096)


@contextmanager
def counted():
    """Counts calls of Python functions, and the bytes read from segments."""
    cost = SimpleNamespace(calls=0, bytes=0)
    real = MemoryFile.read

    def counting_read(file, offset, size):
        data = real(file, offset, size)
        cost.bytes += len(data) * file._path.endswith(".log")
        return data

    def on_event(_frame, event, _argument):
        cost.calls += event == "call"

    with patch.object(MemoryFile, "read", counting_read):
        sys.setprofile(on_event)
        try:
            yield cost
        finally:
            sys.setprofile(None)


def plain(log, number):
    log.append_as_leader(batch(size=100, timestamp=NOW + number), 1, NOW)


def new_producer(log, number):
    log.append_as_leader(batch(size=100, producer=(number, 0, 0)), 1, NOW)


def aborted_transaction(log, number):
    admit(log, 7)
    records = encode_batch(
        [b"x" * 100],
        timestamps=NOW,
        producer_id=7,
        producer_epoch=0,
        base_sequence=number,
        transactional=True,
    )
    log.append_as_leader(records, 1, NOW)
    log.append_marker(EndMarker(7, 0, False, 0), 1, NOW)


def new_epoch(log, number):
    log.append_as_leader(batch(size=100), number, NOW)


HISTORIES = [plain, new_producer, aborted_transaction, new_epoch]


async def aged(append, count, **settings):
    """A log after ``count`` steps of a history, whose last three are not committed."""
    harness = Harness()
    manager = await harness.manager(config(index_interval_bytes=500, **settings))
    log = manager.create("t", 0, TOPIC_ID)
    for number in range(count):
        append(log, number)
        if number % 50 == 46:
            await settle(log)
            log.high_watermark = log.log_end_offset
            await drain(30)
    await settle(log)
    log.checkpoints.write_checkpoints()
    await drain(30)
    return harness, log


def at_n_and_ten_n(measure):
    return asyncio.run(measure(N)), asyncio.run(measure(10 * N))


def assert_flat(small, large):
    assert large.calls < 1.5 * small.calls, (small, large)
    assert large.bytes <= 1.5 * small.bytes, (small, large)


@pytest.mark.parametrize("append", marked(HISTORIES, pytest.mark.ci, except_for=[plain]))
def test_recovery_after_a_kill_reads_only_the_tail(append):
    async def measure(count):
        harness, log = await aged(append, count)
        harness.kill()
        with counted() as cost:
            _, again = await reopen(harness.disk)
        assert (again.offline, again.log_end_offset) == (None, log.log_end_offset)
        assert again.producers == log.producers
        assert again.state.aborted == log.state.aborted
        assert again.epochs.entries() == log.epochs.entries()
        assert again.segments[-1].max_timestamp == log.segments[-1].max_timestamp
        cost.calls -= 6 * len(log.epochs.entries())  # each line of their file is parsed
        return cost

    assert_flat(*at_n_and_ten_n(measure))


@pytest.mark.parametrize("append", marked(HISTORIES, pytest.mark.ci, except_for=[plain]))
def test_a_truncation_reads_only_the_tail(append):
    async def measure(count):
        _, log = await aged(append, count)
        _, expected = await aged(append, count - 3)
        with counted() as cost:
            await log.truncate_to(expected.log_end_offset)
        assert log.producers == expected.producers
        assert log.state.aborted == expected.state.aborted
        assert log.segments[-1].max_timestamp == expected.segments[-1].max_timestamp
        assert log.recovery_point == log.high_watermark, "the next crash costs as little"
        return cost

    assert_flat(*at_n_and_ten_n(measure))


async def test_a_truncation_opens_no_older_segment_and_leaves_the_write_queue_free():
    harness, log = await aged(plain, N, segment_bytes=2000)
    touched = set()
    harness.disk.fault = lambda _call, path: touched.add(path)
    writes = log.checkpoints.directory.writes

    def in_write_queue(call, done, **options):
        before = harness.disk.calls.total()
        call()
        assert harness.disk.calls.total() == before
        real(lambda: None, done, **options)

    real, writes.insist = writes.insist, in_write_queue
    await log.truncate_to(N - 1)
    assert {path for path in touched if path.endswith(".log")} == {log.segments[-1].path()}


def test_a_log_without_saves_is_read_once_in_linear_time_and_then_saved():
    async def measure(count):
        with patch.object(saving, "TAIL_COST", 2**60):
            harness, log = await aged(aborted_transaction, count)
        harness.kill()
        with counted() as cost:
            _, again = await reopen(harness.disk)
        assert again.state.aborted == log.state.aborted
        # The unsynced bytes are read once more to be written again, and the markers a third time.
        assert cost.bytes < 2.5 * log.size_bytes
        await drain()
        assert again.recovery_point == log.log_end_offset
        return cost

    small, large = at_n_and_ten_n(measure)
    assert large.calls < 11 * small.calls


async def test_a_long_recovery_is_not_repeated_after_another_crash_at_once(monkeypatch):
    with patch.object(saving, "TAIL_COST", 2**60):
        harness, log = await aged(plain, 10 * N)
    harness.kill()
    monkeypatch.setattr(save_turns, "INTERVAL", 3600)
    monkeypatch.setattr(checkpointing, "CHECKPOINT_INTERVAL", 3600)
    second = Harness(disk=harness.disk)
    await second.manager()
    await drain()
    second.kill()
    with counted() as cost:
        _, again = await reopen(harness.disk)
    assert again.log_end_offset == log.log_end_offset
    assert cost.bytes < log.size_bytes / 10


def test_batches_are_not_read_again_if_the_snapshot_has_them(monkeypatch):
    def one_producer(log, number):
        log.append_as_leader(batch(size=100, producer=(7, 0, number)), 1, NOW)

    async def read_by_recovery(refill_bytes):
        harness, log = await aged(one_producer, 10 * N)
        harness.kill()
        monkeypatch.setattr(replay, "REFILL_BYTES", refill_bytes)
        with counted() as cost:
            _, again = await reopen(harness.disk)
        assert again.producers == log.producers
        return cost.bytes

    assert asyncio.run(read_by_recovery(1 << 20)) == asyncio.run(read_by_recovery(0))


async def test_small_batches_in_memory_count_with_their_objects(monkeypatch):
    monkeypatch.setattr(log_directory, "TAIL_CACHE_BYTES", 10 * log_directory.CACHED_BATCH_BYTES)
    _, log = await aged(plain, N)
    assert 0 < len(log._tail) < 10


@pytest.mark.parametrize("operation", ["roll", "retention"])
def test_the_event_loop_does_not_walk_the_producers(operation):
    async def measure(count):
        _, log = await aged(new_producer, count)
        with counted() as cost:
            getattr(log, operation)(NOW + log.config.producer_id_expiration_ms)
        await drain()
        assert len(log.producers) == (count if operation == "roll" else 0)
        return cost

    assert_flat(*at_n_and_ten_n(measure))


def test_a_read_committed_fetch_finds_only_the_aborted_transactions_in_its_records():
    async def measure(count):
        harness, log = await aged(aborted_transaction, count)
        harness.disk.cached = False
        log._tail.clear()
        with counted() as cost:
            find_aborted = log.aborted_from(0)
            found = await read(log, 0, max_bytes=500)
            assert find_aborted(found.next_offset) == [(7, 0), (7, 2)]
        return cost

    assert_flat(*at_n_and_ten_n(measure))


async def test_a_read_keeps_the_aborted_transactions_that_retention_removes_meanwhile():
    _, log = await aged(aborted_transaction, N, segment_bytes=2000)
    find_aborted = log.aborted_from(0)
    log.delete_records_before(100)
    assert find_aborted(4) == [(7, 0), (7, 2)]
    assert log.aborted_from(0)(4) == []


def test_a_lookup_by_time_skips_deleted_records():
    async def measure(count):
        _, log = await aged(plain, count)
        log.delete_records_before(count - 10)
        with counted() as cost:
            assert (await log.offset_for_timestamp(0)).offset == count - 10
        return cost

    assert_flat(*at_n_and_ten_n(measure))


async def test_a_search_that_no_index_helps_lets_other_reads_in_between(monkeypatch):
    def out_of_order(log, number):
        timestamp = {0: NOW + 100, N - 5: NOW + 50}.get(number, NOW)
        log.append_as_leader(batch(size=100, timestamp=timestamp), 1, NOW)

    monkeypatch.setattr(timestamp_lookup, "STEP_BYTES", 1000)
    monkeypatch.setattr(timestamp_lookup, "STEP_BATCHES", 6)
    steps = {
        name: Mock(wraps=getattr(reading, name)) for name in ("find_timestamp", "newest_in_file")
    }
    with patch.multiple(timestamp_lookup, **steps):
        _, log = await aged(out_of_order, N)
        log.delete_records_before(1)
        for search in (log.offset_for_timestamp(NOW + 1), log.max_timestamp()):
            assert (await search).offset == N - 5
    assert all(step.call_count > N // 10 for step in steps.values())


def test_snapshots_of_many_producers_stay_in_proportion_to_the_log(monkeypatch):
    async def measure(count):
        written = []
        with patch.object(saving, "replace_file", wraps=saving.replace_file) as replace_file:
            await aged(new_producer, count)
        for (_, path, data), _ in replace_file.call_args_list:
            written.append(len(data) * path.endswith(".snapshot"))
        return sum(written)

    monkeypatch.setattr(saving, "COST_PER_SNAPSHOT_BYTE", recovery.BATCH_COST // 50)
    small, large = at_n_and_ten_n(measure)
    assert 0 < large < 15 * small


async def test_few_snapshots_are_kept_within_a_segment():
    harness, log = await aged(plain, 10 * N)
    names = [path for path in harness.disk.files if path.endswith(".snapshot")]
    assert len(names) == len(log.state.segments.snapshots) == 2


async def test_the_longest_tail_is_saved_first_and_short_ones_not_at_all():
    harness = Harness()
    manager = await harness.manager()
    logs = [manager.create("t", partition, TOPIC_ID) for partition in range(3)]
    await drain()
    saved = []
    harness.disk.fault = lambda call, path: (
        call == "rename" and ".snapshot" in path and saved.append(path)
    )
    for log, count in zip(logs, (TAIL, TAIL // 2, 3 * TAIL), strict=True):
        for number in range(count):
            plain(log, number)
    await drain()
    assert [path.split("/")[2] for path in saved] == ["t-2", "t-0"]


async def test_retries_of_five_large_batches_are_recognized_after_a_save_and_a_kill():
    def in_sequence(log, number):
        log.append_as_leader(batch(size=5000, producer=(7, 0, number)), 1, NOW)

    harness, log = await aged(in_sequence, 47)
    assert log.recovery_point == log.log_end_offset
    harness.kill()
    _, log = await reopen(harness.disk)
    for number in range(42, 47):
        in_sequence(log, number)
    assert log.log_end_offset == 47
