"""The search for the highest rate, against a simulated cluster whose capacity is known."""

import contextlib
import io
import math
import random
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any

import pytest
from rich.console import Console

from pegel_bench.load import budget
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.spec import LoadResult, ProduceLoad
from pegel_bench.report import glance
from pegel_bench.report.cards import cards
from pegel_bench.results.limits import Limits
from pegel_bench.results.rate_search import (
    PRECISION,
    STEPS_MAX,
    Outcome,
    Step,
    highest_held,
    next_rate,
)
from pegel_bench.results.result import HIGHEST_RATE
from pegel_bench.results.verdict import judge
from pegel_bench.run import bench as bench_module
from pegel_bench.run.bench import Bench, Watcher
from pegel_bench.run.fleet import Interrupt
from pegel_bench.systems.targets import Target
from pegel_bench.workloads.highest_rate import highest_rate


def _searched(outcome_at, first=200.0):
    steps = []
    while rate := next_rate(steps, first):
        steps.append(Step(rate, outcome_at(rate, len(steps))))
    return steps


@pytest.mark.parametrize("missed", [Outcome.SLOW, Outcome.BEHIND])
def test_any_capacity_is_found_within_the_precision(missed):
    rng = random.Random(1)
    for capacity in (10 ** rng.uniform(1.2, 4.7) for _ in range(300)):
        steps = _searched(lambda rate, _, most=capacity: Outcome.HELD if rate <= most else missed)
        assert capacity / PRECISION <= highest_held(steps) <= capacity


def test_one_stall_does_not_end_the_growth():
    def outcome_at(rate, number):
        return Outcome.SLOW if number == 1 else Outcome.HELD if rate <= 5000 else Outcome.BEHIND

    assert highest_held(_searched(outcome_at)) > 5000 / PRECISION


def test_the_search_ends_if_every_rate_holds_or_none():
    assert len(_searched(lambda *_: Outcome.HELD)) == STEPS_MAX
    assert {step.rate for step in _searched(lambda *_: Outcome.SLOW)} == {200, 50, 12.5}


@dataclass
class Queues:
    """A generator, a leader and its followers, which each handle so many records a second."""

    leader: float = 1500.0
    followers: float = 600.0
    generator: float = math.inf
    round_trip: float = 0.002
    shortened_above: float = math.inf
    loses_above: float = math.inf

    def run(self, spec, *_, **__):
        acknowledged, consumed, late = Latencies(), Latencies(), Latencies()
        sent = appended = copied = 0.0
        for number in range(int((spec.warm_up + spec.seconds) * spec.rate)):
            due = number / spec.rate
            sent = max(sent + 1 / self.generator, due)
            appended = max(appended, sent) + 1 / self.leader
            copied = max(copied, appended) + 1 / self.followers
            if due >= spec.warm_up:
                late.add(sent - due)
                consumed.add(copied + self.round_trip - due)
                if spec.acks:
                    acknowledged.add(
                        (appended if spec.acks == 1 else copied + self.round_trip) - due
                    )
        return LoadResult(
            seconds=spec.seconds,
            histogram=acknowledged.encode(),
            second_histogram=consumed.encode(),
            behind_ms=late.histogram.at(99) / 1000,
            busy_share=max(0.01, min(1.0, spec.rate / self.generator)),
            verified=True,
            lost=int(spec.rate > self.loses_above),
            notes=[budget.NOTE] if spec.rate > self.shortened_above else [],
        )


@pytest.fixture
def search(monkeypatch):
    def search(queues, modes, limit_ms=50.0, **load):
        monkeypatch.setattr(bench_module, "run_workers", queues.run)
        monkeypatch.setattr(bench_module, "free_bytes", lambda _: None)
        monkeypatch.setattr(Bench, "_describe", lambda *_: None)
        monkeypatch.setattr(Bench, "topic", lambda *_: contextlib.nullcontext("t"))
        target = Target("pegel", "", "1", warm=True)
        setup = {"find_rate": True, "max_p99_ms": limit_ms}
        bench = Bench([target], Watcher(print, print), Interrupt(), setup)
        spec = ProduceLoad(bootstrap="", topic="", rate=200.0, seconds=2.0, warm_up=0.5, **load)
        highest_rate(bench, spec, modes, limit_ms)
        bench.report.goals = Limits(max_p99_ms=limit_ms).goals(bench.report)
        return bench.report, [row for row in bench.report.rows if row.workload == HIGHEST_RATE]

    return search


@pytest.mark.parametrize("limit_ms", [50.0, 60_000.0])
def test_each_mode_sustains_what_the_followers_can_copy(search, limit_ms):
    """With acks=1, or a generous limit, the latency of a short step hides the growing backlog."""
    report, results = search(Queues(), ["0", "1", "all"], limit_ms)
    assert [row.mode for row in results] == ["0", "1", "all"]
    for row in results:
        assert 600 / PRECISION <= row.figures["records_per_s"] <= 600 * 1.06
        assert (row.notes, row.lower_bounds) == ([], [])
    assert all(verdict.holds for verdict in judge(report))


def test_a_round_trip_above_the_limit_leaves_only_acks_1(search):
    report, (one, every) = search(Queues(round_trip=0.2), ["1", "all"])
    assert one.figures["records_per_s"] >= 600 / PRECISION
    assert every.figures["records_per_s"] == 0
    assert every.notes == [
        "no rate stayed within the latency limit, not even 12.5 records a second"
    ]
    assert [verdict.holds for verdict in judge(report)] == [True, False]
    held, missed = cards(report).split("<h2>acks=all")
    assert "at that rate" in held
    assert "at the lowest rate tried" in missed


def test_a_slow_generator_is_named_and_makes_the_result_a_lower_bound(search):
    report, (row,) = search(Queues(generator=400.0), ["all"])
    assert "the load generator, not the cluster, was the bottleneck" in row.notes[0]
    text = io.StringIO()
    glance.show(Console(file=text, width=80), report)
    assert "≥ 400 records/s" in text.getvalue()
    assert "800 records/s  ████████████████████  p99 " in text.getvalue()


def test_a_step_that_the_budget_cut_short_does_not_count(search):
    _, (row,) = search(Queues(followers=1500.0, shortened_above=500.0), ["all"])
    assert row.figures["records_per_s"] == 200
    assert "records_per_s" in row.lower_bounds
    assert "budget" in row.notes[0]


def test_a_lost_record_ends_the_search_and_fails_the_run(search):
    report, (row,) = search(Queues(loses_above=500.0), ["all"])
    assert not row.ok
    assert report.failures == [
        "pegel, acks all, rate 800/s: 1 acknowledged records lost, 0 doubled"
    ]


class ShortLines(Queues):
    """Each request has five lines of 20 bytes, whatever the load expects."""

    def run(self, spec: ProduceLoad, *_: object, **__: object) -> LoadResult:
        count = int(spec.seconds * spec.rate)
        return replace(super().run(spec), requests=count, sent=5 * count, bytes=100 * count)


def test_the_result_counts_the_lines_that_were_really_sent(search: Callable[..., Any]) -> None:
    _, (row,) = search(ShortLines(), ["all"], payload_file="lines", batch_records=10)
    assert 3000 / PRECISION <= row.figures["records_per_s"] <= 3000 * 1.06
    assert row.figures["mb_per_s"] == pytest.approx(row.figures["records_per_s"] * 20 / 1e6)
