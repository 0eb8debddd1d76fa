"""The published figures: from the bench's rows to the result file, and from there to the pages."""

import json
import random
import re
from dataclasses import replace
from statistics import mean
from unittest.mock import patch
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner

from dev.measure.figures import __main__ as command
from dev.measure.figures import publish, tables
from dev.measure.figures.applications import figures_in
from dev.measure.figures.catalogue import FIGURES, LARGE_MOVE, SECTIONS, SINGLE_MOVE, TABLES
from dev.measure.figures.kafka_tools import consumer_rate, producer_rate
from dev.measure.figures.machine import OtherLoad
from dev.measure.figures.measuring import PARTS, SteadyBench
from dev.measure.figures.result import IncompleteError, Result, Run, improves, values_of
from pegel.errors import PegelError
from pegel_bench.load.values import json_values
from pegel_bench.results.result import Row
from pegel_bench.run.bench import Watcher
from pegel_bench.run.fleet import Interrupt
from pegel_bench.systems.targets import Target

BY_KEY = {figure.key: figure for figure in FIGURES}


def result_with(**figures):
    """All other figures are equal."""
    values = {f.key: {system: [1.0] for system in f.systems} for f in FIGURES}
    for name, rounds in figures.items():
        key = name if name in values else name.replace("_", "-")
        values[key] = dict(zip(values[key], rounds, strict=True))
    machine = dict.fromkeys(("cpu", "cores", "system", "file_system"), "")
    return Result(
        (Run("2026-01-01", "0123abcd", machine, {}, 1, 3.0, 0.0, 0.0, 0.0, "", values, "all"),)
    )


def rows_of_one_round():
    cases = {(f.workload, tuple(f.case.items()), tuple(f.systems)) for f in FIGURES}
    names = {figure.name for figure in FIGURES}
    return [
        Row(
            target=system,
            client=system,
            workload=workload,
            case=dict(case),
            figures=dict.fromkeys(names, 50.0),
        )
        for workload, case, systems in sorted(cases)
        for system in systems
    ]


def test_the_published_tables_and_the_plot_are_those_of_the_result_file():
    for path, text in publish.files(Result.read()).items():
        assert path.read_text(encoding="utf-8") == text, f"{path.name}: run `make docs`"


def test_the_readme_has_no_figures_but_those_of_the_result_file():
    def rows(text):
        return [line for line in text.splitlines() if line.startswith("|")]

    readme = publish.PAGES[0].read_text(encoding="utf-8")
    section = readme.split("\n## Performance\n")[1].split("\n## ")[0]
    written = tables.fill("<!-- figures: summary -->\n<!-- end -->", Result.read())
    assert rows(section) == rows(written) != []


def test_the_pages_include_every_table():
    readme, page = (path.read_text(encoding="utf-8") for path in publish.PAGES)
    assert "<!-- figures: summary -->" in readme
    assert "<!-- figures: rebuild -->" in page
    names = (*TABLES, "run", "tally")
    assert [name for name in names if f"<!-- figures: {name} -->" not in page] == []
    ElementTree.parse(publish.PLOT)


def test_the_result_file_has_five_rounds_of_each_figure_from_a_quiet_machine():
    result = Result.read()
    assert result.figures.keys() == BY_KEY.keys()
    for run in result.runs:
        assert run.rounds >= 5
        lengths = {len(values) for rounds in run.figures.values() for values in rounds.values()}
        assert lengths == {run.rounds}
        assert not OtherLoad(run.other_programs, run.stolen, run.other_programs_peak).objection()


def test_each_row_of_the_readme_has_fifteen_rounds():
    figures = Result.read().figures
    headlines = [key for key, figure in BY_KEY.items() if figure.is_headline]
    assert min(len(values) for key in headlines for values in figures[key].values()) >= 15


def test_no_published_system_was_still_getting_faster():
    figures = Result.read().figures
    rising = [
        (key, system)
        for key, rounds in figures.items()
        for system, values in rounds.items()
        if improves(BY_KEY[key], values)
    ]
    assert rising == []


def test_each_figure_is_measured_by_one_part():
    assert sorted(f.key for part in PARTS.values() for f in part.figures) == sorted(BY_KEY)


