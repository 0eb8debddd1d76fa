"""Lists of groups and transactions, each with the reason why it may be incomplete, or "".

No broker lists the contents of a coordinator's partition that is offline, and none reports an
error. A caller that draws a conclusion from a missing entry has to check the reason first.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from pegel.admin.admin import Admin
from pegel.admin.listings import GROUPS_TOPIC, TRANSACTIONS_TOPIC
from pegel.admin.types import GroupListing, TransactionListing


async def listed_groups(
    admin: Admin, timeout: float | None = None, states: Sequence[str] = ()
) -> tuple[list[GroupListing], str]:
    groups, offline = await admin._list_groups(states, timeout=timeout)
    return groups, await _why_incomplete(admin, GROUPS_TOPIC, offline, timeout)


async def listed_transactions(
    admin: Admin, timeout: float | None = None, states: Sequence[str] = ()
) -> tuple[list[TransactionListing], str]:
    transactions, offline = await admin._list_transactions(states, (), timeout=timeout)
    return transactions, await _why_incomplete(admin, TRANSACTIONS_TOPIC, offline, timeout)


async def _why_incomplete(
    admin: Admin, topic: str, offline: Collection[int], timeout: float | None
) -> str:
    # Apache Kafka and brokers before 0.5.0 name no offline partitions, but the metadata does.
    offline = offline or await admin._without_leader(topic, timeout=timeout)
    return f"{topic}-{min(offline)} is offline" if offline else ""
