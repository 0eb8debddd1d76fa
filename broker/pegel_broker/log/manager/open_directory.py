"""Opens a log directory: takes the lock, checks whose it is, and loads its logs."""

from __future__ import annotations

import logging
import uuid
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from pegel.runtime.disk import Disk, Lock, LockedError
from pegel.runtime.disk_retry import lacks_room
from pegel.runtime.log_events import Event
from pegel.runtime.reserved_space import ReservedSpace
from pegel_broker.log.checkpoint_files import (
    CLEAN_SHUTDOWN_FILE,
    CLEANER_FILE,
    DELETED_DIRECTORY_SUFFIX,
    DELETING_FILE,
    HIGH_WATERMARK_FILE,
    LOCK_FILE,
    LOG_START_FILE,
    META_PROPERTIES_FILE,
    RECOVERY_POINT_FILE,
    STRAY_DIRECTORY_SUFFIX,
    CheckpointError,
    decode_clean_shutdown,
    decode_offsets,
    decode_properties,
    decode_uuid,
    encode_offsets,
    encode_properties,
    encode_uuid,
    parse_directory_name,
    renamed_directory_ending,
)
from pegel_broker.log.directory.checkpointing import note_deleting
from pegel_broker.log.errors import CorruptLogError, LogDirectoryError
from pegel_broker.log.loading.load import (
    LoadedLog,
    LoadOptions,
    load_log,
    read_topic_id,
)
from pegel_broker.log.progress import LoadProgress
from pegel_broker.log.segments.segment import read_if_there

_log = logging.getLogger("pegel.broker")


class Identity(NamedTuple):
    """The cluster and node that the directory must belong to."""

    cluster_id: str
    node_id: int


@dataclass(frozen=True, slots=True)
class OpenOptions:
    """How to open a directory. ``gaps`` and ``index_interval`` are as in ``LoadOptions``."""

    identity: Identity
    new_directory_id: uuid.UUID
    gaps: bool
    index_interval: int
    page_cache_lost: bool
    now_ms: int
    progress: LoadProgress


@dataclass(frozen=True, slots=True)
class DamagedLog:
    """What is known about a damaged log, whose segments could not be loaded.

    ``topic_id`` is 0 if the ``partition.metadata`` file is torn or missing. ``checkpointed`` maps
    the name of each checkpoint file to this log's offset in that file.
    """

    problem: CorruptLogError
    topic_id: uuid.UUID
    checkpointed: Mapping[str, int]


@dataclass(slots=True)
class FoundLog:
    """A log that was found in the directory, either loaded or damaged."""

    topic: str
    partition: int
    folder: str
    loaded: LoadedLog | DamagedLog


@dataclass(slots=True)
class OpenedDirectory:
    """A directory with its logs.

    ``to_remove`` lists the folders of deleted logs that a crash left behind.
    """

    path: str
    lock: Lock
    directory_id: uuid.UUID
    clean: bool
    broker_epoch: int = -1
    logs: list[FoundLog] = field(default_factory=list)
    to_remove: list[str] = field(default_factory=list)
    set_aside: list[str] = field(default_factory=list)
    # The logs that are listed in the checkpoint files.
    checkpointed: set[tuple[str, int]] = field(default_factory=set)
    # The names of the checkpoint files that were damaged, and have to be written again.
    ignored: list[str] = field(default_factory=list)
    # Whether the checkpoints may list logs that the previous run has deleted.
    was_deleting: bool = False
    # The logs that had records but have no folder, with their offsets in the checkpoints.
    vanished: dict[tuple[str, int], Mapping[str, int]] = field(default_factory=dict)


def open_directory(disk: Disk, path: str, options: OpenOptions) -> OpenedDirectory:
    """Lock the directory and load its logs. This function blocks.

    Raises:
        LogDirectoryError: the directory is used by another process, belongs to another cluster or
            node, or is unreadable.
    """
    try:
        disk.make_directories(path)
        try:
            lock = disk.lock(f"{path}/{LOCK_FILE}")
        except LockedError as error:
            raise LogDirectoryError(path, f"it is in use by {error.advice}") from None
        try:
            return _open_locked(disk, path, options, lock)
        except BaseException:
            lock.close()
            raise
    except OSError as error:
        advice = "; free some space, then start again" if lacks_room(error) else ""
        raise LogDirectoryError(path, f"{type(error).__name__}: {error}{advice}") from error


def open_with_reserved_space(
    held: ReservedSpace, disk: Disk, path: str, options: OpenOptions
) -> OpenedDirectory:
    """Call ``open_directory``; if the disk is full, release the reserved space and try again."""
    try:
        return open_directory(disk, path, options)
    except LogDirectoryError as error:
        if not lacks_room(error.__cause__) or not held.give_back():
            raise
        return open_directory(disk, path, options)
    finally:
        held.hold()


