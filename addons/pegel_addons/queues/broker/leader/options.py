"""Settings of one share group."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from pegel.text.parsing.iso_duration import duration_ms
from pegel_addons.queues.broker.leader.partition import ShareLimits
from pegel_controller.config import Value
from pegel_controller.config.group_keys import BY_DURATION
from pegel_controller.config.group_keys import EARLIEST as FROM_START

# Special timestamps of ListOffsets.
LATEST, EARLIEST = -1, -2


@dataclass(frozen=True, slots=True)
class DeadLetterOptions:
    """Where dead letters go.

    ``topic`` is "" if the group has no dead letters. They may have each job's key and value.
    """

    topic: str = ""
    copies_records: bool = False


@dataclass(frozen=True, slots=True)
class ShareOptions:
    """Where the group begins: at the end of a partition (``LATEST``), at its start (``EARLIEST``),
    or with the records of the last ``begin_ms``.
    """

    limits: ShareLimits = field(default_factory=ShareLimits)
    begin_ms: int = LATEST
    read_committed: bool = False
    dead_letters: DeadLetterOptions = DeadLetterOptions()
    session_seconds: float = 45.0

    @classmethod
    def of(cls, own: Mapping[str, Value], *, dead_letters_offered: bool = True) -> ShareOptions:
        """From the values of the group's configs."""
        dead_letters = DeadLetterOptions(
            str(own["errors.deadletterqueue.topic.name"]) if dead_letters_offered else "",
            bool(own["errors.deadletterqueue.copy.record.enable"]),
        )
        begin = str(own["share.auto.offset.reset"])
        begin_ms = EARLIEST if begin == FROM_START else LATEST
        if begin.startswith(BY_DURATION):
            begin_ms = duration_ms(begin.removeprefix(BY_DURATION))
        return cls(
            ShareLimits(
                max_deliveries=int(own["share.delivery.count.limit"]),  # type: ignore[arg-type]
                lock_seconds=int(own["share.record.lock.duration.ms"]) / 1000,  # type: ignore[arg-type]
                max_locks=int(own["share.partition.max.record.locks"]),  # type: ignore[arg-type]
                may_renew=bool(own["share.renew.acknowledge.enable"]),
                has_dead_letters=bool(dead_letters.topic),
            ),
            begin_ms,
            own["share.isolation.level"] == "read_committed",
            dead_letters,
            int(own["share.session.timeout.ms"]) / 1000,  # type: ignore[arg-type]
        )
