"""Restores the settings that groups have of their own."""

from __future__ import annotations

from collections.abc import Mapping

from pegel.admin.types import ConfigResourceType
from pegel.client import AsyncClient
from pegel.errors import BrokerError


async def restore_settings_of_groups(
    client: AsyncClient, settings: Mapping[str, Mapping[str, str]], timeout: float
) -> dict[str, str]:
    """Returns the groups whose settings the brokers refuse, with the reason."""
    refused = {}
    for group, own in settings.items():
        try:
            await client.admin.alter_config(ConfigResourceType.GROUP, group, own, timeout=timeout)
        except BrokerError as error:
            if error.retriable:
                raise
            refused[group] = str(error)
    return refused
