"""What a cluster would lose if a feature was lowered (KIP-584)."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping

from pegel.admin.admin import Admin
from pegel.admin.types import OPEN_STATES
from pegel.client import AsyncClient
from pegel.text.plurals import counted
from pegel_tools.health.collecting.extensions import feature_checks
from pegel_tools.health.collecting.groups_in_use import groups_in_use
from pegel_tools.health.collecting.listings import listed_transactions


async def _open_transactions(admin: Admin, timeout: float) -> str:
    listed, why_incomplete = await listed_transactions(admin, timeout)
    found = [one.transactional_id for one in listed if one.state in OPEN_STATES]
    if not found and why_incomplete:
        return f"cannot tell whether transactions are open, because {why_incomplete}"
    if not found:
        return ""
    return (
        f"{counted(len(found), 'transaction')} open, including that of {found[0]!r}: stop the "
        "producers that write in transactions"
    )


async def _consumer_groups(admin: Admin, timeout: float) -> str:
    consequence = (
        "Pegel's consumers change to the classic protocol, others stop until they are restarted "
        "with group.protocol=classic"
    )
    return await groups_in_use(admin, "consumer", consequence, timeout)


# By feature: asks the cluster what is in the way of a lower level; "" if nothing is. Levels of
# other features can be lowered at any time, unless an add-on has a check for them.
_IN_THE_WAY: Mapping[str, Callable[[Admin, float], Awaitable[str]]] = {
    "group.version": _consumer_groups,
    "transaction.version": _open_transactions,
}


async def check_downgrade(client: AsyncClient, feature: str, timeout: float, level: int = 0) -> str:
    """What would be lost with this lower level of a feature, and how to avoid it; "": nothing."""
    for check in feature_checks():
        if check.feature == feature:
            return await check.check_downgrade(client, level, timeout)
    ask = _IN_THE_WAY.get(feature)
    return "" if ask is None else await ask(client.admin, timeout)