def test_a_part_replaces_only_its_own_figures(tmp_path):
    (old,) = result_with().runs
    values = {f.key: {"pegel": [2.0], "kafka": [4.0]} for f in TABLES["footprint"]}
    new = replace(old, commit="4567cdef", figures=values)
    Result((old,)).with_run(new).with_run(new).write(tmp_path / "result")
    result = Result.read(tmp_path / "result")
    assert result.figures == old.figures | values
    assert [run.commit for run in result.runs] == ["0123abcd", "4567cdef"]


def test_the_method_states_each_fact_once_and_names_the_parts_that_differ():
    (old,) = result_with().runs
    values = {f.key: old.figures[f.key] for f in TABLES["footprint"]}
    old = replace(old, systems={"pegel": "Pegel 1.0+g0123abcd"}, conditions="It was warm.")
    new = replace(
        old,
        systems={"pegel": "Pegel 1.0+g4567cdef"},
        figures=values,
        part="footprint",
        python_optimized=True,
    )
    page = tables.fill("<!-- figures: run -->\n<!-- end -->", Result((old,)).with_run(new))
    assert [page.count(fact) for fact in ("Pegel 1.0", "cores", "It was warm.")] == [1, 1, 1]
    assert "an optimized build (footprint)" in page
    assert "without optimizations (all)" in page


def test_nothing_is_measured_for_publication_on_a_python_without_optimizations(monkeypatch):
    monkeypatch.setattr(command, "is_optimized", lambda: False)
    monkeypatch.setattr(command, "missing_tools", list)
    monkeypatch.delattr(command, "measure")
    done = CliRunner().invoke(command.figures, ["batches"])
    assert done.exit_code == 1
    assert "make figures PYTHON=" in done.output


def test_only_the_method_names_the_commits():
    (old,) = result_with().runs
    values = {f.key: old.figures[f.key] for f in TABLES["footprint"]}
    result = Result((old,)).with_run(replace(old, commit="4567cdef", figures=values))

    def commits(name):
        page = tables.fill(f"<!-- figures: {name} -->\n<!-- end -->", result)
        return [commit for commit in ("0123abcd", "4567cdef") if commit in page]

    assert commits("run") == ["0123abcd", "4567cdef"]
    assert commits("footprint") == []
    assert commits("summary") == []


def test_a_part_that_fails_does_not_keep_the_next_from_being_measured(monkeypatch):
    def measure(part, *_):
        raise PegelError(f"{part.figures[0].workload} lost a record")

    monkeypatch.setattr(command, "measure", measure)
    monkeypatch.setattr(command, "missing_tools", list)
    monkeypatch.setattr(command, "_commit", str)
    done = CliRunner().invoke(command.figures, ["--trial", "batches", "clients"])
    assert done.exit_code == 1
    assert "clients lost a record" in done.output
    assert "measure these parts again: batches clients" in done.output


@pytest.mark.parametrize(("busy_looks", "is_refused"), [(2, False), (100, True)])
def test_a_short_burst_before_a_part_is_waited_out(monkeypatch, busy_looks, is_refused):
    loads = iter([OtherLoad(0.5, 0.0)] * busy_looks + [OtherLoad(0.0, 0.0)])
    monkeypatch.setattr(command.LoadMeter, "read", lambda _: next(loads))
    monkeypatch.setattr(command, "_FIRST_LOOK", 0.0)
    assert bool(command._wait_for_quiet()) is is_refused


def summary_rows(result):
    page = tables.fill("<!-- figures: summary -->\n<!-- end -->", result)
    return [line for line in page.splitlines() if line.startswith("|")][2:]


def test_the_summary_stays_short_and_the_tally_links_each_loss_even_if_pegel_loses_everything():
    lost = {
        f.key: ([0.5 if f.more_is_better else 2.0], *[[1.0]] * (len(f.systems) - 1))
        for f in FIGURES
    }
    lost["read"] = ([0.1], [1.0])
    result = result_with(**lost)
    rows, tally = summary_rows(result), tables.tally(result)
    assert len(rows) == 8
    assert re.findall(r"acks=(\w+)", "".join(rows[1:4])) == ["0", "1", "all"]
    links = dict(re.findall(r"\[(.+)\]\(#[\w-]+\)(?: \((\d+) comparisons)?", tally))
    assert sum(int(count or 1) for count in links.values()) == len(FIGURES)


