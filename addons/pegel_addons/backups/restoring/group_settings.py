"""Restores the settings that groups have of their own."""

from __future__ import annotations

from collections.abc import Mapping

from pegel.admin.types import ConfigResourceType
from pegel.client import AsyncClient
from pegel.errors import BrokerError
from pegel_tools.copying.asking import each


async def restore_settings_of_groups(
    client: AsyncClient, settings: Mapping[str, Mapping[str, str]], timeout: float
) -> dict[str, str]:
    """Returns the groups whose settings the brokers refuse, with the reason."""

    async def refusal(group: str) -> str:
        try:
            await client.admin.alter_config(
                ConfigResourceType.GROUP, group, settings[group], timeout=timeout
            )
        except BrokerError as error:
            if error.retriable:
                raise
            return str(error)
        return ""

    reasons = zip(settings, await each(settings, refusal), strict=True)
    return {group: reason for group, reason in reasons if reason}
