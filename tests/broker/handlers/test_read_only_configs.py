"""MirrorMaker 2 copies a topic's configs unless they are read-only, and Kafka takes all or none."""

import pytest

from dev.support.node import running_node
from pegel import AsyncClient


@pytest.mark.parametrize(("size", "more"), [(2**20, set()), (2**20 - 1, {"segment.bytes"})])
async def test_what_kafka_would_refuse_is_described_as_read_only_and_can_be_changed(size, more):
    async with (
        running_node() as node,
        AsyncClient("{}:{}".format(*node.node.addresses.client)) as client,
    ):
        await client.create_topic("t", config={"cleanup.policy": "compact", "segment.bytes": size})
        await client.admin.alter_config("topic", "t", {"write.caching": "true"})
        found = {one.name: one for one in await client.admin.describe_config("topic", "t")}
    assert {n for n in found if found[n].read_only} == {
        "async.brokers",
        "write.caching",
        "fencing.lock",
        *more,
    }
    assert found["write.caching"].value == "true"
