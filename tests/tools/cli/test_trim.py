"""``pegel topics trim`` deletes old records, and nothing if the time is ambiguous."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

from dev.support.node import produce, records, running_node
from pegel.protocol.record_batch.encode import encode_batch
from tests.tools.cli.harness import pegel

pytestmark = pytest.mark.process


async def test_records_are_trimmed_by_each_kind_of_time() -> None:
    async with running_node() as node:
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client
        cluster = SimpleNamespace(bootstrap=f"{host}:{port}")

        async def trim(topic: str, time: str) -> tuple[int, str]:
            code, out, err = await pegel(
                cluster,  # type: ignore[arg-type]
                "topics",
                "trim",
                topic,
                "--before-time",
                time,
            )
            return code, (out + err).splitlines()[-1]

        client = await node.connect()
        await node.create("dated")
        await produce(client, "dated", records(b"1", b"2", b"3"))  # in November 2023
        await node.create("undated")
        await produce(client, "undated", encode_batch([b"1"], timestamps=-1))
        # As milliseconds, the first one is -1, which means the end, and the second a day in 1970.
        for time, count in (
            ("1969-12-31T23:59:59.999Z", 0),
            ("1700000000", 0),
            ("1700000001", 3),
            ("1d", 3),
        ):
            assert await trim("dated", time) == (
                0,
                f"would delete {count} records: add --execute to do it",
            )
        code, told = await trim("undated", "1d")
        assert (code, "the records of undated-0 have no timestamps" in told) == (1, True), told


async def test_only_execute_deletes_and_only_in_the_chosen_partition() -> None:
    async with running_node() as node:
        host, port = node.node.addresses.client
        cluster = SimpleNamespace(bootstrap=f"{host}:{port}")

        async def starts_before_trim(*options: str) -> list[int]:
            code, out, err = await pegel(cluster, "topics", "trim", "orders", "--json", *options)
            assert code == 0, err
            return [partition["start_offset"] for partition in json.loads(out)["partitions"]]

        client = await node.connect()
        await node.create("orders", partitions=2)
        for partition in range(2):
            await produce(client, "orders", records(b"1", b"2", b"3"), partition=partition)
        assert await starts_before_trim("--all") == [0, 0]
        assert await starts_before_trim("--partition=0", "--before-offset=2", "--execute") == [0]
        assert await starts_before_trim("--all") == [2, 0]
