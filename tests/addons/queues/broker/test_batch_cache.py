"""What many members get out of one read of the log."""

from __future__ import annotations

import random
import tracemalloc

import pytest

from pegel.protocol.record_batch.batch import set_base_offset
from pegel.protocol.record_batch.compression import Codec
from pegel.protocol.record_batch.control import EndMarker, encode_marker
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.encode import encode_batch
from pegel_addons.queues.broker.leader.batch_cache import BatchCache, cache_of


def at(offset: int, batch: bytearray) -> memoryview:
    set_base_offset(batch, 0, offset)
    return memoryview(batch)


def of(producer: int, count: int = 1) -> bytearray:
    return encode_batch(
        [b"x"] * count,
        timestamps=0,
        producer_id=producer,
        producer_epoch=0,
        base_sequence=0,
        transactional=True,
    )


def spans(stock: BatchCache) -> list[tuple[int, int]]:
    return [(batch.first, batch.last) for batch in stock.batches]


def test_markers_and_aborted_transactions_are_left_out() -> None:
    aborted = encode_marker(EndMarker(1, 0, committed=False, coordinator_epoch=0), 0)
    pieces = [at(0, of(1, 2)), at(2, of(2)), at(3, aborted), at(4, of(1))]
    assert spans(cache_of(0, 5, pieces, [])) == [(0, 1), (2, 2), (4, 4)]
    assert spans(cache_of(0, 5, pieces, [(1, 0)])) == [(2, 2), (4, 4)]


def test_no_more_is_taken_than_is_asked_for() -> None:
    plain = [at(10 * n, encode_batch([b"x"] * 10, timestamps=0)) for n in range(4)]
    stock = cache_of(5, 45, plain, [])
    batches, up_to = stock.take(5, 6, 1 << 20)
    assert ([batch.first for batch in batches], up_to) == ([0, 10], 20)
    batches, up_to = stock.take(31, 100, 1 << 20)
    assert ([batch.first for batch in batches], up_to) == ([30], 45)
    assert len(stock.take(0, 100, 1)[0]) == 1


def test_only_one_batch_is_kept_without_compression() -> None:
    """A few kilobytes in the log may be megabytes, for each group and partition."""
    size = 1 << 20
    data = encode_batch([b"x" * (size // 100)] * 100, timestamps=0, codec=Codec.LZ4)
    stock = cache_of(0, 1_000, [at(100 * n, bytearray(data)) for n in range(10)], [])
    tracemalloc.start()
    for batch in stock.batches:
        assert len(stock.part(batch, batch.first, batch.first)) < size // 50
    held, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert held < 2 * size


@pytest.mark.parametrize("codec", [Codec.NONE, Codec.LZ4])
def test_a_member_gets_its_part_of_a_large_batch(codec: Codec) -> None:
    values = [random.Random(number).randbytes(40) for number in range(100)]
    stock = cache_of(7, 107, [at(7, encode_batch(values, timestamps=0, codec=codec))], [])
    (batch,) = stock.batches
    for first, last in ((7, 7), (50, 59), (20, 21), (106, 106)):
        part = stock.part(batch, first, last)
        columns = decode_batch(part)
        assert columns.offsets == list(range(first, last + 1))
        assert columns.values == values[first - 7 : last - 6]
        assert len(part) < len(batch.data)
    assert stock.part(batch, 7, 90) is batch.data
