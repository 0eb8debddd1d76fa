"""All crash points of all files, and injected errors in recovery that they must detect."""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Iterator, Sequence

import pytest

from dev.campaigns.crash_points import __main__ as command
from dev.campaigns.crash_points import many_logs, node_files, partition_log, saves, small_files, wal
from dev.campaigns.crash_points.__main__ import CAMPAIGNS
from dev.campaigns.crash_points.tally import POINTS, CrashPointError, Tally
from dev.safeguards.patcher import without
from dev.safeguards.table import SAFEGUARDS
from dev.support.tiers import marked
from pegel.runtime.disks.disk import RealDisk
from pegel_controller.raft import wal as raft_wal
from pegel_controller.raft import wal_format

# Testing every byte takes minutes for each: ``make tool NAME=crash-points`` does that.
ENDS: dict[str, partition_log.End] = {
    "log directory, killed": "kill",
    "log directory, stopped": "clean stop",
    "log directory, power": "loss of power",
}
# A quick test below takes a sample of its points.
SLOW = "log directory, saves"


@pytest.mark.parametrize(
    "name",
    [
        *marked(
            [name for name in CAMPAIGNS if name not in {*ENDS, SLOW}],
            pytest.mark.ci,
            except_for=["raft log, crashes"],
        ),
        pytest.param(SLOW, marks=pytest.mark.nightly),
    ],
)
@pytest.mark.ci
def test_recovery_is_correct_at_every_crash_point(name: str) -> None:
    _check(CAMPAIGNS[name]())


@pytest.mark.parametrize(
    ("name", "stride"),
    [("log directory, killed", 23), *(pytest.param(n, 3, marks=pytest.mark.nightly) for n in ENDS)],
)
@pytest.mark.ci
def test_recovery_is_correct_wherever_a_log_is_corrupted(name: str, stride: int) -> None:
    _check(partition_log.damage_every_file(ENDS[name], stride))


def _check(tallies: Sequence[Tally]) -> None:
    for tally in tallies:
        assert tally.points, tally
        print(tally)


def test_a_log_without_checksums_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(wal_format, "crc32c", lambda *_arguments: 0)
    with pytest.raises(CrashPointError, match=r"in silence|names the offset"):
        wal.flipped_at_every_bit()


def test_a_log_that_does_not_sync_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    def append(self: raft_wal.WriteAheadLog, *arguments: object, **more: object) -> None:
        honest(self, *arguments, **(more | {"sync": False}))  # type: ignore[arg-type]

    honest = raft_wal.WriteAheadLog.append
    monkeypatch.setattr(raft_wal.WriteAheadLog, "append", append)
    with pytest.raises(CrashPointError, match="after power"):
        wal.crash_at_every_call()


def test_keeping_a_torn_end_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    def scan(data: bytes, name: str, *, last_segment: bool) -> tuple[list[bytes], int]:
        return honest(data, name, last_segment=last_segment)[0], len(data)

    honest = wal_format.scan
    monkeypatch.setattr(raft_wal, "scan", scan)
    with pytest.raises(Exception, match=r"a second|damaged"):
        wal.torn_at_every_byte()


@pytest.mark.nightly
@pytest.mark.parametrize(
    "name",
    [
        "a torn batch at the end of a log is detected by its checksum",
        "a last batch that is complete but invalid counts as damage",
    ],
)
def test_removing_a_safeguard_of_partition_recovery_is_detected(name: str) -> None:
    with without(SAFEGUARDS[name]), pytest.raises(CrashPointError, match="a turned bit gives"):
        partition_log.damage_every_file("kill")


@pytest.mark.nightly
@pytest.mark.parametrize("end", ["kill", "loss of power", "clean stop"])
def test_truncating_synced_records_is_detected(end: partition_log.End) -> None:
    """The check that the log ends too early still fails afterwards, but that is too late."""
    name = "damage in the middle of a log is not truncated like a torn end"
    with without(SAFEGUARDS[name]), pytest.raises(CrashPointError, match="and was changed"):
        partition_log.damage_every_file(end)


