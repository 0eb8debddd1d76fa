"""Committed offsets for a consumer that uses a group id but chooses its own partitions."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence

from pegel.cluster.cancelled_tasks import cancelled_message, on_cancelled
from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator
from pegel.consumer.commits.group_offsets import NewOffsets
from pegel.consumer.commits.offsets import Keep
from pegel.consumer.commits.topic_ids import TopicIds
from pegel.consumer.fetching.fetcher import Fetcher
from pegel.errors import GroupError, PegelError
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel.types import CommittedOffset, TopicPartition


class StandaloneGroup:
    """The same interface as ``GroupSession``, without members, rebalances and heartbeats.

    A coordinator accepts such commits only while the group has no members.
    """

    is_ready = True
    is_in_hook = False
    failure: PegelError | None = None

    def __init__(
        self, *, cluster: Cluster, group: str, fetcher: Fetcher, new_offsets: NewOffsets, keep: Keep
    ) -> None:
        self._cluster, self._fetcher, self._keep = cluster, fetcher, keep
        self._coordinator = Coordinator(cluster, group, needs="read")
        self.offsets = new_offsets(self._coordinator, self.send_commit)
        self._look_ups: dict[asyncio.Task[None], None] = {}
        self._is_closing = False

    def came_back(self) -> None: ...

    def went_away(self, *, busy: bool) -> None: ...

    def on_transaction_end(self) -> None: ...

    def on_assigned(self, partitions: Sequence[TopicPartition]) -> None:
        """Look up the positions of partitions that the program has added, in the background."""
        self._cluster.metadata.want(tp.topic for tp in partitions)
        task = asyncio.get_running_loop().create_task(self._find_positions(partitions))
        self._look_ups[task] = None
        task.add_done_callback(self._look_ups.pop)
        on_cancelled(task, self._on_cancelled)

    def _on_cancelled(self) -> None:
        if not self._is_closing:
            self.failure = GroupError(cancelled_message("consumer"))
            self._fetcher.wake_readers()

    async def _find_positions(self, partitions: Sequence[TopicPartition]) -> None:
        options = self._cluster.options
        while True:
            try:
                await self.offsets.find_positions(partitions, options.request_timeout)
            except PegelError as error:
                self._fetcher.fail(error)
                await asyncio.sleep(options.retry_backoff_max)
            else:
                self._fetcher.wake()
                return

    async def send_commit(
        self,
        offsets: Mapping[TopicPartition, CommittedOffset],
        timeout: float,
        ids: TopicIds,
        keep: Keep | None = None,
    ) -> None:
        """Raises CommitFailedError (the group has members) or PegelError."""
        await (keep or self._keep)(self._coordinator, offsets, None, timeout, ids)

    async def close(self, timeout: float) -> None:
        self._is_closing = True
        try:
            await end_tasks(self._look_ups)
            await self.offsets.hand_over(timeout)
        finally:
            await self.offsets.close()
