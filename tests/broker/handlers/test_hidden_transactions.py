"""A transaction that a user may not describe does not look like a hanging one."""

import asyncio
import os
import sys

import pytest

import pegel
from dev.support.node import running_node
from pegel.admin.listings import list_on_all_brokers
from pegel.protocol.messages.list_transactions import (
    ListTransactionsRequest,
    ListTransactionsResponse,
)
from pegel.security.acl.rules import Operation, Resource, Right
from tests.broker.handlers.rights import RIGHTS, allow, connected


@pytest.mark.process
async def test_a_user_who_cannot_see_a_transaction_does_not_abort_it():
    async with running_node(**RIGHTS) as node:
        address = "{}:{}".format(*node.node.addresses.client)
        rights = (
            Right(Operation.READ, Resource.TOPIC, "t"),
            Right(Operation.ALTER, Resource.CLUSTER),
        )
        await allow(await connected(node, "admin"), *rights)
        async with (
            pegel.AsyncClient(address, credentials=pegel.Plain("admin", "a")) as admin,
            admin.producer(transactional_id="billing") as producer,
        ):
            await admin.create_topic("t", partitions=1, replication=1)
            async with producer.transaction():
                await producer.send("t", b"invoice")
                login = {"PEGEL_USER": "alice", "PEGEL_PASSWORD": "a", "PEGEL_MECHANISM": "PLAIN"}
                command = await asyncio.create_subprocess_exec(
                    *(sys.executable, "-m", "pegel", "transactions", "hanging", "t", "--abort"),
                    env=os.environ | login | {"PEGEL_BOOTSTRAP": address},
                    stdout=asyncio.subprocess.PIPE,
                    stderr=asyncio.subprocess.PIPE,
                )
                printed, error = await command.communicate()
                assert (command.returncode, printed) == (1, b"")
                assert b"may not describe" in error
                (held,) = (await admin.admin.held_back([("t", 0)])).values()
                assert (held.transaction.transactional_id, held.why_unknown) == ("billing", "")


async def test_filters_reveal_nothing_about_a_hidden_transactional_id():
    async with running_node(**RIGHTS) as node:
        address = "{}:{}".format(*node.node.addresses.client)
        async with (
            pegel.AsyncClient(address, credentials=pegel.Plain("admin", "a")) as admin,
            pegel.AsyncClient(address, credentials=pegel.Plain("alice", "a")) as alice,
        ):
            await admin.create_topic("t", partitions=1, replication=1)
            async with (
                admin.producer(transactional_id="billing") as producer,
                producer.transaction(),
            ):
                await producer.send("t", b"invoice")
            (one,) = await admin.admin.list_transactions()

            async def hidden(**filters):
                request = ListTransactionsRequest(
                    producer_id_filters=[one.producer_id], wants_left_out=True, **filters
                )
                responses = await list_on_all_brokers(
                    alice._cluster, request, ListTransactionsResponse, "transactions", 60
                )
                return [found for response in responses.values() for found in response.hidden]

            assert await hidden() == [one.producer_id]
            assert await hidden(transactional_id_pattern="bil.*") == []
            assert await hidden(state_filters=[one.state]) == []
            assert await hidden(duration_filter=0) == []
