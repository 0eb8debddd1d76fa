"""Opens a log directory: takes the lock, checks whose it is, and loads its logs."""

from __future__ import annotations

import contextlib
import uuid
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from pegel.runtime.disk import Disk, Lock, LockedError
from pegel.runtime.disk_retry import lacks_room
from pegel.runtime.reserved_space import ReservedSpace
from pegel_broker.log.checkpoint_files import (
    CLEAN_SHUTDOWN_FILE,
    CLEANER_FILE,
    DELETED_DIRECTORY_SUFFIX,
    HIGH_WATERMARK_FILE,
    LOCK_FILE,
    LOG_START_FILE,
    META_PROPERTIES_FILE,
    RECOVERY_POINT_FILE,
    STRAY_DIRECTORY_SUFFIX,
    UNCHECKED_FILE,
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
from pegel_broker.log.errors import CorruptLogError, LogDirectoryError
from pegel_broker.log.loading.load import (
    LoadedLog,
    LoadOptions,
    load_log,
    read_topic_id,
)
from pegel_broker.log.progress import LoadProgress
from pegel_broker.log.segments.segment import read_if_there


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
        name: _read_offsets(disk, path, name)
        for name in (RECOVERY_POINT_FILE, HIGH_WATERMARK_FILE, LOG_START_FILE, CLEANER_FILE)
    }
    opened.checkpointed.update(*checkpoints.values())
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
        named = {file: rows[parsed] for file, rows in checkpoints.items() if parsed in rows}
        load_options = LoadOptions(
            clean=opened.clean and parsed not in were_offline,
            log_start_offset=named.get(LOG_START_FILE, 0),
            recovery_point=named.get(RECOVERY_POINT_FILE, 0),
            high_watermark=named.get(HIGH_WATERMARK_FILE, 0),
            cleaned_offset=named.get(CLEANER_FILE, 0),
            # After a clean shutdown, the cluster assumes that this broker has lost no records. So
            # missing records count as damage, even if the host has restarted since.
            page_cache_lost=options.page_cache_lost and not opened.clean,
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
    _lower_high_watermarks(disk, path, checkpoints[HIGH_WATERMARK_FILE], opened.logs)
    _doubt_old_segments(disk, path, opened.logs)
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


def _read_offsets(disk: Disk, path: str, name: str) -> dict[tuple[str, int], int]:
    data = read_if_there(disk, f"{path}/{name}")
    if data is None:
        return {}
    try:
        return decode_offsets(data)
    except CheckpointError as error:
        raise LogDirectoryError(path, f"{name}: {error}") from error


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


def _doubt_old_segments(disk: Disk, path: str, logs: list[FoundLog]) -> None:
    """Set ``Segment.doubtful`` on the segments that were written by an earlier release.

    When this release first starts, it writes a file that records how far those segments extend. New
    directories get that file too. So a directory without the file is from an earlier release.
    """
    data = read_if_there(disk, f"{path}/{UNCHECKED_FILE}")
    found = {
        (log.topic, log.partition): log.loaded.contents
        for log in logs
        if isinstance(log.loaded, LoadedLog)
    }
    ends = {key: contents.log_end_offset for key, contents in found.items()}
    rows = None
    if data is not None:
        # If the file is torn, all segments are marked as doubtful.
        with contextlib.suppress(CheckpointError):
            rows = decode_offsets(data)
    unchecked = {}
    for key, contents in found.items():
        end = (ends if rows is None else rows).get(key, 0)
        if contents.segments[0].base_offset < end:
            unchecked[key] = end
            for segment in contents.segments:
                segment.doubtful = segment.base_offset < end
    if unchecked != rows:
        content = encode_offsets([(*key, end) for key, end in sorted(unchecked.items())])
        try:
            disk.write_file(f"{path}/{UNCHECKED_FILE}", content)
        except OSError as error:
            if not lacks_room(error):
                # The only error that is tolerated is a full disk. In that case, the file is written
                # at the next start. That later file will mark more segments as doubtful than
                # necessary, but nothing is lost.
                raise
