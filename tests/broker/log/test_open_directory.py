"""What opening a log directory changes, and what it must leave alone."""

from uuid import UUID

import pytest

from dev.support.damage import damaged_versions
from dev.support.memory_disk import MemoryDisk
from pegel.protocol.record_batch import encode_batch
from pegel.runtime.disks.reserved_space import ReservedSpace
from pegel_broker.log import checkpoint_files as files
from pegel_broker.log.errors import CorruptLogError, LogDirectoryError
from pegel_broker.log.manager.open_directory import (
    DamagedLog,
    Identity,
    OpenedDirectory,
    OpenOptions,
    open_directory,
    open_with_reserved_space,
)
from pegel_broker.log.progress import LoadProgress

OWNER, DIRECTORY_ID = Identity("cluster", 1), UUID(int=7)
META, MARK = f"/logs/{files.META_PROPERTIES_FILE}", f"/logs/{files.CLEAN_SHUTDOWN_FILE}"


def options(owner: Identity = OWNER, *, rebooted: bool = False) -> OpenOptions:
    return OpenOptions(owner, DIRECTORY_ID, False, 4096, rebooted, 1000, LoadProgress())


def start(disk: MemoryDisk, **how) -> OpenedDirectory:
    opened = open_directory(disk, "/logs", options(**how))
    opened.lock.close()
    return opened


def batches(*offsets: int) -> bytes:
    return b"".join(
        encode_batch([b"x"], timestamps=1, base_offset=n, leader_epoch=0) for n in offsets
    )


def segment(topic: str, base: int) -> str:
    return f"/logs/{topic}-0/{files.segment_name(base, '.log')}"


def checkpoint(disk: MemoryDisk, name: str, **offsets: int) -> None:
    rows = [(topic, 0, offset) for topic, offset in offsets.items()]
    disk.write_file(f"/logs/{name}", files.encode_offsets(rows))


def checkpointed(disk: MemoryDisk, name: str) -> dict[str, int]:
    rows = files.decode_offsets(disk.read_file(f"/logs/{name}"))
    return {topic: offset for (topic, _), offset in rows.items()}


def contents(disk: MemoryDisk, suffix: str = "") -> dict[str, bytes]:
    return {path: disk.read_file(path) for path in disk.files if path.endswith(suffix)}


@pytest.fixture
def disk() -> MemoryDisk:
    """Has the logs t-0 and u-0, each with four records in two segments."""
    disk = MemoryDisk()
    start(disk)
    for topic in "tu":
        disk.make_directories(f"/logs/{topic}-0")
        for base in 0, 2:
            disk.write_file(segment(topic, base), batches(base, base + 1))
    return disk


def assert_refused_and_untouched(disk: MemoryDisk, **how) -> None:
    disk.write_file(MARK, files.encode_clean_shutdown(3))
    before = contents(disk), set(disk.locks)
    with pytest.raises(LogDirectoryError) as refusal:
        start(disk, **how)
    assert (refusal.value.path, contents(disk), disk.locks) == ("/logs", *before)


def test_a_directory_of_another_cluster_node_or_process_is_left_alone(disk):
    assert_refused_and_untouched(disk, owner=Identity("other", 1))
    assert_refused_and_untouched(disk, owner=Identity("cluster", 2))
    assert open_directory(disk, "/logs", options()).directory_id == DIRECTORY_ID
    assert_refused_and_untouched(disk)


def test_logs_of_an_unknown_owner_are_not_adopted(disk):
    disk.write_file(META, disk.read_file(META).replace(b"version=1", b"version=2"))
    assert_refused_and_untouched(disk)
    disk.remove(META)
    assert_refused_and_untouched(disk)


def test_no_change_of_a_checkpoint_moves_an_offset_up(disk):
    checkpoint(disk, files.HIGH_WATERMARK_FILE, t=4, u=4)
    checkpoint(disk, files.LOG_START_FILE, t=1)
    start(disk)  # This copies the offset to the trim marker.
    path = f"/logs/{files.LOG_START_FILE}"
    for content in filter(None, damaged_versions(disk.read_file(path), bits=range(8))):
        disk.write_file(path, content)
        opened = start(disk)
        starts = [log.loaded.log_start_offset for log in opened.logs]
        assert starts == [1, 0], content


def test_unreadable_recovery_points_are_not_taken_for_empty_ones(disk):
    """After a power cut, an invalid batch would pass for a torn write."""
    disk.write_file(f"/logs/{files.RECOVERY_POINT_FILE}", b"torn")
    disk.files[segment("t", 0)].data[-1] ^= 1
    before = contents(disk, ".log")
    t, u = (log.loaded for log in start(disk, rebooted=True).logs)
    assert isinstance(t, DamagedLog)
    assert (u.contents.log_end_offset, contents(disk, ".log")) == (4, before)


