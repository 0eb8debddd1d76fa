"""The bench's results in Prometheus are those of the terminal."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from pegel_bench.report import metrics as module
from pegel_bench.report.metrics import Metrics
from pegel_bench.results.result import Row


def row(acks="all", rate=1.0, **more):
    figures = {"records_per_s": rate}
    return Row(target="pegel", workload="throughput", case={"acks": acks}, figures=figures, **more)


def scrape(metrics, name):
    samples = [sample for family in metrics.collect() for sample in family.samples]
    return {s.labels.get("case"): s.value for s in samples if s.name == f"pegel_bench_{name}"}


def test_each_ack_mode_has_the_median_of_its_rounds():
    metrics = Metrics()
    for rate in (10, 90, 20):
        metrics.done(row("all", rate))
    metrics.done(row("1", 47, lower_bounds=["records_per_s"]))
    assert scrape(metrics, "result") == {"acks all": 20, "acks 1": 47}
    assert scrape(metrics, "result_is_lower_bound") == {"acks 1": 1}


def test_the_verdict_is_good_only_if_everything_was_checked():
    metrics = Metrics()
    assert scrape(metrics, "verdict") == {None: 0}
    for added, verdict in (row(verified=True), 1), (row(), 0), (row(ok=False), 2):
        metrics.done(added)
        assert scrape(metrics, "verdict") == {None: verdict}


@pytest.mark.parametrize(("scrapes", "waits"), [([], []), ([1, 2], [3]), ([0, 60], [16])])
def test_a_run_waits_for_a_last_scrape_only_if_it_is_being_scraped(monkeypatch, scrapes, waits):
    metrics, waited = Metrics(), []
    monkeypatch.setattr(metrics._results_scraped, "wait", waited.append)
    with metrics.serving(0):
        for now in scrapes:
            monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=lambda now=now: now))
            scrape(metrics, "result")
        metrics.done(row())
        assert not metrics._results_scraped.is_set()
    assert waited == waits
