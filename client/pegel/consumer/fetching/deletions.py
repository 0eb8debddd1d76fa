"""Notices that a topic which a consumer reads has been deleted, or deleted and created again."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence

from pegel.cluster.list_offsets import EARLIEST
from pegel.cluster.metadata import Metadata
from pegel.consumer.subscription import UNKNOWN, PartitionState, Subscription
from pegel.protocol.schema import NULL_UUID
from pegel.runtime.logging.limited_log import some

_log = logging.getLogger("pegel.consumer")


class TopicDeletions:
    """Keeps ``Subscription.topic_ids`` current, and restarts the partitions of a new topic.

    Attributes:
        on_recreated: called with the name of a topic whose earlier offsets mean nothing any more.
    """

    def __init__(self, metadata: Metadata, subscription: Subscription) -> None:
        self._metadata, self._subscription = metadata, subscription
        self._missing: set[str] = set()
        self._checked = (0, 0)  # the view's version, and the number of topics, which only grows
        self.on_recreated: Callable[[str], None] = lambda _: None

    def check(self) -> None:
        """Compare the topics with the metadata; call this before positions are used."""
        subscription, topics = self._subscription, self._metadata.view.topics
        versions = (self._metadata.view.version, len(subscription.topics))
        if versions == self._checked:
            return
        self._checked = versions
        ids, changed = subscription.topic_ids, {}
        for name in subscription.topics:
            topic = topics.get(name)
            if topic is None:
                if name in ids and name not in self._missing:
                    self._on_deleted(name)
            elif topic.topic_id not in (ids.get(name), NULL_UUID):  # old brokers send no ids
                changed[name] = topic.topic_id
                if name in ids:
                    self._restart(name)
        if changed:
            subscription.topic_ids = {**ids, **changed}

    def _on_deleted(self, name: str) -> None:
        self._missing.add(name)
        if states := self._states(name):
            _log.warning("topic %r was deleted, with any records in %s", name, _unread(states))

    def _restart(self, name: str) -> None:
        self._missing.discard(name)
        if states := self._states(name):
            _log.warning(
                "topic %r was deleted, with any records in %s, and created again; reading the new "
                "topic from its beginning",
                name,
                _unread(states),
            )
        for state in states:
            state.request_reset(EARLIEST)
            state.checked_epoch = state.known_leader_epoch = UNKNOWN
        self.on_recreated(name)

    def _states(self, name: str) -> list[PartitionState]:
        return [state for tp, state in self._subscription.states.items() if tp.topic == name]


def _unread(states: Sequence[PartitionState]) -> str:
    return some(f"{s.topic_partition} from offset {max(0, s.position)} on" for s in states)
