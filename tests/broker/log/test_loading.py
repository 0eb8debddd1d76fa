"""What loading keeps, removes or refuses in a folder whose files the test has written."""

import struct
from contextlib import suppress
from itertools import count

import pytest

from dev.support.logs import NOW
from dev.support.memory_disk import MemoryDisk
from pegel.protocol.record_batch import encode_batch
from pegel_broker.log.checkpoint_files import (
    COMPACTED_FILE,
    LEADER_EPOCH_FILE,
    LOG_START_FILE,
    segment_name,
)
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.journal.replay import JournaledBatches
from pegel_broker.log.loading.load import LoadedLog, LoadOptions, load_log
from pegel_broker.log.phases import run_all
from pegel_broker.log.progress import LoadProgress
from pegel_broker.log.segments.segment import Segment, remove_segment_files
from pegel_broker.log.segments.start_marker import mark_start, marker_name

FOLDER = "/data/logs/t-0"


def batches(*offsets: int) -> bytes:
    return b"".join(
        encode_batch([b"x"], timestamps=1000 + n, base_offset=n, leader_epoch=n // 2)
        for n in offsets
    )


SIZE = len(batches(0))
WHOLE = {0: batches(0, 1), 2: batches(2, 3), 4: batches(4, 5)}


def path(base: int, suffix: str = ".log") -> str:
    return f"{FOLDER}/{segment_name(base, suffix)}"


def disk_with(segments: dict[int, bytes]) -> MemoryDisk:
    disk = MemoryDisk()
    disk.make_directories(FOLDER)
    for base, data in segments.items():
        disk.write_file(path(base), data)
    return disk


def segments_on(disk: MemoryDisk) -> dict[int, bytes]:
    bases = [int(name[:20]) for name in disk.list_directory(FOLDER) if name.endswith(".log")]
    return {base: disk.read_file(path(base)) for base in bases}


def load_only(disk: MemoryDisk, *, clean: bool = False, **options) -> LoadedLog:
    load_options = LoadOptions(clean, now_ms=NOW, **options)
    nothing = JournaledBatches(FOLDER, b"", (), was_kept=False, report=pytest.fail)
    phases = load_log(disk, FOLDER, load_options, LoadProgress(), nothing)
    [loaded] = run_all(disk, [phases])
    return loaded


def load(disk: MemoryDisk, **options) -> LoadedLog:
    loaded = load_only(disk, **options)
    found = {
        one.base_offset: (one.size, one.written, one.created_ms) for one in loaded.contents.segments
    }
    assert found == {base: (len(data), len(data), NOW) for base, data in segments_on(disk).items()}
    return loaded


def damage(disk: MemoryDisk, **options) -> tuple[str, int]:
    before = segments_on(disk)
    with pytest.raises(CorruptLogError) as refusal:
        load(disk, **options)
    assert segments_on(disk) == before
    return refusal.value.path, refusal.value.position


def test_checkpoints_are_limited_to_the_log():
    disk = disk_with(WHOLE)
    for clean in False, True:
        offsets = {"log_start_offset": 1, "high_watermark": 9, "cleaned_offset": 2}
        loaded = load(disk, clean=clean, page_cache_lost=True, **offsets)
        assert (loaded.log_start_offset, loaded.recovery_point) == (1, 6)
        assert (loaded.high_watermark, loaded.cleaned_offset) == (6, 2)
        assert (list(loaded.epochs.entries()), loaded.epochs.dirty) == (
            [(0, 1), (1, 2), (2, 4)],
            True,
        )
        times = [(one.first_timestamp, one.max_timestamp) for one in loaded.contents.segments]
        assert times == [(1000, 1001), (1002, 1003), (1004, 1005)]
    assert damage(disk, recovery_point=7) == damage(disk, high_watermark=7) == (path(4), 2 * SIZE)


@pytest.mark.parametrize(
    "evidence", [{"clean": True}, {"high_watermark": 6}, {"recovery_point": 6}]
)
def test_an_impossible_start_deletes_no_records(evidence):
    assert damage(disk_with(WHOLE), log_start_offset=7, **evidence) == (
        f"/data/logs/{LOG_START_FILE}",
        0,
    )
    assert (
        load(
            disk_with(WHOLE), log_start_offset=6, **evidence | {"high_watermark": 6}
        ).log_start_offset
        == 6
    )


def test_a_trimmed_log_does_not_need_its_high_watermark():
    assert load(disk_with(WHOLE), clean=True, log_start_offset=3).log_start_offset == 3


@pytest.mark.parametrize("excuse", [{}, {"page_cache_lost": True, "high_watermark": 6}])
def test_a_log_that_ends_before_its_start_begins_anew(excuse):
    disk = disk_with(WHOLE)
    assert load(disk, log_start_offset=7, **excuse).contents.log_end_offset == 7
    assert disk.list_directory(FOLDER) == [segment_name(7), marker_name(7)]


def test_an_interruption_while_a_log_begins_anew_does_not_look_like_damage():
    options = {"log_start_offset": 7, "recovery_point": 6, "page_cache_lost": True}
    for interrupted_call in count():
        disk, calls = disk_with(WHOLE), count()

        def interrupt(_call, _path, calls=calls, at=interrupted_call):
            if next(calls) >= at:
                raise KeyboardInterrupt

        disk.fault = interrupt
        with suppress(KeyboardInterrupt):
            load_only(disk, **options)
            break
        disk.fault = None
        assert load_only(disk, **options).contents.log_end_offset == 7
        assert segments_on(disk) in ({7: b""}, {})


@pytest.mark.parametrize(("mark", "known_from"), [(b"", None), (b"3", 3)])
def test_only_compaction_leaves_a_gap_within_a_segment(mark, known_from):
    disk = disk_with(WHOLE | {2: batches(3)})
    assert damage(disk) == (path(2), 0)
    disk.write_file(f"{FOLDER}/{COMPACTED_FILE}", mark)
    for options in {}, {"clean": True}, {"page_cache_lost": True, "recovery_point": 4}:
        loaded = load(disk, **options)
        assert (loaded.contents.log_end_offset, loaded.gaps, loaded.transactions_known_from) == (
            6,
            True,
            known_from,
        )


@pytest.mark.parametrize("gaps", [False, True])
@pytest.mark.parametrize("left", [batches(2), b"", None], ids=["cut", "empty", "removed"])
def test_only_a_power_failure_leaves_a_gap_between_segments(gaps, left):
    load(disk := disk_with(WHOLE))
    disk.remove(path(2)) if left is None else disk.write_file(path(2), left)
    end = (path(0), 2 * SIZE) if left is None else (path(2), len(left))
    for options in {}, {"clean": True}, {"page_cache_lost": True, "recovery_point": 4}:
        assert damage(disk, gaps=gaps, **options) == end
    before = segments_on(disk)
    load(disk, gaps=gaps, page_cache_lost=True, recovery_point=2)
    assert segments_on(disk) == {base: data for base, data in before.items() if base < 4}


def test_an_oldest_segment_that_has_vanished_is_damage_until_the_operator_agrees():
    load(disk := disk_with(WHOLE))
    remove_segment_files(disk, Segment(FOLDER, 0, 0))
    for options in {}, {"clean": True}, {"page_cache_lost": True}:
        assert damage(disk, **options) == (path(0), 0)
    assert load(disk.copy(), log_start_offset=2).log_start_offset == 2  # Its records were deleted.
    disk.remove(f"{FOLDER}/{marker_name(0)}")
    assert load(disk).log_start_offset == 2
    assert disk.exists(f"{FOLDER}/{marker_name(2)}")


@pytest.mark.parametrize("first", [0, 2, 4])
def test_segments_before_the_start_marker_are_no_damage_and_stay(first):
    """Their removal was interrupted, or an operator has put them back."""
    load(disk := disk_with(WHOLE))
    mark_start(disk, FOLDER, 4)  # A power failure may bring the old marker back.
    for base in range(0, first, 2):
        disk.remove(path(base))
    assert load(disk, clean=True).log_start_offset == first
    markers = [name for name in disk.list_directory(FOLDER) if name.startswith("before")]
    assert markers == [marker_name(first)]


def test_a_torn_batch_is_cut_only_if_nothing_follows():
    torn = WHOLE | {2: WHOLE[2][:-1]}
    assert damage(disk_with(torn)) == (path(2), SIZE)
    disk = disk_with(torn | {4: b""})
    assert damage(disk, clean=True) == damage(disk, high_watermark=4) == (path(2), SIZE)
    load(disk)
    assert segments_on(disk) == {0: WHOLE[0], 2: batches(2)}


def test_a_torn_first_batch_does_not_owe_the_offsets_before_the_start():
    disk = disk_with({0: batches(0)[:-1]})
    assert load(disk, log_start_offset=2, recovery_point=2).contents.log_end_offset == 2


def test_a_swap_replaces_exactly_the_segments_that_it_covers():
    disk = disk_with(WHOLE | {6: batches(6)})
    disk.write_file(path(2, ".log.swap"), batches(3, 5)[:-1])
    assert damage(disk, gaps=True) == (path(2, ".log.swap"), SIZE)
    disk.write_file(path(2, ".log.swap"), batches(3, 5))
    leftovers = {path(0, ".index.swap"), path(0, ".log.cleaned"), path(9, ".index")}
    for file in *leftovers, f"{FOLDER}/.unknown.swap":
        disk.write_file(file, b"")
    load(disk, gaps=True)
    assert segments_on(disk) == {0: WHOLE[0], 2: batches(3, 5), 6: batches(6)}
    assert leftovers.isdisjoint(disk.files)
    assert disk.exists(f"{FOLDER}/.unknown.swap")


@pytest.mark.parametrize(
    ("suffix", "content"),
    [
        (".index", b"torn"),
        (".index", struct.pack(">ii", -1, 0)),
        (".index", struct.pack(">ii", 1, 2 * SIZE)),
        (".timeindex", b"torn"),
        (".timeindex", b""),
        (".index", struct.pack(">ii", 0, SIZE)),
        (".timeindex", struct.pack(">qi", 1000, 0)),
        (".timeindex", struct.pack(">qi", 1002, 1)),
    ],
)
def test_an_impossible_index_is_written_again(suffix, content):
    load(disk := disk_with(WHOLE))
    good = disk.read_file(path(0, suffix))
    disk.write_file(path(0, suffix), content)
    load(disk, clean=True)
    assert disk.read_file(path(0, suffix)) == good


def test_unreadable_epochs_are_rebuilt():
    load(disk := disk_with(WHOLE))
    disk.write_file(f"{FOLDER}/{LEADER_EPOCH_FILE}", b"nonsense")
    epochs = load(disk, clean=True).epochs
    assert (epochs.entries(), epochs.dirty) == ([(0, 0), (1, 2), (2, 4)], True)
