"""The aged cluster: its history, its gauges and its verdict, and the whole run at a small scale."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from dev.campaigns.aged import history as names
from dev.campaigns.aged.checks import check_fencing
from dev.campaigns.aged.gauges import CompactionGauge, Reads
from dev.campaigns.aged.history import History
from dev.campaigns.aged.report import failures
from dev.campaigns.aged.trial import ALL_KILLED, LEADER_KILLED, Result, Step
from dev.support.processes import PATIENT
from pegel.admin.events import BROKER_FENCED, BROKER_REGISTERED, ClusterEvent
from pegel.protocol.partitioning import partition_for
from pegel.protocol.record_batch.batch import check_batch, read_header
from pegel.protocol.record_batch.decode import decode_batch
from pegel_bench.systems.waiting import until

TINY = History(0.0002, now_ms=1_700_000_000_000)


def test_the_full_history_has_the_promised_size() -> None:
    full = History(1, TINY.now_ms)
    assert 0.9 < full.events * len(next(full.event_batches())) / names.SEGMENT_BYTES < 1
    assert (full.keys, full.aborts, full.producers) == (10_000_000, 100_000, 1_000_000)
    assert full.groups * names.WATCHED_PARTITIONS == 500_000


def test_the_history_consists_of_valid_batches_without_gaps() -> None:
    busy = partition_for(names.BUSY_GROUP, names.OFFSETS_PARTITIONS)
    for batches, end in (
        (TINY.event_batches(), TINY.ends[0]),
        (TINY.transaction_batches(), TINY.ends[names.ABORTS]),
        (TINY.producer_batches(), TINY.ends[names.PRODUCERS]),
        (TINY.table_batches(), TINY.keys + TINY.updates),
        (TINY.commit_batches(busy), TINY.commits + names.WATCHED_PARTITIONS),
    ):
        offsets = []
        for batch in batches:
            check_batch(batch, 0, read_header(batch))
            offsets += decode_batch(batch).offsets
        assert offsets == list(range(end))


def test_only_brokers_that_are_down_may_be_fenced() -> None:
    happened = [(BROKER_FENCED, 1), (BROKER_FENCED, 2), (BROKER_REGISTERED, 1), (BROKER_FENCED, 1)]
    events = [ClusterEvent(0, 0, 0, kind, broker, reason="hung") for kind, broker in happened]
    assert list(check_fencing(events, killed=[1])) == [
        f"fenced: broker {broker}, which was healthy: hung" for broker in (2, 1)
    ]


def test_counts_fail_a_run_but_times_do_not() -> None:
    result = Result(history_bytes=1_000, table_bytes=1_000, compaction_bytes=2_000)
    for name in (LEADER_KILLED, ALL_KILLED):
        result.steps[name] = Step(name, 0, answered=99, wait=99, pause=99, reads=Reads(200, 1))
    assert failures(result) == []
    result.steps[ALL_KILLED].reads, result.compaction_bytes = Reads(900, 1), 3_000
    assert failures(result) == [
        "all killed: share of the history read: 90.0%, not 20.0%",
        "compaction: written, as a multiple of the log: 3.00, not 2.00",
    ]


def test_a_segment_that_compaction_renames_is_counted_once(tmp_path: Path) -> None:
    folder = tmp_path / "table-0"
    folder.mkdir()
    (folder / "0.log").write_bytes(bytes(100))
    gauge = CompactionGauge(folder, end_offset=7)
    (folder / "0.log.cleaned").write_bytes(bytes(60))
    until(lambda: gauge.written_bytes == 60, "the new segment is seen")
    (folder / "0.log.cleaned").rename(folder / "0.log")
    (tmp_path / "new").write_text("0\n2\nother 0 9\ntable 0 7\n")
    (tmp_path / "new").rename(tmp_path / "cleaner-offset-checkpoint")
    until(lambda: gauge.is_done, "the pass is seen")
    assert (gauge.written_bytes, [records for records, _ in gauge.passes]) == (60, [7])


@pytest.mark.nightly
@pytest.mark.process
@pytest.mark.linux("reads /proc")
def test_a_small_aged_cluster_loses_nothing_and_reads_little() -> None:
    settings = PATIENT | {"log.cleaner.backoff.ms": "1000"}
    command = [sys.executable, "-m", "dev.campaigns.aged", "--scale", "0.03"]
    command += [f"--set={key}={value}" for key, value in settings.items()]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "nothing lost" in done.stdout
