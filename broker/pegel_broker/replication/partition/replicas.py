"""The replicas on this broker, by topic name and by topic id."""

from __future__ import annotations

from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel_broker.log.stats import TopicStats
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.results import FetchItem, Found


class LocalReplicas:
    """The replicas of this broker, indexed by topic name and by topic id.

    Both indexes always have the same replicas.

    Attributes:
        offline: the reason why each failed log has failed, keyed by topic id and partition.
        topic_stats: the counters of each topic that has a replica here.
    """

    def __init__(self, metadata: MetadataCache) -> None:
        self._metadata = metadata
        self._by_name: dict[tuple[str, int], LocalReplica] = {}
        # The topic id in the key is an integer, because hashing a UUID takes longer than the rest
        # of a lookup.
        self._by_id: dict[tuple[int, int], LocalReplica] = {}
        self._count: dict[str, int] = {}  # the number of replicas of each topic
        self.offline: dict[tuple[UUID, int], str] = {}
        self.topic_stats: dict[str, TopicStats] = {}

    def get(self, topic: str, partition: int) -> LocalReplica | None:
        return self._by_name.get((topic, partition))

    def get_by_id(self, topic_id: UUID, partition: int) -> LocalReplica | None:
        return self._by_id.get((topic_id.int, partition))

    def find(self, item: FetchItem) -> LocalReplica | None:
        """The replica that a fetch asks for, by topic name or by topic id."""
        if item.topic:
            return self._by_name.get((item.topic, item.partition))
        return self._by_id.get((item.topic_id.int, item.partition))

    def count_sent(self, found: Found) -> None:
        for item, result in found:
            if (replica := self.find(item)) is not None:
                replica.stats.sent_bytes += result.size

    def __contains__(self, replica: LocalReplica) -> bool:
        return self._by_name.get(replica.key) is replica

    def sorted(self) -> list[LocalReplica]:
        """Return all replicas, sorted by topic and partition."""
        return [self._by_name[key] for key in sorted(self._by_name)]

    def unsorted(self) -> list[LocalReplica]:
        """Return an atomic snapshot of the replicas. Other threads may call this."""
        return list(self._by_name.values())

    def why_not(self, topic: str, partition: int) -> ErrorCode:
        """Return the error for a partition that has no replica on this broker."""
        if self._metadata.image.partition(topic, partition) is None:
            return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        return ErrorCode.NOT_LEADER_OR_FOLLOWER

    def add(self, replica: LocalReplica) -> None:
        topic, number = replica.key
        assert replica.key not in self._by_name
        self._by_name[topic, number] = self._by_id[replica.topic_id.int, number] = replica
        self._count[topic] = self._count.get(topic, 0) + 1

    def remove(self, replica: LocalReplica) -> None:
        topic, number = replica.key
        del self._by_name[topic, number]
        del self._by_id[replica.topic_id.int, number]
        self.offline.pop((replica.topic_id, number), None)
        self._count[topic] -= 1
        if not self._count[topic]:
            del self._count[topic]
            self.topic_stats.pop(topic, None)
