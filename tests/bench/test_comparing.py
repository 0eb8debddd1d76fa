"""Lists, payloads, limits and the delay, as options of the commands."""

import json
import random
from unittest.mock import MagicMock

import pytest
from click.testing import CliRunner

from dev.support.fake_broker import FakeCluster
from pegel_bench.cli import bench as command
from pegel_bench.load import budget
from pegel_bench.load.spec import ProduceLoad
from pegel_bench.load.values import Values
from pegel_bench.report.goals import misses
from pegel_bench.results.limits import Limits
from pegel_bench.results.notes import merged
from pegel_bench.results.result import Row
from pegel_bench.results.verdict import judge
from pegel_bench.systems import targets
from pegel_bench.workloads.latency import latency
from tests.bench.reports import report
from tests.bench.running import bench, finished, rows_of

SHORT = ("--seconds", "0.2", "--warm-up", "0", "--partitions", "1")


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        ("--find-rate", "needs a limit, such as --max-p99-ms 50"),
        ("--find-rate --max-p99-ms 50ms --rate 1,2", "chooses the rates itself"),
        ("--max-p99-ms 1s", "'1s' is not a valid number of ms"),
        ("--rate 10,000", "write 10000, not 10,000"),
        ("--rate 5,nan", "is not a number"),
        ("--rate 050,nan", "is not a number"),
        ("--record-bytes 100, 1000", "'100,' is not a plain number such as 1000, or a list"),
        ("--rate fast", "'fast' is not a plain number such as 1000"),
        ("--record-bytes 1.5", "'1.5' is not a whole number"),
        ("--min-records-per-s 10x", "'10x' is not a rate"),
        ("--delay-ms 10 --replication 1", "needs --replication 2 or more"),
        ("latency --mode one --rate 100,200", "a list of rates needs --mode open"),
        ("--delay-ms 10 -b 127.0.0.1:1", "is for brokers that are started here"),
        ("--delay-ms 10 --brokers 1", "needs at least two"),
        ("--brokers 1,3 --replication 3", "must not exceed the number of brokers, 1"),
        ("--min-insync 4", "must not exceed the replication factor, 3"),
        ("--topic-config segment.byte=1", "Topics have no setting segment.byte"),
        ("--compare a=nowhere:x", "--compare"),
        ("--compare pegel=127.0.0.1:1", "a name of its own"),
        ("--compare no-sync --no-sync", "compares the default syncs with none"),
        ("--brokers 1,3 --compare a=127.0.0.1:1", "cannot be compared with an existing cluster"),
        ("consume --brokers 1,3", "takes one number for --brokers"),
        ("end-to-end --backlog 2", "give a unit"),
        ("end-to-end --backlog 1GB --rate -1", "at a fixed --rate"),
        ("end-to-end --backlog 1GB --client raw", "--backlog needs --client pegel"),
        ("end-to-end --backlog 1GB --budget 500", "writes 1,000 MB: raise --budget"),
        ("latency --records 1000000 --budget 1", "writes 100 MB: raise --budget"),
        ("latency --acks 0 --mode one", "--acks 0 needs --mode open"),
        ("throughput --payload json --record-bytes 10", "of at least 100"),
        (f"throughput --payload json --payload-file {__file__}", "either --payload or"),
        (f"throughput --record-bytes 5 --payload-file {__file__}", "either --payload-file or"),
    ],
    ids=lambda text: text.replace(__file__, "FILE"),
)
def test_mistakes_are_explained_before_anything_starts(arguments, said, monkeypatch):
    monkeypatch.setattr(targets, "targets", lambda *_: pytest.fail("brokers were started"))
    result = CliRunner().invoke(command, arguments.split())
    assert result.exit_code == 2
    assert said in " ".join(result.output.split())


def test_a_payload_file_of_blank_lines_is_called_empty(tmp_path):
    (tmp_path / "lines").write_bytes(b"\r\n \r\n")
    result = CliRunner().invoke(command, ["throughput", "--payload-file", str(tmp_path / "lines")])
    assert result.exit_code == 2
    assert "lines is empty" in result.output


