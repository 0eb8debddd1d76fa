"""The published figures: from the bench's rows to the result file, and from there to the pages."""

import json
import random
from dataclasses import replace
from statistics import mean
from xml.etree import ElementTree

import pytest

from dev.measure.figures import publish, tables
from dev.measure.figures.catalogue import FIGURES, TABLES
from dev.measure.figures.kafka_tools import consumer_rate, producer_rate
from dev.measure.figures.machine import OtherLoad
from dev.measure.figures.result import SYSTEMS, IncompleteError, Result, values_of
from pegel_bench.load.values import json_values
from pegel_bench.result import Row

BY_KEY = {figure.key: figure for figure in FIGURES}


def result_with(**figures):
    """All other figures are equal."""
    equal = {key: {"pegel": [1.0], "kafka": [1.0]} for key in BY_KEY}
    given = {
        key.replace("_", "-"): dict(zip(SYSTEMS, pair, strict=True))
        for key, pair in figures.items()
    }
    machine = dict.fromkeys(("cpu", "cores", "system", "file_system"), "")
    systems = dict.fromkeys(SYSTEMS, "")
    return Result("2026-01-01", "0123abcd", machine, systems, 1, 3.0, 0.0, 0.0, 0.0, equal | given)


def rows_of_one_round():
    cases = {(f.workload, tuple(f.case.items())) for f in FIGURES}
    names = {name for figure in FIGURES for name in figure.names}
    return [
        Row(target=system, workload=workload, case=dict(case), figures=dict.fromkeys(names, 50.0))
        for workload, case in sorted(cases)
        for system in SYSTEMS
    ]


def test_the_published_tables_and_the_plot_are_those_of_the_result_file():
    for path, text in publish.files(Result.read()).items():
        assert path.read_text(encoding="utf-8") == text, f"{path.name}: run `make docs`"


def test_the_pages_include_every_table():
    readme, page = (path.read_text(encoding="utf-8") for path in publish.PAGES)
    assert "<!-- figures: summary -->" in readme
    assert [name for name in (*TABLES, "run") if f"<!-- figures: {name} -->" not in page] == []
    ElementTree.parse(publish.PLOT)


def test_the_result_file_has_five_rounds_of_everything_from_a_quiet_machine():
    result = Result.read()
    assert result.figures.keys() == BY_KEY.keys()
    assert result.rounds >= 5
    lengths = {len(values) for rounds in result.figures.values() for values in rounds.values()}
    assert lengths == {result.rounds}
    assert not OtherLoad(
        result.other_programs, result.stolen, result.other_programs_peak
    ).objection()


def test_a_table_that_was_edited_by_hand_is_written_again():
    page = "before\n<!-- figures: footprint -->\n| edited | 1 |\n<!-- end -->\nafter\n"
    filled = tables.fill(page, result_with(start=([0.9, 1.04, 1.3], [9.96, 10.5, 1234.0])))
    assert "edited" not in filled
    assert "in s | 1.0 (0.90 to 1.3) | 10 (10 to 1,234) | 10 × faster |" in filled
    assert filled.startswith("before\n")
    assert filled.endswith("<!-- end -->\nafter\n")


def test_the_summary_has_every_figure_in_which_pegel_loses():
    result = result_with(
        read=([100.0], [150.0]), tools_write_cpu=([6.0], [3.0]), tools_read=([9.0], [3.0])
    )
    shown = tables.summary(result)
    assert [figure.key for figure in shown if not figure.is_headline] == ["read", "tools-write-cpu"]
    text = tables.table(shown, result)
    assert "**1.5 × slower**" in text
    assert "**2.0 × more**" in text


def test_a_close_result_is_not_told_in_pegels_favour():
    result = result_with(read=([92.0, 93.0], [99.0, 101.0]), tools_read=([5.0, 20.0], [9.0, 11.0]))
    assert BY_KEY["read"] in tables.summary(result)
    assert "**1.1 × slower**" in tables.table([BY_KEY["read"]], result)
    assert "faster, but the ranges overlap" in tables.table([BY_KEY["tools-read"]], result)


def test_values_are_converted_to_the_unit_of_their_figure():
    values = values_of(rows_of_one_round(), rounds=1)
    assert values["leader-killed"] == {"pegel": [0.05], "kafka": [0.05]}
    assert values["read"]["kafka"] == [50.0]


@pytest.mark.parametrize(
    "spoiled", [{"ok": False}, {"lower_bounds": ["gap_ms"]}, {"figures": {}}], ids=str
)
def test_a_round_without_an_exact_figure_is_not_published(spoiled):
    rows = [replace(r, **spoiled) if r.workload == "failover" else r for r in rows_of_one_round()]
    with pytest.raises(IncompleteError, match="pegel, leader killed"):
        values_of(rows, rounds=1)


def test_a_busy_machine_is_refused():
    assert OtherLoad(programs=0.01, stolen=0.02).objection() == ""
    assert "other programs took 50%" in OtherLoad(programs=0.5, stolen=0.0).objection()
    assert "50% of the processor time for a while" in OtherLoad(0.01, 0.0, peak=0.5).objection()
    assert "other virtual machines took 30%" in OtherLoad(programs=0.0, stolen=0.3).objection()


def test_only_the_summary_of_a_complete_run_of_kafkas_tools_counts():
    progress = "900 records sent, 180.0 records/sec (0.02 MB/sec), 5.0 ms avg latency, 9.0 ms max"
    summary = (
        "1000 records sent, 190.5 records/sec (0.02 MB/sec), 4 ms 50th, 8 ms 99th, 9 ms 99.9th."
    )
    assert producer_rate(f"{progress}\n{summary}\n", 1000) == 190.5
    assert producer_rate(f"{progress}\n", 900) is None
    assert producer_rate(summary, 2000) is None
    read = (
        "start.time, end.time, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, "
        "rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec\n"
        "2026-01-01 00:00:00:000, 2026-01-01 00:00:02:000, 0.1, 0.05, 1000, 500.0, 1000, 1000, "
        "0.1, 1000.0\n"
    )
    assert consumer_rate(read, 1000) == 1000.0
    assert consumer_rate(read, 1001) is None
    assert consumer_rate("", 1000) is None


def test_realistic_values_are_json_of_varying_length_and_the_wanted_mean():
    values = json_values(random.Random(1), 2_000, 120)
    assert all(json.loads(value)["user"].startswith("user-") for value in values)
    lengths = [len(value) for value in values]
    assert (min(lengths), max(lengths)) == (90, 150)
    assert mean(lengths) == pytest.approx(120, abs=1.5)