@pytest.mark.parametrize("worst", ["tools-write-cpu", "memory"])
def test_the_summary_ends_with_the_worst_loss_to_kafka_and_has_it_once(worst):
    result = result_with(
        read=([1.0], [2.0]), client_send=([1.0], [9.0], [9.0]), **{worst: ([3.0], [1.0])}
    )
    rows = summary_rows(result)
    assert [row for row in rows if row.endswith("** |")] == rows[-1:]
    assert BY_KEY[worst].title in rows[-1]
    assert "(without syncs)" in rows[-1]


def test_the_summary_has_pegels_defaults_but_verdicts_compare_like_for_like():
    rows = rows_of_one_round()
    rows += [replace(row, target="defaults") for row in rows if row.target == "pegel"]
    result = result_with()
    result.runs[0].figures.update(values_of(rows, 1, [BY_KEY["memory"]]))
    result.figures["memory"]["defaults"][0] = 500.0
    assert summary_rows(result)[-1] == "| memory per broker after load | 500 MB | **50 MB** |"
    page = tables.fill("<!-- figures: footprint -->\n<!-- end -->", result)
    assert "| | Pegel | Pegel with `write.caching` | Apache Kafka | like for like," in page
    assert "MB | 500 (500 to 500) | 50 (50 to 50) | 50 (50 to 50) | about equal |" in page
    assert "three brokers, in s | not measured | 1.0 (" in page
    assert "loses 0" in tables.tally(result)


def test_only_a_clear_advantage_counts_as_a_win():
    result = result_with(
        start=([1.0], [2.0]),
        memory=([1.0, 9.0], [20.0, 21.0]),
        read=([5.0, 20.0], [9.0, 11.0]),
        tools_read=([5.0, 20.0], [9.0, 11.0]),
        tools_write=([5.0, 50.0], [9.0, 11.0]),
        tools_write_cpu=([2.0], [1.0]),
    )
    text = tables.tally(result)
    assert f"wins 2, ties {len(FIGURES) - 3} and loses 1" in text
    assert re.findall(r"(\w+) \((\d+)\)", text) == [
        ("equal", str(len(FIGURES) - 6)),
        ("overlap", "2"),
        ("decide", "1"),
    ]


def test_the_tally_gives_only_reasons_for_a_tie_that_occur():
    assert tables.tally(result_with()).endswith(f"the medians are about equal ({len(FIGURES)}).")


def test_the_time_for_a_rebuild_follows_from_pegels_moves():
    result = result_with(**{SINGLE_MOVE.key: ([42.0], [1.0]), LARGE_MOVE.key: ([6.0], [1.0])})
    page = tables.fill("<!-- figures: rebuild -->\n<!-- end -->", result)
    assert "100 GB take 10 minutes in batches of 16 KB, and 70 minutes" in page


def test_each_table_stands_in_the_section_that_its_losses_link_to():
    page = publish.PAGES[1].read_text(encoding="utf-8")
    for name in TABLES:
        heading = re.findall(r"\n#+ (.+)", page.split(f"<!-- figures: {name} -->")[0])[-1]
        assert heading.lower().replace("'", "").replace(" ", "-") == SECTIONS[name]


@pytest.mark.parametrize(
    ("ours", "verdict"),
    [
        ([3.0, 3.0, 167.0], "faster in every round"),
        ([3.0, 3.0, 450.0], "undecided"),
        ([3.0, 900.0, 900.0], "**slower**"),
    ],
)
def test_rounds_that_differ_widely_give_no_ratio(ours, verdict):
    text = tables.table([BY_KEY["start"]], result_with(start=(ours, [400.0, 410.0, 420.0])))
    assert f"| {verdict};" in text
    assert "×" not in text


@pytest.mark.parametrize(
    ("ours", "theirs", "ratio"),
    [
        ([0.030, 0.031, 0.034, 0.040, 0.057], [7.9, 9.0, 9.8, 10.0, 12.0], "about 300"),
        ([0.034] * 5, [9.7, 9.7, 9.8, 9.8, 9.9], "290"),
        ([0.9, 1.0, 1.1], [7.0, 8.4, 9.5], "about 8"),
        ([0.9, 1.0, 1.1] * 5, [3.0, 3.1, 3.3] * 5, "3.1"),
        ([0.4, 1.0, 1.1], [1.2, 1.4, 3.0], "1.4"),
    ],
)
def test_a_ratio_has_no_more_digits_than_its_rounds_support(ours, theirs, ratio):
    for rounds, verdict in ((ours, theirs), "| {} × faster"), ((theirs, ours), "**{} × slower"):
        assert verdict.format(ratio) in tables.table([BY_KEY["start"]], result_with(start=rounds))


