"""Compaction: the newest record of each key remains, at its offset."""

from __future__ import annotations

import asyncio
import contextlib
import copy
import math
import random
from collections.abc import Callable, Sequence

import pytest

from dev.support.logs import NOW, PATH, TOPIC_ID, Harness, config, drain, read_all, settle
from dev.support.memory_disk import MemoryDisk
from dev.support.node import TIMEOUT, produce, records, running_node
from dev.support.tiers import marked
from pegel.protocol.record_batch.batch import (
    HEADER_SIZE,
    compute_crc,
    iter_batches,
    read_header,
    set_base_offset,
)
from pegel.protocol.record_batch.compression import Codec
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.encode import encode_batch
from pegel.protocol.record_batch.retain import empty_batch, retain_records
from pegel_broker.log import LogConfig, PartitionLog
from pegel_broker.log.compaction.cleaner import Cleaner
from pegel_broker.log.compaction.decisions import (
    SegmentSpan,
    cleanable,
    dirty_ratio,
    group,
    is_due,
)
from pegel_broker.log.partition_log import PartitionLog as Log
from pegel_broker.log.stats import TopicStats

Record = tuple[int, bytes | None, bytes | None]  # offset, key, value
DAY_MS = 86_400_000


def _batch(
    records: Sequence[tuple[bytes | None, bytes | None]],
    *,
    codec: Codec = Codec.NONE,
    producer: tuple[int, int, int] = (-1, -1, -1),
    timestamps: int | Sequence[int] = NOW,
) -> bytearray:
    return encode_batch(
        [value for _, value in records],
        keys=[key for key, _ in records],
        timestamps=timestamps,
        codec=codec,
        producer_id=producer[0],
        producer_epoch=producer[1],
        base_sequence=producer[2],
    )


def _records(data: bytes) -> list[Record]:
    found: list[Record] = []
    for position, _ in iter_batches(data):
        columns = decode_batch(data, position)
        found += zip(columns.offsets, columns.keys, columns.values, strict=True)
    return found


async def _content(log: PartitionLog) -> list[Record]:
    return _records(await read_all(log))


def _compacted(**more: int | str) -> LogConfig:
    return config(
        {"cleanup.policy": "compact", "segment.bytes": 400, "min.cleanable.dirty.ratio": 0, **more}
    )


async def _fill(log: Log, records: Sequence[tuple[bytes, bytes | None]], codec: Codec) -> None:
    """Batches of three records; all committed, and all sealed segments on disk."""
    for start in range(0, len(records), 3):
        log.append_as_leader(_batch(records[start : start + 3], codec=codec), 0, NOW)
        log.high_watermark = log.log_end_offset
    await settle(log)
    await drain()


def _newest(records: Sequence[Record], until: int) -> list[Record]:
    """What must remain after compaction up to the offset ``until``."""
    last = {key: offset for offset, key, _ in records if offset < until}
    return [r for r in records if r[0] >= until or last[r[1]] == r[0]]


def _updates(seed: int, count: int, keys: int) -> list[tuple[bytes, bytes | None]]:
    r = random.Random(seed)
    return [(b"key-%d" % r.randrange(keys), b"value-%d" % n) for n in range(count)]


