"""Finding batches by their headers alone: which ones, where, and how much is read for that."""

from __future__ import annotations

import random

import pytest

from dev.support.logs import batch
from dev.support.tiers import quick_first
from pegel_broker.log.segments.reading import MisreadError, Wanted, find_batches


def _segment(choose: random.Random) -> tuple[bytes, list[tuple[int, int, int, int]]]:
    """A file with batches of many sizes, with gaps between offsets.

    Of each batch: its first offset, the one after it, its position and where it ends.
    """
    data, offset, places = b"", choose.randrange(100), []
    for _ in range(choose.randint(1, 30)):
        count = choose.randint(1, 5)
        added = batch(count, size=choose.choice([1, 50, 1_000, 20_000]), base_offset=offset)
        places.append((offset, offset + count, len(data), len(data) + len(added)))
        data += added
        offset += count + choose.choice([0, 0, 3])
    return data, places


@pytest.mark.parametrize("seed", quick_first(range(300), quick=6))
def test_all_batches_within_the_limit_are_found(seed: int) -> None:
    choose = random.Random(seed)
    data, places = _segment(choose)
    end_offset = places[-1][1]
    offset = choose.randrange(places[0][0], end_offset)
    begin = choose.choice([at for first, _, at, _ in places if first <= offset])
    limit = choose.choice([end_offset, choose.randint(offset, end_offset)])
    max_bytes, min_one = choose.choice([0, 1_000, 30_000, 10_000_000]), choose.random() < 0.7
    window = choose.choice([61, 500, 16_384, 1 << 20])
    reads: list[int] = []
    entries = [(p[1] - 1, p[2]) for p in places if choose.random() < 0.5]
    wrong = [(choose.randrange(end_offset), choose.randint(-9, len(data) + 9)) for _ in range(3)]

    def indexed(position: int, offset: int) -> list[tuple[int, int]]:
        return wrong + [
            (last, at) for last, at in entries[::-1] if at <= position and last < offset
        ]

    def read(position: int, size: int) -> bytes:
        reads.append(size)
        return data[position : position + size]

    wanted = Wanted(offset, limit, max_bytes, min_one, len(data), end_offset, slack=5_000)
    result, end = find_batches(read, begin, wanted, window, indexed)
    records, size = result.records, result.size
    first_offset, next_offset = result.first_offset, result.next_offset
    assert max(reads) <= window + 5_000
    candidates = [p for p in places if p[1] > offset]
    start = candidates[0][2]
    fits = [
        p
        for n, p in enumerate(candidates)
        if p[1] <= limit and (p[3] - start <= max_bytes or (min_one and n == 0))
    ]
    if fits:
        assert (end - size, end) == (start, fits[-1][3])
        assert first_offset == fits[0][0]
        assert next_offset == fits[-1][1]
        assert not records or b"".join(records) == data[start:end]
    else:
        gap_end = max(offset, min(candidates[0][0], limit))
        assert (records, size, first_offset, next_offset) == ([], 0, gap_end, gap_end)


def test_corrupt_headers_are_detected() -> None:
    data = bytearray(b"".join(batch(size=9_000, base_offset=n) for n in range(5)))
    size = len(data) // 5
    data[2 * size + 8 : 2 * size + 12] = b"\0\0\0\0"  # the third one's length
    wanted = Wanted(0, 5, 1 << 20, min_one=True, end=len(data), end_offset=5, slack=0)
    with pytest.raises(MisreadError) as raised:
        find_batches(lambda at, size: data[at : at + size], 0, wanted, 1_000, lambda *_: [])
    assert raised.value.position == 2 * size