def test_our_client_is_compared_with_the_better_of_the_others():
    result = result_with(client_send=([2.0], [1.0], [4.0]))
    page = tables.fill("<!-- figures: clients -->\n<!-- end -->", result)
    assert "| Pegel's client | confluent-kafka | aiokafka |" in page
    assert "**2.0 × slower**" in page


def published_reads(kafka_rates, **fields):
    targets = [Target(name, "", "") for name in ("pegel", "kafka")]
    with patch("pegel_bench.run.bench.free_bytes", return_value=None):
        bench = SteadyBench(targets, Watcher(print, print), Interrupt(), {}, rounds=5)
    for number, target, _ in bench.turns(["read"]):
        figures = {"mb_per_s": kafka_rates[number - 1] if target.name == "kafka" else 100 + number}
        bench.add(Row(target=target.name, workload="consume", case={}, figures=figures, **fields))
    return values_of(bench.report.rows, 5, [BY_KEY["read"]])["read"]


def test_rounds_are_added_for_both_systems_until_the_last_five_are_level():
    assert published_reads([50, 52, 49, 51, 50])["pegel"] == [101, 102, 103, 104, 105]
    assert published_reads([10, 20, 50, 51, 52, 53, 50]) == {
        "pegel": [103, 104, 105, 106, 107],
        "kafka": [50, 51, 52, 53, 50],
    }


def test_a_failed_load_ends_its_part_at_once_with_the_reason():
    with pytest.raises(PegelError, match="3 records were never acknowledged"):
        published_reads([], ok=False, unacknowledged=3)


def test_rounds_that_keep_rising_are_not_published():
    with pytest.raises(IncompleteError, match=r"kafka, reading .* still getting faster"):
        published_reads(range(10, 101, 10))


@pytest.mark.parametrize(
    "output", ["", '{"failed": 1, "missing": 0}', '{"failed": 0, "missing": 1}']
)
def test_an_application_that_misses_records_gives_no_figure(output):
    with pytest.raises(PegelError, match="kafka: "):
        figures_in(output, "kafka")


def test_a_table_that_was_edited_by_hand_is_written_again():
    page = "before\n<!-- figures: footprint -->\n| edited | 1 |\n<!-- end -->\nafter\n"
    filled = tables.fill(page, result_with(start=([0.9, 1.04, 1.3], [9.96, 10.5, 12.34])))
    assert "edited" not in filled
    assert "in s | 1.0 (0.90 to 1.3) | 10 (10 to 12) | 10 × faster |" in filled
    assert filled.startswith("before\n")
    assert filled.endswith("<!-- end -->\nafter\n")


def test_the_tally_has_every_figure_in_which_pegel_loses():
    result = result_with(
        read=([100.0], [150.0]), tools_write_cpu=([6.0], [3.0]), tools_read=([9.0], [3.0])
    )
    assert re.findall(r"\[(.+)\]\(#(.+)\)", tables.tally(result)) == [
        (BY_KEY["read"].title, "batches"),
        (BY_KEY["tools-write-cpu"].title, "with-kafkas-own-load-tools"),
    ]
    assert "loses at" not in tables.tally(result_with())
    text = tables.table([BY_KEY["read"], BY_KEY["tools-write-cpu"]], result)
    assert "**1.5 × slower**" in text
    assert "**2.0 × more**" in text


def test_the_tally_names_variants_of_a_loss_once():
    moves = "history-move-s_per_gb", "history-far-move-s_per_gb"
    result = result_with(**dict.fromkeys(moves, ([9.0], [3.0])))
    assert re.search(r"loses at \[moving replicas\]\S+ \(2 comparisons\)\.$", tables.tally(result))


def test_a_close_result_is_not_told_in_pegels_favour():
    result = result_with(read=([92.0, 93.0], [99.0, 101.0]), tools_read=([5.0, 20.0], [9.0, 11.0]))
    assert BY_KEY["read"].title in tables.tally(result)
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
    with pytest.raises(IncompleteError, match="pegel, leader's process killed"):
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
