"""Manages all logs of a broker, in one or more log directories."""

from __future__ import annotations

import asyncio
import errno
import uuid
from collections.abc import Callable, Iterable, Sequence
from contextlib import closing
from functools import partial

from pegel.protocol.errors import ErrorCode
from pegel.runtime import Disk, World
from pegel.runtime.disks.reserved_space import AUTOMATIC
from pegel.runtime.disks.retry import is_temporary
from pegel.runtime.disks.watch import WatchedQueue
from pegel.runtime.scheduling.steps import Steps
from pegel_broker.log.checkpoint_files import (
    HIGH_WATERMARK_FILE,
    META_PROPERTIES_FILE,
    PARTITION_METADATA_FILE,
    RECOVERY_POINT_FILE,
    encode_partition_metadata,
)
from pegel_broker.log.config import LogConfig
from pegel_broker.log.directory.checkpointing import DirectoryCheckpoints
from pegel_broker.log.directory.log_directory import LogDirectory
from pegel_broker.log.errors import CorruptLogError, LogDirectoryError, LogError
from pegel_broker.log.expiry import NO_JUMPS, Jumps
from pegel_broker.log.loading.load import Contents, LoadedLog
from pegel_broker.log.manager import open_directory
from pegel_broker.log.manager.close_directory import close_directory
from pegel_broker.log.manager.folder_names import FolderNames
from pegel_broker.log.manager.late_replay import replay_late
from pegel_broker.log.manager.refused_log import OfflineLog
from pegel_broker.log.open_files import UNLIMITED_FILES, OpenFiles
from pegel_broker.log.partition_log import PartitionLog
from pegel_broker.log.progress import LoadProgress
from pegel_broker.log.segments.segment import Segment
from pegel_broker.log.segments.start_marker import mark_start

_NO_ID = uuid.UUID(int=0)
# At startup, the manager yields to other tasks each time it has registered this many logs.
ADOPTED_AT_ONCE = 100


