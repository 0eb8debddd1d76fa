"""Requests what the page shows from the cluster, once for all viewers.

A Pegel cluster reports each change immediately, and the log end offsets of all followers. For other
Kafka clusters, leaders and in-sync replicas are polled, and the followers' positions are unknown.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from dataclasses import replace

from pegel.admin.levels import PartitionLevel
from pegel.admin.types import ClusterDescription, TopicDescription
from pegel.client import AsyncClient
from pegel.errors import PegelError, UnsupportedFeatureError
from pegel.types import TopicPartition
from pegel_addons.page.site.any_kafka import AnyKafka
from pegel_tools.health.judging.view import View, newest_levels, view_of, with_levels

# Seconds for a broker to report its log positions: one that hangs must not delay the page.
LEVELS_TIMEOUT = 0.8
_TIMEOUT = 5.0


class ClusterPoller:
    """Keeps the page's view of the cluster up to date.

    ``view`` is the latest result; ``cluster`` and ``topics`` are what it was made from.
    """

    def __init__(self, client: AsyncClient) -> None:
        self.view = View()
        self.cluster: ClusterDescription | None = None
        self.topics: list[TopicDescription] = []
        self._client = client
        self._levels: dict[TopicPartition, PartitionLevel] = {}
        self._others: AnyKafka | None = None  # used if brokers lack Pegel's API

    async def at_cluster(self) -> None:
        """Refresh brokers, topics, leaders and log positions. Raises PegelError: no response."""
        admin = self._client.admin
        cluster, topics = await asyncio.gather(
            admin.describe_cluster(timeout=_TIMEOUT),
            admin.list_topics(internal=True, timeout=_TIMEOUT),
        )
        self.topics = sorted(topics, key=lambda topic: topic.name)
        live = [b.node_id for b in cluster.brokers if not b.fenced]
        is_first = self._others is None
        answering = await self._ask_levels(live)
        if self._others is not None:
            await self._others.look_around(self.topics)
            controller = await self._others.controller(cluster.controller_id)
            cluster = replace(cluster, controller_id=controller)
            if is_first:  # only now is it known what to request
                answering = await self._ask_levels(live)
        self.cluster = cluster
        self.view = view_of(cluster, self.topics, self._levels, answering, self.view)

    async def at_levels(self) -> None:
        """Refresh only the log positions, from brokers known to be live."""
        before = self._levels
        answering = await self._ask_levels(b.id for b in self.view.brokers if not b.fenced)
        changed = {tp: level for tp, level in self._levels.items() if before.get(tp) != level}
        brokers = tuple([b._replace(answers=b.id in answering) for b in self.view.brokers])
        self.view = replace(with_levels(self.view, changed), brokers=brokers)

    async def _ask_levels(self, brokers: Iterable[int]) -> set[int]:
        """Store the brokers' log positions; returns the brokers that responded."""
        asked = list(brokers)
        answers = await asyncio.gather(*map(self._levels_of, asked))
        self._levels = newest_levels(level for answer in answers for level in answer or ())
        return {b for b, answer in zip(asked, answers, strict=True) if answer is not None}

    async def _levels_of(self, broker: int) -> list[PartitionLevel] | None:
        """None if it does not respond."""
        try:
            return await self._client.admin.levels(broker, timeout=LEVELS_TIMEOUT)
        except UnsupportedFeatureError:
            if self._others is None:
                self._others = AnyKafka(self._client)
            return await self._others.levels(broker, self.topics)
        except PegelError:
            return None
