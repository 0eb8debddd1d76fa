"""The principal of each request, as handlers see it."""

from __future__ import annotations

import asyncio

import pytest

from dev.support.ipv6 import needs_ipv6
from dev.support.node import RawClient, running_node
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages.list_groups import ListGroupsRequest, ListGroupsResponse
from pegel_broker.config.principal import ANONYMOUS, BROKER, principal_of_user
from pegel_broker.handlers.authorization.gate import answer_here
from pegel_broker.handlers.registry import handlers
from pegel_broker.handlers.request import Request
from tests.broker.network.sasl_requests import SETTINGS, log_in


@pytest.fixture
def seen(monkeypatch: pytest.MonkeyPatch) -> list[tuple[str, str]]:
    """(principal, address) of each ListGroups."""
    found: list[tuple[str, str]] = []

    def note(request: Request) -> ListGroupsResponse:
        found.append((request.principal, request.address))
        return ListGroupsResponse()

    async def note_later(request: Request) -> ListGroupsResponse:
        await asyncio.sleep(0)
        return note(request)

    monkeypatch.setitem(handlers(), ApiKey.LIST_GROUPS, note_later)  # type: ignore[arg-type]
    return found


async def test_unauthenticated_clients_are_anonymous(seen: list[tuple[str, str]]) -> None:
    async with running_node() as node:
        await (await node.connect()).ask(ListGroupsRequest(), 4, ListGroupsResponse)
    assert seen == [(ANONYMOUS, "127.0.0.1")]


@needs_ipv6
@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
async def test_a_client_at_the_ipv6_loopback_has_the_address_of_the_listener(
    seen: list[tuple[str, str]], host: str
) -> None:
    """An ACL for 127.0.0.1 holds for every client of a listener that names that address."""
    async with running_node(host=host) as node:
        client = RawClient(*await asyncio.open_connection("::1", node.node.addresses.client[1]))
        await client.ask(ListGroupsRequest(), 4, ListGroupsResponse)
        client.close()
    assert seen == [(ANONYMOUS, host)]


async def test_authenticated_clients_have_their_user_name_and_brokers_their_own(
    seen: list[tuple[str, str]],
) -> None:
    async with running_node(**SETTINGS) as node:
        client = await node.connect()
        await log_in(client, "PLAIN")
        await client.ask(ListGroupsRequest(), 4, ListGroupsResponse)
        assert node.node.broker is not None
        await answer_here(node.node.broker, ListGroupsRequest())
    assert [who for who, _ in seen] == ["User:alice", BROKER]


def test_clients_never_get_the_principal_of_brokers() -> None:
    with pytest.raises(ValueError, match="reserved for brokers"):
        principal_of_user("__broker")
