"""Checks and plans of campaigns with hosts, and real hosts if root runs the tests."""

from __future__ import annotations

import json
import subprocess
import sys
from types import SimpleNamespace
from typing import Any

import pytest
from click.testing import CliRunner

from pegel_bench.chaos.campaign import Campaign, Options
from pegel_bench.chaos.cli import chaos
from pegel_bench.chaos.health_promise import Span
from pegel_bench.chaos.host_faults import HOST_FAULTS
from pegel_bench.chaos.lan import why_not
from pegel_bench.chaos.recovery import Busy, Recovery, longest_wait


def test_the_wait_of_a_record_counts_from_the_last_repair() -> None:
    acknowledged = {0: [1.0, 9.0, 12.5, 13.0, 19.5], 1: [9.9, 10.1, 19.9]}
    span = Span(10.0, 2.0, "after the last repair", ended=20.0)
    assert longest_wait({0: acknowledged[0]}, span, 30.0) == (6.5, 13.0, 0)
    assert longest_wait(acknowledged, span, 30.0) == (pytest.approx(9.8), 10.1, 1)
    assert longest_wait({0: [1.0, 9.0]}, span, 30.0) == (10.0, 10.0, 0), "nothing came at all"
    assert longest_wait({0: []}, Span(10.0, 2.0, ""), 11.0) == (1.0, 10.0, 0), "the load has ended"


def test_all_limits_are_extended_on_a_busy_machine() -> None:
    busy = Busy()
    busy.close()
    busy.seen = [(1.0, 0.5), (2.0, 3.0), (3.0, 3.0), (8.0, 50.0)]
    assert [busy.slowness(*s) for s in ((0, 1), (1, 3), (5, 9), (20, 30))] == [1, 3, Busy.MOST, 1]
    load: Any = SimpleNamespace(acknowledged={0: [1.0, 4.0, 9.0]}, ended=9.0)
    span, cluster = Span(1.0, 2.0, "after the last repair", 4.0), SimpleNamespace()
    judge = Recovery(cluster, load, None, [span])  # type: ignore[arg-type]
    assert judge.findings(busy) == []
    busy.seen.clear()
    assert "waited 3.0 s for its acknowledgement (at most 2.0 s)" in judge.findings(busy)[0].text


def test_an_upgrade_comes_first_and_only_once(monkeypatch: pytest.MonkeyPatch) -> None:
    upgrades = {name for name, fault in HOST_FAULTS.items() if fault.begins_with}
    assert upgrades == {"rolling-upgrade"}
    names = (*upgrades, "cut-link")
    campaign = Campaign(Options(hosts=True, faults=names), lambda _: None, lambda _: None)
    campaign._names = list(names)  # wherever the test runs
    for number in range(100):
        drawn = campaign.draw(number)[1]
        assert 1 <= len(drawn) <= 2
        assert not upgrades & {*drawn[1:]}


def test_the_printed_command_repeats_a_round_on_hosts() -> None:
    assert Options(seed=3, hosts=True).repeat(9) == "pegel chaos --hosts --seed 3 --only 9"


def test_host_faults_require_hosts() -> None:
    found = CliRunner().invoke(chaos, ["--faults", "pulled-cable"])
    assert found.exit_code == 2
    assert "there is no fault 'pulled-cable' here (with --hosts it exists)" in found.output


@pytest.mark.ci
@pytest.mark.process
@pytest.mark.skipif(bool(why_not()), reason=why_not())
def test_hosts_can_be_disconnected_from_each_other() -> None:
    """In its own process, because it moves to another network for good."""
    done = subprocess.run(
        [sys.executable, "-c", _HOSTS], capture_output=True, text=True, timeout=500, check=False
    )
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout) == {
        "at first": True,
        "cut one way": False,
        "healed": True,
        "cable pulled": False,
        "plugged in": True,
        "another address": True,
    }


_HOSTS = """
import json, socket
from pegel_bench.chaos.lan import Lan

FEW, MANY = 3, 300  # attempts: to see that it is impossible, and that it is possible

def reaches(lan, one, other, attempts):
    def connect():
        with socket.socket() as tried:
            tried.settimeout(0.3)
            try:
                tried.connect((f"broker-{other}", 9))
            except ConnectionRefusedError:
                return True  # somebody is there to refuse
            except OSError:
                return False
    return any(lan.inside(one, connect) for _ in range(attempts))

lan = Lan.enter()
lan.add(1)
lan.add(2)
found = {"at first": reaches(lan, 1, 2, MANY)}
lan.cut(2, 1)
found["cut one way"] = reaches(lan, 1, 2, FEW)
lan.heal()
found["healed"] = reaches(lan, 1, 2, MANY)
lan.unplug(2)
found["cable pulled"] = reaches(lan, 1, 2, FEW)
lan.plug(2)
found["plugged in"] = reaches(lan, 1, 2, MANY)
lan.remove(2)
lan.readdress(2)
lan.add(2)
found["another address"] = reaches(lan, 1, 2, MANY)
lan.clear()
print(json.dumps(found))
"""