def test_only_folders_that_a_broker_renamed_are_removed_or_reported(disk):
    deleted, stray = f"/logs/a-0.{1:032x}-delete", f"/logs/b-0.{2:032x}-stray"
    for folder in (
        deleted,
        stray,
        "/logs/lost+found",
        "/logs/t-0.do-not-delete",
        "/logs/backup-2026.12-delete",
        "/logs/notes-on-a-stray",
        f"/logs/c-0.{3:032x}-future",
        "/logs/do-not-delete-0",
    ):
        disk.make_directories(folder)
    disk.write_file(segment("do-not-delete", 0), b"")
    opened = start(disk)
    assert (opened.to_remove, opened.set_aside) == ([deleted], [stray])
    assert [log.folder for log in opened.logs] == [
        "/logs/do-not-delete-0",
        "/logs/t-0",
        "/logs/u-0",
    ]


def start_and_watch(disk):
    """Also return the folders of the logs that the start has taken for unsynced."""
    calls = []
    disk.fault = lambda *call: calls.append(call)
    opened = start(disk)
    written = [path for call, path in calls if call == "write_at" and path.endswith(".log")]
    return opened, sorted({path.rpartition("/")[0] for path in written})


def test_a_checkpoint_applies_only_to_the_log_that_it_names(disk):
    checkpoint(disk, files.LOG_START_FILE, t=1)
    checkpoint(disk, files.CLEANER_FILE, t=2)
    checkpoint(disk, files.RECOVERY_POINT_FILE, t=4)
    checkpoint(disk, files.HIGH_WATERMARK_FILE, t=4, gone=1)
    opened, rewritten = start_and_watch(disk)
    assert rewritten == [opened.logs[1].folder]
    assert [
        (log.log_start_offset, log.cleaned_offset, log.high_watermark)
        for log in (found.loaded for found in opened.logs)
    ] == [(1, 2, 4), (0, 0, 0)]
    assert opened.checkpointed == {("t", 0), ("gone", 0)}


def test_a_power_cut_lowers_only_the_high_watermark_of_the_log_that_lost_records(disk):
    checkpoint(disk, files.HIGH_WATERMARK_FILE, t=6, u=3, gone=9)
    start(disk, rebooted=True)
    assert checkpointed(disk, files.HIGH_WATERMARK_FILE) == {"t": 4, "u": 3, "gone": 9}


@pytest.mark.parametrize("clean", [False, True])
def test_without_a_power_cut_committed_records_are_not_cut_off(disk, clean):
    checkpoint(disk, files.HIGH_WATERMARK_FILE, t=4, u=3)
    disk.write_file(segment("t", 2), batches(2, 3)[:-1])
    disk.write_file(
        f"/logs/t-0/{files.PARTITION_METADATA_FILE}", files.encode_partition_metadata(UUID(int=9))
    )
    if clean:
        disk.write_file(MARK, files.encode_clean_shutdown(3, [("t", 0)]))
    before = contents(disk, ".log")
    t, u = (log.loaded for log in start(disk, rebooted=clean).logs)
    assert isinstance(t.problem, CorruptLogError)
    assert t == DamagedLog(t.problem, UUID(int=9), {files.HIGH_WATERMARK_FILE: 4})
    assert (u.contents.log_end_offset, contents(disk, ".log")) == (4, before)
    assert checkpointed(disk, files.HIGH_WATERMARK_FILE) == {"t": 4, "u": 3}


def test_a_clean_shutdown_counts_once_and_not_for_logs_that_were_offline(disk):
    disk.write_file(MARK, files.encode_clean_shutdown(3, [("t", 0)]))
    opened, rewritten = start_and_watch(disk)
    assert (opened.clean, opened.broker_epoch) == (True, 3)
    assert rewritten == [opened.logs[0].folder]
    disk.crash()
    assert not start(disk).clean


def test_a_folder_has_vanished_if_it_had_records_and_the_power_has_not_failed(disk):
    checkpoint(disk, files.HIGH_WATERMARK_FILE, t=4, gone=3, empty=0)
    assert start(disk).vanished == {("gone", 0): {files.HIGH_WATERMARK_FILE: 3}}
    checkpoint(disk, files.RECOVERY_POINT_FILE, synced=1)
    assert start(disk).vanished.keys() == {("gone", 0), ("synced", 0)}
    assert not start(disk, rebooted=True).vanished
    assert not start(disk).vanished  # The run after the power cut was killed at once.


def test_the_reserved_space_is_given_up_only_on_a_full_disk(disk):
    reserve, before = ReservedSpace(disk, "/logs"), contents(disk, ".log")
    reserve.hold()
    with pytest.raises(LogDirectoryError):
        open_with_reserved_space(reserve, disk, "/logs", options(Identity("other", 1)))
    assert disk.calls["remove"] == 0
    checkpoint(disk, files.HIGH_WATERMARK_FILE, t=6)
    disk.capacity = 0
    open_with_reserved_space(reserve, disk, "/logs", options(rebooted=True))
    assert checkpointed(disk, files.HIGH_WATERMARK_FILE) == {"t": 4}
    assert contents(disk, ".log") == before
