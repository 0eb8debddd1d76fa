"""Recovers the quorum on the files of one stopped controller."""

from __future__ import annotations

from itertools import islice
from random import Random

from pegel_controller.metadata import MetadataImage, decode_records, decode_snapshot, encode_records
from pegel_controller.metadata.extension import MetadataExtension
from pegel_controller.metadata.quorum_recovery import recovery_records
from pegel_controller.metadata.records import EntryTimeRecord
from pegel_controller.raft.log_view import EntryKind
from pegel_controller.raft.sole_voter import continue_alone
from pegel_controller.raft.wal import Recovered, WriteAheadLog

RECORDS_PER_ENTRY = 1_000


def recover_quorum(
    log: WriteAheadLog,
    found: Recovered,
    node_id: int,
    *,
    random: Random,
    wall_ms: int,
    extension: MetadataExtension | None,
) -> None:
    """Make ``node_id`` the only voter, and tell brokers that the metadata may be incomplete.

    Args:
        found: what ``log`` has just recovered; not empty.

    Raises:
        ValueError: the log has entries that this release cannot read.
    """
    commit_index = max(found.hard_state.commit_index, found.snapshot.index if found.snapshot else 0)
    records = recovery_records(_replay(found, extension), commit_index, wall_ms)
    commands = []
    while some := list(islice(records, RECORDS_PER_ENTRY)):
        commands.append(encode_records([EntryTimeRecord(wall_ms), *some]))
    continue_alone(log, found, node_id, random, commands)


def _replay(found: Recovered, extension: MetadataExtension | None) -> MetadataImage:
    snapshot = found.snapshot
    image = decode_snapshot(snapshot.data, extension) if snapshot else MetadataImage()
    record_types = extension.record_types if extension else None
    for entry in found.entries:
        if entry.kind is EntryKind.COMMAND:
            image = image.apply(decode_records(entry.data, record_types), entry.index)
    return image
