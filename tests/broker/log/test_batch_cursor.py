"""The shared walk over batches, and the reads and checks that build on it."""

from __future__ import annotations

from random import Random

import pytest

from dev.support.logs import PATH, TOPIC_ID, Harness, batch, config, drain, read, settle
from dev.support.tiers import quick_first
from pegel.protocol.record_batch.batch import HEADER_SIZE, iter_batches
from pegel_broker.log import ReadResult
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.leader_epochs import LeaderEpochs
from pegel_broker.log.read import file_reader
from pegel_broker.log.segments.batch_check import BatchCheck
from pegel_broker.log.segments.batch_cursor import BatchCursor

SEEDS = quick_first(range(200), quick=10, ci=20)


def _batches(r: Random, *, gaps: bool) -> list[bytearray]:
    found, offset = [], 0
    for _ in range(r.randint(2, 60)):
        count, size = r.randint(1, 3), r.choice((1, 1, 1, 200, 5_000))
        found.append(batch(count, size=size, base_offset=offset, leader_epoch=0))
        offset += count + (gaps and r.choice((0, 0, 4)))
    return found


@pytest.mark.parametrize("seed", SEEDS)
def test_the_cursor_finds_each_whole_batch(seed: int) -> None:
    r = Random(seed)
    data = b"".join(_batches(r, gaps=True))
    data = r.choice((bytes, bytearray, memoryview))(data[: r.randint(0, len(data))])
    cursor, found = BatchCursor(data, 1_000), []
    while cursor.advance() and cursor.is_whole:
        cursor.check()
        header = cursor.header()
        for name in "size", "base_offset", "next_offset", "newest_ms", "record_count":
            assert getattr(cursor, name) == getattr(header, name)
        found.append((cursor.position - 1_000, header))
    assert found == list(iter_batches(data))


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("is_damaged", [False, True])
def test_a_check_does_not_depend_on_where_its_pieces_end(seed: int, is_damaged: bool) -> None:
    r = Random(seed)
    batches = _batches(r, gaps=False)
    intact = r.randrange(len(batches)) if is_damaged else len(batches)
    if is_damaged:
        batches[intact][r.randrange(r.choice((HEADER_SIZE, len(batches[intact]))))] ^= 1
    data, epochs = b"".join(batches), LeaderEpochs([(0, 0)])
    check = BatchCheck("", range(len(data)), range(999), epochs, gaps=False, log_start_offset=0)
    try:
        while (reached := check.position) < len(data):
            piece = data[reached : reached + r.choice((1, 30, 61, 69, 500, 20_000))]
            assert check.feed(piece, r.choice((1, 2, 99))) == check.position - reached > 0
    except CorruptLogError as error:
        reached = error.position
    assert (check.batches, reached) == (intact, sum(map(len, batches[:intact])))


@pytest.mark.parametrize("seed", SEEDS)
async def test_batches_that_were_appended_together_are_stored_and_read_as_single_ones(seed) -> None:
    r = Random(seed)
    batches, settings = _batches(r, gaps=True), config(segment_bytes=r.choice((900, 1 << 20)))
    harnesses = Harness(), Harness()
    managers = [await harness.manager(settings) for harness in harnesses]
    single, together = (manager.create("t", 0, TOPIC_ID) for manager in managers)
    for one in batches:
        single.append_as_follower(one)
    rest = b"".join(batches)
    while rest:
        rest = rest[together.append_as_follower(rest, r.randint(1, 30)).size :]
    headers = [header for _, header in iter_batches(b"".join(batches))]
    for _ in range(50):
        offset, limit = sorted(r.sample(range(single.log_end_offset + 1), 2))
        max_bytes, min_one = r.choice((0, 300, 6_000, 1 << 20)), r.random() < 0.5
        expected = b""
        for one, header in zip(batches, headers, strict=True):
            if offset < header.next_offset <= limit:
                if len(expected + one) > max_bytes and (expected or not min_one):
                    break
                expected += one
        a, b = [
            await read(log, offset, max_bytes, limit_offset=limit, min_one=min_one)
            for log in (single, together)
        ]
        assert b"".join(a.records) == b"".join(b.records) == expected
        assert (a.size, a.first_offset, a.next_offset) == (b.size, b.first_offset, b.next_offset)
    for manager in managers:
        await manager.close()
    files = [
        {
            name: h.disk.read_file(f"{PATH}/t-0/{name}")
            for name in h.disk.list_directory(f"{PATH}/t-0")
        }
        for h in harnesses
    ]
    assert files[0] == files[1]


@pytest.mark.parametrize("index", ["intact", "missing", "shifted", "random"])
async def test_a_replay_finds_the_ends_of_its_responses_through_the_index(
    index, monkeypatch
) -> None:
    """With a wrong index, the replay reads more headers, and returns the same batches."""
    batches = [batch(size=900, base_offset=offset) for offset in range(2_001)]
    size, harness = len(batches[0]), Harness()
    manager = await harness.manager(config(segment_bytes=2_000 * size))
    log = manager.create("t", 0, TOPIC_ID)
    log.append_as_follower(b"".join(batches))
    await settle(log)
    await drain()
    log._tail.clear()
    path = log.segments[0].path(".index")
    entries = harness.disk.read_file(path)
    harness.disk.remove(path)
    changed = {"intact": entries, "shifted": entries[4:], "random": Random(0).randbytes(999)}
    if index in changed:
        harness.disk.write_file(path, changed[index])
    searched, nowait = [], file_reader._nowait

    def counting(*arguments):
        return lambda at, size: searched.append(size) or nowait(*arguments)(at, size)

    monkeypatch.setattr(file_reader, "_nowait", counting)
    for offset in range(0, 2_000, 500):
        found = log.read(offset, 500 * size + 70, limit_offset=1_900, memory_bytes=0)
        found = found if isinstance(found, ReadResult) else await found
        sent = memoryview(bytearray(found.size))
        assert found.stored.fill_nowait(0, sent)
        assert found.stored.check(0, sent, 999) == found.next_offset - offset
        found.stored.close()
        assert found.next_offset == min(offset + 500, 1_900)
        assert bytes(sent) == b"".join(batches[offset : found.next_offset])
    assert (0 < sum(searched) < 200 * size) == (index == "intact")
    await manager.close()
