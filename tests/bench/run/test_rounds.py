"""Each system is warm for the measured load, and no system or mode profits from its place."""

from unittest.mock import Mock

import pytest

from pegel_bench.report.table import ratio_rows
from pegel_bench.results.result import Row
from pegel_bench.run import warming
from pegel_bench.run.bench import Bench, Watcher
from pegel_bench.run.fleet import Interrupt
from pegel_bench.run.rounds import WARM_UP, is_improving
from pegel_bench.run.warming import Step, is_warm
from pegel_bench.systems.kafka import KafkaCluster
from pegel_bench.systems.targets import Target

MODES = ["0", "1", "all"]
COLD, WARM = Step(100, 60, 80), Step(100, 5, 140)


def bench_with_kafka(monkeypatch, steps=(), **options):
    steps = iter(steps)
    monkeypatch.setattr("pegel_bench.run.bench.free_bytes", lambda _: None)
    monkeypatch.setattr(warming.JvmWarmUp, "end_step", lambda self: self.steps.append(next(steps)))
    kafka = Target("kafka", "", "", Mock(KafkaCluster, nodes={}, ready_seconds=1.0))
    return Bench(
        [Target("pegel", "", ""), kafka], Watcher(print, print), Interrupt(), {}, **options
    )


def measure(bench, rate=lambda number, name: 50.0, *, ok=True):
    turns = []
    for number, target, mode in bench.turns(MODES):
        turns.append((number, target.name, mode))
        row = Row(target=target.name, workload="throughput", case={"acks": mode}, round=number)
        row.figures, row.ok = {"mb_per_s": rate(number, target.name)}, ok
        bench.add(row)
    return turns


def test_rounds_alternate_the_modes_as_well_as_the_systems(monkeypatch):
    turns = measure(bench_with_kafka(monkeypatch, rounds=3))
    assert len(set(turns)) == len(turns) == 18
    assert turns[::6] == [(1, "pegel", "0"), (2, "kafka", "1"), (3, "pegel", "all")]


def test_kafka_repeats_every_mode_until_it_has_stopped_compiling(monkeypatch):
    bench = bench_with_kafka(monkeypatch, [COLD, COLD, WARM], first_warm_up=1)
    assert measure(bench)[:-6] == [(WARM_UP, "kafka", mode) for mode in MODES] * 3
    assert [row.round for row in bench.report.rows] == [1] * 6
    assert bench.targets[1].is_steady


def test_a_warm_up_does_not_go_on_for_ever(monkeypatch):
    bench = bench_with_kafka(monkeypatch, [COLD] * 7, first_warm_up=1)
    measure(bench)
    assert not bench.targets[1].is_steady


def test_a_failure_during_the_warm_up_ends_it_and_is_reported(monkeypatch):
    bench = bench_with_kafka(monkeypatch, [COLD], first_warm_up=1)
    measure(bench, ok=False)
    assert bench.report.rows[0].round == WARM_UP


def test_a_failed_warm_up_does_not_turn_the_ratios_upside_down(monkeypatch):
    ratios = []
    for ok in (True, False):
        bench = bench_with_kafka(monkeypatch, [WARM], first_warm_up=1)
        measure(bench, lambda number, name: 100.0 if name == "pegel" else 50.0, ok=ok)
        ratios.append(ratio_rows(bench.report))
    assert ratios[0] == ratios[1] != []


def test_the_report_has_the_min_insync_replicas_that_the_topics_get(monkeypatch):
    bench = bench_with_kafka(monkeypatch, topic_config={"min.insync.replicas": "1"})
    assert bench.report.setup["min.insync.replicas"] == 1


def test_a_short_lull_of_the_compilers_is_not_warmth_but_a_light_load_can_be():
    assert not is_warm([Step(5, 0, 8)])
    assert not is_warm([COLD, Step(5, 0, 8)])
    assert is_warm([COLD, Step(100, 4, 10)])


def test_the_report_names_the_system_whose_rounds_still_rise(monkeypatch):
    bench = bench_with_kafka(monkeypatch, rounds=3)
    measure(bench, lambda number, name: 20.0 * number if name == "kafka" else 50.0 + number)
    (note,) = [note for note in bench.report.notes if "still getting faster" in note]
    assert note.startswith("kafka, acks=0; kafka, acks=1; kafka, acks=all: ")


@pytest.mark.parametrize(
    ("rates", "rise"),
    [
        ([25.8, 25.4, 27.1, 31.3, 34.3], True),
        ([26.4, 29.7, 27.8, 30.7, 34.5], True),
        ([56, 58, 61, 90, 66, 70, 72, 75, 80, 82, 85, 86, 84, 88, 87, 89], True),
        ([105, 96, 107, 103, 114], False),
        ([20, 50, 51, 49, 50], False),
        ([50, 51, 50, 49, 90], False),
        ([40, 60, 50], False),
        ([60, 50, 40], False),
        ([10, 90], False),
    ],
)
def test_a_trend_is_told_from_noise_and_from_one_odd_round(rates, rise):
    assert is_improving(rates, less_is_better=False) is rise
    assert is_improving([1 / rate for rate in rates], less_is_better=True) is rise
