"""A controller moves to its configured address only if the stored one keeps failing."""

from types import SimpleNamespace

import pytest

from pegel_controller.node import moved_controllers
from pegel_controller.node.controller_addresses import ControllerAddresses
from pegel_controller.node.moved_controllers import MovedControllers

OWN, STORED, CONFIGURED = ("own", 1), ("stored", 1), ("configured", 1)


@pytest.mark.parametrize(("linked_after", "expected"), [(1, STORED), (2, STORED), (3, CONFIGURED)])
async def test_a_controller_that_restarts_keeps_its_address(monkeypatch, linked_after, expected):
    """It answers at the configured address before the link to the stored one is back."""
    monkeypatch.setattr(moved_controllers, "CHECK_INTERVAL", 0)
    probes = []

    async def answers_at(_node_id, address):
        probes.append(address)
        return True

    links = SimpleNamespace(
        answers_at=answers_at, unreachable=lambda: [4] if len(probes) < linked_after else []
    )
    addresses = ControllerAddresses(1, OWN, {1: OWN, 4: CONFIGURED}, {4: STORED})
    follower = SimpleNamespace(active=False)
    moved = MovedControllers(
        1, addresses=addresses, links=links, leadership=follower, on_moved=lambda: None
    )
    await moved._follow(4, CONFIGURED)
    assert addresses.known[4] == expected
