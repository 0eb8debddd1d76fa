"""Collects log positions from any Kafka cluster, for brokers without Pegel's own API.

High watermarks are requested on every refresh. Log start offsets, log sizes and the active
controller change rarely, or cost the brokers more.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress

from pegel.admin.levels import PartitionLevel
from pegel.admin.types import PartitionDescription, TopicDescription
from pegel.client import AsyncClient
from pegel.cluster.list_offsets import EARLIEST, LATEST
from pegel.errors import PegelError, UnsupportedVersionError
from pegel.types import TopicPartition
from pegel_tools.health.judging.view import UNKNOWN

_TIMEOUT = 5.0
# Log start offsets and sizes are requested once per this many refreshes of the cluster.
_LOOKS = 10


class AnyKafka:
    def __init__(self, client: AsyncClient) -> None:
        self._client = client
        self._looks = 0
        self._starts: Mapping[TopicPartition, int] = {}
        self._sizes: Mapping[tuple[int, TopicPartition], int] = {}  # by broker

    async def look_around(self, topics: Sequence[TopicDescription]) -> None:
        """Call this on every refresh of the cluster. Without a response, old values are kept."""
        if self._looks % _LOOKS == 0:
            await asyncio.gather(self._ask_starts(topics), self._ask_sizes())
        self._looks += 1

    async def controller(self, named: int) -> int:
        """The active controller; ``named`` is the one that brokers report.

        With ZooKeeper, that is correct. Otherwise, brokers report a random one each time.
        """
        try:
            return (await self._client.admin.describe_quorum(timeout=_TIMEOUT)).leader_id
        except UnsupportedVersionError:
            return named
        except PegelError:  # no leader, or access denied
            return UNKNOWN

    async def levels(
        self, broker: int, topics: Sequence[TopicDescription]
    ) -> list[PartitionLevel] | None:
        """The partitions that ``broker`` leads; assumes in-sync replicas at the high watermark.

        None: no response.
        """
        led = {tp: p for tp, p in _led(topics).items() if p.leader == broker}
        if not led:
            return []
        try:
            found = await self._client.admin.list_offsets(
                dict.fromkeys(led, LATEST), timeout=_TIMEOUT
            )
        except PegelError:
            return None
        return [
            PartitionLevel(
                topic=tp.topic,
                partition=tp.partition,
                leader=broker,
                leader_epoch=p.leader_epoch,
                log_start=self._starts.get(tp, UNKNOWN),
                high_watermark=found[tp].offset,
                log_end=found[tp].offset,
                size_bytes=self._sizes.get((broker, tp), UNKNOWN),
                followers=tuple((r, found[tp].offset) for r in p.isr if r != broker),
            )
            for tp, p in led.items()
            if tp in found
        ]

    async def _ask_starts(self, topics: Sequence[TopicDescription]) -> None:
        wanted = dict.fromkeys(_led(topics), EARLIEST)
        if wanted:
            with suppress(PegelError):
                found = await self._client.admin.list_offsets(wanted, timeout=_TIMEOUT)
                self._starts = {tp: place.offset for tp, place in found.items()}

    async def _ask_sizes(self) -> None:
        with suppress(PegelError):
            self._sizes = {
                (folder.node_id, TopicPartition(r.topic, r.partition)): r.size_bytes
                for folder in await self._client.admin.describe_log_dirs(timeout=_TIMEOUT)
                for r in folder.replicas
            }


def _led(topics: Sequence[TopicDescription]) -> dict[TopicPartition, PartitionDescription]:
    return {
        TopicPartition(topic.name, p.partition): p
        for topic in topics
        for p in topic.partitions
        if p.leader >= 0
    }
