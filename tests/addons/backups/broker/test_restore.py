"""RestoreRecords: batches keep their offsets, without gaps."""

from __future__ import annotations

import pytest

from dev.support.node import RawClient, fetch, fetch_request, running_node
from dev.support.unreadable_batches import unreadable_batch
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.restore_records import (
    MAX_BATCHES,
    RestoreRecordsRequest,
    RestoreRecordsResponse,
)
from pegel.protocol.record_batch import Codec, encode_batch
from pegel.protocol.record_batch.batch import read_header
from pegel.protocol.record_batch.retain import empty_batch

T0 = 1_700_000_000_000


def batch(offset: int, *values: bytes, **fields: int) -> bytearray:
    return encode_batch(values, timestamps=T0, base_offset=offset, **fields)


def nothing(offset: int, count: int) -> bytearray:
    header = read_header(batch(offset, b"x"))
    return empty_batch(header._replace(last_offset_delta=count - 1))


async def restore(client: RawClient, *batches: bytes, topic: str = "t") -> tuple[ErrorCode, int]:
    request = RestoreRecordsRequest(
        topic=topic, partition=0, timeout_ms=10_000, records=memoryview(b"".join(batches))
    )
    answer = await client.ask(request, 0, RestoreRecordsResponse)
    return ErrorCode(answer.error_code), answer.log_end_offset


async def test_batches_keep_their_offsets() -> None:
    async with running_node() as node:
        await node.create("t", message_timestamp_type="LogAppendTime", max_message_bytes=100)
        client = await node.connect()
        far = 2**31 - 1
        assert await restore(client, nothing(0, far), nothing(far, 9)) == (0, far + 9)
        assert await restore(client, batch(far + 9, b"x" * 200, b"y")) == (0, far + 11)
        # A repeated batch, one beyond the end, and one with a gap inside.
        for wrong in (
            [batch(far + 9, b"x")],
            [batch(far + 12, b"x")],
            [batch(far + 11, b"x"), batch(far + 13, b"x")],
        ):
            assert await restore(client, *wrong) == (ErrorCode.OFFSET_OUT_OF_RANGE, far + 11)
        (found,) = await fetch(client, fetch_request("t", far + 9))
        assert isinstance(found.records, memoryview)
        header = read_header(found.records)
        assert (header.base_offset, header.record_count) == (far + 9, 2)
        assert (header.max_timestamp, header.uses_log_append_time) == (T0, False)


@pytest.mark.parametrize(
    ("batches", "error"),
    [
        ([], ErrorCode.INVALID_REQUEST),
        ([b"short"], ErrorCode.INVALID_RECORD),
        ([batch(0, b"x")[:-1]], ErrorCode.INVALID_RECORD),
        ([batch(0, b"x")[:-1] + b"?"], ErrorCode.CORRUPT_MESSAGE),
        (
            [batch(0, b"x", producer_id=1, producer_epoch=0, base_sequence=0)],
            ErrorCode.INVALID_RECORD,
        ),
        ([nothing(n, 1) for n in range(MAX_BATCHES + 1)], ErrorCode.INVALID_REQUEST),
    ],
)
async def test_other_batches_are_rejected(batches: list[bytes], error: ErrorCode) -> None:
    async with running_node() as node:
        await node.create("t")
        client = await node.connect()
        assert (await restore(client, *batches))[0] is error
        assert (await restore(client, batch(0, b"x"), topic="gone"))[0] is (
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        )
        assert (await restore(client, batch(0, b"x"), topic="__consumer_offsets"))[0] is (
            ErrorCode.INVALID_REQUEST
        )
        assert await restore(client, batch(0, b"x")) == (ErrorCode.NONE, 1)


@pytest.mark.parametrize("codec", Codec)
async def test_batches_that_cannot_be_read_are_refused(codec: Codec) -> None:
    async with running_node() as node:
        await node.create("t")
        client, wrong = await node.connect(), unreadable_batch(codec, T0, base_offset=1)
        assert await restore(client, batch(0, b"x"), wrong) == (ErrorCode.INVALID_RECORD, 0)
