"""Batch headers from clients that contradict their records: rejected or corrected."""

from __future__ import annotations

from collections.abc import Sequence
from random import Random

import pytest

from dev.support.logs import NOW, config
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch import (
    Codec,
    check_batch,
    decode_batch,
    encode_batch,
    read_header,
)
from pegel.protocol.record_batch.batch import HEADER_SIZE, BatchHeader, write_header
from pegel.protocol.record_batch.compression import compress
from pegel_broker.log import LogError
from pegel_broker.log.errors import RejectedRecordsError
from pegel_broker.log.validation import check_client_batch

CODECS = list(Codec)
MINUTE = 60_000


def _batch(times: Sequence[int], codec: Codec = Codec.NONE, **header: int) -> bytearray:
    """A record for each timestamp, each of another size; ``header`` contains the wrong fields."""
    values = [bytes(n % 50) for n in range(len(times))]
    batch = encode_batch(values, keys=values, timestamps=times, codec=codec)
    write_header(batch, 0, read_header(batch)._replace(**header))
    return batch


def _stored(batch: bytearray, **settings: int | str) -> BatchHeader:
    """The stored header; the whole batch must be valid, with the same records."""
    checked = check_client_batch(batch, config(**settings), NOW)
    check_batch(checked.records, 0, checked.header, client=True)
    assert read_header(checked.records) == checked.header
    before, after = decode_batch(batch, check=False), decode_batch(checked.records)
    assert (after.keys, after.values, after.headers) == (before.keys, before.values, before.headers)
    assert after.offsets == list(range(len(after)))
    return checked.header


@pytest.mark.parametrize("codec", CODECS)
@pytest.mark.parametrize("said", [-1, NOW - 1, NOW + 99])
def test_max_timestamp_is_computed_from_the_records(codec: Codec, said: int) -> None:
    times = [NOW, NOW + 7, NOW - 3]
    assert _stored(_batch(times, codec, max_timestamp=said)).max_timestamp == NOW + 7


def test_the_limit_for_decompressed_records_applies_to_every_batch() -> None:
    limited = config(max_decompressed_message_bytes=1_000)
    small = encode_batch([b"a", bytes(1_000)], timestamps=[NOW] * 2, codec=Codec.GZIP)
    large = encode_batch([Random(1).randbytes(20_000)], timestamps=[NOW], codec=Codec.GZIP)
    for batch in (small, large):
        with pytest.raises(LogError, match=r"max\.decompressed\.message\.bytes"):
            check_client_batch(batch, limited, NOW)


def test_records_without_a_timestamp() -> None:
    assert _stored(_batch([-1, -1])).max_timestamp == -1
    assert _stored(_batch([-1, NOW])).max_timestamp == NOW


@pytest.mark.parametrize("codec", CODECS)
@pytest.mark.parametrize("count", [3, 200])
def test_the_timestamp_limits_apply_to_each_record(codec: Codec, count: int) -> None:
    limits = {"message_timestamp_before_max_ms": MINUTE, "message_timestamp_after_max_ms": MINUTE}
    for at in (0, count // 2, count - 1):
        for wrong in (NOW - 2 * MINUTE, NOW + 2 * MINUTE):
            times = [NOW] * count
            times[at] = wrong
            for batch in (_batch(times, codec), _batch(times, codec, max_timestamp=NOW)):
                with pytest.raises(RejectedRecordsError) as caught:
                    check_client_batch(batch, config(**limits), NOW)
                assert caught.value.code == ErrorCode.INVALID_TIMESTAMP
                assert [number for number, _why in caught.value.records] == [at]
    assert _stored(_batch([NOW - MINUTE, -1, NOW + MINUTE], codec), **limits)


@pytest.mark.parametrize("codec", CODECS)
@pytest.mark.parametrize("said", [1, 199, 201])
def test_a_wrong_record_count_is_rejected(codec: Codec, said: int) -> None:
    batch = _batch([NOW] * 200, codec, record_count=said, last_offset_delta=said - 1)
    with pytest.raises(LogError) as caught:
        check_client_batch(batch, config(), NOW)
    assert caught.value.code == ErrorCode.INVALID_RECORD


@pytest.mark.parametrize("said", CODECS[1:])
def test_a_wrong_compression_codec_is_rejected(said: Codec) -> None:
    for codec in CODECS:
        if codec is not said:
            with pytest.raises(LogError) as caught:
                check_client_batch(_batch([NOW] * 3, codec, attributes=said), config(), NOW)
            assert caught.value.code == ErrorCode.INVALID_RECORD


@pytest.mark.parametrize("codec", CODECS)
def test_relative_offsets_are_reassigned(codec: Codec) -> None:
    """As Kafka does for clients that number the records of a compressed batch differently."""
    times = [NOW, 1, NOW + 3]
    batch = encode_batch([b"a", b"b", b"c"], keys=[b"k", None, b"l"], timestamps=times)
    section = batch[HEADER_SIZE:]
    section[3] = 4  # the first has offset 2, as the last
    batch[HEADER_SIZE:] = compress(codec, section)
    header = read_header(batch)._replace(attributes=codec, batch_length=len(batch) - 12)
    write_header(batch, 0, header)
    assert decode_batch(batch).offsets == [2, 1, 2]
    header = _stored(batch)
    assert (header.max_timestamp, header.record_count, header.codec) == (NOW + 3, 3, codec)


def test_attributes_reserved_for_brokers_are_not_taken_from_producers() -> None:
    header = _stored(_batch([NOW, NOW + 1], attributes=0x48))
    assert (header.attributes, header.max_timestamp) == (0, NOW + 1)
    with pytest.raises(RejectedRecordsError) as caught:
        check_client_batch(
            _batch([NOW] * 2, attributes=0x08), config(message_timestamp_type="LogAppendTime"), NOW
        )
    assert caught.value.code == ErrorCode.INVALID_TIMESTAMP


@pytest.mark.parametrize("wanted", ["uncompressed", "gzip", "snappy", "lz4", "zstd"])
@pytest.mark.parametrize("sent", CODECS)
def test_batches_are_recompressed_with_the_topics_codec(wanted: str, sent: Codec) -> None:
    times = [NOW + n for n in range(300)]
    batch = _batch(times, sent, producer_id=7, producer_epoch=1, base_sequence=5)
    header = _stored(batch, compression_type=wanted)
    assert header.codec.name.lower() == {"uncompressed": "none"}.get(wanted, wanted)
    assert (header.producer_id, header.producer_epoch, header.base_sequence) == (7, 1, 5)
    assert (header.max_timestamp, header.base_timestamp) == (times[-1], NOW)


@pytest.mark.parametrize(
    ("codec", "low", "high"), [("gzip", 1, 9), ("lz4", 9, 17), ("zstd", -5, 19)]
)
def test_batches_are_recompressed_with_the_topics_level(codec: str, low: int, high: int) -> None:
    values = [b"%d %d %d" % (n * n, n % 7, n * 31 % 1000) for n in range(3000)]
    batch = encode_batch(values, timestamps=NOW)
    quick, small = (
        check_client_batch(
            batch, config({f"compression.{codec}.level": level}, compression_type=codec), NOW
        ).header.size
        for level in (low, high)
    )
    assert small < quick < len(batch)


def test_a_batch_that_exceeds_the_limit_after_recompression_is_rejected() -> None:
    batch = _batch([NOW] * 3000, Codec.ZSTD)
    with pytest.raises(LogError) as caught:
        check_client_batch(
            batch, config(compression_type="uncompressed", max_message_bytes=len(batch)), NOW
        )
    assert caught.value.code == ErrorCode.MESSAGE_TOO_LARGE
