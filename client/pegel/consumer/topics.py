"""What a consumer subscribes to: names, and regular expressions for names."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass

from pegel.cluster.cluster import Cluster
from pegel.errors import PegelError
from pegel.types import check_topic_name

# Seconds between two looks for new topics, if the client has to look for them.
_LOOK_AGAIN = 30.0
# The same, while a consumer waits for the first topic that a pattern matches.
_LOOK_AGAIN_SOON = 1.0
# What RE2 accepts, but with another meaning: a repetition without a minimum is text there.
_READ_OTHERWISE = ("{,", "[:")


@dataclass(frozen=True, slots=True)
class Topics:
    """Topics by name, and all those whose names begin with a match of one of the patterns."""

    names: tuple[str, ...] = ()
    patterns: tuple[re.Pattern[str], ...] = ()

    def __bool__(self) -> bool:
        return bool(self.names or self.patterns)

    def match(self, name: str) -> bool:
        """Whether one of the patterns matches."""
        return any(pattern.match(name) for pattern in self.patterns)

    @property
    def for_brokers(self) -> str | None:
        """One expression for brokers, which compare it with the whole name; ``None``: no patterns.

        They know RE2's syntax, without lookaround and back-references, and refuse anything else.
        """
        if not self.patterns:
            return None
        return f"(?:{'|'.join(map(_for_brokers, self.patterns))}).*"


def _for_brokers(pattern: re.Pattern[str]) -> str:
    text = pattern.pattern.removeprefix("^")
    if pattern.flags & re.VERBOSE or any(form in text for form in _READ_OTHERWISE):
        return f"(?x:{text})"  # RE2 refuses this flag
    return f"(?i:{text})" if pattern.flags & re.IGNORECASE else f"(?:{text})"


def parse_topics(topics: Iterable[str | re.Pattern[str]]) -> Topics:
    """Names, compiled patterns, and patterns as text, which begin with ``^``.

    Raises:
        ValueError: an invalid pattern. TypeError: neither a str nor a pattern of str.
    """
    names: list[str] = []
    patterns: list[re.Pattern[str]] = []
    for topic in topics:
        if isinstance(topic, re.Pattern) and isinstance(topic.pattern, str):
            patterns.append(topic)
        elif isinstance(topic, str) and topic.startswith("^"):
            try:
                patterns.append(re.compile(topic))
            except re.error as error:
                raise ValueError(f"{topic!r} is not a regular expression: {error}") from None
        else:
            given: object = topic
            if isinstance(given, list | tuple | set):  # as other clients take them
                raise TypeError(
                    'give each topic as an argument of its own, consumer("a", "b"), not '
                    f"{given!r:.200}"
                )
            check_topic_name(topic)
            names.append(topic)
    return Topics(tuple(names), tuple(patterns))


class TopicWatch:
    """Finds the topics that match, also new ones, where brokers do not do that.

    Args:
        found: called with all names when they have changed.
        is_waiting: look often, as long as a pattern matches no topic.
    """

    def __init__(
        self,
        cluster: Cluster,
        topics: Topics,
        found: Callable[[tuple[str, ...]], None],
        *,
        is_waiting: bool,
    ) -> None:
        self._cluster, self._topics, self._found = cluster, topics, found
        self._interval = min(_LOOK_AGAIN, cluster.options.metadata_max_age)
        self._is_waiting = is_waiting
        self._names: tuple[str, ...] | None = None
        self._task: asyncio.Task[None] | None = None
        self._timer: asyncio.TimerHandle | None = None

    @property
    def has_begun(self) -> bool:
        return self._names is not None

    async def begin(self) -> None:
        """Look once now, then in the background.

        Raises:
            PegelError: no broker responds.
        """
        await self._look()
        if self._timer is None:
            self._set_timer()

    def end(self) -> None:
        for handle in self._timer, self._task:
            if handle is not None:
                handle.cancel()

    def _set_timer(self) -> None:
        """Unlike a task, a timer goes on after other code has cancelled all tasks."""
        delay, names = self._interval, self._names or ()
        if self._is_waiting and not all(any(map(p.match, names)) for p in self._topics.patterns):
            delay = min(delay, _LOOK_AGAIN_SOON)
        self._timer = asyncio.get_running_loop().call_later(delay, self._on_timer)

    def _on_timer(self) -> None:
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._look_again())
        self._set_timer()

    async def _look_again(self) -> None:
        with suppress(PegelError):  # the next look may succeed
            await self._look()

    async def _look(self) -> None:
        timeout = self._cluster.options.request_timeout
        found = await find_topics(self._cluster, self._topics, timeout)
        if found != self._names:
            self._cluster.metadata.want(found)
            await self._cluster.metadata.refresh(timeout=timeout)
            self._names = found
            self._found(found)


async def find_topics(cluster: Cluster, topics: Topics, timeout: float) -> tuple[str, ...]:
    """Return the given names and those that match now. Raises PegelError."""
    described = await cluster.metadata.fetch(None, timeout=timeout)
    names = {
        topic.name
        for topic in described.topics
        if topic.name and not topic.is_internal and topics.match(topic.name)
    }
    return tuple(sorted(names.union(topics.names)))
