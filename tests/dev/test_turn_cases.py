"""``make tool NAME=turns`` has a working case for everything that a node serves."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from itertools import chain

import pytest

from dev.measure.turns.cases import FIRST, PARTS
from dev.measure.turns.site import SETTINGS, USERS, Site
from dev.support.node import running_node
from pegel_broker.handlers.registry import advertised
from pegel_broker.monitoring.http.server import routes


@pytest.mark.ci
async def test_every_api_and_monitoring_route_is_measured() -> None:
    measured: set[str] = set()

    @contextmanager
    def measuring(name: str, _case: str) -> Iterator[None]:
        yield
        measured.add(name)

    internal = ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
    small = {f"{topic}.num.partitions": 1 for topic in internal}
    async with running_node(users=USERS, pages=True, **SETTINGS, **small) as node:
        assert node.node.addresses.http is not None
        site = Site(await node.connect(), node.node.addresses.http, 0.02, measuring)
        for cases in chain(FIRST, *PARTS.values()):
            await cases(site)
        served = {api.name for api in advertised().values()}.union(*routes(node.node.components))
    assert served - measured == set()