def test_lines_of_any_length_fit_the_batch_and_the_budget(tmp_path):
    lines = [b"a" * 10] * 9 + [b"b" * 910]
    (tmp_path / "lines").write_bytes(b"\n".join(lines))
    spec = ProduceLoad(
        bootstrap="",
        topic="",
        payload_file=str(tmp_path / "lines"),
        batch_records=5,
        longest_value_bytes=910,
    )
    values, rng = Values(spec), random.Random(0)
    batches = [values.batch(rng, 5) for _ in range(200)]
    assert {value for batch in batches for value in batch} == set(lines)
    assert all(len(batch) == 1 or 0 < sum(map(len, batch)) <= 500 for batch in batches)
    assert budget.fitted(spec, 100_000).allowed_records / 5 * 910 <= 100_000


def _row(workload, acks, **figures):
    return Row(target="pegel", workload=workload, case={"acks": acks}, figures=figures)


def test_each_limit_applies_to_the_rows_that_measure_it():
    found = report(
        _row("throughput", "1", mb_per_s=30.0, p99_ms=900.0),
        _row("throughput", "all", mb_per_s=19.0, p99_ms=900.0),
        _row("latency", "0", mb_per_s=0.1, consumed_p99_ms=51.0),
        _row("latency", "1", mb_per_s=0.1, p99_ms=50.0, consumed_p99_ms=51.0),
        _row("latency", "all"),
    )
    found.goals = Limits(max_p99_ms=50, min_mb_per_s=20).goals(found)
    assert misses(judge(found)) == [
        "throughput, acks=all: the throughput is 19.0 MB/s, but must be at least 20 MB/s",
        "latency, acks=0: consumed p99 is 51.0 ms, but must be at most 50 ms",
        "latency, acks=all: p99 was not measured, but must be at most 50 ms",
    ]


def test_a_note_that_holds_for_several_rows_appears_once():
    late = "up to {} ms late (99th percentile)"
    notes = [("a", late.format("1,200")), ("b", late.format("9.5")), ("c", late.format("30"))]
    notes += [
        ("a", "with acks=0, expected"),
        ("b", "with acks=1, expected"),
        ("a", "x"),
        ("c", "x"),
    ]
    assert merged(notes, 3) == [
        "all rows: up to 9.5 to 1,200 ms late (99th percentile)",
        "a: with acks=0, expected",
        "b: with acks=1, expected",
        "a; c: x",
    ]


def test_a_single_note_stays_as_it_is():
    rng = random.Random(2)
    for _ in range(500):
        note = "".join(rng.choices("019,. ()a=", k=rng.randrange(12)))
        assert merged([("a", note)], 2) == [f"a: {note}"]


@pytest.mark.ci
@pytest.mark.process
async def test_sizes_and_rates_of_all_modes_share_one_table_and_a_missed_limit_exits_with_3():
    async with FakeCluster() as cluster:
        lists = ("--acks", "0,all", "--rate", "50,100", "--record-bytes", "10,20")
        arguments = ("-b", cluster.bootstrap, *SHORT, "--json", "--min-records-per-s", "1e9")
        code, out, err = await finished(await bench("latency", *lists, *arguments))
    assert code == 3, err
    assert err.count("but must be at least 1,000,000,000 records/s") == 8
    document = json.loads(out)
    assert document["ok"]
    assert [list(row["case"].values()) for row in document["rows"]] == [
        [size, f"open loop {rate}/s", acks]
        for size in (10, 20)
        for rate in (50, 100)
        for acks in ("0", "all")
    ]
    for row in document["rows"]:
        figures = row["figures"]
        assert row["verified"]
        assert "consumed_p99_ms" in figures
        size = 1e6 * figures["mb_per_s"] / figures["records_per_s"]
        assert size == pytest.approx(row["case"]["record bytes"])


