"""What a producer is given that it cannot use: refused where it is given, and never stuck."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

import pegel.producer.batch
from dev.support.fake_broker import FakeCluster
from pegel.client import AsyncClient
from pegel.config import ProducerOptions
from pegel.errors import PegelError
from pegel.producer.checks import check_timestamps, unchanged_timestamps
from pegel.protocol.record_batch.encode import encode_batch


@asynccontextmanager
async def connected() -> AsyncIterator[tuple[FakeCluster, AsyncClient]]:
    async with FakeCluster() as cluster:
        cluster.add_topic("t")
        async with AsyncClient(cluster.bootstrap) as client, asyncio.timeout(120):
            yield cluster, client


@pytest.mark.parametrize(
    ("compression", "level"),
    [("gzip", 99), ("gzip", -2), ("lz4", -1), ("lz4", 18), ("zstd", 23), ("zstd", -200_000),
     ("gzip", 1.5), ("gzip", "6"), ("snappy", 1), ("none", 1)],
)  # fmt: skip
def test_a_level_that_the_codec_does_not_have(compression: Any, level: Any) -> None:
    with pytest.raises(ValueError, match="compression_level"):
        ProducerOptions(compression=compression, compression_level=level)


@pytest.mark.parametrize(
    ("compression", "level"),
    [("gzip", 0), ("gzip", 9), ("lz4", 0), ("lz4", 17), ("zstd", -131_072), ("zstd", 22)],
)
async def test_the_first_and_the_last_level_of_each_codec(compression: Any, level: int) -> None:
    async with connected() as (cluster, client):
        async with client.producer(compression=compression, compression_level=level) as producer:
            await producer.send_many("t", [b"value"] * 100)
        assert cluster.topics["t"].partitions[0].values() == [b"value"] * 100


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ({"delivery_timeout": 0}, "delivery_timeout must be more than 0"),
        ({"linger_ms": -1}, "linger_ms must be 0 or more, not -1"),
        ({"delivery_timeout": float("nan")}, "delivery_timeout must be 0 or more, not nan"),
        ({"max_in_flight": 0, "idempotent": False}, "max_in_flight at least 1"),
    ],
)
def test_a_setting_that_makes_no_sense_says_what_does(setting: Any, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        ProducerOptions(**setting)


@pytest.mark.interpreted
async def test_a_batch_that_nobody_foresaw_fails_alone_and_at_once(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The partition goes on behind it, whose sequence the broker never sees."""

    def fragile(values: Any, **settings: Any) -> bytearray:
        if b"bad" + bytes(70) in values:
            raise RuntimeError("nobody foresaw this")
        return encode_batch(values, **settings)

    monkeypatch.setattr(pegel.producer.batch, "encode_batch", fragile)

    async with connected() as (cluster, client):
        cluster.add_topic("u")
        assert (await client.send("t", b"1")).offset == 0
        async with client.producer(batch_bytes=100, linger_ms=5.0) as producer:
            fates = await asyncio.gather(
                producer.send("u", b"beside"),
                *(producer.send("t", v) for v in (b"a" * 80, b"bad" + bytes(70), b"b" * 80)),
                producer.send("t", b"c" * 80),
                return_exceptions=True,
            )
            failed = fates.pop(2)
            assert isinstance(failed, PegelError)
            assert "t-0: cannot encode 1 record: RuntimeError: nobody" in str(failed)
            assert not [fate for fate in fates if isinstance(fate, BaseException)]
        values = [v[:1] for v in cluster.topics["t"].partitions[0].values() if v]
        assert values == [b"1", b"a", b"b", b"c"]


async def test_columns_may_be_anything_to_go_through() -> None:
    async with connected() as (cluster, client):
        many = range(3)
        result = await client.send_many(
            "t",
            (b"%d" % i for i in many),
            keys=(b"k" for _ in many),
            headers=([("h", b"1")] for _ in many),
            timestamps=(i for i in many),
        )
        assert result.count == 3
        assert (await client.send_many("t", iter(()))).count == 0
        assert cluster.topics["t"].partitions[0].values() == [b"0", b"1", b"2"]


@pytest.mark.parametrize("values", [b"bytes", "text", {b"a": 1}, 5, None])
async def test_values_that_are_no_list_are_refused(values: Any) -> None:
    async with connected() as (_, client):
        with pytest.raises(TypeError, match="give a list or another iterable, not"):
            await client.send_many("t", values)


async def test_one_dict_of_headers_for_many_records_is_refused_by_name() -> None:
    async with connected() as (_, client):
        with pytest.raises(TypeError, match="not dict: headers needs one item for each record"):
            await client.send_many("t", ["a", "b"], headers={"shop": "3"})


@pytest.mark.parametrize(
    ("headers", "message"),
    [
        (iter([("name", b"value")]), "headers must be a dict or a list of pairs"),
        ([("name",)], "a header must be a pair"),
        (["ab"], "a header must be a pair"),
        ([5], "a header must be a pair"),
    ],
)
async def test_headers_that_are_no_pairs_are_refused(headers: Any, message: str) -> None:
    async with connected() as (_, client):
        with pytest.raises(TypeError, match=message):
            await client.send("t", b"v", headers=headers)
        with pytest.raises(TypeError, match=message):
            await client.send_many("t", [b"v"], headers=[headers])


def test_seconds_in_the_place_of_milliseconds_are_refused_unless_the_day_is_meant() -> None:
    assert check_timestamps([0, 1_700_000_000_000]) == [0, 1_700_000_000_000]
    with pytest.raises(ValueError, match="multiply seconds by 1000, or give a datetime"):
        check_timestamps([0, 1_700_000_000, 1_700_000_000_000])
    assert check_timestamps(unchanged_timestamps([1_700_000_001, 5])) == [1_700_000_001, 5]


async def test_limits_may_be_floats_and_times_may_be_ints_also_for_compiled_code() -> None:
    limits = {"batch_bytes": 1e5, "request_bytes": 1e6, "buffer_bytes": 1e7, "max_in_flight": 2.0}
    options: dict[str, Any] = {"linger_ms": 1, "delivery_timeout": 60, "idempotent": 1, **limits}
    async with connected() as (_, client), client.producer(**options) as producer:
        await producer.send_many("t", [b"1", b"2"], partition=0, timeout=60)
        assert (await producer.send("t", b"3", partition=0, timeout=60)).offset == 2


async def test_whole_numbers_may_be_given_as_floats() -> None:
    options = {"acks": 1.0, "batch_bytes": 1e4, "request_bytes": 1e6, "buffer_bytes": 1e10}
    async with connected() as (cluster, client), client.producer(**options) as producer:
        await producer.send("t", b"value")
        assert cluster.topics["t"].partitions[0].values() == [b"value"]


async def test_a_timeout_that_is_no_number_closes_nothing() -> None:
    async with connected() as (_, client):
        producer = client.producer()
        consumer = client.consumer("t", offset_reset="earliest")
        for closable in (producer, consumer):
            with pytest.raises(
                TypeError, match="timeout must be a number of seconds, not str: '5'"
            ):
                await closable.close(timeout="5")
        await producer.send("t", b"still open")
        assert (await anext(consumer)).value == b"still open"
        await producer.close(timeout=-1)  # what is left of a deadline that has passed
