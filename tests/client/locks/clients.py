"""Clients for the tests of locks and shared state, with a real node or scripted brokers."""

from __future__ import annotations

import random
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager

from dev.support.fake_broker import FakeCluster
from dev.support.node import NodeUnderTest
from pegel import AsyncClient, ClientOptions
from pegel.cluster.cluster import Cluster
from pegel.config import parse_bootstrap
from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.messages.state_session import StateSessionRequest, StateSessionResponse
from pegel.protocol.messages.state_transaction import StateTransactionResponse
from pegel.protocol.shared_state import SessionRequestKind
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.network import RealNetwork


def connect(node: NodeUnderTest, **options: object) -> AsyncClient:
    address = node.node.addresses.client
    assert address is not None
    chosen = ClientOptions(topic_grace=30, **options)  # type: ignore[arg-type]
    return AsyncClient([f"{address[0]}:{address[1]}"], options=chosen)


async def end_sessions(node: NodeUnderTest) -> None:
    """What ``pegel locks end`` does, for everybody."""
    raw = await node.connect()
    request = StateSessionRequest(kind=SessionRequestKind.LIST)
    for one in (await raw.ask(request, 0, StateSessionResponse)).sessions:
        close = StateSessionRequest(kind=SessionRequestKind.CLOSE, session_id=one.session_id)
        assert (await raw.ask(close, 0, StateSessionResponse)).error_code == 0


@asynccontextmanager
async def three_brokers(
    seed: int = 0, versions: dict[ApiKey, int] | None = None
) -> AsyncGenerator[tuple[FakeCluster, Cluster], None]:
    """Brokers that answer changes of shared state, and a client that knows all of them."""
    async with FakeCluster(brokers=3) as brokers:
        api = ApiKey.STATE_TRANSACTION
        brokers.versions.update({api: APIS[api].max_version, **(versions or {})})
        brokers.script(api, *[StateTransactionResponse()] * 10)
        cluster = Cluster(
            parse_bootstrap(brokers.bootstrap),
            network=RealNetwork(),
            clock=RealClock(),
            rng=random.Random(seed),
            options=ClientOptions(),
        )
        try:
            await cluster.metadata.refresh()
            yield brokers, cluster
        finally:
            await cluster.close()
