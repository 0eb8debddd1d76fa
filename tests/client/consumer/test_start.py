"""A consumer's start that fails, or that two calls make at once: it reads each record once."""

from __future__ import annotations

import asyncio
import gc
import weakref

import pytest

from dev.support.fake_broker import Fault
from pegel.errors import AuthorizationError, ClosedError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from tests.client.consumer.group_members import T, connected, drain, fill, member


async def test_a_failed_start_takes_no_records_from_the_next_one() -> None:
    """Its fetcher must not continue beside the new one."""
    async with connected() as (cluster, client):
        fill(cluster, 100)
        consumer = client.consumer(partitions=T, group="g", offset_reset="earliest")
        cluster.script(ApiKey.OFFSET_FETCH, ErrorCode.GROUP_AUTHORIZATION_FAILED)
        with pytest.raises(AuthorizationError):
            await consumer.start()
        async with consumer:
            await client._cluster.metadata.refresh()
            got: list[bytes | None] = []
            await drain(consumer, got, 400)
            assert len(set(got)) == 400


async def test_two_simultaneous_first_calls_start_once() -> None:
    async with connected() as (cluster, client):
        fill(cluster, 100)
        consumer = client.consumer("t", offset_reset="earliest")
        ends, _ = await asyncio.gather(consumer.end_offsets(), consumer.start())
        assert ends == dict.fromkeys(T, 100)
        await client._cluster.metadata.refresh()
        got: list[bytes | None] = []
        await drain(consumer, got, 400)
        assert len(set(got)) == 400
        await consumer.close()


async def test_a_consumer_closed_while_it_starts_does_not_join_its_group() -> None:
    async with connected() as (cluster, client):
        cluster.script(ApiKey.METADATA, Fault.DROP)
        consumer = member(client)
        starting = asyncio.create_task(consumer.start())
        await asyncio.sleep(0)
        await consumer.close()
        with pytest.raises(ClosedError):
            await starting
        assert not cluster.groups


async def test_a_running_consumer_that_the_program_has_dropped_is_closed_with_its_client() -> None:
    async with connected() as (_, client):
        consumer = client.consumer("t")
        await consumer.start()
        dropped = weakref.ref(consumer)
        del consumer
        gc.collect()
        consumer = dropped()
    with pytest.raises(ClosedError, match="the consumer is closed"):
        await consumer.next_batch(timeout=0)
