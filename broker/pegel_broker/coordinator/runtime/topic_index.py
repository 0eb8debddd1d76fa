"""Finds what a state machine stores about a deleted topic, without scanning everything else."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterable
from itertools import islice
from typing import Generic, TypeVar

T = TypeVar("T", bound=Hashable)
K = TypeVar("K", bound=Hashable)


class TopicIndex(Generic[T, K]):
    """Maps each topic to the keys of the records about that topic, and tracks deleted topics.

    A key stays in the index until ``discard`` is called. So if the log refuses a key's tombstone,
    the method ``leftovers``, which lists the keys of deleted topics, simply returns the key again.
    """

    __slots__ = ("_deleted", "_keys")

    def __init__(self) -> None:
        self._keys: dict[T, dict[K, None]] = {}
        # The topics in ``_keys`` that are deleted.
        self._deleted: dict[T, None] = {}

    @property
    def topics(self) -> Collection[T]:
        return self._keys.keys()

    def add(self, topic: T, key: K) -> bool:
        """Add a key to the topic, and return whether it is the topic's first key."""
        keys = self._keys.get(topic)
        if keys is None:
            self._keys[topic] = {key: None}
        else:
            keys[key] = None
        return keys is None

    def discard(self, topic: T, key: K) -> None:
        keys = self._keys.get(topic)
        if keys is not None:
            keys.pop(key, None)
            if not keys:
                del self._keys[topic]
                self._deleted.pop(topic, None)

    def mark_deleted(self, topics: Iterable[T]) -> None:
        self._deleted.update({topic: None for topic in topics if topic in self._keys})

    @property
    def has_leftovers(self) -> bool:
        return bool(self._deleted)

    def is_deleted(self, topic: T) -> bool:
        return topic in self._deleted

    def leftovers(self, most: int) -> list[tuple[T, K]]:
        """Return keys that still belong to deleted topics, each with its topic.

        The argument ``most`` limits the number of keys.
        """
        found = ((topic, key) for topic in self._deleted for key in self._keys[topic])
        return list(islice(found, most))
