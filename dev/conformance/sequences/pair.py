"""Sends the same requests to Apache Kafka and Pegel, and returns the differences without a
reason."""

from __future__ import annotations

import asyncio
import re
from collections import Counter
from collections.abc import Sequence
from typing import Any, NamedTuple, Protocol

from dev.conformance.compare import Difference, Reason, differences, explained
from dev.conformance.script import NEWEST, Conversation
from dev.conformance.sequences.excuses import without_excuse

_NAME = re.compile(r"\$\w+")

# A difference, whatever it is about: API, field, and the value from each.
Kind = tuple[str, str, str, str]


class Compared(NamedTuple):
    """``kafka`` are the responses of Apache Kafka, ``found`` the differences without a reason."""

    conversation: Conversation
    kafka: list[Any]
    found: list[Difference]

    @property
    def kind(self) -> Kind:
        """The kind of the first difference: the others may result from it."""
        return kind(self.found[0])


def kind(difference: Difference) -> Kind:
    values = (_NAME.sub("*", str(value)) for value in (difference.kafka, difference.pegel))
    return difference.request.split(" v")[0], difference.general, *values


class Side(Protocol):
    """One of the two clusters."""

    async def hold(self, conversations: Sequence[Conversation], first: int) -> list[list[Any]]:
        """The responses to each step of each conversation; they are numbered from ``first``."""
        ...


class Pair:
    """Both clusters. ``reasons`` are the accepted differences."""

    def __init__(self, kafka: Side, pegel: Side, reasons: Sequence[Reason]) -> None:
        self._kafka = kafka
        self._pegel = pegel
        self._reasons = reasons
        self._held = 0
        self.excused: Counter[str] = Counter()  # by title of the reason

    async def compare(self, conversations: Sequence[Conversation]) -> list[Compared]:
        """Runs each conversation once with each cluster."""
        first = self._held
        self._held += len(conversations)
        async with asyncio.TaskGroup() as group:
            kafka = group.create_task(self._kafka.hold(conversations, first))
            pegel = group.create_task(self._pegel.hold(conversations, first))
        return [
            Compared(conversation, theirs, self._unlike(conversation, theirs, ours))
            for conversation, theirs, ours in zip(
                conversations, kafka.result(), pegel.result(), strict=True
            )
        ]

    def _unlike(
        self, conversation: Conversation, theirs: list[Any], ours: list[Any]
    ) -> list[Difference]:
        if theirs == ours:
            return []
        found = differences(conversation.name, NEWEST, theirs, ours)
        unexplained = explained(found, self._reasons)[1]
        return without_excuse(conversation.steps, unexplained, theirs, self.excused)
