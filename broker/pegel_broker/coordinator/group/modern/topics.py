"""The topics that groups subscribe to: which exist, which match a pattern, which have changed."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable
from hashlib import blake2b
from typing import NamedTuple
from uuid import UUID

from pegel_broker.coordinator.regex import Pattern, PatternError
from pegel_controller.metadata import MetadataDelta, MetadataImage
from pegel_controller.metadata.image import TopicState

# The cache of matching topics holds at most this many patterns. Each takes tens of kilobytes, and
# is matched against every new topic, even if no group uses the pattern any more.
_PATTERNS_MAX = 100


class _Hash(NamedTuple):
    """The hash of a topic, and the metadata from which the hash was computed."""

    topic: TopicState
    brokers: object
    racks: list[list[str]]
    value: int


class TopicIndex:
    """The cluster's topics, shared by all groups of a broker.

    The method ``follow`` keeps the topics up to date.

    Attributes:
        index: the position of the current metadata in the metadata log. Anything derived at an
            earlier index may be outdated.
        created_at: the index of the latest metadata change that created a topic.
    """

    def __init__(
        self, image: MetadataImage | None = None, thread_time: Callable[[], float] = lambda: 0.0
    ) -> None:
        self._thread_time = thread_time
        self._image = image or MetadataImage()
        self.index = self.created_at = self._image.index
        self._hashes: dict[str, _Hash] = {}
        # For each pattern, this cache has the compiled form and the names of all matching topics.
        self._matches: dict[str, tuple[Pattern, set[str]]] = {}

    def follow(self, delta: MetadataDelta, image: MetadataImage) -> None:
        known = self._image.topics_by_id
        self._image, self.index = image, image.index
        for topic in delta.topics_deleted.values():
            self._hashes.pop(topic.name, None)
            for _, names in self._matches.values():
                names.discard(topic.name)
        created = [image.topics_by_id[t].name for t in delta.topics_changed if t not in known]
        if created:
            self.created_at = image.index
            for text, (pattern, names) in list(self._matches.items()):
                try:
                    names.update(filter(pattern.matches, created))
                except PatternError:
                    # Drop the pattern from the cache. The next request that uses the pattern
                    # will match it against all topics again, and so will get the error.
                    del self._matches[text]

    def named(self, name: str) -> TopicState | None:
        return self._image.topics_by_name.get(name)

    def with_id(self, topic_id: UUID) -> TopicState | None:
        return self._image.topics_by_id.get(topic_id)

    def ids(self, names: Iterable[str]) -> frozenset[UUID]:
        """Return the ids of the topics with these names, skipping any that do not exist."""
        known = self._image.topics_by_name
        return frozenset([known[name].topic_id for name in names if name in known])

    def sorted(self, names: Iterable[str]) -> list[TopicState]:
        """Return the topics with these names, sorted by id. Unknown names are skipped."""
        found = filter(None, map(self.named, names))
        return sorted(found, key=lambda topic: topic.topic_id)

    def matching(self, pattern: str, may_describe: Callable[[str], bool]) -> frozenset[str]:
        """Return the topic names that fully match ``pattern`` and that ``may_describe`` allows.

        Raises:
            PatternError: the pattern is invalid or too complex.
        """
        found = self._matches.pop(pattern, None)
        if found is None:
            compiled = Pattern(pattern, self._thread_time)
            found = compiled, set(filter(compiled.matches, self._image.topics_by_name))
            if len(self._matches) >= _PATTERNS_MAX:
                del self._matches[next(iter(self._matches))]  # the least recently used
        self._matches[pattern] = found
        return frozenset(filter(may_describe, found[1]))

    # -- changes

    def hash_of(self, names: Iterable[str]) -> int:
        """Return a hash of the ids, partitions and racks of these topics.

        Topics that do not exist are ignored. All Pegel brokers compute the same hash. The hash
        differs from the one that Kafka computes. That does no harm, because a group compares the
        hash only with its own previous hash.
        """
        found = [topic for name in sorted(names) if (topic := self.named(name)) is not None]
        return _hash(list(map(self._topic_hash, found))) if found else 0

    def racks_of(self, topic: TopicState) -> list[list[str]]:
        """Return, for each partition of the topic, the racks that have a replica."""
        self._topic_hash(topic)
        return self._hashes[topic.name].racks

    def _topic_hash(self, topic: TopicState) -> int:
        brokers = self._image.brokers
        known = self._hashes.get(topic.name)
        if known is not None and known.topic is topic and known.brokers is brokers:
            return known.value
        racks = {node_id: broker.rack for node_id, broker in brokers.items()}
        placed = [p.replicas for p in topic.partitions]
        racks_of = {one: sorted(filter(None, map(racks.get, one))) for one in set(placed)}
        hosts = [racks_of[replicas] for replicas in placed]
        if known is not None and (known.topic.topic_id, known.racks) == (topic.topic_id, hosts):
            # The hash stays valid, because the change affects only data that is not hashed, such as
            # a partition's leader.
            value = known.value
        else:
            value = _hash([topic.topic_id.hex, hosts])
        self._hashes[topic.name] = _Hash(topic, brokers, hosts, value)
        return value


def _hash(described: object) -> int:
    """Return a hash as a signed 64-bit integer, the type in which group records store it."""
    digest = blake2b(json.dumps(described).encode(), digest_size=8).digest()
    return int.from_bytes(digest, "big", signed=True)