@pytest.mark.nightly
def test_losing_whole_batches_at_the_end_is_detected() -> None:
    """The rest is intact: only the checkpoint knows that there was more."""
    name = "a log that ends below its recovery point counts as damaged"
    for end in ("clean stop", "loss of power"):
        with without(SAFEGUARDS[name]), pytest.raises(CrashPointError, match="synced are gone"):
            partition_log.damage_every_file(end)  # type: ignore[arg-type]


@pytest.mark.nightly
@pytest.mark.parametrize("end", ["kill", "loss of power", "clean stop"])
def test_a_log_that_starts_at_its_high_watermark_is_detected(end: partition_log.End) -> None:
    """The rest is intact, and ends where it should."""
    hidden = SAFEGUARDS["a reopened log keeps its start offset"]
    with without(hidden), pytest.raises(CrashPointError, match="the log begins at 20"):
        partition_log.damage_every_file(end)


@pytest.mark.ci
def test_a_partition_that_does_not_sync_is_detected() -> None:
    name = "a round of the journal ends with a sync"
    with without(SAFEGUARDS[name]), pytest.raises(CrashPointError, match=r"ends at|is forgotten"):
        partition_log.crash_at_every_call()


@pytest.mark.ci
@pytest.mark.parametrize("seed", [0, 1])
def test_what_a_save_leaves_after_a_crash_is_true(seed: int) -> None:
    assert saves.crash_around_saves(seed, stride=17).points > 50


def test_logs_that_share_their_syncs_survive_a_power_failure() -> None:
    assert many_logs.crash_between_syncs(stride=23).points > 10


def test_an_acknowledgement_before_its_sync_is_detected() -> None:
    name = "a written record waits for its sync"
    with without(SAFEGUARDS[name]), pytest.raises(CrashPointError, match="ends at"):
        many_logs.crash_between_syncs()


def test_ignoring_the_boot_id_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(node_files, "read_last_run", lambda *_: node_files._RUN)
    with pytest.raises(CrashPointError, match="boot-id at 0"):
        node_files.boot_id_damaged()


@pytest.mark.parametrize("syncs", ["nothing", pytest.param("the file", marks=pytest.mark.ci)])
def test_a_small_file_that_is_not_synced_is_detected(
    monkeypatch: pytest.MonkeyPatch, syncs: str
) -> None:
    def write_file(_disk: RealDisk, path: str, data: bytes, *, mode: int = 0o644) -> None:
        fd = os.open(aside := f"{path}.tmp", os.O_WRONLY | os.O_CREAT, mode)
        os.write(fd, data)
        if syncs == "the file":  # but not its directory, so the old name may return
            os.fsync(fd)
        os.close(fd)
        os.rename(aside, path)

    monkeypatch.setattr(RealDisk, "write_file", write_file)
    with pytest.raises(CrashPointError, match=r"cluster.json at step \d+: may hold"):
        small_files.small_files()


def test_a_violation_can_be_repeated_with_one_command(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(node_files, "read_last_run", lambda *_: node_files._RUN)
    monkeypatch.setattr(sys, "argv", ["crash_points", "--only", "files of a node"])
    assert command.main() == 1
    told = capsys.readouterr().out
    assert "VIOLATION: boot-id at 0: " in told
    (line,) = [line for line in told.splitlines() if "repeat: " in line]
    arguments = shlex.split(line.partition("repeat: python -m ")[2])
    monkeypatch.setattr(sys, "argv", arguments)
    assert command.main() == 1
    again = capsys.readouterr().out.splitlines()
    assert again[:2] == told.splitlines()[:2]
    assert again[2].startswith("1 crash points, 1 violations")


@pytest.fixture(autouse=True)
def _all_points() -> Iterator[None]:
    yield
    POINTS.only = None
