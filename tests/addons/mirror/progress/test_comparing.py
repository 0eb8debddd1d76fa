"""A copy counts as equal only if retention or compaction explains every difference."""

import pytest

from pegel.batches import Batch
from pegel.protocol.record_batch import encode_batch, read_header
from pegel.types import TopicPartition
from pegel_addons.mirror.progress.comparing import Comparison, Log, compare_keys, compare_records


class FakeFetcher:
    """Serves one partition, with a batch for each record."""

    def __init__(self, records: tuple[dict, ...], start: int) -> None:
        self._records = dict(enumerate(records, start))

    async def read(self, _tp, start, end):
        for offset in range(start, end):
            data = encode_batch(**self._records[offset], base_offset=offset)
            yield Batch(read_header(data), memoryview(data))

    async def ends(self, partitions):
        return dict.fromkeys(partitions, max(self._records) + 1)


def record(key: bytes, value: bytes | None = b"1", timestamp: int = 1, headers=()) -> dict:
    return {"values": [value], "keys": [key], "timestamps": timestamp, "headers": [headers]}


def log(*records: dict, start: int = 0) -> Log:
    end = start + len(records)
    return Log(FakeFetcher(records, start), TopicPartition("t", 0), start, end, lambda _: None)


A, B, C = record(b"a"), record(b"b"), record(b"c")
both_comparisons = pytest.mark.parametrize("compare", [compare_records, compare_keys])


@both_comparisons
@pytest.mark.parametrize(
    "changed",
    [
        pytest.param(record(b"x"), id="key"),
        pytest.param(record(b"b", b"2"), id="value"),
        pytest.param(record(b"b", None), id="tombstone"),
        pytest.param(record(b"b1", b""), id="end of the key"),
        pytest.param(record(b"b", timestamp=2), id="timestamp"),
        pytest.param(record(b"b", headers=[("h", b"")]), id="header"),
    ],
)
async def test_every_field_counts(compare, changed):
    assert await compare(log(A, B, C), log(A, B, C)) == Comparison(3)
    assert (await compare(log(A, B, C), log(A, changed, C))).difference


@both_comparisons
async def test_only_retention_excuses_a_missing_beginning(compare):
    whole, shortened, incomplete = log(A, B, C), log(B, C, start=1), log(B, C)
    assert await compare(whole, shortened) == Comparison(2)
    assert await compare(shortened, whole) == Comparison(2)
    assert (await compare(whole, incomplete)).difference
    assert (await compare(incomplete, whole)).difference


async def test_retention_excuses_neither_a_gap_nor_another_order():
    assert (await compare_records(log(A, B, C), log(A, C, start=1))).difference
    assert (await compare_records(log(A, B, C), log(C, B, start=1))).difference


async def test_compaction_may_remove_earlier_values_and_deleted_keys():
    earlier = record(b"a", b"0")
    source = log(earlier, A, B, record(b"b", None))
    assert not (await compare_keys(source, log(A))).difference
    assert (await compare_keys(source, log(earlier))).difference
    assert (await compare_keys(source, log(A, B))).difference


async def test_a_later_write_excuses_only_its_own_key():
    source = log(A, B, record(b"a", b"not copied yet"))._replace(end=2)
    assert await compare_keys(source, log(B)) == Comparison(1)
    assert (await compare_keys(source, log(A))).difference


@both_comparisons
async def test_what_both_sides_still_have_is_compared(compare):
    assert await compare(log(A, B, start=1), log(B, start=2)) == Comparison(1)
    assert (await compare(log(A, B, start=1), log(record(b"b", b"2"), start=2))).difference
