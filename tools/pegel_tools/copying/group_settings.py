"""Reads the settings that groups have of their own."""

from __future__ import annotations

from collections.abc import Mapping

from pegel.admin.types import ConfigResourceType, ConfigSource
from pegel.client import AsyncClient
from pegel.errors import BrokerError, UnsupportedVersionError, broker_error
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.list_config_resources import (
    ListConfigResourcesRequest,
    ListConfigResourcesResponse,
)

_GROUP = ConfigResourceType.GROUP
# Version 0 only lists client metrics.
_LISTS_GROUPS = 1


async def settings_of_groups(client: AsyncClient, timeout: float) -> dict[str, Mapping[str, str]]:
    """By group, as far as the client may see them; none if the brokers cannot list them."""
    found: dict[str, Mapping[str, str]] = {}
    for group in await _groups_with_settings(client, timeout):
        try:
            entries = await client.admin.describe_config(_GROUP, group, timeout=timeout)
        except BrokerError as error:
            if error.code is not ErrorCode.GROUP_AUTHORIZATION_FAILED:
                raise
            continue
        own = {e.name: e.value or "" for e in entries if e.source is ConfigSource.GROUP}
        if own:
            found[group] = own
    return found


async def _groups_with_settings(client: AsyncClient, timeout: float) -> list[str]:
    request = ListConfigResourcesRequest(resource_types=[_GROUP])
    try:
        response = await client._cluster.ask_any(
            request, ListConfigResourcesResponse, timeout=timeout, min_version=_LISTS_GROUPS
        )
    except UnsupportedVersionError:
        return []
    if response.error_code:
        raise broker_error(response.error_code, "groups with settings", needs="describe-configs")
    return sorted(one.resource_name for one in response.config_resources)