class LogManager:
    """Owns the log directories of a broker and their logs.

    ``on_directory_offline(path, reason)`` is called once if a directory fails. By then,
    ``on_offline`` has been called for each log in that directory.
    """

    def __init__(
        self,
        world: World,
        directories: Sequence[str],
        config: LogConfig | None = None,
        *,
        files: OpenFiles = UNLIMITED_FILES,
        reserve: int = AUTOMATIC,
        memory_bytes: int | None = None,
        on_directory_offline: Callable[[str, str], None] | None = None,
    ) -> None:
        """Set up the manager. ``start`` then loads the logs.

        ``config`` applies to each log found at startup, until ``update_config`` is called for that
        log.

        Args:
            files: how many files may be open.
            reserve: disk space in bytes that clients' records are not allowed to use.
            memory_bytes: the node's memory, which bounds the number of small segments.
        """
        assert directories, "a broker needs a log directory"
        self.config = LogConfig.from_values() if config is None else config
        self.on_directory_offline = on_directory_offline
        self._world = world
        self._files = files
        self._reserve = reserve
        self._memory_bytes = memory_bytes
        self._paths = list(dict.fromkeys(path.rstrip("/") or "/" for path in directories))
        self._progress = {path: LoadProgress() for path in self._paths}
        self._opened: list[open_directory.OpenedDirectory] = []
        self._checkpoints: list[DirectoryCheckpoints] = []
        self._logs: dict[tuple[str, int], PartitionLog] = {}
        self._folders: dict[DirectoryCheckpoints, FolderNames] = {}
        self._deleting: dict[tuple[str, int], asyncio.Future[None]] = {}
        self._other_queues: list[WatchedQueue] = []
        self._closed = False

    async def start(
        self,
        cluster_id: str,
        node_id: int,
        *,
        page_cache_lost: bool = False,
    ) -> None:
        """Lock and check every directory, then load and recover its logs.

        ``page_cache_lost`` is true unless the boot and the mount are those of the previous run. The
        unsynced end of a log may then be missing or torn, even below the checkpointed high
        watermark.

        Raises:
            LogDirectoryError: a directory is used by another process, or belongs to another cluster
                or node. (A damaged log does not raise this error. Only that log goes offline; see
                ``PartitionLog.offline``.)
        """
        identity = open_directory.Identity(cluster_id, node_id)
        now_ms, began = self._world.clock.wall_ms(), self._world.clock.monotonic()
        all_checkpoints = [
            DirectoryCheckpoints(self._directory(p), self._world.random) for p in self._paths
        ]
        jobs = []
        for checkpoints in all_checkpoints:
            directory = checkpoints.directory
            options = open_directory.OpenOptions(
                identity=identity,
                new_directory_id=uuid.UUID(int=checkpoints.next_unique(), version=4),
                gaps=self.config.compact_policy,
                index_interval=self.config.index_interval_bytes,
                page_cache_lost=page_cache_lost,
                now_ms=now_ms,
                progress=self._progress[directory.path],
            )
            call = partial(
                open_directory.open_with_reserved_space,
                directory.reserved_space,
                directory.disk,
                directory.path,
                options,
            )
            jobs.append(directory.writes.submit(call))
        results = await asyncio.gather(*jobs, return_exceptions=True)
        self._opened = [r for r in results if isinstance(r, open_directory.OpenedDirectory)]
        for error in results:
            if isinstance(error, BaseException):
                for opened in self._opened:
                    opened.lock.close()
                for checkpoints in all_checkpoints:
                    checkpoints.directory.close()
                raise error
        self._checkpoints = all_checkpoints
        for checkpoints, opened in zip(all_checkpoints, self._opened, strict=True):
            self._folders[checkpoints] = FolderNames(self._world.disk, opened.path, opened.foreign)
            checkpoints.directory.space.look()
            checkpoints.directory.stats.recovery_seconds = self._world.clock.monotonic() - began
            for number, found in enumerate(opened.logs, 1):
                self._adopt(checkpoints, found)
                if number % ADOPTED_AT_ONCE == 0:
                    # Yield, so that a controller in the same process can run.
                    await asyncio.sleep(0)
            # The checkpoints keep the evidence until the metadata says whether a log is needed.
            checkpoints.refused.update(opened.vanished)
            if opened.was_deleting:
                checkpoints.finish_deleting()
            checkpoints.on_gone(
                opened.checkpointed - checkpoints.logs.keys() - checkpoints.refused.keys()
            )
            for name in opened.ignored:
                checkpoints.mark(name)
            if opened.logs and not opened.clean:  # Loading has synced the logs.
                checkpoints.mark(RECOVERY_POINT_FILE)
            checkpoints.on_loaded()
            for path in opened.set_aside:
                checkpoints.set_aside.add(path)
            for path in opened.to_remove:
                checkpoints.leftovers.remove_folder(path)

    def on_incarnation(self, own: uuid.UUID, previous: uuid.UUID | None) -> None:
        """Begin to keep the proofs of ``SyncedLogs``; call this before any log is written.

        ``own`` is the id with which this process registers, and ``previous`` that of the last
        process that has used the directories, if it is known.
        """
        for checkpoints, opened in zip(self._checkpoints, self._opened, strict=True):
            checkpoints.directory.synced_logs.resume(opened.synced, checkpoints.logs, own, previous)
            opened.synced = {}

    @property
    def loading(self) -> str:
        """Describe the progress of ``start``, or return "" once the logs are loaded.

        The text changes whenever loading makes progress.
        """
        if self._opened:
            return ""
        found = self._progress.values()
        loaded, logs = sum(p.logs_loaded for p in found), sum(p.logs for p in found)
        megabytes = sum(p.bytes_read for p in found) // 1_000_000
        return f"loading its logs: {loaded:,} of {logs:,} are done, {megabytes:,} MB read"

    @property
    def closing(self) -> str:
        """Describe the progress of ``close``, like ``loading``; "" before it is called."""
        if not self._closed:
            return ""
        files = sum(directory.synced_files for directory in self.directories)
        return f"syncing its logs: {files:,} files are done"

    def _directory(self, path: str) -> LogDirectory:
        return LogDirectory(
            self._world,
            path,
            self._on_directory_offline,
            files=self._files,
            reserve=self._reserve,
            memory_bytes=self._memory_bytes,
        )

    def _adopt(self, checkpoints: DirectoryCheckpoints, found: open_directory.FoundLog) -> None:
        key = (found.topic, found.partition)
        if key in self._logs:
            other = self._logs[key].folder
            raise LogDirectoryError(found.folder, f"{other} holds the same partition")
        self._folders[checkpoints].take(found.folder, found.topic)
        log: PartitionLog
        if isinstance(found.loaded, open_directory.DamagedLog):
            log = OfflineLog(checkpoints, key, found.folder, self.config, found.loaded)
            checkpoints.refused[key] = found.loaded.checkpointed
            checkpoints.directory.journal.is_held |= log.awaits_room
        else:
            log = PartitionLog(checkpoints, *key, found.folder, self.config, found.loaded)
            checkpoints.logs[key] = log.state
            if log.epochs.dirty:
                checkpoints.mark_epochs(log.state)
        log.on_deleted = self._on_deleted
        self._logs[key] = log

    @property
    def awaits_room(self) -> bool:
        """Whether ``replay_waiting`` has anything left to do."""
        return any(d.journal.is_held and d.offline is None for d in self.directories)

    async def replay_waiting(self, on_replaced: Callable[[PartitionLog], None]) -> None:
        """Load the logs whose replay had found no room, as far as their disks have room now.

        ``on_replaced`` gets each placeholder that has made way for a log.
        """
        for checkpoints in self._checkpoints:
            directory = checkpoints.directory
            if not directory.journal.is_held or directory.offline is not None:
                continue
            offline = [log for log in self._logs_of(checkpoints) if isinstance(log, OfflineLog)]
            try:
                found = await replay_late(checkpoints, offline)
            except OSError as error:
                if not is_temporary(error):
                    directory.fail(f"{type(error).__name__}: {error}")
                continue
            for log in found:
                placeholder = self._logs.pop((log.topic, log.partition))
                del checkpoints.refused[log.topic, log.partition]
                self._adopt(checkpoints, log)
                on_replaced(placeholder)

    @property
    def is_behind(self) -> bool:
        """Whether the producers of some logs have to wait; see ``PartitionLog.await_room``."""
        return any(one.directory.is_behind for one in self._checkpoints)

    @property
    def directories(self) -> list[LogDirectory]:
        """All log directories, including offline ones."""
        return [checkpoints.directory for checkpoints in self._checkpoints]

    def set_aside(self) -> list[str]:
        """Return the paths of the folders that were set aside. No replica uses their records."""
        paths = []
        for checkpoints in self._checkpoints:
            paths += checkpoints.set_aside.paths()
        return paths

    async def remove_set_aside(self, name: str) -> None:
        """Delete a folder that was set aside."""
        for checkpoints in self._checkpoints:
            await checkpoints.set_aside.remove(name)

    def new_queue(self, name: str) -> WatchedQueue:
        """Return a queue for work that no client waits for. It counts for ``stalled_seconds``."""
        world = self._world
        queue = WatchedQueue(world.new_disk_queue(name), world.clock.monotonic, may_wait=True)
        self._other_queues.append(queue)
        return queue

    def stalled_seconds(self) -> float:
        """Return the longest time for which a disk has not responded to an operation."""
        watched: list[LogDirectory | WatchedQueue] = [*self.directories, *self._other_queues]
        return max((each.stalled_seconds() for each in watched), default=0.0)

    def try_disks(self) -> None:
        """Write and sync a checkpoint, because only an operation can show that a disk hangs."""
        for checkpoints in self._checkpoints:
            checkpoints.try_disk()

    @property
    def is_full(self) -> bool:
        """Whether clients' records are rejected because a disk is full."""
        return any(d.offline is None and d.room.refuses_clients for d in self.directories)

    def can_replicate(self) -> bool:
        """Whether the disks have room to replicate records that other brokers have accepted."""
        for checkpoints in self._checkpoints:
            if checkpoints.directory.offline is None and checkpoints.directory.room.refuses_all:
                return False
        return True

    @property
    def directory_ids(self) -> dict[str, uuid.UUID]:
        """The id in each directory's ``meta.properties``, keyed by the directory's path."""
        return {opened.path: opened.directory_id for opened in self._opened}

    @property
    def was_clean(self) -> bool:
        """Whether every directory was shut down cleanly in the previous run."""
        return all(opened.clean for opened in self._opened)

    @property
    def is_copy(self) -> bool:
        """Whether a directory was copied since the previous run."""
        return any(opened.is_copy for opened in self._opened)

    @property
    def copy_id(self) -> str:
        """A text that changes with each copy, and is empty if there has never been one."""
        return "".join(opened.copy_id for opened in self._opened)

    @property
    def had_copy_check(self) -> bool:
        """Whether a release that notices copies had already used a directory."""
        return any(opened.is_noted for opened in self._opened)

    @property
    def has_lost_nothing(self) -> bool:
        """Whether every log proves that it has synced all that it has confirmed.

        An invalid end speaks against that, because damage can look like a torn write.
        """
        has_all = not any(opened.has_lost_bytes for opened in self._opened)
        return has_all and all(log.has_lost_nothing for log in self._logs.values())

    @property
    def last_broker_epoch(self) -> int:
        """The broker epoch in the clean-shutdown files, or -1."""
        return max((opened.broker_epoch for opened in self._opened), default=-1)

    def get(self, topic: str, partition: int) -> PartitionLog | None:
        return self._logs.get((topic, partition))

    def logs(self) -> Iterable[PartitionLog]:
        """All logs, sorted by topic and partition."""
        return [self._logs[key] for key in sorted(self._logs)]

    def _logs_of(self, checkpoints: DirectoryCheckpoints) -> list[PartitionLog]:
        return [log for log in self.logs() if log.checkpoints is checkpoints]

    def refuse_if_vanished(self, topic: str, partition: int) -> None:
        """Add an offline log, if the start found no folder for a log that had records."""
        key = topic, partition
        for checkpoints, opened in zip(self._checkpoints, self._opened, strict=True):
            if key in opened.vanished and key not in self._logs:
                folder = self._folders[checkpoints].choose(topic, partition)
                problem = CorruptLogError(folder, 0, "the folder is missing")
                damaged = open_directory.DamagedLog(problem, _NO_ID, opened.vanished.pop(key))
                self._adopt(checkpoints, open_directory.FoundLog(*key, folder, damaged))

    def forget_vanished(self, only: tuple[str, int] | None = None) -> None:
        """Drop the logs without a folder from the checkpoints, because nothing depends on them."""
        for checkpoints, opened in zip(self._checkpoints, self._opened, strict=True):
            for key in list(opened.vanished) if only is None else opened.vanished.keys() & {only}:
                del opened.vanished[key], checkpoints.refused[key]
                checkpoints.on_gone([key])
                checkpoints.mark_all()

    def create(
        self, topic: str, partition: int, topic_id: uuid.UUID, config: LogConfig | None = None
    ) -> PartitionLog:
        """Return the log of this partition, creating an empty one if there is none.

        A new log can be used at once. A log that could not be loaded stays as it is.

        Raises:
            LogError: INCONSISTENT_TOPIC_ID if there is a log of an earlier topic with the same name
                (delete it first), KAFKA_STORAGE_ERROR if no directory is online.
        """
        log = self._logs.get((topic, partition))
        if log is not None:
            if log.topic_id == _NO_ID and not isinstance(log, OfflineLog):
                # The log has no id because its partition.metadata file was torn.
                log.state.topic_id = topic_id
                log.checkpoints.mark_id(log.state)
            if log.topic_id not in {topic_id, _NO_ID}:
                raise LogError(
                    ErrorCode.INCONSISTENT_TOPIC_ID,
                    f"{topic}-{partition} has topic id {log.topic_id}, not {topic_id}",
                )
            if config is not None:
                log.update_config(config)
            return log
        online = [k for k in self._checkpoints if k.directory.offline is None]
        if not online:
            raise LogError(ErrorCode.KAFKA_STORAGE_ERROR, "no log directory is online")
        self.forget_vanished((topic, partition))
        checkpoints = min(online, key=lambda k: len(k.logs))
        folder = self._folders[checkpoints].choose(topic, partition)
        now_ms = self._world.clock.wall_ms()
        loaded = LoadedLog(topic_id, Contents([Segment(folder, 0, now_ms)], log_end_offset=0))
        log = PartitionLog(
            checkpoints, topic, partition, folder, config or self.config, loaded, ready=False
        )
        log.on_deleted = self._on_deleted
        self._logs[topic, partition] = log
        checkpoints.logs[topic, partition] = log.state
        checkpoints.mark(HIGH_WATERMARK_FILE)
        checkpoints.mark(RECOVERY_POINT_FILE)
        make = partial(checkpoints.before_making, (topic, partition), lambda: self._make_files(log))
        before = self._deleting.get((topic, partition))
        if before is None:
            make()
        else:
            before.add_done_callback(lambda _done: make())
        return log

    def _make_files(self, log: PartitionLog) -> None:
        directory = log.checkpoints.directory
        disk = directory.disk
        path = log.segments[0].path()
        metadata = f"{log.folder}/{PARTITION_METADATA_FILE}"
        data = encode_partition_metadata(log.topic_id)

        def make() -> None:
            if log.deleted:
                return
            _check_present(disk, directory.path)
            disk.make_directories(log.folder)
            _check_present(disk, directory.path)  # It may have vanished between the two calls.
            disk.open(path, create=True).close()
            mark_start(disk, log.folder, 0)
            if not disk.exists(metadata):
                # The file is synced by ``mark_id``, or else before the log's first write.
                with closing(disk.open(metadata, create=True)) as file:
                    file.append([data])

        def made(_result: None) -> None:
            log.set_ready()
            log.checkpoints.mark_id(log.state)

        # Use the background queue. If this ran in the write queue, appends to other logs might have
        # to wait while a thousand new logs are created.
        directory.run("background", make, made)

    def delete(
        self, topic: str, partition: int, *, keeps_files: bool = False
    ) -> asyncio.Future[None]:
        """Delete the log. A new log with the same name may be created immediately.

        For ``keeps_files``, see ``PartitionLog.delete``.
        """
        log = self._logs.get((topic, partition))
        if log is None:
            done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            done.set_result(None)
            return done
        return log.delete(keeps_files=keeps_files)

    def _on_deleted(self, log: PartitionLog, done: asyncio.Future[None]) -> None:
        """Note that ``log`` is being deleted. Its folder is in use until ``done`` completes."""
        key = (log.topic, log.partition)
        if self._logs.get(key) is log:
            del self._logs[key]
        self._deleting[key] = done

        def free(_done: asyncio.Future[None]) -> None:
            if self._deleting.get(key) is done:
                del self._deleting[key]
                successor = self._logs.get(key)
                if successor is None or successor.folder != log.folder:
                    self._folders[log.checkpoints].release(log.folder)

        done.add_done_callback(free)

    def retention(
        self,
        now_ms: int,
        leads: Callable[[PartitionLog], bool] = lambda _log: True,
        jumps: Jumps = NO_JUMPS,
    ) -> Steps[int]:
        """Apply retention to every log. Returns how many segments were removed."""
        removed = 0
        for log in self.logs():
            if self.get(log.topic, log.partition) is log:  # or it was deleted between two steps
                removed += log.retention(now_ms, jumps, leads=leads(log))
            yield 4
        for checkpoints in self._checkpoints:
            checkpoints.count_segments()
        return removed

    def _on_directory_offline(self, directory: LogDirectory, reason: str) -> None:
        for checkpoints in self._checkpoints:
            if checkpoints.directory is directory:
                checkpoints.stop()
                for log in self._logs_of(checkpoints):
                    log.fail(reason)
        if self.on_directory_offline is not None:
            self.on_directory_offline(directory.path, reason)

    async def close(self, *, broker_epoch: int = -1) -> None:
        """Write, sync and checkpoint everything, and mark the directories as cleanly shut down.

        A directory is not marked if it is offline, or if it fails during this call.
        ``broker_epoch`` is the epoch of the current registration, or -1 if no controller has
        registered this broker. An unregistered broker has written nothing, so it keeps the previous
        run's epoch if that run ended cleanly. If that run did not end cleanly, the clean-shutdown
        file gets no epoch. Because the controller compares broker epochs (KIP-966), it still learns
        that the previous run may have lost data.
        """
        if self._closed:
            return
        self._closed = True
        for directory in self.directories:
            directory.synced_files = 0
        if broker_epoch < 0 and self.was_clean:
            broker_epoch = self.last_broker_epoch
        for checkpoints, opened in zip(self._checkpoints, self._opened, strict=True):
            if checkpoints.directory.offline is None:
                await close_directory(checkpoints, self._logs_of(checkpoints), broker_epoch)
            checkpoints.stop()
            checkpoints.directory.close()
            opened.lock.close()


def _check_present(disk: Disk, path: str) -> None:
    """Raise OSError if the log directory was moved or unmounted.

    A new log would create the directory again, and the next start would not find its records.
    """
    if not disk.exists(f"{path}/{META_PROPERTIES_FILE}"):
        raise FileNotFoundError(errno.ENOENT, f"{META_PROPERTIES_FILE} has vanished", path)
