"""Which client is it? Rankings with few series, and names in the log."""

from __future__ import annotations

import logging
import struct
from types import SimpleNamespace

import pytest

from dev.support.node import produce_request, records, running_node
from pegel import AsyncClient, Plain
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.api_versions import ApiVersionsResponse
from pegel.protocol.messages.describe_groups import DescribedGroup, DescribeGroupsResponse
from pegel.protocol.messages.produce import ProduceResponse
from pegel_broker.membership.link_checks import LinkChecks
from pegel_broker.monitoring.metrics import declared as d
from pegel_broker.monitoring.metrics.top_clients import WINDOW, TopClients
from pegel_broker.network.client_stats import MAX_DISCONNECTED, MAX_NAME_LENGTH, ClientTable
from pegel_broker.network.error_codes import count_errors, is_failure


def ranking(table, metric, now=1.0, top=None):
    readings = dict((top or TopClients(lambda: None)).readings(table.all(), now))
    return {" ".join(filter(None, labels)): rate for labels, rate in readings[metric]}


def test_the_ranking_has_the_clients_that_are_busiest_now():
    table, top = ClientTable(), TopClients(lambda: None)
    for number in range(100):
        table.attach(f"old-{number}").requests = 1000 * number
    first = ranking(table, d.client_requests, 1000, top)
    assert first == {f"old-{number}": number for number in range(90, 100)}
    table.attach("new").requests = round(3 * WINDOW)
    assert ranking(table, d.client_requests, 1000 + WINDOW, top) == {"new": 3}


def test_clients_with_ever_new_ids_neither_fill_the_table_nor_displace_connected_ones():
    table = ClientTable()
    staying = table.attach("x" * 30_000)
    for number in range(2 * MAX_DISCONNECTED):
        table.detach(table.attach(str(number)))
    assert len(table.all()) == MAX_DISCONNECTED + 1
    assert staying in table.all()
    assert len(staying.name) == MAX_NAME_LENGTH


def test_users_and_addresses_tell_clients_with_a_default_id_apart():
    table = ClientTable()
    for client_id in "rdkafka", "shop":
        for user, peer in ("ann", "a:1"), ("ann", "a:2"), ("ann", "b:1"), ("bob", "b:2"):
            table.attach(client_id, f"User:{user}", peer).requests += 1
    assert ranking(table, d.client_requests) == {
        "rdkafka ann a": 2,
        "rdkafka ann b": 1,
        "rdkafka bob b": 1,
        "shop ann": 3,
        "shop bob": 1,
    }


async def test_requests_count_for_the_user_once_it_has_logged_in():
    async with running_node(users="ann:secret") as node:
        host, port = node.node.addresses.client
        async with AsyncClient(f"{host}:{port}", credentials=Plain("ann", "secret")) as client:
            await client.admin.list_topics()
        assert f"pegel ann {host}" in ranking(
            node.node.listener.accounting.clients, d.client_requests
        )


def test_brokers_are_not_ranked():
    table = ClientTable()
    for client_id in (
        "broker-1",
        "broker-1-fetcher",
        "broker-1-move-fetcher",
        "broker-1-lag-0123456789abcdef",
    ):
        table.attach(client_id).requests += 1
    assert not ranking(table, d.client_requests)


@pytest.mark.parametrize("fault", ["too large", "too large with acks=0", "too old"])
async def test_a_refused_client_is_counted_each_time_and_named_once(caplog, fault):
    caplog.set_level(logging.INFO)
    async with running_node() as node:
        await node.create("orders", max_message_bytes=100)
        for _ in range(3):
            till = await node.connect()
            till.client_id = "till-seven"
            if fault == "too large":
                await till.ask(produce_request("orders", records(b"x" * 200)), 9, ProduceResponse)
                continue
            if fault == "too old":
                await till.write(struct.pack(">ihhih", 20, 0, 2, 1, 10) + b"till-seven")
            else:
                await till.send(produce_request("orders", records(b"x" * 200), acks=0), 9)
            assert await till.is_closed()
        accounting = node.node.listener.accounting
        assert ranking(accounting.clients, d.client_refused) == {"till-seven": 3}
        (produce,) = (stats for stats in accounting.all() if stats.name == "Produce")
        assert (produce.count, produce.failed) == (3, 3)
    assert caplog.text.count("client='till-seven'") == 1


def test_asking_for_a_group_with_the_wrong_api_is_no_failure():
    missing = DescribedGroup(error_code=ErrorCode.GROUP_ID_NOT_FOUND)
    assert not count_errors(DescribeGroupsResponse(groups=[missing]), {})
    assert is_failure(ApiKey.OFFSET_COMMIT, ErrorCode.GROUP_ID_NOT_FOUND)


async def test_a_broker_that_checks_its_links_causes_no_errors():
    async with running_node() as node:
        other, codes = await node.connect(), []

        async def ask(_broker, request, _timeout):
            codes.append((await other.ask(request, 3, ApiVersionsResponse)).error_code)

        await LinkChecks._check(SimpleNamespace(_ask=ask, unanswered=set()), 1)
        assert codes == [0]


def test_the_clients_with_the_most_open_connections_are_listed():
    table = ClientTable()
    for number in range(1, 31):
        for _ in range(number):
            table.attach(f"app-{number}")
    for client in [table.attach("gone") for _ in range(100)]:
        table.detach(client)
    assert ranking(table, d.client_connections) == {f"app-{n}": n for n in range(21, 31)}
