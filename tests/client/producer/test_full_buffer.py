"""The order of records whose calls have to wait for memory."""

import asyncio
from contextlib import suppress

import pytest

from pegel.errors import PegelError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from tests.client.producer.harness import connected, values_in


@pytest.mark.parametrize("is_refused", [False, True])
async def test_an_answered_caller_does_not_overtake_one_that_waited_for_memory(is_refused) -> None:
    async with (
        connected() as (cluster, client),
        client.producer(batch_bytes=100, buffer_bytes=100) as producer,
    ):
        await producer.send("t", b"finds the topic")
        if is_refused:
            cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)

        async def fill_and_send_again() -> None:
            with suppress(PegelError):
                await producer.send("t", bytes(80))
            await producer.send("t", b"later")

        await asyncio.gather(fill_and_send_again(), producer.send("t", b"earlier"))
        assert values_in(cluster)[-2:] == [b"earlier", b"later"]
