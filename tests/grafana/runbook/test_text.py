"""Every section of the runbook is tested, and the tests run exactly what it says."""

from __future__ import annotations

import importlib
import re
from pathlib import Path

import pytest

from grafana.programs import ROOT
from pegel_deploy import plan
from tests.grafana.runbook.text import RUNBOOK, head, panel_queries, sections
from tests.grafana.runbook.trial import untried


@pytest.fixture(autouse=True, scope="module")
def _all_trials() -> None:
    """Trials are registered when their file is imported, and pytest may have collected only this
    one."""
    for path in sorted(Path(__file__).parent.glob("test_*.py")):
        importlib.import_module(f"tests.grafana.runbook.{path.stem}")


def test_every_alert_has_a_trial_that_runs_its_whole_section() -> None:
    assert not untried()


def test_an_untested_command_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    found = sections()
    some = found["PegelBrokerDown"]
    monkeypatch.setattr(
        "tests.grafana.runbook.trial.sections",
        lambda: found | {"PegelBrokerDown": type(some)("PegelBrokerDown", {}, some.look, ())},
    )
    assert list(untried()) == ["PegelBrokerDown: Do"]


def test_panels_named_in_the_runbook_exist() -> None:
    panels = [
        item
        for section in sections().values()
        for item in (*section.look, *section.do)
        if item.startswith("panel ")
    ]
    assert panels
    for panel in panels:
        assert panel_queries(panel)


def test_the_runbook_names_the_port_and_the_paths_of_a_planned_host() -> None:
    commands = [*head(), *(i for one in sections().values() for i in (*one.look, *one.do))]
    text = "\n".join(commands)
    assert set(re.findall(r"HOST:(\d+)", text)) == {str(plan.PAGES)}
    assert set(re.findall(r"/(?:etc|var/lib)/\w+", text)) == {plan.CONFIG_DIR, plan.DATA_DIR}
    assert not re.search(r"node\.log|node\.lock|pegel server|http://", text)


def test_what_the_runbook_searches_the_journal_for_is_logged() -> None:
    sources = [*(ROOT / "broker").rglob("*.py"), *(ROOT / "controller").rglob("*.py")]
    # `make tool NAME=mutants` rewrites the sources with single quotes.
    code = "".join(path.read_text() for path in sources).replace("'", '"')
    searches = re.findall(r"`journalctl -u pegel \| grep (?:'([^']+)'|(\w+))", RUNBOOK.read_text())
    wanted = {(quoted or word).strip() for quoted, word in searches}
    assert len(wanted) > 8
    assert {words for words in wanted if f'"{words}' not in code} == set()
