"""Looks up where a consumer starts, before the consumer joins a group or fetches anything."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator
from pegel.cluster.list_offsets import LATEST
from pegel.config import ConsumerOptions
from pegel.consumer.commits.latest import Ends, look_up_ends
from pegel.consumer.commits.offsets import fetch_offsets
from pegel.consumer.topics import Topics, find_topics
from pegel.errors import ClosedError, PegelError
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel.types import CommittedOffset, TopicPartition

# After so many seconds without new metadata, a consumer starts with what its client knows.
_REFRESH_SECONDS = 2.0


class Origin(NamedTuple):
    """What the look-ups have found.

    Attributes:
        committed: the group's offsets of the partitions that the program has chosen.
        ends: for ``offset_reset="latest"``.
    """

    committed: dict[TopicPartition, CommittedOffset]
    ends: Ends | None


class Opening:
    """Runs the look-ups in a task, so that they go on between calls with a short timeout."""

    def __init__(self, cluster: Cluster, options: ConsumerOptions) -> None:
        self._cluster, self._options = cluster, options
        self._task: asyncio.Task[Origin] | None = None
        self._has_older_metadata = bool(cluster.metadata.view.topics)

    async def origin(
        self, topics: Topics, partitions: Sequence[TopicPartition], timeout: float | None
    ) -> Origin | None:
        """Return the result, or ``None`` if the look-ups need more than ``timeout`` seconds.

        Raises:
            PegelError: a look-up has failed; the next call begins again.
        """
        task = self._task = self._task or asyncio.create_task(self._look_up(topics, partitions))
        await asyncio.wait([task], timeout=timeout)
        if not task.done():
            return None
        if task.cancelled():
            raise ClosedError("the consumer is closed")
        if self._task is task and task.exception() is not None:
            self._task = None
        return task.result()

    async def close(self) -> None:
        if self._task is not None:
            await end_tasks([self._task])

    async def _look_up(self, topics: Topics, partitions: Sequence[TopicPartition]) -> Origin:
        cluster, options = self._cluster, self._options
        timeout = cluster.options.request_timeout
        if self._has_older_metadata:
            # If a topic has been created again since, its offsets would be taken for those of the
            # deleted topic: commits would be dropped, and reading would restart at the beginning.
            with suppress(PegelError):
                await cluster.metadata.refresh(timeout=min(timeout, _REFRESH_SECONDS))
        committed: dict[TopicPartition, CommittedOffset] = {}
        if options.group is not None and options.commit != "none" and not topics:
            coordinator = Coordinator(cluster, options.group, needs="read")
            committed = await fetch_offsets(coordinator, partitions, timeout=timeout)
        if options.offset_reset != "latest":
            return Origin(committed, None)
        if topics.patterns:
            partitions = await self._matching(topics)
        if options.group is not None and options.commit == "none" and topics:
            # Such a member would go back to the ends of this moment with every rebalance.
            ends = dict.fromkeys(partitions, LATEST)
        else:
            unread = [tp for tp in partitions if tp not in committed]
            ends = await look_up_ends(cluster, unread, isolation_level=options.isolation_level)
        return Origin(committed, Ends(topics, ends, cluster.metadata.view))

    async def _matching(self, topics: Topics) -> list[TopicPartition]:
        """Return all partitions of a subscription with patterns. Raises PegelError."""
        metadata, timeout = self._cluster.metadata, self._cluster.options.request_timeout
        names = await find_topics(self._cluster, topics, timeout)
        metadata.want(names)
        await metadata.refresh(timeout=timeout)
        known = [metadata.view.topics[name] for name in names if name in metadata.view.topics]
        return [TopicPartition(t.name, p.index) for t in known for p in t.partitions]
