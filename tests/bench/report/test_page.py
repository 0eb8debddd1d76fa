"""The HTML report of every measurement, in a browser."""

import itertools
import re

import pytest

from dev.support.browser import open_page
from pegel_bench.report.figures import COLUMNS
from pegel_bench.report.page import page
from pegel_bench.results.result import HIGHEST_RATE, RATE_STEPS, Row
from tests.bench.reports import report

HOSTILE = "<img src=x onerror=alert(1)>&amp;" + "long" * 30
WITH_MODES = {"throughput", "latency", "end-to-end", "failover", HIGHEST_RATE, RATE_STEPS}
# The end of a figure's name tells its unit, independently of what the report declares.
UNITS = {
    "mb_per_s": "MB/s",
    "_per_s": r"[a-z +]+/s",
    "_ms_per_mb": "ms/MB",
    "_us_per_request": r"µs/[a-z]+",
    "_ms": "ms",
    "_s": "s",
    "_mb": "MB",
    "_percent": "%",
    "lost": "",
}
CHARTS = """charts => charts.map(chart => ({
    figure: chart.dataset.figure,
    units: [...chart.querySelectorAll(".unit")].map(unit => unit.textContent),
    amounts: [...chart.querySelectorAll(".amount, .point title")].map(one => one.textContent),
}))"""
COLOURS = """() => ["0", "1", "all"].map(mode => [...new Set([
    ...[...document.querySelectorAll(`.bar.acks-${mode} i`)]
        .map(bar => getComputedStyle(bar).backgroundColor),
    ...[...document.querySelectorAll(`polyline.acks-${mode}`)]
        .map(line => getComputedStyle(line).stroke),
])])"""


def _rows(workload, targets, sizes):
    """No two figures have the same value, so that a chart of the wrong one is noticed."""
    values = itertools.count(101)
    modes = ("0", "1", "all") if workload in WITH_MODES else (None,)
    names = [figure.name for figure in COLUMNS[workload]]
    for size, mode, target in itertools.product(sizes, modes, targets):
        row = Row(target=target, workload=workload, case={"partitions": size}, verified=True)
        row.figures = {name: float(next(values)) for name in names}
        if mode:
            row.case["acks"] = mode
        if workload == RATE_STEPS:
            row.case = {"acks": mode, "rate": f"{size}/s"}
            row.figures |= {"offered_per_s": size, "limited_p99_ms": float(next(values))}
        if "p50_ms" in names:
            row.curve = [(0.0, 1.0), (50.0, row.figures["p50_ms"]), (99.0, 999.0)]
        if "consumed_p50_ms" in names:
            row.second_curve = [(0.0, 2.0), (50.0, row.figures["consumed_p50_ms"]), (99.0, 999.0)]
        if workload == "failover":
            row.series, row.events = [(-5.0, 1.0), (90.0, 1.0)], [(0.0, "SIGKILL"), (90.0, "end")]
        yield row


def _report(*workloads, targets=("pegel", HOSTILE), sizes=(1, 30)):
    found = report(*(row for workload in workloads for row in _rows(workload, targets, sizes)))
    found.setup |= {"max_p99_ms": 50.0, "record_bytes": 100, "replication": 3, HOSTILE: HOSTILE}
    found.command = HOSTILE
    found.rows[0].notes.append(HOSTILE)
    return found


def _check_chart(chart, rows):
    unit = next(unit for end, unit in UNITS.items() if chart["figure"].endswith(end))
    assert chart["units"] or chart["amounts"], chart
    assert all(re.fullmatch(unit, shown) for shown in chart["units"]), chart
    data = {row.figures.get(chart["figure"]) for row in rows}
    for amount in chart["amounts"]:
        number, _, shown = amount.rpartition(": ")[2].partition(" ")
        assert re.fullmatch(unit, shown), chart
        assert float(number) in data, chart


@pytest.mark.browser
async def test_each_chart_has_the_unit_of_its_data_and_every_page_fits_a_phone():
    async with open_page("about:blank", width=400) as tab:
        requests = []
        tab.on("request", lambda request: requests.append(request.url))
        for workload in COLUMNS:
            found = _report(workload)
            await tab.set_content(page(found))
            assert await tab.locator("figure").count(), workload
            for chart in await tab.locator("[data-figure]").evaluate_all(CHARTS):
                _check_chart(chart, found.rows)
            assert await tab.evaluate("document.documentElement.scrollWidth") == 400, workload
            assert await tab.locator("pre").text_content() == HOSTILE
            assert not await tab.locator("img, script").count()
        assert not requests


@pytest.mark.browser
@pytest.mark.parametrize("width", [400, 1280])
async def test_the_first_screen_has_the_answer_and_each_mode_one_colour(width):
    found = _report("throughput", "latency", targets=["pegel"], sizes=[3])
    for row in found.rows:  # as in `pegel bench`, which has no consumer
        row.figures.pop("consumed_p50_ms", None)
        row.second_curve = []
    async with open_page("about:blank", width=width, height=800) as tab:
        await tab.set_content(page(found))
        for text, count in (("Throughput", 3), ("Median latency", 3), ("Risk.", 3)):
            assert await tab.locator(".cards").get_by_text(text).count() == count
        for part in (tab.locator(".cards"), tab.get_by_text("Every acknowledged record was found")):
            box = await part.bounding_box()
            assert box["y"] + box["height"] <= 800
        colours = await tab.evaluate(COLOURS)
    assert [len(of_mode) for of_mode in colours] == [1, 1, 1]
    assert len({colour for (colour,) in colours}) == 3


@pytest.mark.parametrize("flaw", [{"ok": False}, {"verified": False}, {"interrupted": True}])
def test_the_page_promises_that_all_records_were_found_only_with_evidence(flaw):
    found = _report("throughput")
    assert page(found).count("all records found") == 3
    ((name, value),) = flaw.items()
    setattr(found.rows[-1], name, value)
    assert page(found).count("all records found") == 2
    assert "Every acknowledged record was found" not in page(found)
