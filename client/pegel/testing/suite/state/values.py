"""Reads, writes and deletes all shared values of a test."""

from __future__ import annotations

from collections.abc import Mapping

from pegel.addons.locks.requests import StateRequests
from pegel.client import AsyncClient
from pegel.errors import PegelError, UnsupportedFeatureError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.state_transaction import (
    StateEntryData,
    StateOperation,
    StateTransactionRequest,
)
from pegel.protocol.shared_state import OperationKind
from pegel.testing.suite.messages.names import Names


async def values_of(client: AsyncClient, names: Names) -> dict[str, bytes]:
    """By the test's keys, without locks and elections. Raises PegelError."""
    entries = await _entries(client, names)
    return {names.state.stripped(one.key): one.value for one in entries if not one.session_id}


async def put_values(client: AsyncClient, names: Names, values: Mapping[str, bytes]) -> None:
    for key, value in values.items():
        put = StateOperation(kind=OperationKind.PUT, key=names.state.key(key), value=value)
        await _carry_out(client, put)


async def delete_values(client: AsyncClient, names: Names) -> None:
    """Also of locks that were not released. Raises PegelError."""
    for entry in await _entries(client, names):
        await _carry_out(client, StateOperation(kind=OperationKind.DELETE, key=entry.key))


async def _entries(client: AsyncClient, names: Names) -> list[StateEntryData]:
    """None if the cluster has no shared state."""
    get = StateOperation(kind=OperationKind.GET, key=names.state.first, range_end=names.state.end)
    try:
        return await _carry_out(client, get)
    except PegelError as error:
        if (
            isinstance(error, UnsupportedFeatureError)
            or error.code is ErrorCode.UNSUPPORTED_VERSION
        ):
            return []
        raise


async def _carry_out(client: AsyncClient, operation: StateOperation) -> list[StateEntryData]:
    """Not with ``client.state``, which would take these keys for those of locks."""
    request = StateTransactionRequest(success=[operation])
    response = await StateRequests(client._cluster).transact(request, "shared values of a test")
    return response.results[0].entries