def _open_locked(disk: Disk, path: str, options: OpenOptions, lock: Lock) -> OpenedDirectory:
    directory_id = _check_identity(disk, path, options)
    mark = read_if_there(disk, f"{path}/{CLEAN_SHUTDOWN_FILE}")
    opened = OpenedDirectory(path, lock, directory_id, mark is not None)
    were_offline: frozenset[tuple[str, int]] = frozenset()
    if mark is not None:
        opened.broker_epoch, were_offline = decode_clean_shutdown(mark)
    checkpoints = {
        name: _read_offsets(disk, opened, name)
        for name in (RECOVERY_POINT_FILE, HIGH_WATERMARK_FILE, LOG_START_FILE, CLEANER_FILE)
    }
    opened.checkpointed.update(*checkpoints.values())
    # After a clean shutdown, the cluster assumes that this broker has lost no records. So missing
    # records count as damage, even if the host has restarted since. They also do if the recovery
    # points are unknown, because the records may have been synced.
    page_cache_lost = (
        options.page_cache_lost and not opened.clean and RECOVERY_POINT_FILE not in opened.ignored
    )

    def offsets_of(key: tuple[str, int]) -> dict[str, int]:
        return {file: rows[key] for file, rows in checkpoints.items() if key in rows}

    names, progress = disk.list_directory(path), options.progress
    progress.logs = sum(parse_directory_name(name) is not None for name in names)
    for name in names:
        folder = f"{path}/{name}"
        ending = renamed_directory_ending(name)
        if ending == DELETED_DIRECTORY_SUFFIX:
            opened.to_remove.append(folder)
        elif ending == STRAY_DIRECTORY_SUFFIX:
            opened.set_aside.append(folder)
        parsed = parse_directory_name(name)
        if parsed is None:
            continue
        named = offsets_of(parsed)
        load_options = LoadOptions(
            clean=opened.clean and parsed not in were_offline,
            log_start_offset=named.get(LOG_START_FILE, 0),
            recovery_point=named.get(RECOVERY_POINT_FILE, 0),
            high_watermark=named.get(HIGH_WATERMARK_FILE, 0),
            cleaned_offset=named.get(CLEANER_FILE, 0),
            page_cache_lost=page_cache_lost,
            gaps=options.gaps,
            index_interval_bytes=options.index_interval,
            now_ms=options.now_ms,
        )
        loaded: LoadedLog | DamagedLog
        try:
            loaded = load_log(disk, folder, load_options, progress)
        except CorruptLogError as error:
            loaded = DamagedLog(error, read_topic_id(disk, folder), named)
        opened.logs.append(FoundLog(*parsed, folder, loaded))
        progress.logs_loaded = len(opened.logs)
    with_records = {
        key
        for name in (HIGH_WATERMARK_FILE, RECOVERY_POINT_FILE)
        for key, offset in checkpoints[name].items()
        if offset
    }
    gone = with_records.difference((log.topic, log.partition) for log in opened.logs)
    opened.was_deleting = DELETING_FILE in names
    if gone and page_cache_lost:
        # A power failure explains these logs too, even if this run ends before its next checkpoint.
        opened.was_deleting = True
        note_deleting(disk, path)
    elif opened.clean or not opened.was_deleting:
        opened.vanished = {key: offsets_of(key) for key in sorted(gone)}
    _lower_high_watermarks(disk, path, checkpoints[HIGH_WATERMARK_FILE], opened.logs)
    if mark is not None:
        # Remove the clean-shutdown file before the logs change, and sync the removal. Otherwise the
        # file could reappear after a crash of the host, and the next start would skip recovery.
        disk.remove(f"{path}/{CLEAN_SHUTDOWN_FILE}")
        disk.sync_directory(path)
    return opened


def _check_identity(disk: Disk, path: str, options: OpenOptions) -> uuid.UUID:
    """Check that the directory belongs to this cluster and node, and return its id.

    For a new directory, this writes ``meta.properties``.
    """
    file = f"{path}/{META_PROPERTIES_FILE}"
    cluster_id, node_id = options.identity
    data = read_if_there(disk, file)
    if data is None:
        if any(parse_directory_name(name) for name in disk.list_directory(path)):
            raise LogDirectoryError(path, f"it contains logs, but no {META_PROPERTIES_FILE}")
        properties = {
            "version": "1",
            "cluster.id": cluster_id,
            "node.id": str(node_id),
            "directory.id": encode_uuid(options.new_directory_id),
        }
        disk.write_file(file, encode_properties(properties))
        return options.new_directory_id
    try:
        properties = decode_properties(data)
        if properties.get("version") != "1":
            raise CheckpointError(f"version {properties.get('version')!r} is not 1")
        directory_id = decode_uuid(properties.get("directory.id", ""))
    except CheckpointError as error:
        raise LogDirectoryError(path, f"{META_PROPERTIES_FILE}: {error}") from error
    if properties.get("cluster.id") != cluster_id:
        raise LogDirectoryError(
            path, f"it belongs to cluster {properties.get('cluster.id')!r}, not {cluster_id!r}"
        )
    if properties.get("node.id") != str(node_id):
        raise LogDirectoryError(
            path, f"it belongs to node {properties.get('node.id')}, not {node_id}"
        )
    return directory_id


def _read_offsets(disk: Disk, opened: OpenedDirectory, name: str) -> dict[tuple[str, int], int]:
    """Read a checkpoint. A damaged one is ignored, as in Kafka, because no record depends on it.

    Without a checkpoint, a broker reads and compacts more, and waits for its followers to learn
    what is committed. A follower learns the log start offset from its leader.
    """
    path = f"{opened.path}/{name}"
    data = read_if_there(disk, path)
    try:
        return {} if data is None else decode_offsets(data)
    except CheckpointError as error:
        _log.error(Event("checkpoint_ignored", file=path, reason=str(error)))
        opened.ignored.append(name)
        return {}


def _lower_high_watermarks(
    disk: Disk, path: str, checkpointed: dict[tuple[str, int], int], logs: list[FoundLog]
) -> None:
    """Lower the checkpointed high watermarks of logs that lost records in a host crash.

    This has to happen before any log grows. Otherwise, if the process later crashed during a write,
    recovery would find records missing below the old high watermark, and would treat the torn write
    as damage.
    """
    rows = dict(checkpointed)
    for log in logs:
        key = (log.topic, log.partition)
        if isinstance(log.loaded, LoadedLog) and key in rows:
            rows[key] = min(rows[key], log.loaded.high_watermark)
    if rows != checkpointed:
        content = encode_offsets([(*key, at) for key, at in sorted(rows.items())])
        disk.write_file(f"{path}/{HIGH_WATERMARK_FILE}", content)
