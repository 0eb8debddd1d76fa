"""Records the damage that is found in a log while the log is in use."""

from __future__ import annotations

import logging

from pegel.runtime.logging.log_events import Event
from pegel_broker.log.checkpoint_files import parse_segment_name
from pegel_broker.log.directory.log_directory import LogDirectory
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.segments.segment import Segment
from pegel_broker.log.state import Damage, LogState

_log = logging.getLogger("pegel.broker")


def segment_of(state: LogState, error: CorruptLogError) -> Segment | None:
    """Return the segment with the damaged file; None if retention or compaction has removed it."""
    name = parse_segment_name(error.path.rpartition("/")[2])
    assert name is not None, "only the files of segments are read while a log is in use"
    segment = state.segments.all[state.segments.number_of(name[0])]
    return segment if segment.base_offset == name[0] else None


def note_damage(state: LogState, directory: LogDirectory, error: CorruptLogError) -> None:
    """Mark the log as damaged, unless it still has the damage of an earlier finding."""
    known = state.damage
    if state.deleted or (known is not None and state.still_has(known)):
        return
    segment = segment_of(state, error)
    if segment is None:
        return
    end_offset = state.end_offset_of(state.segments.number_of(segment.base_offset))
    offsets = error.offsets or (segment.base_offset, end_offset - 1)
    finding = str(CorruptLogError(error.path, error.position, error.problem, offsets))
    state.damage = Damage(segment, offsets[1], finding)
    directory.synced_logs.consider(state)
    directory.stats.corrupt += 1
    partition = f"{state.topic}-{state.partition}"
    _log.error(Event("replica_damaged", partition=partition, reason=finding))
    directory.on_damage(state.topic, state.partition)
