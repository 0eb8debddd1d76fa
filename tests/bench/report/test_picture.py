"""The chart of a killed leader: one time scale, with each interruption at its time and length."""

from __future__ import annotations

import re
import xml.etree.ElementTree as ElementTree

from pegel_bench.report.picture import picture
from pegel_bench.results.result import Row


def row(target: str, gap_ms: int) -> Row:
    times = [at for at in range(-1000, 10_000, 10) if at < 0 or at >= gap_ms]
    return Row(
        target=target,
        workload="failover",
        case={"how": "kill"},
        figures={"gap_ms": gap_ms + 10.0},
        series=[(float(at), 1.0) for at in times],
        events=[(0.0, "SIGKILL"), (float(gap_ms), "longest gap ends")],
    )


def bars(text: str) -> list[tuple[float, float]]:
    found = re.findall(r'<rect [^>]*x="([\d.]+)"[^>]*width="([\d.]+)"', text)
    return [(float(x), float(x) + float(width)) for x, width in found]


def test_an_interruption_is_drawn_at_its_time() -> None:
    text = picture([row("pegel", 40), row("kafka", 8_000)])
    ElementTree.fromstring(text)
    quick, went_on, slow, resumed = bars(text)
    assert quick == slow
    # The second before the failure gives the scale.
    second = quick[1] - quick[0]
    assert abs((resumed[0] - slow[1]) / second - 8) < 0.2
    assert 0 < went_on[0] - quick[1] < 0.1 * second
    assert "writes paused 0.05 s" in text
    assert "writes paused 8 s" in text


def test_names_are_escaped() -> None:
    text = picture([row("<b>&", 40)])
    ElementTree.fromstring(text)
    assert "&lt;b&gt;&amp;" in text
