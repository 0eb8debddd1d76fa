"""Reports topics that a restore has begun and not finished."""

from __future__ import annotations

from collections.abc import Sequence

from pegel.admin.types import TopicDescription
from pegel.client import AsyncClient
from pegel_tools.copying.settings import FENCING_LOCK, RESTORE_LOCK
from pegel_tools.health.collecting.gaps import Gaps
from pegel_tools.health.judging.problem import Health, Problem


async def find_unfinished_restores(
    client: AsyncClient, topics: Sequence[TopicDescription], timeout: float, gaps: Gaps
) -> list[Problem]:
    asking = client.admin.topic_settings(FENCING_LOCK, [t.name for t in topics], timeout=timeout)
    locks = await gaps.read("restores", asking, {})
    names = sorted(topic for topic, lock in locks.items() if lock == RESTORE_LOCK)
    if not names:
        return []
    which = names[0] if len(names) == 1 else f"{names[0]} and {len(names) - 1} more"
    text = (
        f"the restore of {which} has not finished: records are missing, and producers are rejected"
    )
    command = "wait for `pegel backup restore`, or run it again if it was interrupted"
    return [Problem(Health.DEGRADED, text, command, "restore unfinished", {"topics": names})]
