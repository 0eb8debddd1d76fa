"""Which letters of a dead-letter topic have been sent back. Pure.

It is stored as a shared value, which does not expire as the offsets of a group do.
"""

from __future__ import annotations

import json
from bisect import bisect_right
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from pegel.types import TopicPartition
from pegel_addons.queues.cli.dead_letters.letter import Place


class Waiting(NamedTuple):
    """The offsets that were not sent back: ``ranges`` (inclusive), and all from ``end`` on."""

    ranges: tuple[tuple[int, int], ...] = ()
    end: int = 0

    @property
    def first(self) -> int:
        return self.ranges[0][0] if self.ranges else self.end

    def has(self, offset: int) -> bool:
        at = bisect_right(self.ranges, offset, key=lambda each: each[0])
        return offset >= self.end or (at > 0 and offset <= self.ranges[at - 1][1])


@dataclass(frozen=True, slots=True)
class Progress:
    """Which letters of the topic with ``topic_id`` have been sent back; by default, none.

    Attributes:
        partitions: what waits in each of them.
        in_doubt: where the jobs' partitions ended before the last jobs were sent. These still count
            as waiting, but those that have arrived are found after these offsets.
    """

    topic_id: str
    partitions: Mapping[int, Waiting] = field(default_factory=dict)
    in_doubt: Mapping[TopicPartition, int] = field(default_factory=dict)

    def waiting_in(self, partition: int) -> Waiting:
        return self.partitions.get(partition, Waiting())

    def encode(self) -> bytes:
        document = {
            "topic_id": self.topic_id,
            "waiting": [[number, *waiting] for number, waiting in self.partitions.items()],
            "in_doubt": [[*tp, offset] for tp, offset in self.in_doubt.items()],
        }
        return json.dumps(document, separators=(",", ":")).encode()

    @classmethod
    def decode(cls, data: bytes) -> Progress:
        """Raises ValueError."""
        try:
            document = json.loads(data)
            return cls(
                str(document["topic_id"]),
                {
                    int(number): Waiting(tuple((int(a), int(b)) for a, b in ranges), int(end))
                    for number, ranges, end in document["waiting"]
                },
                {TopicPartition(str(t), int(p)): int(at) for t, p, at in document["in_doubt"]},
            )
        except (KeyError, TypeError, OverflowError, RecursionError) as error:
            raise ValueError(str(error)) from None


def waiting_before(
    ends: Mapping[TopicPartition, int], places: Iterable[Place]
) -> dict[int, Waiting]:
    """By partition, if only the letters at ``places`` wait before these ends."""
    ranges: dict[int, list[tuple[int, int]]] = {tp.partition: [] for tp in ends}
    for _, partition, offset in sorted(places):
        found = ranges[partition]
        first = found.pop()[0] if found and found[-1][1] + 1 == offset else offset
        found.append((first, offset))
    return {tp.partition: Waiting(tuple(ranges[tp.partition]), end) for tp, end in ends.items()}
