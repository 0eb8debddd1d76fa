"""A broker that has a rival checks that its advertised address leads to itself."""

from __future__ import annotations

import asyncio

import pytest

from dev.support.certificates import NODE
from dev.support.node import running_node
from pegel_broker.node.broker_part import BrokerPart
from pegel_controller.rpc.node_messages import AddressCheck


@pytest.mark.parametrize(
    "settings",
    [{}, {"users": "alice:secret"}, {"certificate": NODE, "ssl_client_auth": "required"}],
    ids=["plain", "sasl", "tls"],
)
async def test_the_original_passes_and_keeps_serving(settings: dict[str, object]) -> None:
    async with running_node(**settings) as tested:
        address = tested.node.part(BrokerPart)._own_address
        assert address.check is AddressCheck.NOT_NEEDED
        address.on_rival()
        while address.check is AddressCheck.NOT_NEEDED:
            await asyncio.sleep(0.01)
        assert address.check is AddressCheck.PASSED
        assert not tested.node.failed.done()
