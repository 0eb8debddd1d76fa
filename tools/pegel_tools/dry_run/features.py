"""What a cluster would lose if a feature was lowered (KIP-584)."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping

from pegel.admin.admin import Admin
from pegel.admin.types import OPEN_STATES
from pegel.client import AsyncClient
from pegel.protocol import dead_letters
from pegel.runtime.plurals import counted
from pegel_tools.addons.backups.group_settings import settings_of_groups

_WITHOUT_MEMBERS = ("Empty", "Dead")


async def _open_transactions(admin: Admin, timeout: float) -> str:
    found = [
        one.transactional_id
        for one in await admin.list_transactions(timeout=timeout)
        if one.state in OPEN_STATES
    ]
    if not found:
        return ""
    return (
        f"{counted(len(found), 'transaction')} open, that of {found[0]!r} first: stop the "
        "producers that write in transactions"
    )


def _groups(kind: str, otherwise: str) -> Callable[[Admin, float], Awaitable[str]]:
    """Groups of this kind that have members."""

    async def ask(admin: Admin, timeout: float) -> str:
        found = [
            one.group
            for one in await admin.list_groups(timeout=timeout)
            if one.type.lower() == kind and one.state not in _WITHOUT_MEMBERS
        ]
        if not found:
            return ""
        return f"used by {counted(len(found), 'group')}, {found[0]!r} first: {otherwise}"

    return ask


async def _dead_letters(client: AsyncClient, timeout: float) -> str:
    """Also of groups whose first worker has yet to start."""
    settings = await settings_of_groups(client, timeout)
    found = [group for group, own in settings.items() if own.get(dead_letters.TOPIC_SETTING)]
    if not found:
        return ""
    return (
        f"brokers write dead letters for {counted(len(found), 'group')}, {found[0]!r} first: jobs "
        f"would be given up without a trace. Remove the setting {dead_letters.TOPIC_SETTING}"
    )


# By feature: asks the cluster what is in the way of a lower level; "" if nothing is. Levels of
# other features can be lowered at any time.
_IN_THE_WAY: Mapping[str, Callable[[Admin, float], Awaitable[str]]] = {
    "group.version": _groups(
        "consumer",
        "Pegel's consumers change to the classic protocol, others stop until they are restarted "
        "with group.protocol=classic",
    ),
    "share.version": _groups("share", "their workers would stop"),
    "transaction.version": _open_transactions,
}


async def why_not_lower(client: AsyncClient, feature: str, timeout: float, level: int = 0) -> str:
    """What would be lost with this lower level of a feature, and how to avoid it; "": nothing."""
    if feature == "share.version" and level > 0:
        return await _dead_letters(client, timeout)
    ask = _IN_THE_WAY.get(feature)
    return "" if ask is None else await ask(client.admin, timeout)
