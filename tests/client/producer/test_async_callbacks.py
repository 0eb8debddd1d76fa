"""Delivery callbacks that are async functions, as those of a consumer may be."""

from __future__ import annotations

import asyncio
import types

import pytest

from pegel.errors import BrokerError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.types import RecordMetadata
from tests.client.producer.harness import connected, values_in


async def test_an_async_callback_sends_a_failed_record_again() -> None:
    async with connected() as (cluster, client):
        told: list[Exception | None] = []
        ended = asyncio.Event()
        async with client.producer() as producer:

            async def again(error: Exception | None, _where: RecordMetadata | None) -> None:
                told.append(error)
                await producer.send("t", b"again")
                ended.set()

            cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
            await producer.send_soon("t", b"1", on_delivery=again)
            async with asyncio.timeout(60):
                await ended.wait()
        assert [type(error) for error in told] == [BrokerError]
        assert values_in(cluster) == [b"again"]


async def test_a_callback_may_be_a_coroutine_that_is_made_of_a_generator() -> None:
    told = []

    @types.coroutine
    def note(error, _where):
        yield
        told.append(error)

    async with connected() as (_, client), client.producer() as producer:
        await producer.send_soon("t", b"1", on_delivery=note)
    assert told == [None]


def test_an_error_of_an_async_callback_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    async def body() -> None:
        async with connected() as (_, client):

            async def fail(_error: Exception | None, _where: RecordMetadata | None) -> None:
                raise ZeroDivisionError

            async with client.producer() as producer:
                await producer.send_soon("t", b"1", on_delivery=fail)

    asyncio.run(body())
    assert [record.message for record in caplog.records] == ["on_delivery failed"]
