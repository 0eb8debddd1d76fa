"""Single rules of compaction."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import pytest

from dev.support.compaction_history import marker, records_of
from dev.support.logs import (
    NOW,
    PATH,
    TOPIC_ID,
    Harness,
    admit,
    config,
    drain,
    read_all,
    settle,
)
from pegel.protocol.record_batch.batch import iter_batches, read_header
from pegel.protocol.record_batch.control import read_marker
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.encode import encode_batch
from pegel_broker.log import LogConfig, PartitionLog
from pegel_broker.log.checkpoint_files import CLEANER_FILE, decode_offsets
from pegel_broker.log.compaction.cleaner import Cleaner
from pegel_broker.log.compaction.decisions import (
    KeyMap,
    Rules,
    SegmentSpan,
    Transactions,
    cleanable,
    compact,
    group,
    is_due,
    written_between,
)
from pegel_broker.log.expiry import Jumps
from pegel_broker.log.producers.aborted_transactions import AbortedTransaction

DAY_MS = 86_400_000
RULES = Rules(NOW, DAY_MS, {})
Pair = tuple[bytes | None, bytes | None]


def _batch(offset: int, *records: Pair, **more: int | bool) -> bytearray:
    return encode_batch(
        [value for _, value in records],
        keys=[key for key, _ in records],
        base_offset=offset,
        leader_epoch=0,
        **{"timestamps": NOW, **more},
    )


def _keys(start: int, *batches: bytearray, transactions: Transactions | None = None) -> KeyMap:
    keys = KeyMap(start, transactions=transactions)
    for batch in batches:
        assert keys.add(batch)
    return keys


def _left(
    batches: Sequence[bytes | bytearray], keys: KeyMap, rules: Rules = RULES
) -> list[tuple[int, bytes | None]]:
    left = compact(b"".join(batches), keys, rules, ends_segment=False).batches
    return [(r.offset, r.value) for r in records_of(b"".join(bytes(b) for b in left))]


def _with_horizon(batch: bytearray, rules: Rules = RULES) -> bytes:
    """The batch after a compaction pass."""
    (left,) = compact(bytes(batch), _keys(0, batch), rules, ends_segment=True).batches
    assert read_header(left).has_delete_horizon
    return bytes(left)


def test_records_beyond_the_collected_keys_are_kept() -> None:
    value, tombstone = _batch(0, (b"k", b"1")), _with_horizon(_batch(1, (b"k", None)))
    keyless = _batch(2, (None, b"3"))
    late = RULES._replace(now_ms=NOW + 2 * DAY_MS)
    reached = _keys(0, value)
    done = compact(value + tombstone + keyless, reached, late, ends_segment=False)
    assert not done.changed
    assert b"".join(done.batches) == value + tombstone + keyless


def test_a_tombstone_is_removed_after_the_pass_that_removed_the_records_it_deletes() -> None:
    value, tombstone = _batch(0, (b"k", b"1")), _with_horizon(_batch(1, (b"k", None)))
    late = RULES._replace(now_ms=NOW + DAY_MS)
    # The delete horizon comes from another replica. Consumers here have a day from now.
    keys = _keys(0, value, bytearray(tombstone))
    (left,) = compact(value + tombstone, keys, late, ends_segment=False).batches
    assert read_header(left).base_timestamp == late.now_ms + DAY_MS
    assert decode_batch(left).timestamps == [NOW]
    left = bytes(left)
    for now_ms, there in ((NOW + 2 * DAY_MS - 1, [(1, None)]), (NOW + 2 * DAY_MS, [])):
        assert _left([left], _clean_below(2), RULES._replace(now_ms=now_ms)) == there
    away = RULES._replace(now_ms=NOW + 9 * DAY_MS, all_in_sync=False)
    assert _left([left], _clean_below(2), away) == [(1, None)]


def _clean_below(offset: int) -> KeyMap:
    """The horizon of a pass for which everything below ``offset`` is clean."""
    keys = KeyMap(offset)
    keys.skip_to(offset + 1)
    return keys


def test_a_delete_horizon_is_written_even_if_the_batch_keeps_its_size() -> None:
    tombstone = _batch(0, (b"k", None))
    soon = RULES._replace(delete_retention_ms=20)
    done = compact(tombstone, _keys(0, tombstone), soon, ends_segment=False)
    assert len(done.batches[0]) == len(tombstone)
    assert done.changed


def test_unlimited_tombstone_retention_sets_no_horizon() -> None:
    tombstone = _batch(0, (b"k", None))
    for_ever = RULES._replace(delete_retention_ms=2**63 - 1)
    done = compact(tombstone, _keys(0, tombstone), for_ever, ends_segment=False)
    assert (done.changed, bytes(done.batches[0])) == (False, bytes(tombstone))


def test_transactions_copied_by_an_earlier_release_replace_nothing() -> None:
    before = _batch(0, (b"a", b"1"), (b"b", b"1"))
    inside = _batch(
        2,
        (b"a", None),
        (b"b", b"2"),
        producer_id=7,
        producer_epoch=0,
        base_sequence=0,
        transactional=True,
    )
    end = marker(4, 0, 7, commit=False)
    after = _batch(5, (b"b", b"3"))
    batches = [before, inside, end, after]
    keys = _keys(0, *batches, transactions=Transactions(known_from=5))
    assert _left(batches, keys) == [(0, b"1"), (2, None), (4, b"abort"), (5, b"3")]


def test_a_tombstone_gets_no_horizon_unless_it_is_known_to_be_committed() -> None:
    of = {"producer_id": 7, "producer_epoch": 0, "base_sequence": 0, "transactional": True}
    tombstone = _batch(0, (b"k", None), **of)
    for known_from, has_horizon in (0, True), (5, False):
        keys = _keys(0, tombstone, transactions=Transactions(known_from=known_from))
        (left,) = compact(tombstone, keys, RULES, ends_segment=False).batches
        assert read_header(left).has_delete_horizon == has_horizon


def test_only_committed_transactions_replace_older_records() -> None:
    before = _batch(0, (b"a", b"1"), (b"b", b"1"), (b"c", b"1"))
    of = {"producer_epoch": 0, "base_sequence": 0, "transactional": True}
    aborted = _batch(3, (b"a", b"2"), (b"d", b"2"), producer_id=7, **of)
    committed = _batch(5, (b"b", None), (b"a", b"3"), producer_id=8, **of)
    later = _batch(9, (b"c", b"4"), producer_id=7, **of)  # the same producer
    batches = [
        before,
        aborted,
        committed,
        marker(7, 0, 7, commit=False),
        marker(8, 0, 8, commit=True),
        later,
        marker(10, 0, 7, commit=True),
    ]
    entry = AbortedTransaction(7, 3, 7, 5).encode()
    keys = _keys(0, *batches, transactions=Transactions(entry))
    assert _left(batches, keys) == [
        (5, None),
        (6, b"3"),
        (7, b"abort"),
        (8, b"commit"),
        (9, b"4"),
        (10, b"commit"),
    ]


def test_a_marker_is_removed_some_time_after_its_transaction() -> None:
    data = _batch(
        0, (b"a", b"1"), producer_id=7, producer_epoch=0, base_sequence=0, transactional=True
    )
    end, after = marker(1, 0, 7, commit=False), _batch(2, (b"a", b"2"))
    entry = AbortedTransaction(7, 0, 1, 2).encode()
    keys = _keys(0, data, end, after, transactions=Transactions(entry))
    assert _left([data, end, after], keys) == [(1, b"abort"), (2, b"2")]

    def again(at_ms: int, *batches: bytes | bytearray, **more: object) -> list[bytes]:
        """A later pass for which everything is clean."""
        rules = RULES._replace(now_ms=at_ms, **more)
        done = compact(b"".join(batches), _clean_below(3), rules, ends_segment=False)
        return [bytes(batch) for batch in done.batches]

    noted, _ = again(NOW, end, after)
    assert read_header(noted).base_timestamp == NOW + DAY_MS
    assert read_marker(noted) == read_marker(end)
    assert again(NOW + DAY_MS - 1, noted, after) == [noted, after]
    assert again(NOW + DAY_MS, noted, after) == [after]
    for reason in ({"all_in_sync": False}, {"marked_epochs": {7: 0}}, {"epoch_starts": {1}}):
        assert again(NOW + DAY_MS, noted, after, **reason) == [noted, after]
    assert again(NOW + DAY_MS, data, noted, after)[1] == noted, "there is something that it ends"


def test_the_age_of_a_segment() -> None:
    assert written_between(NOW - 9, NOW - 5, NOW) == (NOW - 9, NOW - 5)
    assert written_between(NOW + 50, NOW + 90, NOW) == (NOW, NOW)  # a clock that is ahead
    assert written_between(-1, NOW - 5, NOW) == (NOW, NOW - 5)


def test_a_pass_that_starts_within_a_segment_makes_progress() -> None:
    keys = KeyMap(2, table_bytes=48)
    batches = [_batch(n, (b"key-%d" % n, b"v")) for n in range(5)]
    assert [keys.add(b) for b in batches] == [True, True, True, True, False]
    assert (len(keys), keys.end_offset) == (2, 4)


# --- of whole logs ---


def _compacted(**more: int | str) -> LogConfig:
    return config(
        {"cleanup.policy": "compact", "segment.bytes": 300, "min.cleanable.dirty.ratio": 0, **more}
    )


async def _log(h: Harness, settings: LogConfig) -> tuple[PartitionLog, Cleaner]:
    manager = await h.manager(settings)
    log = manager.create("t", 0, TOPIC_ID)
    return log, Cleaner(h.world, manager)


async def _put(log: PartitionLog, count: int, timestamp: int = NOW) -> None:
    for _ in range(count):
        records = _batch(0, (b"k", b"x" * 40), timestamps=timestamp)
        log.append_as_leader(records, 0, NOW)
        log.high_watermark = log.log_end_offset
    await settle(log)
    await drain()


async def test_gaps_between_segments_are_skipped_and_become_clean() -> None:
    """Apache Kafka leaves them: its segments begin with the first batch written to them."""
    h = Harness()
    log, cleaner = await _log(h, _compacted())
    await _put(log, 9)
    second, third = log.segments[1].base_offset, log.segments[2].base_offset
    await log.checkpoints.directory.writes.submit(lambda: None)
    name = f"{PATH}/t-0/{second:020d}.log"
    data = h.disk.files[name].data
    *_, (last, _) = iter_batches(data)
    del data[last:]
    log.segments[1].size = log.segments[1].written = last
    log._tail.clear()
    offsets = [header.base_offset for _, header in iter_batches(await read_all(log))]
    assert third - 1 not in offsets
    assert offsets[-1] == 8
    assert log.offline is None
    assert await cleaner.clean_dirtiest()
    assert log.cleaned_offset == log.segments[-1].base_offset
    assert not await cleaner.clean_dirtiest()


async def test_records_that_replace_truncated_ones_are_dirty() -> None:
    h = Harness()
    log, cleaner = await _log(h, _compacted())
    await _put(log, 12)
    assert await cleaner.clean_dirtiest()
    clean = log.cleaned_offset
    assert clean > 6
    log.checkpoints.write_checkpoints()
    await drain()
    await log.truncate_to(5)
    # The checkpoint is written before the truncation: a crash must not leave the old one.
    (offset,) = decode_offsets(h.disk.read_file(f"{PATH}/{CLEANER_FILE}")).values() or [0]
    assert offset <= log.cleaned_offset <= log.log_end_offset <= 5


async def test_max_compaction_lag_rolls_the_active_segment() -> None:
    h = Harness()
    log, cleaner = await _log(
        h,
        _compacted(
            **{
                "max.compaction.lag.ms": 1_000,
                "min.cleanable.dirty.ratio": 1,
                "segment.bytes": 10_000,
            }
        ),
    )
    await _put(log, 3)
    await _put(log, 1, NOW + 3_000_000)  # a clock that is ahead makes no difference
    h.clock.now_ms += 1_000
    cleaner.roll_overdue()
    assert len(log.segments) == 1
    h.clock.now_ms += 1
    cleaner.roll_overdue()
    await drain()
    assert len(log.segments) == 2
    assert await cleaner.clean_dirtiest()
    assert [r.offset for r in records_of(await read_all(log))] == [3]
    cleaner.roll_overdue()
    assert len(log.segments) == 2, "an empty segment is not closed"


async def test_copying_old_records_does_not_roll_a_segment_each_time() -> None:
    h = Harness()
    log, cleaner = await _log(
        h, _compacted(**{"max.compaction.lag.ms": 1_000, "segment.bytes": 10_000})
    )
    h.clock.now_ms += 10
    log.segments[0].created_ms = h.clock.now_ms
    await _put(log, 3, NOW - DAY_MS)
    cleaner.roll_overdue()
    assert len(log.segments) == 1
    h.clock.now_ms += 1_001
    cleaner.roll_overdue()
    assert len(log.segments) == 2


async def test_a_clock_that_is_ahead_delays_nothing() -> None:
    for lag in (0, 1_000):
        h = Harness()
        log, cleaner = await _log(h, _compacted(**{"min.compaction.lag.ms": lag}))
        await _put(log, 1, NOW + 3_000_000)
        await _put(log, 9)
        h.clock.now_ms += lag
        assert await cleaner.clean_dirtiest()
        assert log.cleaned_offset == log.segments[-1].base_offset


async def test_compact_and_delete_together() -> None:
    """Old segments are deleted whatever they contain; in the others the newest record of each
    key stays."""
    h = Harness()
    settings = _compacted(**{"cleanup.policy": "compact,delete", "retention.ms": 1_000})
    log, cleaner = await _log(h, settings)
    log.append_as_leader(_batch(0, (b"old", b"x" * 40)), 0, NOW)
    await _put(log, 9)
    assert await cleaner.clean_dirtiest()
    assert records_of(await read_all(log))[0].offset == 0
    h.clock.now_ms += 1_001
    await _put(log, 9, h.clock.now_ms)
    assert log.retention(h.clock.now_ms) > 0
    await drain()
    assert log.log_start_offset > 0
    assert await cleaner.clean_dirtiest()
    left = records_of(await read_all(log))
    active = log.segments[-1].base_offset
    assert {r.key for r in left} == {b"k"}
    assert len([r for r in left if r.offset < active]) == 1
    assert log.offline is None


async def test_a_copy_of_a_compacted_log_knows_where_each_epoch_starts() -> None:
    """With a later start it would keep records that only an older leader had."""
    h = Harness()
    log, cleaner = await _log(h, _compacted())
    for epoch in range(3):
        log.assign_epoch(epoch)
        for _ in range(5):
            log.append_as_leader(_batch(0, (b"k", b"x" * 40)), epoch, NOW)
    log.high_watermark = log.log_end_offset
    await settle(log)
    await drain()
    assert await cleaner.clean_dirtiest()
    copy, _ = await _log(Harness(), _compacted())
    copy.append_as_follower(await read_all(log))
    assert copy.epochs.entries() == log.epochs.entries() == [(0, 0), (1, 5), (2, 10)]


async def test_snapshots_of_merged_segments_are_deleted() -> None:
    h = Harness()
    log, cleaner = await _log(h, _compacted())
    for _ in range(4):
        await _put(log, 12)
        assert await cleaner.clean_dirtiest()
    names = [n for n in h.disk.list_directory(f"{PATH}/t-0") if n.endswith(".snapshot")]
    assert len(names) == len(log.state.segments.snapshots) <= len(log.segments)
    assert log.segments[-1].base_offset in log.state.segments.snapshots


async def test_aborted_transactions_of_merged_segments_are_merged() -> None:
    h = Harness()
    log, cleaner = await _log(h, _compacted())
    await _put(log, 12)
    assert await cleaner.clean_dirtiest()
    expected = b""
    for segment in log.segments[:3]:
        at = segment.base_offset
        entry = AbortedTransaction(7, at, at, at + 1).encode()
        h.disk.write_file(segment.path(".txnindex"), entry)
        expected += entry
    log.state.aborted += expected
    await _put(log, 12)
    assert await cleaner.clean_dirtiest()
    found = [
        h.disk.read_file(s.path(".txnindex"))
        for s in log.segments
        if h.disk.exists(s.path(".txnindex"))
    ]
    assert b"".join(found) == log.state.aborted == expected
    assert len(found) < 3


async def test_a_log_that_cannot_be_compacted_does_not_delay_the_others() -> None:
    h = Harness()
    log, cleaner = await _log(h, _compacted())
    other = cleaner._logs.create("u", 0, TOPIC_ID)
    await _put(log, 12)
    await _put(other, 12)

    def rules(one: PartitionLog) -> Rules:
        if one is log:
            raise ValueError("a fault of our own")
        return RULES

    cleaner._rules = rules
    while await cleaner.clean_dirtiest():
        pass
    assert (log.cleaned_offset, log.offline) == (0, None)
    assert other.cleaned_offset > 0


async def test_a_truncation_during_a_step_cancels_the_pass() -> None:
    h = Harness()
    log, cleaner = await _log(h, _compacted())
    await _put(log, 12)
    real, steps = cleaner._step, 0

    async def step(call: Callable[[], object], size: int = 0) -> object:
        nonlocal steps
        steps += 1
        result = await real(call, size)
        if steps == 12:
            await log.truncate_to(6)
            await _put(log, 8)
        return result

    cleaner._step = step
    await cleaner.clean_dirtiest()
    assert steps >= 12
    assert log.cleaned_offset <= 6
    assert log.offline is None
    offsets = [r.offset for r in records_of(await read_all(log))]
    assert offsets[-8:] == list(range(log.log_end_offset - 8, log.log_end_offset))


async def test_the_lost_end_of_a_segment_is_not_a_gap() -> None:
    """After a power failure the log ends there, and fetches the missing records from the leader."""
    h = Harness()
    log, _ = await _log(h, _compacted(**{"write.caching": True}))
    await _put(log, 12)
    second = log.segments[1].base_offset
    h.kill()
    data = h.disk.files[f"{PATH}/t-0/{second:020d}.log"].data
    *_, (last, header) = iter_batches(data)
    del data[last:]
    manager = await h.manager(_compacted(), page_cache_lost=True)
    found = manager.get("t", 0)
    assert (found.offline, found.log_end_offset) == (None, header.base_offset)


def test_the_limits_of_age_and_size_are_exact() -> None:
    spans = [SegmentSpan(base, base + 10, 100, newest_ms=50, oldest_ms=40) for base in (10, 20, 30)]
    for min_lag_ms, count in (10, 2), (11, 1):
        assert (
            cleanable(spans, 20, safe_offset=30, now_ms=60, min_lag_ms=min_lag_ms) == spans[:count]
        )
    assert cleanable(spans, 0, safe_offset=40, now_ms=0, min_lag_ms=0) == spans
    for first_dirty, max_lag_ms, due in (20, 20, False), (20, 19, True), (30, 19, False):
        assert (
            is_due(spans[:2], first_dirty, min_ratio=0.5, now_ms=60, max_lag_ms=max_lag_ms) == due
        )
    assert group(spans, max_bytes=200, max_offsets=99) == [spans[:2], spans[2:]]
    assert group(spans, max_bytes=999, max_offsets=20) == [spans[:2], spans[2:]]


def test_a_marker_gets_a_new_horizon_on_each_replica() -> None:
    inside = _batch(
        0, (b"k", b"1"), producer_id=7, producer_epoch=0, base_sequence=0, transactional=True
    )
    end = bytearray(_with_horizon(marker(1, 0, 7, commit=True)))
    late = RULES._replace(now_ms=NOW + 2 * DAY_MS)
    for chunk in inside + end, end:
        *_, left = compact(chunk, _keys(1, end), late, ends_segment=False).batches
        assert read_header(left).base_timestamp == late.horizon_ms
    assert not compact(inside + end, _clean_below(2), late, ends_segment=False).changed
    assert _left([end], _clean_below(2), late) == []
    assert _left([end], _clean_below(2), late._replace(marked_epochs={7: 0})) == [(1, b"commit")]


@pytest.mark.parametrize(
    ("options", "stays"),
    [
        ({}, False),
        ({"all_in_sync": lambda *key: key != ("t", 0)}, True),
        ({"expiry_ms": lambda: NOW}, True),
        ({"expiry_ms": lambda: NOW, "jumps": lambda: Jumps(((NOW, DAY_MS),))}, False),
    ],
)
async def test_a_tombstone_expires_by_the_trusted_time_if_all_replicas_have_it(
    options, stays
) -> None:
    harness = Harness()
    manager = await harness.manager(config(cleanup_policy="compact", delete_retention_ms=DAY_MS))
    log, cleaner = manager.create("t", 0, TOPIC_ID), Cleaner(harness.world, manager, **options)
    for pair in (b"deleted", None), (b"other", b"1"):
        log.append_as_leader(_batch(0, pair), 0, NOW)
        log.high_watermark = log.log_end_offset
        log.roll(NOW)
        await drain()
        assert await cleaner.clean(log)
        harness.clock.now_ms += DAY_MS
    assert [r.offset for r in records_of(await read_all(log))] == ([0, 1] if stays else [1])


@pytest.mark.parametrize("policy", ["compact", "delete"])
async def test_neither_an_open_transaction_nor_another_policy_is_compacted(policy) -> None:
    harness = Harness()
    manager = await harness.manager(config(cleanup_policy=policy))
    log = manager.create("t", 0, TOPIC_ID)
    admit(log, 7)
    for more in (
        {},
        {},
        {"producer_id": 7, "producer_epoch": 0, "base_sequence": 0, "transactional": True},
    ):
        log.append_as_leader(_batch(0, (b"k", b"1"), **more), 0, NOW)
        log.high_watermark = log.log_end_offset
        log.roll(NOW)
    await drain()
    assert await Cleaner(harness.world, manager).clean(log)
    left = [r.offset for r in records_of(await read_all(log))]
    assert left == ([1, 2] if policy == "compact" else [0, 1, 2])


async def test_a_segment_keeps_its_last_offset_and_batches_larger_than_a_chunk(monkeypatch) -> None:
    """After a crash, the last offset tells which segments a new one replaces."""
    monkeypatch.setattr("pegel_broker.log.segments.rewriting.CHUNK_BYTES", 64)
    harness = Harness()
    manager = await harness.manager(config(cleanup_policy="compact"))
    log = manager.create("t", 0, TOPIC_ID)
    for keys in [b"other", b"k", b"k"], [b"k"]:
        for key in keys:
            log.append_as_leader(_batch(0, (key, b"1")), 0, NOW)
        log.roll(NOW)
    log.high_watermark = log.log_end_offset
    await drain()
    assert await Cleaner(harness.world, manager).clean(log)
    left = [
        (header.base_offset, header.record_count) for _, header in iter_batches(await read_all(log))
    ]
    assert left == [(0, 1), (2, 0), (3, 1)]


@pytest.mark.parametrize(("commit", "value"), [(True, b"new"), (False, b"old")])
async def test_a_pass_knows_how_the_transactions_of_its_log_have_ended(commit, value) -> None:
    harness = Harness()
    manager = await harness.manager(config(cleanup_policy="compact"))
    log = manager.create("t", 0, TOPIC_ID)
    await drain()
    inside = _batch(
        1, (b"k", b"new"), producer_id=7, producer_epoch=0, base_sequence=0, transactional=True
    )
    log.append_as_follower(
        memoryview(_batch(0, (b"k", b"old")) + inside + marker(2, 0, 7, commit=commit)), 9
    )
    log.high_watermark = log.log_end_offset
    log.roll(NOW)
    await drain()
    assert await Cleaner(harness.world, manager).clean(log)
    assert [r.value for r in records_of(await read_all(log)) if r.offset < 2] == [value]
