"""The topics and partitions that the program has chosen to read."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from pegel.cluster.cluster import Cluster
from pegel.cluster.list_offsets import EARLIEST, LATEST
from pegel.cluster.metadata_cache import NOT_THERE
from pegel.config import ConsumerOptions
from pegel.consumer.fetching.positions import find_partitions
from pegel.consumer.subscription import Subscription
from pegel.consumer.topics import Topics, TopicWatch
from pegel.errors import TopicNotFoundError
from pegel.types import TopicPartition

# Seconds between two looks for a topic that does not exist yet.
_LOOK_AGAIN = 0.5


class Choice:
    """Keeps ``subscription`` in step with the program's choice, unless a group assigns partitions.

    Attributes:
        topics: those that the program has subscribed to; none after ``replace``.
    """

    def __init__(
        self,
        cluster: Cluster,
        options: ConsumerOptions,
        subscription: Subscription,
        topics: Topics,
        partitions: Sequence[TopicPartition],
    ) -> None:
        self._cluster, self._subscription = cluster, subscription
        self.topics, self._partitions = topics, tuple(partitions)
        self._has_group = options.group is not None
        self._waits_for_topics = options.wait_for_topic
        self._names = topics.names  # and those that match the patterns
        self._watch: TopicWatch | None = None
        self._reset_time = LATEST if options.offset_reset == "latest" else EARLIEST
        # Partitions that appear while the consumer runs are read from their beginning.
        self._start_of_new = self._reset_time

    @property
    def is_left_to_group(self) -> bool:
        """Whether the consumer is a member of a group, which assigns its partitions."""
        return self._has_group and bool(self.topics)

    async def find_partitions(self, timeout: float) -> list[TopicPartition]:
        """Return the partitions that were chosen by name, once the metadata has all of them."""
        metadata, names = self._cluster.metadata, self.topics.names
        if self._waits_for_topics and not metadata.view.topics.keys() >= set(names):
            metadata.want(names)
            await metadata.refresh(timeout=timeout)
            errors = metadata.view.topic_errors
            names = tuple(name for name in names if errors.get(name) not in NOT_THERE)
        try:
            return await find_partitions(metadata, names, self._partitions, timeout)
        except TopicNotFoundError as error:
            if error._missing_topic in names and not self._waits_for_topics:
                error.args = (f"{error}, or wait for it with wait_for_topic=True",)
            raise

    def look_for_missing(self) -> None:
        """With ``wait_for_topic``, ask again soon for the topics that do not exist."""
        if self._waits_for_topics:
            metadata = self._cluster.metadata
            if missing := set(self.topics.names).difference(metadata.view.topics):
                metadata.want(sorted(missing))
                metadata.refresh_within(_LOOK_AGAIN)

    async def watch_patterns(self, wake: Callable[[], None]) -> TopicWatch | None:
        """Add the topics that match; the caller passes the result to ``follow``, or ends it.

        Args:
            wake: makes the fetcher look at the subscription again.
        """
        if self._has_group or not self.topics.patterns:
            return None
        found = partial(self._on_topics, wake)
        watch = TopicWatch(self._cluster, self.topics, found, is_waiting=self._waits_for_topics)
        await watch.begin()
        return watch

    def follow(self, partitions: Sequence[TopicPartition], watch: TopicWatch | None) -> None:
        """The consumer starts to run, with the result of ``find_partitions``."""
        self._watch, self._start_of_new = watch, EARLIEST
        self.look_for_missing()
        if not self.is_left_to_group:
            self._add(partitions)

    def replace(self, partitions: Sequence[TopicPartition]) -> None:
        """Read exactly these partitions from now on."""
        self.topics, self._names = Topics(), ()
        self.end()
        kept = set(partitions)
        for tp in list(self._subscription.states):
            if tp not in kept:
                self._subscription.remove(tp)
        self._add(partitions)

    def end(self) -> None:
        """Stop looking for topics that match."""
        if self._watch is not None:
            self._watch.end()

    def add_new_partitions(self) -> None:
        """Read the partitions that the topics have gained, if there is no group to assign them."""
        if self._has_group:
            return
        for name in self._names:
            topic = self._cluster.metadata.view.topics.get(name)
            if topic is not None:
                new = [TopicPartition(name, p.index) for p in topic.partitions]
                self._subscription.add(new, self._start_of_new)

    def _add(self, partitions: Sequence[TopicPartition]) -> None:
        # With a group, the committed offsets decide where partitions start.
        self._subscription.add(partitions, None if self._has_group else self._reset_time)

    def _on_topics(self, wake: Callable[[], None], names: tuple[str, ...]) -> None:
        """Switch to the topics that now match the patterns."""
        self._names = names
        for tp in list(self._subscription.states):
            if tp.topic not in names:
                self._subscription.remove(tp)
        self.add_new_partitions()
        wake()  # An idle fetcher would wait for the next metadata.
