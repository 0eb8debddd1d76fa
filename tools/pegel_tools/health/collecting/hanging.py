"""Finds and aborts the transactions that no coordinator will end."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from pegel.admin.admin import Admin
from pegel.admin.types import HeldBack
from pegel.errors import PegelError
from pegel.types import TopicPartition


class Findings(NamedTuple):
    """``unknown`` has the partitions that cannot be judged, each with the reason.

    Partitions with an open transaction come first.
    """

    hanging: list[HeldBack]
    unknown: dict[TopicPartition, str]


async def search(admin: Admin, topics: Sequence[str], timeout: float) -> Findings:
    """Judge the oldest open transaction in each partition of these topics, or of all."""
    if topics:
        described = [await admin.describe_topic(name, timeout=timeout) for name in topics]
    else:
        described = await admin.list_topics(internal=True, timeout=timeout)
    leaders = {
        TopicPartition(topic.name, one.partition): one.leader
        for topic in described
        for one in topic.partitions
    }
    offline = {tp: "the partition has no leader" for tp, leader in leaders.items() if leader < 0}
    held = await admin.held_back([tp for tp in leaders if tp not in offline], timeout=timeout)
    unknown = {tp: one.why_unknown for tp, one in held.items() if one.why_unknown} | offline
    return Findings([one for one in held.values() if one.hangs], unknown)


async def abort_all_hanging(admin: Admin, topics: Sequence[str], timeout: float) -> Findings:
    """Return the aborted transactions. Each abort may uncover another one in its partition."""
    aborted: list[HeldBack] = []
    tried: set[tuple[TopicPartition, int | None]] = set()
    errors: dict[TopicPartition, str] = {}
    while True:
        hanging, unknown = await search(admin, topics, timeout)
        by_start = {(one.partition, one.producer.open_since_offset): one for one in hanging}
        new = [one for start, one in by_start.items() if start not in tried]
        if not new:
            left = {tp: errors.get(tp, "it was not aborted; try again") for tp, _ in by_start}
            return Findings(aborted, left | unknown)
        tried.update(by_start)
        for one in new:
            try:
                if await admin.abort_hanging(one, timeout=timeout):
                    aborted.append(one)
            except PegelError as error:
                if not error.retriable:
                    raise
                errors[one.partition] = str(error).removeprefix(f"{one.partition}: ")
