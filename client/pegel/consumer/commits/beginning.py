"""The note in a commit's metadata that says when a group began to read a topic.

A missing offset does not prove that a partition is new: other clients commit only where they have
read. So a consumer with ``offset_reset="latest"`` leaves the evidence with each of its commits.
"""

from __future__ import annotations

import re
import zlib
from collections.abc import Mapping
from typing import NamedTuple

from pegel.consumer.topics import Topics
from pegel.types import CommittedOffset, TopicPartition

# Later releases may append fields.
_NOTE = re.compile(r"pegel-began:(\d{1,18}),(\d{1,10}),(\d{1,10}),(\d{1,10})(?:,|$)")


class Beginning(NamedTuple):
    """What existed when the group began to read a topic.

    Attributes:
        partitions: how many the topic had; 0 if it was created later.
        patterns: the ``checksum`` of the group's patterns.
        matches: how many topics matched those patterns.
    """

    time_ms: int
    partitions: int
    patterns: int
    matches: int

    def encode(self) -> str:
        return "pegel-began:" + ",".join(map(str, self))


def decode(metadata: str) -> Beginning | None:
    """Return ``None`` for the metadata of a program or of another client."""
    found = _NOTE.match(metadata)
    return None if found is None else Beginning(*map(int, found.groups()))


def without_notes(
    offsets: Mapping[TopicPartition, CommittedOffset],
) -> dict[TopicPartition, CommittedOffset]:
    """Return the offsets as the program has committed them."""
    return {tp: o._replace(metadata="") if decode(o.metadata) else o for tp, o in offsets.items()}


def checksum(topics: Topics) -> int:
    """Identify a subscription's patterns, in any order; 0 if it has none."""
    texts = sorted(f"{pattern.flags}:{pattern.pattern}" for pattern in topics.patterns)
    return zlib.crc32("\n".join(texts).encode())
