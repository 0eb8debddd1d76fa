"""What every driver can do, and what it returns."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Protocol

DEADLINE_S = 180.0  # only a failing test reaches it
Pair = tuple[bytes | None, bytes]


@dataclass(frozen=True)
class Received:
    """One consumed record; ``timestamp`` in milliseconds."""

    offset: int
    key: bytes | None
    value: bytes | None
    timestamp: int


class Driver(Protocol):
    """The operations that each client library provides."""

    name: str

    def create_topic(
        self, topic: str, partitions: int, replication: int, config: dict[str, str] | None = None
    ) -> None: ...

    def delete_topic(self, topic: str) -> None: ...

    def grow_topic(self, topic: str, partitions: int) -> None: ...

    def produce(
        self,
        topic: str,
        partition: int,
        records: Iterable[Pair],
        *,
        acks: int = -1,
        idempotent: bool = False,
        compression: str | None = None,
        timestamp: int | None = None,
    ) -> list[int]:
        """Sends all records and waits for them; returns their offsets in order (-1 if acks=0
        returns none).

        ``records`` is consumed while earlier records are in flight, so a generator can change the
        cluster in between. ``timestamp`` is in milliseconds, for all of them.
        """
        ...

    def consume(self, topic: str, partition: int, offset: int, count: int) -> list[Received]: ...

    def offset_at(self, topic: str, partition: int, timestamp: int) -> int | None:
        """The first offset with a timestamp not before ``timestamp`` (ms); None if there is
        none."""
        ...

    def topic_config(self, topic: str) -> dict[str, str]: ...

    def set_topic_config(self, topic: str, key: str, value: str) -> None: ...

    def topic_names(self) -> list[str]: ...

    def partition_count(self, topic: str) -> int: ...

    def broker_ids(self) -> list[int]: ...
