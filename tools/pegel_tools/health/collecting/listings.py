"""Lists of groups and transactions, each with the reason why it may be incomplete, or "".

No broker lists the contents of a coordinator's partition that is offline, and none reports an
error. A caller that draws a conclusion from a missing entry has to check the reason first.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from pegel.admin.admin import Admin
from pegel.admin.listings import GROUPS_TOPIC, TRANSACTIONS_TOPIC
from pegel.admin.types import GroupListing, TopicDescription, TransactionListing


async def listed_groups(
    admin: Admin,
    timeout: float | None = None,
    states: Sequence[str] = (),
    topics: Sequence[TopicDescription] | None = None,
) -> tuple[list[GroupListing], str]:
    """``topics`` saves a request, if the caller has just listed them with the internal ones."""
    groups = await admin.list_groups(states=states, timeout=timeout)
    return groups, await _why_incomplete(admin, GROUPS_TOPIC, groups.offline, timeout, topics)


async def listed_transactions(
    admin: Admin, timeout: float | None = None, states: Sequence[str] = ()
) -> tuple[list[TransactionListing], str]:
    found = await admin.list_transactions(states=states, timeout=timeout)
    return found, await _why_incomplete(admin, TRANSACTIONS_TOPIC, found.offline, timeout)


def leaderless(topics: Sequence[TopicDescription], name: str) -> list[int]:
    return [p.partition for t in topics if t.name == name for p in t.partitions if p.leader < 0]


async def _why_incomplete(
    admin: Admin,
    name: str,
    offline: Collection[int],
    timeout: float | None,
    topics: Sequence[TopicDescription] | None = None,
) -> str:
    # Apache Kafka names no offline partitions, but the metadata does.
    if not offline:
        if topics is None:  # A request that named a hidden topic would count as a denied one.
            topics = await admin.list_topics(internal=True, timeout=timeout)
        offline = leaderless(topics, name)
    return f"{name}-{min(offline)} is offline" if offline else ""
