"""What the dashboards draw, and which alerts fire, while a cluster fails and recovers."""

from __future__ import annotations

import pytest

from dev.dashboards import drawing, scenario
from grafana.boards import BOARDS
from grafana.panels import Panel
from tests.grafana.drawn.truth import Truth
from tests.grafana.theatre import MARKS


def test_every_panel_has_an_expectation():
    figures = dict.fromkeys(("records_per_s", "mb_per_s", "p50_ms", "p99_ms"), 1)
    rows = [
        {"workload": workload, "case": {"acks": acks}, "figures": figures}
        for workload in ("throughput", "latency")
        for acks in ("1", "all")
    ]
    truth = Truth("steady", scenario.Played(dict.fromkeys(scenario.PHASES, 0), bench=rows), set())
    for board in BOARDS:
        expected = getattr(truth, board.uid.removeprefix("pegel-"))()
        assert set(expected) == {one.title for one in board.panels if isinstance(one, Panel)}


@pytest.fixture(scope="module")
def recording(tmp_path_factory):
    html, folder = drawing.build_page(), tmp_path_factory.mktemp("scenario") / "prometheus"
    played = scenario.play(folder)
    with scenario.recorded(folder) as stack, drawing.opened(html) as page:
        yield played, stack, page


@pytest.mark.browser
@pytest.mark.timeout(1800)
class TestScenario:
    pytestmark = MARKS

    @pytest.mark.parametrize("phase", scenario.PHASES)
    def test_panels_and_alerts_tell_the_truth(self, recording, phase, tmp_path):
        played, stack, page = recording
        end = played.ends[phase]
        alerts = stack.query(f'ALERTS{{alertstate="firing"}} @ {end}')
        firing = {alert["metric"]["alertname"] for alert in alerts}
        truth = Truth(phase, played, firing)
        wrong = [f"{name}: firing is {name in firing}" for name in firing ^ truth.alerts]
        for board, panels in drawing.draw_all(page, stack.url, end, tmp_path).items():
            expected = getattr(truth, board)()
            wrong += [
                f"{board}: {one.title}: {one.values} {one.colour}, not {expected[one.title]}"
                for one in panels
                if not expected[one.title].matches(one)
            ]
        assert not wrong, "\n".join([f"pictures are in {tmp_path}", *wrong])

    def test_no_alert_ends_before_the_failure_that_hides_it_is_reported(self, recording):
        played, stack, _ = recording
        end = played.ends["one-dead"] + 25  # a little less than keep_firing_for
        assert (
            len(stack.query(f'ALERTS{{alertname="PegelBrokerDown",alertstate="firing"}} @ {end}'))
            == 3
        )
        for phase in "stuck", "one-dead":
            seconds = end - played.ends[phase]
            for name in Truth(phase, played, set()).alerts:
                series = f'ALERTS{{alertname="{name}",alertstate="firing"}}'
                assert not stack.query(f"max_over_time(absent({series})[{seconds}s:1s] @ {end})")
