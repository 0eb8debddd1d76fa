"""A read returns the same wherever the batches are: in memory, being written, or in files."""

from __future__ import annotations

import asyncio
from random import Random

import pytest

from dev.support.logs import NOW, TOPIC_ID, Harness, config, drain, read, settle
from dev.support.tiers import quick_first
from pegel.protocol.record_batch.batch import iter_batches, read_header
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.encode import encode_batch
from pegel_broker.log import PartitionLog, ReadResult
from pegel_broker.log.compaction.cleaner import Cleaner
from pegel_broker.log.directory import log_directory

COMPACTED = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0}


def _batch(offset: int, *keys: bytes, timestamp: int = NOW) -> bytes:
    values = [b"value"] * len(keys)
    return bytes(
        encode_batch(values, keys=keys, timestamps=timestamp, base_offset=offset, leader_epoch=0)
    )


async def _follower(harness: Harness, **settings: int) -> PartitionLog:
    harness.disk.at_once = False
    manager = await harness.manager(config(COMPACTED, **settings))
    log = manager.create("t", 0, TOPIC_ID)
    await drain()
    return log


@pytest.mark.parametrize("segment", ["empty", "not created", "written in part"])
async def test_a_read_in_a_gap_finds_the_next_batch_before_it_is_written(segment: str) -> None:
    harness = Harness()
    log = await _follower(harness)
    log.append_as_follower(_batch(0, b"a"))
    if segment != "written in part":
        log.roll(NOW)
    await drain()
    if segment == "empty":
        harness.disk.open(log.segments[-1].path(), create=True).close()
    log._tail.clear()
    harness.queues.named("log-write").hold()
    log.append_as_follower(_batch(5, b"b"))
    assert (await read(log, 1)).records == [_batch(5, b"b")]
    assert log.offline is None


async def test_a_write_during_a_read_does_not_make_it_skip_batches() -> None:
    harness = Harness()
    log = await _follower(harness)
    log.append_as_follower(_batch(0, b"a"))
    await drain()
    log._tail.clear()
    writes, reads = harness.queues.named("log-write"), harness.queues.named("log-read")
    writes.hold()
    reads.hold()
    log.append_as_follower(_batch(5, b"b"))
    log.roll(NOW)
    log.append_as_follower(_batch(6, b"c"))
    reading = asyncio.ensure_future(read(log, 1))
    await drain()
    writes.release()
    await settle(log)
    reads.release()
    assert (await reading).first_offset == 5


class History:
    """A follower of a compacted topic, whose disk stalls at random. ``batches`` is its content."""

    def __init__(self, random: Random, harness: Harness, log: PartitionLog) -> None:
        self.random, self.harness, self.log = random, harness, log
        self.batches: list[bytes] = []
        self.writes = harness.queues.named("log-write")
        self.reads = harness.queues.named("log-read")

    async def step(self, cleaner: Cleaner) -> None:
        random, log = self.random, self.log
        self.harness.disk.cached = random.random() < 0.5
        match random.choices(range(6), [12, 3, 3, 2, 1, 1])[0]:
            case 0:
                offset = log.log_end_offset + random.choice((0, 0, 1, 7))
                keys = [b"%d" % random.randrange(4) for _ in range(random.randint(1, 3))]
                self.batches.append(_batch(offset, *keys, timestamp=NOW + random.randrange(50)))
                log.append_as_follower(self.batches[-1])
            case 1:
                log.roll(NOW)
            case 2:
                self.writes.hold()
            case 3:
                await self.write_all()
            case 4:
                await self.write_all()
                await log.truncate_to(random.randint(log.high_watermark, log.log_end_offset))
                self.batches = self.in_files()
            case _:
                await self.write_all()
                log.high_watermark = log.log_end_offset
                await cleaner.clean(log)
                await drain()
                self.batches = self.in_files()

    async def write_all(self) -> None:
        self.writes.release()
        await drain(40)

    def in_files(self) -> list[bytes]:
        files = self.harness.disk.files
        data = b"".join(bytes(files[s.path()].data) for s in self.log.segments if s.size)
        return [data[at : at + header.size] for at, header in iter_batches(data)]

    async def check_read(self) -> None:
        random, log = self.random, self.log
        offset, limit = sorted(random.randint(0, log.log_end_offset) for _ in range(2))
        limit = random.choice((limit, log.log_end_offset))
        max_bytes, min_one = random.choice((0, 100, 300, 1 << 20)), random.random() < 0.7
        memory_bytes = random.choice((None, 0, 200))
        self.reads.hold()
        result = log.read(
            offset, max_bytes, limit_offset=limit, min_one=min_one, memory_bytes=memory_bytes
        )
        if random.random() < 0.2:
            await self.write_all()
        self.reads.release()
        result = result if isinstance(result, ReadResult) else await result

        later = [b for b in self.batches if read_header(b).next_offset > offset]
        expected = [b for b in later if read_header(b).next_offset <= limit]
        if not expected or (len(expected[0]) > max_bytes and not min_one):
            gap_end = read_header(later[0]).base_offset if later else limit
            assert (result.size, result.next_offset) == (0, max(offset, min(gap_end, limit)))
            return
        data = b"".join(result.records)
        if result.stored is not None:
            self.harness.disk.cached, data = True, bytearray(result.size)
            assert result.stored.fill_nowait(0, memoryview(data))
            result.stored.check(0, data, len(data))
        assert len(expected[0]) <= len(data) == result.size <= max(max_bytes, len(expected[0]))
        assert b"".join(expected).startswith(data)
        headers = [header for _, header in iter_batches(data)]
        assert result.first_offset == headers[0].base_offset
        assert result.next_offset == headers[-1].next_offset

    async def check_lookups(self) -> None:
        columns = map(decode_batch, self.batches)
        records = [pair for c in columns for pair in zip(c.offsets, c.timestamps, strict=True)]
        time, newest = NOW + self.random.randrange(55), max((t for _, t in records), default=NOW)
        for wanted, lookup in (
            (time, self.log.offset_for_timestamp(time)),
            (newest, self.log.max_timestamp()),
        ):
            found = await lookup
            assert (found and found[:2]) == next((r for r in records if r[1] >= wanted), None)


@pytest.mark.parametrize("seed", quick_first(range(100), quick=3, ci=14))
async def test_reads_and_lookups_match_the_content(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    random = Random(seed)
    monkeypatch.setattr(log_directory, "TAIL_CACHE_BYTES", random.choice((0, 1_000, 1 << 20)))

    harness = Harness(seed=seed)
    harness.disk.at_once = False
    settings = config(
        COMPACTED,
        segment_bytes=random.choice((300, 2_000)),
        index_interval_bytes=random.choice((0, 200, 4_096)),
    )
    manager = await harness.manager(settings)
    history = History(random, harness, manager.create("t", 0, TOPIC_ID))
    cleaner = Cleaner(harness.world, manager, lambda *_: True)
    for _ in range(80):
        await history.step(cleaner)
        for _ in range(3):
            await history.check_read()
        await history.check_lookups()
        assert history.log.offline is None
    history.writes.release()
    await manager.close()