async def test_compaction_waits_for_more_urgent_work(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pegel_broker.log.compaction.cleaner.WAIT_CHECK", 0)
    h = Harness()
    manager = await h.manager(_compacted())
    log = manager.create("t", 0, TOPIC_ID)
    await _fill(log, _updates(1, 300, 20), Codec.NONE)
    cleaned_while_waiting: list[int] = []

    def must_wait() -> bool:
        if len(cleaned_while_waiting) == 1_000:
            return False
        cleaned_while_waiting.append(log.cleaned_offset)
        return True

    assert await Cleaner(h.world, manager, must_wait=must_wait).clean_dirtiest()
    assert cleaned_while_waiting == [0] * 1_000
    assert log.cleaned_offset == log.segments[-1].base_offset


@pytest.mark.parametrize(
    "codec",
    marked(
        [Codec.NONE, Codec.GZIP, Codec.LZ4, Codec.ZSTD, Codec.SNAPPY],
        pytest.mark.ci,
        except_for=[Codec.NONE, Codec.GZIP],
    ),
)
async def test_the_newest_record_of_each_key_remains_at_its_offset(codec: Codec) -> None:
    h = Harness()
    manager = await h.manager(_compacted())
    log = manager.create("t", 0, TOPIC_ID)
    updates = _updates(1, 300, 20)
    await _fill(log, updates, codec)
    before = [(n, k, v) for n, (k, v) in enumerate(updates)]
    assert await _content(log) == before
    cleaner = Cleaner(h.world, manager)
    active = log.segments[-1].base_offset
    size = log.size_bytes
    assert await cleaner.clean_dirtiest()
    assert await _content(log) == _newest(before, active)
    assert (log.log_end_offset, log.cleaned_offset) == (300, active)
    assert log.size_bytes < size / 2
    assert not await cleaner.clean_dirtiest()  # nothing is dirty
    # More of the same keys: a second pass goes over what the first has left, too.
    await _fill(log, _updates(2, 200, 20), codec)
    everything = await _content(log)
    assert await cleaner.clean_dirtiest()
    assert await _content(log) == _newest(everything, log.segments[-1].base_offset)
    # The files say the same, after a clean shutdown and after a kill.
    content = await _content(log)
    await manager.close()
    manager = await h.manager(_compacted())
    log = manager.get("t", 0)
    assert await _content(log) == content
    assert log.cleaned_offset == log.segments[-1].base_offset
    h.kill()
    manager = await h.manager(_compacted())
    log = manager.get("t", 0)
    assert log.offline is None
    assert await _content(log) == content


async def test_every_offset_can_be_fetched_and_small_segments_are_merged() -> None:
    h = Harness()
    manager = await h.manager(_compacted())
    log = manager.create("t", 0, TOPIC_ID)
    await _fill(log, _updates(3, 400, 5), Codec.NONE)
    count = len(log.segments)
    cleaner = Cleaner(h.world, manager)
    await cleaner.clean_dirtiest()
    # As in Kafka, they are merged by their sizes before a pass: in the next one.
    await _fill(log, _updates(4, 20, 5), Codec.NONE)
    await cleaner.clean_dirtiest()
    assert len(log.segments) < count / 3
    names = [n for n in h.disk.list_directory(f"{PATH}/t-0") if n.endswith(".log")]
    assert len(names) == len(log.segments)
    content = await _content(log)
    for offset in range(log.log_end_offset):
        found = log.read(offset, 1, limit_offset=log.log_end_offset)
        result = await found if isinstance(found, asyncio.Future) else found
        records = _records(b"".join(bytes(piece) for piece in result.records))
        expected = next(r for r in content if r[0] >= offset)
        after = [r for r in records if r[0] >= offset]
        # An emptied batch still covers its offsets: the reader continues after it.
        assert after[:1] == [expected] or result.next_offset > offset


async def test_removed_bytes_are_counted_for_each_topic() -> None:
    h = Harness()
    manager = await h.manager(_compacted())
    stats = {topic: TopicStats(topic) for topic in ("t", "grows", "idle")}
    cleaner = Cleaner(h.world, manager, topic_stats=stats)
    before = 0
    logs = [manager.create("t", number, TOPIC_ID) for number in range(2)]
    for log in logs:
        await _fill(log, _updates(log.partition, 300, 20), Codec.NONE)
        before += log.size_bytes
        assert await cleaner.clean_dirtiest()
    removed = before - sum(log.size_bytes for log in logs)
    assert removed > before / 2
    # Nothing is superseded here, and the tombstones get a delete horizon, which takes space.
    log = manager.create("grows", 0, TOPIC_ID)
    await _fill(log, [(b"key-%d" % n, None) for n in range(60)], Codec.NONE)
    size = log.size_bytes
    assert await cleaner.clean_dirtiest()
    assert log.size_bytes > size
    counted = {topic: each.compaction_removed_bytes for topic, each in stats.items()}
    assert counted == {"t": removed, "grows": 0, "idle": 0}


async def test_a_node_counts_removed_bytes() -> None:
    async with running_node(log_cleaner_backoff_ms=1) as node:
        await node.create("t", cleanup_policy="compact", segment_bytes=1_000)
        client = await node.connect()
        for _ in range(10):
            await produce(client, "t", records(b"x" * 500, keys=[b"k"]))
        stats = node.node.replicas.topic_stats["t"]
        async with asyncio.timeout(TIMEOUT):
            while not stats.compaction_removed_bytes:
                await asyncio.sleep(0.01)


async def test_tombstones_remain_until_their_delete_horizon() -> None:
    h = Harness()
    settings = _compacted(**{"delete.retention.ms": DAY_MS})
    manager = await h.manager(settings)
    log = manager.create("t", 0, TOPIC_ID)
    filler = [(b"filler-%d" % n, b"x" * 50) for n in range(12)]
    await _fill(log, [(b"a", b"1"), (b"b", b"2"), (b"a", None), *filler], Codec.NONE)
    cleaner = Cleaner(h.world, manager)
    assert await cleaner.clean_dirtiest()
    assert (await _content(log))[:2] == [(1, b"b", b"2"), (2, b"a", None)]
    header = read_header(await read_all(log))
    assert header.has_delete_horizon
    assert header.base_timestamp == NOW + DAY_MS
    assert decode_batch(await read_all(log)).timestamps == [NOW, NOW]

    async def again() -> list[Record]:
        await _fill(log, filler, Codec.NONE)
        assert await cleaner.clean_dirtiest()
        return [r for r in await _content(log) if r[1] in {b"a", b"b"}]

    h.clock.now_ms = NOW + DAY_MS - 1
    assert await again() == [(1, b"b", b"2"), (2, b"a", None)]
    h.clock.now_ms += 1
    assert await again() == [(1, b"b", b"2")]


async def test_a_producers_last_batch_is_kept_for_its_sequence_number() -> None:
    h = Harness()
    manager = await h.manager(_compacted())
    log = manager.create("t", 0, TOPIC_ID)
    log.append_as_leader(_batch([(b"k", b"1")], producer=(7, 0, 0)), 0, NOW)
    log.append_as_leader(_batch([(b"k", b"2")], producer=(7, 0, 1)), 0, NOW)
    filler = [(b"k", b"x" * 50), (b"f", b"x" * 50)] * 8
    await _fill(log, filler, Codec.NONE)
    await Cleaner(h.world, manager).clean_dirtiest()
    batches = [header for _, header in iter_batches(await read_all(log))]
    assert [
        (b.base_offset, b.record_count, b.base_sequence)
        for b in batches
        if b.producer_id == 7 and b.base_offset
    ] == [(1, 0, 1)]
    # Known after a restart without any snapshot, from the batches alone.
    await manager.close()
    for name in h.disk.list_directory(f"{PATH}/t-0"):
        if name.endswith(".snapshot"):
            h.disk.remove(f"{PATH}/t-0/{name}")
    log = (await h.manager(_compacted())).get("t", 0)
    again = log.append_as_leader(_batch([(b"k", b"2")], producer=(7, 0, 1)), 0, NOW)
    assert (again.duplicate, again.first_offset) == (True, 1)


async def test_uncommitted_and_recent_records_are_not_compacted() -> None:
    h = Harness()
    manager = await h.manager(_compacted(**{"min.compaction.lag.ms": 1_000}))
    log = manager.create("t", 0, TOPIC_ID)
    await _fill(log, _updates(4, 100, 3), Codec.NONE)
    cleaner = Cleaner(h.world, manager)
    assert not await cleaner.clean_dirtiest()  # too recent
    h.clock.now_ms += 1_001
    before = await _content(log)
    log.state.high_watermark = log.segments[2].base_offset + 1  # the third is not all committed
    assert await cleaner.clean_dirtiest()
    assert await _content(log) == _newest(before, log.cleaned_offset)
    assert log.cleaned_offset < log.high_watermark


async def test_keys_that_exceed_the_memory_limit_wait_for_the_next_pass() -> None:
    h = Harness()
    manager = await h.manager(_compacted())
    log = manager.create("t", 0, TOPIC_ID)
    await _fill(log, _updates(5, 300, 60), Codec.NONE)
    before = await _content(log)
    cleaner = Cleaner(h.world, manager, table_bytes=lambda: 600)
    passes = 0
    while await cleaner.clean_dirtiest():
        passes += 1
        assert passes < 100
    assert passes > 3
    assert await _content(log) == _newest(before, log.segments[-1].base_offset)


async def test_a_pass_waits_while_its_rate_limit_is_exhausted() -> None:
    h = Harness()
    manager = await h.manager(_compacted())
    log = manager.create("t", 0, TOPIC_ID)
    await _fill(log, _updates(1, 60, 5), Codec.NONE)
    limits = [0.0]
    asked = asyncio.Event()

    def limit() -> float:
        asked.set()
        return limits[-1]

    cleaner = Cleaner(h.world, manager, bytes_per_second=limit)
    compaction = asyncio.create_task(cleaner.clean_dirtiest())
    await asked.wait()
    await drain()
    assert not compaction.done()
    limits.append(math.inf)
    cleaner.on_configs_changed()
    assert await compaction
    assert log.cleaned_offset == log.segments[-1].base_offset


async def test_truncating_or_deleting_the_log_cancels_the_pass() -> None:
    h = Harness()
    manager = await h.manager(_compacted())
    log = manager.create("t", 0, TOPIC_ID)
    await _fill(log, _updates(6, 300, 5), Codec.NONE)
    cleaner = Cleaner(h.world, manager)
    cleaning = asyncio.ensure_future(cleaner.clean_dirtiest())
    for _ in range(7):
        await asyncio.sleep(0)
    await log.truncate_to(250)
    assert await cleaning
    content = await _content(log)
    assert content[-1][0] < 250
    assert {k for _, k, _ in content} == {b"key-%d" % n for n in range(5)}
    assert not [n for n in h.disk.list_directory(f"{PATH}/t-0") if n.endswith(("cleaned", "swap"))]
    cleaning = asyncio.ensure_future(cleaner.clean_dirtiest())
    for _ in range(7):
        await asyncio.sleep(0)
    await manager.delete("t", 0)
    await cleaning
    await drain()
    assert manager.get("t", 0) is None
    assert not [d for d in h.disk.list_directory(PATH) if d.startswith("t-0")]
    assert manager.directories[0].offline is None


async def test_a_crash_while_segments_are_replaced_loses_nothing() -> None:
    async def fill(h: Harness) -> tuple[list[Record], list[Record]]:
        manager = await h.manager(_compacted())
        log = manager.create("t", 0, TOPIC_ID)
        await _fill(log, _updates(7, 45, 6), Codec.NONE)
        before = await _content(log)
        newest = _newest(before, log.segments[-1].base_offset)
        await manager.close()
        return before, newest

    async def crash_at(
        full: MemoryDisk, before: list[Record], after: list[Record], step: int, *, power: bool
    ) -> bool:
        h = Harness(disk=copy.deepcopy(full))
        manager = await h.manager(_compacted())
        log = manager.get("t", 0)
        log.high_watermark = log.log_end_offset
        operations = 0
        real = h.disk.rename, h.disk.remove, h.disk.sync_directory

        def counted(number: int) -> Callable[..., None]:
            def call(*arguments: str) -> None:
                nonlocal operations
                operations += 1
                if operations > step:
                    raise _CrashError
                real[number](*arguments)

            return call

        h.disk.rename, h.disk.remove, h.disk.sync_directory = map(counted, range(3))
        with contextlib.suppress(_CrashError):
            await Cleaner(h.world, manager).clean_dirtiest()
        crashed = operations > step
        h.disk.rename, h.disk.remove, h.disk.sync_directory = real
        (h.lose_power if power else h.kill)()
        log = (await h.manager(_compacted(), page_cache_lost=power)).get("t", 0)
        assert log.offline is None, log.offline
        content = await _content(log)
        # Superseded records may remain if the replacement was undone or interrupted.
        assert set(after) <= set(content) <= set(before), step
        assert content == sorted(content)
        leftovers = [
            n for n in h.disk.list_directory(f"{PATH}/t-0") if n.endswith(("cleaned", "swap"))
        ]
        assert not leftovers
        return crashed

    h = Harness()
    before, after = await fill(h)
    for power in (False, True):
        step = 0
        while await crash_at(h.disk, before, after, step, power=power):
            step += 1
        assert step > 20


class _CrashError(Exception):
    pass


def test_retained_records_are_not_changed() -> None:
    records = [(b"a", b"1"), (b"b", None), (None, b"3"), (b"c", b"4" * 200)]
    for codec in Codec:
        batch = _batch(records, codec=codec, timestamps=[NOW, NOW + 5, NOW + 9, NOW + 2])
        header = read_header(batch)
        same = retain_records(batch, 0, header, lambda *_: True)
        assert bytes(same) == bytes(batch)
        some = retain_records(batch, 0, header, lambda offset, *_: offset in {1, 3})
        columns = decode_batch(some)
        assert (columns.offsets, columns.keys) == ([1, 3], [b"b", b"c"])
        assert columns.values == [None, b"4" * 200]
        assert columns.timestamps == [NOW + 5, NOW + 2]
        kept = columns.header
        assert (kept.max_timestamp, kept.last_offset_delta, kept.codec) == (NOW + 5, 3, codec)
        assert retain_records(batch, 0, header, lambda *_: False) is None
        none = retain_records(batch, 0, header, lambda *_: False, keep_empty=True)
        assert bytes(none) == bytes(empty_batch(header))
        assert (len(decode_batch(none)), read_header(none).next_offset) == (0, 4)
        horizon = retain_records(batch, 0, header, lambda *_: True, delete_horizon_ms=NOW + 10**9)
        columns = decode_batch(horizon)
        assert columns.header.base_timestamp == NOW + 10**9
        assert columns.timestamps == [NOW, NOW + 5, NOW + 9, NOW + 2]
        assert columns.values == [value for _, value in records]


def test_which_logs_are_due() -> None:
    spans = [
        SegmentSpan(0, 10, 100, NOW - 50, NOW - 90),
        SegmentSpan(10, 20, 300, NOW - 20, NOW),
        SegmentSpan(20, 30, 100, NOW, NOW - 40),
    ]
    none = {"now_ms": NOW, "min_lag_ms": 0}
    assert cleanable(spans, 0, safe_offset=29, **none) == spans[:2]
    assert cleanable(spans, 0, safe_offset=30, **none) == spans
    assert cleanable(spans, 0, safe_offset=30, now_ms=NOW, min_lag_ms=30) == spans[:1]
    # Clean segments are cleaned again, however recent they are.
    assert cleanable(spans, 20, safe_offset=30, now_ms=NOW, min_lag_ms=30) == spans[:2]
    assert dirty_ratio(spans, 0) == 1.0
    assert dirty_ratio(spans, 20) == 0.2
    assert dirty_ratio([], 0) == 0.0
    due = {"min_ratio": 0.5, "now_ms": NOW, "max_lag_ms": 2**63 - 1}
    assert is_due(spans, 10, **due)
    assert not is_due(spans, 20, **due)
    assert is_due(spans, 20, **{**due, "max_lag_ms": 39})
    assert not is_due(spans, 20, **{**due, "max_lag_ms": 40})
    assert not is_due(spans, 30, **{**due, "max_lag_ms": 0})


def test_which_segments_are_merged() -> None:
    def groups(*sizes: int, max_offsets: int = 100) -> list[list[int]]:
        spans = [SegmentSpan(10 * n, 10 * n + 10, size, NOW, NOW) for n, size in enumerate(sizes)]
        found = group(spans, max_bytes=400, max_offsets=max_offsets)
        return [[span.size for span in each] for each in found]

    assert groups(100, 200, 100, 50, 50) == [[100, 200, 100], [50, 50]]
    assert groups(10, 10, 10, max_offsets=20) == [[10, 10], [10]]
    assert groups(5, 5, 300, 20, 4, 4) == [[5, 5], [300], [20], [4, 4]]
    assert groups(*[1] * 250, max_offsets=10_000) == [[1] * 100, [1] * 100, [1] * 50]
    assert groups(0, 0, 500) == [[0, 0], [500]]


@pytest.mark.parametrize("codec", [Codec.NONE, Codec.GZIP])
async def test_unreadable_records_are_kept_as_they_are(codec: Codec) -> None:
    """Old releases stored records without validating them."""
    h = Harness()
    manager = await h.manager(_compacted())
    log = manager.create("t", 0, TOPIC_ID)
    await _fill(log, _updates(5, 60, 4), codec)
    garbage = _batch([(b"key-1", b"unreadable")], codec=codec)
    garbage[HEADER_SIZE:] = b"\xff" * (len(garbage) - HEADER_SIZE)
    garbage[17:21] = compute_crc(garbage, 0, len(garbage)).to_bytes(4, "big")
    set_base_offset(garbage, 0, log.log_end_offset)
    log.append_as_follower(garbage)
    await _fill(log, _updates(6, 60, 4), codec)
    assert await Cleaner(h.world, manager).clean_dirtiest()
    assert log.offline is None
    assert log.cleaned_offset > 61
    data = await read_all(log)
    pieces = {b.base_offset: data[at : at + b.size] for at, b in iter_batches(data)}
    assert pieces[60][HEADER_SIZE:] == garbage[HEADER_SIZE:]
    assert sum(offset < 60 for offset in pieces) < 10, "the others were compacted"


async def test_a_corrupt_batch_does_not_get_a_new_valid_checksum() -> None:
    h = Harness()
    manager = await h.manager(_compacted())
    log = manager.create("t", 0, TOPIC_ID)
    await _fill(log, _updates(7, 60, 4), Codec.NONE)
    name = f"{PATH}/t-0/{0:020d}.log"
    h.disk.files[name].data[HEADER_SIZE + 15] ^= 0x40
    before = bytes(h.disk.files[name].data)
    await Cleaner(h.world, manager).clean_dirtiest()
    assert log.offline is None
    assert "checksum of the batch at offset 0 is wrong" in log.finding
    assert name in log.finding
    assert bytes(h.disk.files[name].data) == before


@pytest.mark.parametrize("batch", [0, 1, -1])
@pytest.mark.parametrize("bit", [0, 3, 20, 40, 63])
async def test_a_damaged_base_offset_stops_compaction(batch: int, bit: int) -> None:
    h = Harness()
    manager = await h.manager(_compacted())
    log = manager.create("t", 0, TOPIC_ID)
    await _fill(log, _updates(1, 45, 5), Codec.NONE)
    data, size = h.disk.files[log.segments[1].path()].data, log.size_bytes
    position, _ = list(iter_batches(bytes(data)))[batch]
    data[position + 7 - bit // 8] ^= 1 << bit % 8
    await Cleaner(h.world, manager).clean(log)
    assert log.damage is not None
    assert log.size_bytes == size


async def test_compaction_checks_a_batch_that_damage_has_turned_into_a_marker() -> None:
    h = Harness()
    manager = await h.manager(_compacted())
    log = manager.create("t", 0, TOPIC_ID)
    await _fill(log, _updates(7, 60, 4), Codec.NONE)
    await Cleaner(h.world, manager).clean(log)
    h.disk.files[log.segments[0].path()].data[22] ^= 0x20  # the control bit, in the clean part
    await _fill(log, _updates(8, 60, 4), Codec.NONE)
    await Cleaner(h.world, manager).clean(log)
    assert log.damage is not None


async def test_the_logged_sizes_leave_out_what_is_appended_during_the_pass(caplog) -> None:
    harness = Harness()
    manager = await harness.manager()
    log = manager.create("t", 0, TOPIC_ID, _compacted())
    await _fill(log, [(b"key", b"%d" % number) for number in range(60)], Codec.NONE)
    closed = sum(segment.size for segment in log.segments[:-1])
    active = log.segments[-1].base_offset
    with caplog.at_level("INFO", "pegel.broker"):
        cleaning = asyncio.ensure_future(Cleaner(harness.world, manager).clean(log))
        await asyncio.sleep(0)
        log.append_as_leader(_batch([(b"late", bytes(300))]), 0, NOW)
        await cleaning
    left = sum(segment.size for segment in log.segments if segment.base_offset < active)
    assert left < closed
    assert f"{closed} bytes have become {left}" in caplog.text
