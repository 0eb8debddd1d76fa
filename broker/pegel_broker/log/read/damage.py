"""Records the damage that is found in a log while the log is in use."""

from __future__ import annotations

import logging

from pegel.runtime.log_events import Event
from pegel_broker.log.checkpoint_files import parse_segment_name
from pegel_broker.log.directory.log_directory import LogDirectory
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.state import Damage, LogState

_log = logging.getLogger("pegel.broker")


def note_damage(state: LogState, directory: LogDirectory, error: CorruptLogError) -> None:
    """Mark the log as damaged, unless it still has the damage of an earlier finding."""
    known = state.damage
    if state.deleted or (known is not None and state.still_has(known)):
        return
    name = parse_segment_name(error.path.rpartition("/")[2])
    assert name is not None, "only the files of segments are read while a log is in use"
    number = state.segments.number_of(name[0])
    segment = state.segments.all[number]
    if segment.base_offset != name[0]:
        return  # Retention or compaction has removed the file since it was read.
    offsets = error.offsets or (segment.base_offset, state.end_offset_of(number) - 1)
    finding = str(CorruptLogError(error.path, error.position, error.problem, offsets))
    state.damage = Damage(segment, offsets[1], finding)
    directory.stats.corrupt += 1
    partition = f"{state.topic}-{state.partition}"
    _log.error(Event("replica_damaged", partition=partition, reason=finding))
    directory.on_damage(state.topic, state.partition)
