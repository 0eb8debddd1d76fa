"""Uses shared state on a cluster that is being upgraded."""

from __future__ import annotations

import asyncio

from dev.support.load import PATIENCE
from dev.support.node import RawClient
from dev.support.upgrades import Nodes
from pegel.protocol.messages.state_transaction import (
    StateOperation,
    StateTransactionRequest,
    StateTransactionResponse,
)
from pegel.protocol.shared_state import OperationKind


async def share_a_value(nodes: Nodes) -> None:
    """Shared state has records of its own, which older releases do not know."""
    client = RawClient(*await asyncio.open_connection("127.0.0.1", nodes.clients[1]))
    put = StateOperation(kind=OperationKind.PUT, key="a", value=b"1")
    request = StateTransactionRequest(success=[put])
    async with asyncio.timeout(PATIENCE):  # offered soon after the last node was upgraded
        while (await client.ask(request, 0, StateTransactionResponse)).error_code:
            await asyncio.sleep(0.1)
    client.close()
