"""Topics that demand the fencing token of a lock, as clients write to them."""

from __future__ import annotations

from collections.abc import Sequence

import pytest

from dev.support.node import produce, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.produce import PartitionProduceResponse
from pegel.protocol.record_batch.compression import Codec
from pegel.protocol.record_batch.encode import encode_batch
from tests.addons.locks.broker.state_requests import (
    LOCK,
    enter,
    leave,
)


def fenced(
    *tokens: int | bytes | None, values: Sequence[bytes | None] | None = None, **more: int | Codec
) -> bytearray:
    headers = [
        () if t is None else (("fencing-token", t if isinstance(t, bytes) else b"%d" % t),)
        for t in tokens
    ]
    values = values or [b"v"] * len(tokens)
    return encode_batch(values, headers=headers, timestamps=1_700_000_000_000, **more)  # type: ignore[arg-type]


def told(response: PartitionProduceResponse) -> tuple[int, list[str | None]]:
    """The error, and why each record was refused, or all of them."""
    errors = [e.batch_index_error_message for e in response.record_errors]
    return response.error_code, errors or [response.error_message]


async def test_a_late_write_of_a_former_owner_is_refused_while_its_successor_writes() -> None:
    async with running_node() as node:
        client, other = await node.connect(), await node.connect()
        await node.create("t", fencing_lock=LOCK)
        first, old = await enter(client)
        _, new = await enter(other)
        producer = {"producer_id": 7, "producer_epoch": 0}
        written = fenced(old, base_sequence=0, **producer)
        assert (await produce(client, "t", bytearray(written))).error_code == 0
        early = await produce(other, "t", fenced(new))
        assert told(early)[0] == ErrorCode.INVALID_RECORD
        await leave(other, first)
        assert (await produce(other, "t", fenced(new))).base_offset == 1
        code, why = told(await produce(client, "t", fenced(old, base_sequence=1, **producer)))
        assert code == ErrorCode.INVALID_RECORD
        assert why == [
            f"Fenced: the token {old} is not that of the current owner of the lock '{LOCK}'."
        ]
        again = await produce(client, "t", bytearray(written))  # its response may have been lost
        assert (again.error_code, again.base_offset) == (0, 0)
        assert (await produce(other, "t", fenced(new, values=[None]))).base_offset == 2


async def test_each_record_needs_the_token() -> None:
    async with running_node() as node:
        client = await node.connect()
        await node.create("t", fencing_lock=f" {LOCK} ")
        code, why = told(await produce(client, "t", fenced(5)))
        assert (code, why) == (
            ErrorCode.INVALID_RECORD,
            [f"Fenced: nobody has the lock '{LOCK}' now, so the token 5 has ended."],
        )
        session_id, token = await enter(client)
        code, why = told(await produce(client, "t", fenced(token, None, b"x", b"%d " % token)))
        assert code == ErrorCode.INVALID_RECORD
        assert why == [
            f"This topic needs the header fencing-token with the token of the lock '{LOCK}'.",
            "The header fencing-token is not a decimal number.",
            "The header fencing-token is not a decimal number.",
        ]
        assert (await produce(client, "t", fenced(token, token))).base_offset == 0
        await leave(client, session_id)
        assert told(await produce(client, "t", fenced(token)))[0] == ErrorCode.INVALID_RECORD


@pytest.mark.parametrize("codec", [Codec.NONE, Codec.GZIP])
async def test_large_batches_are_checked_too(codec: Codec) -> None:
    """They go through a queue, because reading them takes time."""
    async with running_node() as node:
        client = await node.connect()
        await node.create("t", fencing_lock=LOCK)
        _, token = await enter(client)
        values = [bytes(i * j % 251 for j in range(400)) for i in range(400)]
        batch = fenced(*[token] * 400, values=values, codec=codec)
        assert len(batch) > 16 << 10
        assert (await produce(client, "t", batch)).base_offset == 0
        code, why = told(await produce(client, "t", fenced(*[5] * 400, values=values, codec=codec)))
        assert (code, len(why)) == (ErrorCode.INVALID_RECORD, 1)
        batch = fenced(*[token] * 399, token - 1, values=values, codec=codec)
        code, why = told(await produce(client, "t", batch))
        assert (code, len(why)) == (ErrorCode.INVALID_RECORD, 1)
