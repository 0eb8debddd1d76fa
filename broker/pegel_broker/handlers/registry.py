"""The table of all APIs that this broker supports; ApiVersions advertises exactly these."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import Any

from pegel.protocol.api_keys import APIS, ApiInfo
from pegel.protocol.errors import ErrorCode
from pegel_broker.handlers.confirmed import COORDINATOR_APIS, confirmed
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.old_versions import with_old_versions
from pegel_broker.handlers.request import Handler, M

# Deletes the group with this id; returns None if the group is not of its kind.
GroupDeleter = Callable[[Broker, str], Awaitable[ErrorCode | None]]

_handlers: dict[int, Handler[Any]] = {}
_advertised: dict[int, ApiInfo] = {}
_group_deleters: list[GroupDeleter] = []


def handles(kind: type[M]) -> Callable[[Handler[M]], Handler[M]]:
    """Register the handler for every declared version of this kind of request."""
    api_key = kind.api_key

    def register(handler: Handler[M]) -> Handler[M]:
        assert api_key not in _handlers, f"{api_key.name} has two handlers"
        current = confirmed(handler) if api_key in COORDINATOR_APIS else handler
        _handlers[api_key] = with_old_versions(APIS[api_key], current)
        _advertised[api_key] = APIS[api_key]
        return handler

    return register


def handlers() -> Mapping[int, Handler[Any]]:
    return _handlers


def deletes_groups(deleter: GroupDeleter) -> GroupDeleter:
    """Register what DeleteGroups does with the groups of an add-on, which may have other state."""
    _group_deleters.append(deleter)
    return deleter


async def delete_addon_group(broker: Broker, group_id: str) -> ErrorCode | None:
    """Delete the group if it is of an add-on's kind; otherwise return None."""
    for deleter in _group_deleters:
        if (error := await deleter(broker, group_id)) is not None:
            return error
    return None


def advertised() -> Mapping[int, ApiInfo]:
    """The supported APIs with their versions, by API key."""
    return _advertised
