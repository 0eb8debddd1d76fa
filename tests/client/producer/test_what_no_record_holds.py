"""What a record cannot carry is refused at the call that brings it, and costs nobody else."""

from __future__ import annotations

from datetime import datetime
from typing import Any

import pytest

from tests.client.producer.harness import connected, values_in

IMPOSSIBLE = [
    ({"headers": {"h": 1}}, TypeError, "header's value must be bytes or text, not int"),
    ({"headers": [(b"h", b"1")]}, TypeError, "name of a header must be text, not bytes"),
    ({"headers": [("\ud800", b"1")]}, UnicodeEncodeError, "surrogates not allowed"),
    ({"headers": [("h", b"1", b"2")]}, TypeError, "a header must be a pair"),
    (
        {"timestamp": 1.5},
        TypeError,
        "timestamp must be a datetime or an int, milliseconds since the epoch, not float",
    ),
    ({"timestamp": 1 << 63}, ValueError, r"below 2\*\*63"),
    ({"timestamp": datetime.fromisoformat("2030-01-02")}, ValueError, "has no time zone"),
    ({"timestamp": -1}, ValueError, "at least 0"),
]


@pytest.mark.parametrize(("bad", "error", "text"), IMPOSSIBLE)
async def test_it_fails_alone(bad: dict[str, Any], error: type[Exception], text: str) -> None:
    async with connected() as (cluster, client):
        cluster.add_topic("u", partitions=1)
        columns = {"headers" if "headers" in bad else "timestamps": [v] for v in bad.values()}
        async with client.producer(delivery_timeout=1.0) as producer:
            await producer.send("t", b"before", partition=0)
            beside = await producer.send_soon("u", b"beside", partition=0)
            for call in (
                producer.send("t", b"bad", partition=0, **bad),
                producer.send_soon("t", b"bad", partition=0, **bad),
                producer.send_many("t", [b"bad"], partition=0, **columns),
            ):
                with pytest.raises(error, match=text):
                    await call
            assert (await beside).offset == 0
            await producer.send("t", b"after", partition=0)
            await producer.flush(timeout=60)
            assert values_in(cluster)[-1] == b"after"
            assert b"bad" not in values_in(cluster)
