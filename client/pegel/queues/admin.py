"""Share groups as a ``GroupKind``, for admin calls and the exporter."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from pegel.admin.describe_groups import SHARE
from pegel.admin.group_kinds import GroupPosition
from pegel.admin.types import ShareProgress
from pegel.cluster.cluster import Cluster
from pegel.queues.backlog import first_positions
from pegel.queues.offsets import all_share_positions, delete_start_offsets, set_start_offsets
from pegel.queues.progress import share_progress
from pegel.types import TopicPartition


class ShareGroups:
    type = SHARE

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster

    async def positions(self, group: str, timeout: float) -> dict[TopicPartition, GroupPosition]:
        """Includes partitions with jobs for the group that no worker has asked for yet."""
        positions = await all_share_positions(self._cluster, group, timeout)
        begun = {tp: position for tp, position in positions.items() if position.start >= 0}
        if len(begun) == len(positions):
            return begun
        return begun | await first_positions(
            self._cluster, group, positions.keys() - begun, timeout
        )

    async def set_positions(
        self, group: str, starts: Mapping[TopicPartition, int], timeout: float
    ) -> None:
        await set_start_offsets(self._cluster, group, starts, timeout)

    async def delete_positions(self, group: str, topics: Sequence[str], timeout: float) -> None:
        await delete_start_offsets(self._cluster, group, topics, timeout)

    async def progress(
        self, group: str, leaders: Mapping[TopicPartition, int], timeout: float
    ) -> dict[TopicPartition, ShareProgress]:
        return await share_progress(self._cluster, group, leaders, timeout)