@pytest.mark.ci
@pytest.mark.process
async def test_throughput_writes_the_users_lines_and_a_limit_that_holds_exits_with_0(tmp_path):
    (tmp_path / "lines").write_text("seven b\n")
    async with FakeCluster() as cluster:
        load = ("--payload-file", str(tmp_path / "lines"), "--client", "raw,pegel", "--acks", "1")
        arguments = ("-b", cluster.bootstrap, *SHORT, "--batch-bytes", "500", "--json")
        limit = ("--min-mb-per-s", "1e-9")
        code, out, err = await finished(await bench("throughput", *load, *arguments, *limit))
    assert code == 0, err
    document = json.loads(out)
    assert [goal["holds"] for goal in document["goals"]] == [True, True]
    assert document["setup"]["record_bytes"] == 7
    for row in document["rows"]:
        assert 1e6 * row["figures"]["mb_per_s"] / row["figures"]["records_per_s"] == pytest.approx(
            7
        )


@pytest.mark.ci
@pytest.mark.process
def test_with_a_delay_no_record_is_acknowledged_by_all_before_a_round_trip():
    (row,) = rows_of("latency", "--delay-ms", "25", "--acks", "all", "--mode", "open", *SHORT)
    assert row["verified"]
    assert row["curve"][0][1] >= 50  # later at will, never sooner


def test_the_rows_of_latency_are_ordered_by_client_then_mode_then_rate():
    run = MagicMock(targets=[])
    run.turns = lambda cases: [(1, None, case) for case in cases]
    spec = ProduceLoad(bootstrap="", topic="", rate=5)
    latency(run, spec, ["open", "one"], ["1"], ["raw", "pegel"], more_rates=[7])
    loads = [call.args[1] for call in run.run.call_args_list]
    assert [(load.driver, load.rate) for load in loads] == [
        (client, rate) for client in ("raw", "pegel") for rate in (5, 7, 0)
    ]


@pytest.mark.process
def test_one_table_has_each_number_of_brokers_with_and_without_syncs():
    lists = "--brokers 2,1 --compare no-sync --rounds 1 --first-warm-up 0 --acks all --mode one"
    rows = rows_of("latency", *SHORT, *lists.split())
    assert [(row["case"]["brokers"], row["replication"], row["target"]) for row in rows] == [
        (count, count, target) for count in (1, 2) for target in ("pegel", "pegel-no-sync")
    ]


@pytest.mark.process
async def test_a_run_that_is_slower_than_the_saved_one_exits_with_code_3(tmp_path):
    load = ("latency", *SHORT, "--acks", "1", "--mode", "one", "--rounds", "2", "--json")
    async with FakeCluster() as cluster:
        _, out, _ = await finished(await bench(*load, "-b", cluster.bootstrap))
        saved = json.loads(out)
        for row in saved["rows"]:
            row["figures"] |= {"p50_ms": 1e-6, "p99_ms": 1e9}
        (tmp_path / "old.json").write_text(json.dumps(saved))
        options = ("--compare", f"{tmp_path}/old.json", "--max-regression", "10%")
        code, out, err = await finished(await bench(*load, "-b", cluster.bootstrap, *options))
    verdicts = {one["figure"]: one["verdict"] for one in json.loads(out)["saved"]["changes"]}
    assert verdicts["p99_ms"] == "better"
    # On a busy machine, the two new rounds may differ by more than their median.
    assert code == {"regression": 3, "in spread": 0}[verdicts["p50_ms"]]
    assert ("may be at most 10% worse" in err) == (code == 3)
    assert "compared with the saved run" in err


@pytest.mark.process
@pytest.mark.parametrize("readers", ["--acks 0", "--acks all --groups 1"])
def test_a_new_group_catches_up_while_the_load_goes_on(readers):
    load = f"--brokers 1 --backlog 2MB --rate 100 --seconds 0.2 --warm-up 0 {readers}"
    (row,) = rows_of("end-to-end", *load.split())
    figures = row["figures"]
    assert (row["workload"], row["verified"]) == ("backlog", True)
    assert figures["catch_up_s"] * figures["catch_up_mb_per_s"] >= 2
    assert figures["sent"] > 20
    assert "before_consumed_p99_ms" in figures
    assert ("before_p99_ms" in figures) == ("all" in readers)
