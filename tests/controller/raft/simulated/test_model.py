"""All states of small Raft worlds are checked; without one of its rules, Raft fails in one."""

from __future__ import annotations

import pytest

from dev.safeguards.patcher import without
from dev.safeguards.table import SAFEGUARDS
from dev.simulation.raft.model.__main__ import SMALL, explore, main
from dev.simulation.raft.model.world import Bounds

# A leader announces each commit at once, in a message of its own.
STATES = {
    "two elections": 14_457,
    "a leader faster than its disk, and a crash": 23_803,
    "messages in any order": 6_609,
}


@pytest.mark.nightly
@pytest.mark.parametrize("name", SMALL)
def test_every_state_of_a_small_world_keeps_the_guarantees(name: str) -> None:
    result = explore(SMALL[name])
    assert result.error is None, result.trace
    assert result.whole
    assert result.states == STATES[name], "the protocol has other states now: say why"


@pytest.mark.ci
@pytest.mark.parametrize(
    ("rule", "bounds"),
    [
        ("a voter has one vote in a term", Bounds(term=1, proposals=0, ordered=True)),
        ("a log that lacks entries gets no vote", Bounds(proposals=0, ordered=True)),
        pytest.param(
            "Raft responds only after the sync",
            Bounds(proposals=0, crashes=1, slow_disks=True, ordered=True),
            marks=pytest.mark.nightly,
        ),
    ],
)
def test_a_missing_rule_is_detected(rule: str, bounds: Bounds) -> None:
    with without(SAFEGUARDS[rule]):
        result = explore(bounds, states_max=60_000)
    assert result.error is not None
    assert result.trace


def test_a_violation_is_reported_with_its_trace_and_the_command_to_repeat_it(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    name = "two elections"
    monkeypatch.setattr("sys.argv", ["model", "--world", name])
    with without(SAFEGUARDS["a voter has one vote in a term"]):
        assert main() == 1
    told, trace, repeat = capsys.readouterr().out.splitlines()
    assert told.startswith(f"{name}: ")
    assert " / " in trace
    assert repeat == f"  repeat: python -m dev.simulation.raft.model --world '{name}'"
