"""Finds out where logs begin, so that only offsets expire whose records are gone."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from uuid import UUID

from pegel.errors import PegelError
from pegel.protocol.messages.list_offsets import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ListOffsetsTopic,
)
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.lost_ends.retrying import RetriedCheck
from pegel_broker.replication.leader.list_offsets import EARLIEST
from pegel_controller.metadata import MetadataImage

_TIMEOUT = 5.0
_PARTITIONS_PER_REQUEST = 1_000

# A topic's id, a partition, and its leader epoch. Within one epoch, a log's start never goes back.
_Log = tuple[UUID, int, int]


class LogStarts:
    """Answers at once with what a leader said earlier, and asks the leader again for next time."""

    def __init__(self, image: Callable[[], MetadataImage], peers: InterBrokerClient) -> None:
        self._image = image
        self._peers = peers
        self._known: dict[tuple[str, int], tuple[_Log, int]] = {}
        self._wanted: set[tuple[str, int]] = set()
        self.task = RetriedCheck("find log starts", self._ask)

    def of(self, topic: str, partition: int) -> int:
        """See ``LogStart``."""
        if not self._wanted:
            self.task.wake()
        self._wanted.add((topic, partition))
        log, start = self._known.get((topic, partition), (None, 0))
        return start if log == self._current(topic, partition) else 0

    def forget(self, topics: set[str]) -> None:
        self._known = {key: known for key, known in self._known.items() if key[0] not in topics}

    def _current(self, name: str, partition: int) -> _Log | None:
        topic = self._image().topics_by_name.get(name)
        if topic is None or not 0 <= partition < len(topic.partitions):
            return None
        return topic.topic_id, partition, topic.partitions[partition].leader_epoch

    async def _ask(self) -> bool:
        wanted, self._wanted = sorted(self._wanted), set()
        by_leader: defaultdict[int, list[tuple[str, _Log]]] = defaultdict(list)
        for topic, partition in wanted:
            state, log = self._image().partition(topic, partition), self._current(topic, partition)
            if state is not None and log is not None and state.leader >= 0:
                by_leader[state.leader].append((topic, log))
        for leader, logs in by_leader.items():
            with suppress(PegelError):  # The offsets stay until a later check.
                for first in range(0, len(logs), _PARTITIONS_PER_REQUEST):
                    await self._ask_leader(leader, logs[first : first + _PARTITIONS_PER_REQUEST])
        return True

    async def _ask_leader(self, leader: int, logs: list[tuple[str, _Log]]) -> None:
        """Raises PegelError."""
        topics: defaultdict[str, list[ListOffsetsPartition]] = defaultdict(list)
        for name, (_, partition, epoch) in logs:
            topics[name].append(
                ListOffsetsPartition(
                    partition_index=partition, current_leader_epoch=epoch, timestamp=EARLIEST
                )
            )
        asked = [ListOffsetsTopic(name=name, partitions=some) for name, some in topics.items()]
        request = ListOffsetsRequest(replica_id=-1, topics=asked)
        response = await self._peers.ask(leader, request, _TIMEOUT)
        assert isinstance(response, ListOffsetsResponse)
        by_key = {(name, log[1]): log for name, log in logs}
        for topic in response.topics:
            for answer in topic.partitions:
                if not answer.error_code:
                    key = topic.name, answer.partition_index
                    self._known[key] = by_key[key], answer.offset
