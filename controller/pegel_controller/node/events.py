"""Logs the fencings and elections that the active controller commits."""

from __future__ import annotations

import logging
from collections.abc import Sequence

from pegel.runtime.logging.log_events import Event
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata import records as r
from pegel_controller.metadata.history import PreviousStates, election_type

_log = logging.getLogger("pegel.controller")

# An election can affect every partition of a broker; only this many are logged by name.
MAX_LOGGED_ELECTIONS = 50


def log_events(before: MetadataImage, records: Sequence[r.Record], at_ms: int) -> None:
    """Log the events that explain a failover; ``before`` is the image without ``records``."""
    elected, states = 0, PreviousStates(before)
    for record in records:
        if isinstance(record, r.BrokerFencedRecord):
            _log.info(Event("fenced", broker=record.node_id, reason=record.reason, at_ms=at_ms))
        elif isinstance(record, r.BrokerUnfencedRecord):
            _log.info(Event("unfenced", broker=record.node_id, at_ms=at_ms))
        elif isinstance(record, r.PartitionChangeRecord):
            old = states.replace(record)
            if old is None or old.leader == record.leader:
                continue
            elected += 1
            if elected <= MAX_LOGGED_ELECTIONS:
                topic = before.topics_by_id[record.topic_id]
                _log.info(
                    Event(
                        "elected",
                        partition=f"{topic.name}-{record.partition}",
                        epoch=record.leader_epoch,
                        leader=record.leader,
                        isr=list(record.isr),
                        kind=election_type(old, record),
                        reason=record.reason,
                        at_ms=at_ms,
                    )
                )
    if elected > MAX_LOGGED_ELECTIONS:
        _log.info(Event("elected_many", partitions=elected, at_ms=at_ms))
