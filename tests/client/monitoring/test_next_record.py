"""The time of a group's next record is that record's own, wherever it is in its batch."""

import random

import pytest
from kafka.record.legacy_records import LegacyRecordBatchBuilder

from pegel.monitoring.next_record import Batches, NextRecord, find_next_record
from pegel.protocol.record_batch import encode_batch
from pegel.protocol.record_batch.batch import set_log_append_time
from pegel.protocol.record_batch.compression import Codec


async def next_record(data, offset):
    async def read(_offset, _max_bytes):
        return Batches(bytes(data))

    return await find_next_record(read, range(offset, 100))


@pytest.mark.parametrize("codec", [Codec.NONE, Codec.GZIP])
async def test_each_record_of_a_batch_has_its_own_time(codec):
    times = random.Random(0).sample(range(1, 10**6), 20)
    data = encode_batch([b"x"] * 20, timestamps=times, codec=codec)
    for offset, time in enumerate(times):
        assert await next_record(data, offset) == NextRecord(offset, time / 1000, is_final=True)


async def test_the_time_of_the_append_replaces_those_of_the_records():
    data = bytearray(encode_batch([b"a", b"b"], timestamps=[5_000, 9_000]))
    set_log_append_time(data, 0, 70_000)
    assert (await next_record(data, 1)).written_at == 70.0


async def test_a_compressed_message_before_kafka_0_11_is_searched_too():
    builder = LegacyRecordBatchBuilder(1, 1, 1 << 30)
    for offset, time in enumerate([5_000, 9_000, 7_000]):
        builder.append(offset, time, None, b"x" * 100)
    data = builder.build()
    data[:8] = (2).to_bytes(8)  # a broker gives the wrapper the offset of its last record
    assert await next_record(data, 1) == NextRecord(1, 9.0, is_final=True)
