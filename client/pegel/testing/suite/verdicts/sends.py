"""Which records the tested code sent, regardless of how often its clients retried. Pure.

A record that is sent again because its producer received no acknowledgement counts as one send:
this distinguishes a duplicate from two equal records.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field

from pegel.testing.suite.messages.events import AnyRecord, Event, Place, Restart, Write

Identity = tuple[int, bytes | None, bytes | None]  # timestamp, key, value

# What differs when a program creates the same record again: timestamps and generated ids.
_DRAWN = re.compile(
    rb"\d{4}-\d\d-\d\d[T ][\d:.,]+(Z|[+-]\d\d:?\d\d)?"
    rb"|[0-9a-fA-F]{8}(-?[0-9a-fA-F]{4}){3}-?[0-9a-fA-F]{12}"
    rb"|\d{9,}(\.\d+)?"
)


def identity(record: AnyRecord) -> Identity:
    return record.timestamp, record.key, record.value


def lasting(value: bytes | None) -> bytes | None:
    """The value without the timestamps and ids in it."""
    return None if value is None else _DRAWN.sub(b"#", value)


@dataclass(slots=True)
class Send:
    """One record; ``offset`` is where it was acknowledged."""

    place: Place
    record: AnyRecord
    is_idempotent: bool = False
    is_transactional: bool = False
    tries: list[Write] = field(default_factory=list)
    offset: int | None = None

    @property
    def is_open(self) -> bool:
        """Whether its client may retry: it was not told that the record is safe."""
        return self.tries[-1].error is not None or not self.tries[-1].heard

    @property
    def why_again(self) -> str:
        """Why its client retried or gave up."""
        failed = next((one for one in self.tries if one.error or not one.heard), None)
        if failed is None:
            return "its write had succeeded"
        return failed.error.name if failed.error else "the response to its write never came"

    @property
    def connections(self) -> set[int]:
        return {write.connection for write in self.tries}


def sends(events: Iterable[Event]) -> list[Send]:
    """All sends, in the order in which they were first answered.

    A client does not outlive its program: anything sent after a restart is a new send.
    """
    found: list[Send] = []
    waiting: dict[tuple[str, Place, Identity], list[Send]] = defaultdict(list)
    for event in events:
        if isinstance(event, Restart):
            waiting.clear()
        if not isinstance(event, Write):
            continue
        header = event.header
        of_batch: list[tuple[list[Send], Send]] = []
        for index, record in enumerate(event.records()):
            same = waiting[event.client, event.place, identity(record)]
            if same:
                send = same.pop(0)
            else:
                send = Send(event.place, record)
                if header is not None:
                    send.is_idempotent = header.has_producer_id
                    send.is_transactional = header.is_transactional
                found.append(send)
            send.tries.append(event)
            if not send.is_open and event.offset is not None:
                send.offset = event.offset + index
            of_batch.append((same, send))
        # Only now: of two equal records in one batch, neither is a retry of the other.
        for same, send in of_batch:
            if send.is_open:
                same.append(send)
    return found


def acknowledged(events: Iterable[Event]) -> dict[Place, int]:
    """By partition, the offset after the last record that was acknowledged to a producer."""
    found: dict[Place, int] = {}
    for event in events:
        if isinstance(event, Write) and event.offset is not None and event.heard:
            header = event.header
            end = event.offset + (header.record_count if header else 1)
            found[event.place] = max(found.get(event.place, 0), end)
    return found
