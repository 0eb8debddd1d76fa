"""``pegel transactions`` lists open transactions, and aborts only the one that it is given."""

import json

import pytest

import pegel
from dev.support.node import unhurried_node
from tests.tools.cli.harness import on_node

pytestmark = pytest.mark.process


async def test_one_of_two_transactions_is_aborted():
    async def ongoing():
        found = json.loads(await on_node(node, "transactions list --open --json"))["transactions"]
        return {one["transactional_id"] for one in found if one["state"] == "Ongoing"}

    async with (
        unhurried_node() as node,
        pegel.AsyncClient("{}:{}".format(*node.node.addresses.client)) as client,
    ):
        await node.create("t")
        stuck, busy = (client.producer(transactional_id=name) for name in ("stuck", "busy"))
        for producer in stuck, busy:
            await producer.begin_transaction()
            await producer.send("t", b"1")
        assert await ongoing() == {"stuck", "busy"}
        await on_node(node, "transactions abort stuck")
        assert await ongoing() == {"busy"}
        await busy.commit_transaction()
        with pytest.raises(pegel.errors.ProducerFencedError):
            await stuck.commit_transaction()
