"""Batches that a producer wrote with few records each reach a quick reader as larger ones."""

from __future__ import annotations

import random

import pytest

from dev.support.fake_broker import FakeCluster
from dev.support.tiers import quick_first
from pegel import AsyncClient
from pegel.consumer.fetching.completed_fetch import CompletedFetch
from pegel.consumer.reading.batch_sizing import BatchSizer
from pegel.protocol.record_batch import Codec, CorruptBatchError, encode_batch, read_header
from pegel.protocol.record_batch.batch import HEADER_SIZE, set_log_append_time, write_header
from pegel.protocol.record_batch.control import EndMarker, encode_marker
from tests.client.consumer.fetch_state import T0, state_at


def random_log(rng):
    """Batches of every form; some offsets are missing, and the leader changes."""
    batches, offset, epoch = [], rng.choice([0, 1 << 40]), 0
    for _ in range(rng.randrange(1, 40)):
        count = rng.choice([1, 1, 1, 2, 5, 70])

        def column(make, usual, count=count):
            return [make() if rng.random() < usual else None for _ in range(count)]

        batch = encode_batch(
            column(lambda: rng.randbytes(rng.choice([0, 3, 64, 9000])), 0.97),
            keys=column(lambda: rng.randbytes(rng.randrange(4)), rng.choice([0, 0.5, 1])),
            headers=[each or () for each in column(lambda: [("h", b"x")], rng.choice([0, 0, 0.3]))],
            timestamps=[10**12 + rng.choice([0, 0, -5, 70, 10**7]) for _ in range(count)],
            codec=rng.choice([Codec.NONE] * 8 + [Codec.LZ4]),
            base_offset=offset,
            leader_epoch=epoch,
        )
        if rng.random() < 0.05:
            set_log_append_time(batch, 0, 7)
        batches.append(batch)
        offset += count + rng.choice([0, 0, 0, 4])
        epoch += rng.random() < 0.1
    return batches


def read_all(data, start, most, wanted):
    """Each record with the epoch that would be committed, the final position, and the error."""
    state = state_at(start)
    records, sizes, error = [], [], None
    try:
        fetched = CompletedFetch(state, memoryview(data), None)
        while (columns := fetched.next_columns(most, wanted)) is not None:
            assert 0 < len(columns) <= most
            assert len(columns.headers) == len(columns.keys) == len(columns.values) == len(columns)
            records += [(record, state.position_epoch) for record in columns.records()]
            sizes.append(len(columns))
    except CorruptBatchError as caught:
        error = caught.message
    return (records, state.position, error), sizes


@pytest.mark.parametrize("seed", quick_first(range(40), quick=1, ci=5))
def test_joined_batches_have_the_same_records_and_errors_as_single_ones(seed):
    rng = random.Random(seed)
    for _ in range(50):
        batches = random_log(rng)
        if rng.random() < 0.5:
            batch = rng.choice(batches)
            header = read_header(batch)
            batch[rng.randrange(HEADER_SIZE, min(len(batch), HEADER_SIZE + 20))] = rng.randrange(
                256
            )
            if rng.random() < 0.8:  # as a faulty producer would write it
                write_header(batch, 0, header)
        data = b"".join(batches)
        data = data[: len(data) - rng.choice([0, 0, 1, 30])]
        start = read_header(batches[0]).base_offset + rng.randrange(3)
        assert read_all(data, start, 10**6, 10**6)[0] == read_all(data, start, 10**6, 0)[0]


@pytest.mark.parametrize("codec", [Codec.NONE, Codec.GZIP])
def test_batches_are_filled_and_split_to_the_size_that_is_wanted(codec):
    data = b"".join(
        encode_batch([b"x"] * 3, timestamps=0, base_offset=3 * n, codec=codec) for n in range(20)
    )
    (records, position, _), sizes = read_all(data, 0, 25, 25)
    assert sizes == [25, 25, 10]
    assert [record.offset for record, _ in records] == list(range(position)) == list(range(60))


def test_batches_that_decompress_to_much_are_not_joined_without_end():
    values = [bytes(600_000)]
    data = b"".join(
        encode_batch(values, timestamps=0, base_offset=n, codec=Codec.ZSTD) for n in range(30)
    )
    assert max(read_all(data, 0, 1000, 1000)[1]) == 3


def test_a_reader_gets_as_many_as_it_handles_in_a_second():
    def sizes(seconds_each):
        found, now, reader = [], 0.0, BatchSizer()
        for each in seconds_each:
            found.append(max(1, min(reader.wanted, 1000)))
            reader.on_taken(found[-1], now)
            now += each * found[-1]
            reader.on_back(now)
            reader.on_back(now + 60)  # waiting for records is not its work
        return found

    assert sizes([0] * 7) == [1, 4, 16, 64, 256, 1000, 1000]
    assert sizes([1 / 32] * 6) == [1, 4, 16, 32, 32, 32]
    assert sizes([2] * 3) == [1, 1, 1]
    assert sizes([0, 0, 0, 2, 0, 0]) == [1, 4, 16, 64, 1, 4]


def test_the_epoch_that_is_committed_belongs_to_the_position():
    marker = encode_marker(EndMarker(1, 0, True, 0), 0)
    write_header(marker, 0, read_header(marker)._replace(base_offset=1, partition_leader_epoch=1))
    state = state_at(0)
    fetched = CompletedFetch(
        state, encode_batch([b""], timestamps=0, leader_epoch=0) + marker, None
    )
    assert fetched.next_columns(10, 10).offsets == [0]
    assert (state.position, state.position_epoch) == (1, 0)
    assert fetched.next_columns(10, 10) is None
    assert (state.position, state.position_epoch) == (2, 1)


@pytest.mark.parametrize("seed", range(3))
async def test_a_reader_that_is_interrupted_again_and_again_gets_every_record(seed):
    rng = random.Random(seed)
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        [log] = cluster.add_topic("t").partitions
        for _ in range(2000):
            log.append(encode_batch([b""] * 10, timestamps=0))
        offsets = []
        async with client.consumer("t", group="g", offset_reset="earliest") as consumer:
            while len(offsets) < 20_000:
                left = rng.choice([1, 5, 300, 3000])
                async for record in consumer:
                    assert record.offset == len(offsets)
                    if not left:
                        break
                    offsets.append(record.offset)
                    left -= 1
                    if len(offsets) == 20_000:
                        consumer.stop()
                    elif rng.random() < 0.001:
                        consumer.pause(T0)
                        consumer.resume(T0)
        assert (await client.admin.group_offsets("g"))[T0].offset == 20_000
