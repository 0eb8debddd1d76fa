"""The request that sets a client quota."""

from __future__ import annotations

from dev.support.node import NodeUnderTest
from pegel.protocol.messages.alter_client_quotas import (
    AlterClientQuotasRequest,
    AlterClientQuotasResponse,
    EntityData,
    EntryData,
    OpData,
)


async def limit(node: NodeUnderTest, key: str, rate: float | None, **entity: str | None) -> None:
    client = await node.connect()
    parts = [
        EntityData(entity_type=kind.replace("_", "-"), entity_name=name)
        for kind, name in entity.items()
    ]
    operation = OpData(key=key, remove=True) if rate is None else OpData(key=key, value=rate)
    request = AlterClientQuotasRequest(entries=[EntryData(entity=parts, ops=[operation])])
    answer = await client.ask(request, 1, AlterClientQuotasResponse)
    assert answer.entries[0].error_code == 0, answer.entries[0].error_message
