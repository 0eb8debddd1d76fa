"""Ctrl-C during a run of each test tool, and rejected counts that would run nothing."""

from __future__ import annotations

import argparse
import signal
import sys
from collections import Counter
from collections.abc import Iterator
from types import ModuleType, SimpleNamespace

import pytest

from dev.campaigns.crash_points import __main__ as crash_points
from dev.campaigns.crash_points.tally import Tally
from dev.fuzz import __main__ as fuzz
from dev.fuzz.campaign import Figures
from dev.fuzz.lives import Lived, Turn
from dev.simulation.cluster import __main__ as cluster_command
from dev.simulation.cluster import campaign as cluster
from dev.simulation.cluster.simulate import Report
from dev.simulation.raft import __main__ as raft
from dev.simulation.raft.model import __main__ as model
from dev.support.command import INTERRUPTED, Interruptible, count


def test_an_interrupt_ends_the_work_and_prints_partial_results() -> None:
    handler = signal.getsignal(signal.SIGTERM)
    work = Interruptible()
    with work:
        pass
    assert (work.told("3 points"), work.exit_code([]), work.exit_code([1])) == ("3 points", 0, 1)
    for number in (signal.SIGINT, signal.SIGTERM):
        with work:
            signal.raise_signal(number)
            raise AssertionError("it goes on")
        assert work.interrupted
    assert work.told("3 points") == "interrupted: 3 points"
    assert (work.exit_code(0), work.exit_code(1)) == (INTERRUPTED, 1)
    assert signal.getsignal(signal.SIGTERM) is handler


def test_a_count_must_be_positive() -> None:
    assert count("1") == 1
    for text in ("0", "-5"):
        with pytest.raises(argparse.ArgumentTypeError, match=f"{text} is less than 1"):
            count(text)


def _one_then_ctrl_c(result: object) -> Iterator[object]:
    yield result
    signal.raise_signal(signal.SIGINT)


class _Pool:
    """A process pool in which one chunk of seeds completes, followed by Ctrl-C."""

    def __init__(self, *_arguments: object) -> None: ...

    def __enter__(self) -> _Pool:
        return self

    def __exit__(self, *_error: object) -> None: ...

    def imap(self, *_arguments: object) -> Iterator[object]:
        return _one_then_ctrl_c((Counter(steps=7), {}))


def _report(*violations: str) -> Report:
    return Report(
        seed=0, faults=[], violations=list(violations), digest="", simulated=1.0, took=1.0, events=5
    )


@pytest.mark.parametrize(
    ("command", "arguments", "told"),
    [
        (crash_points, [], "interrupted: 0 crash points, 0 violations"),
        (fuzz, ["--unguided"], "interrupted: 0 failures: 77 frames"),
        (raft, ["--seeds", "100"], "interrupted: 10 seeds, 0 violations: 7 steps"),
        (model, [], "interrupted: 0 worlds are done"),
        (cluster_command, ["--seeds", "100"], "interrupted: 1 seeds from 0 on, 0 failed"),
    ],
    ids=["crash points", "fuzz", "simulate-raft", "model-raft", "simulate"],
)
def test_each_test_tool_prints_its_results_after_ctrl_c(
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    command: ModuleType,
    arguments: list[str],
    told: str,
) -> None:
    def ctrl_c(*_bounds: object) -> list[Tally]:
        signal.raise_signal(signal.SIGINT)
        return []

    monkeypatch.setattr(crash_points, "CAMPAIGNS", {"first": lambda: [Tally("f")], "then": ctrl_c})
    monkeypatch.setattr(model, "explore", ctrl_c)
    life = Lived(Turn("http", 0), Figures(frames=77))
    monkeypatch.setattr(fuzz, "lives", lambda *_: _one_then_ctrl_c(life))
    monkeypatch.setattr(raft, "multiprocessing", SimpleNamespace(Pool=_Pool))
    monkeypatch.setattr(cluster, "reports", lambda *_: _one_then_ctrl_c(_report()))
    monkeypatch.setattr(cluster, "be_quiet", lambda: None)
    monkeypatch.setattr(sys, "argv", ["command", *arguments])
    assert command.main() == INTERRUPTED
    assert capsys.readouterr().out.splitlines()[-1].startswith(told)


def test_a_seed_that_was_not_fully_shrunk_can_be_repeated_with_one_command(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(cluster, "reports", lambda *_: iter([_report("lost")]))
    monkeypatch.setattr(cluster, "shrink", lambda *_: signal.raise_signal(signal.SIGINT))
    monkeypatch.setattr(cluster, "be_quiet", lambda: None)
    assert cluster.many(0, 1, 1) == 1
    said = capsys.readouterr().out
    assert f"repeat with: {cluster.COMMAND} --seed 0\n" in said
    assert "interrupted: 1 seeds from 0 on, 1 failed" in said


def test_a_fault_that_a_seed_does_not_have_is_rejected(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    for only, why in (("99", "--only: seed 0 has the faults 0 to "), ("x", "--only: invalid")):
        monkeypatch.setattr(sys, "argv", ["command", "--seed", "0", "--only", only])
        with pytest.raises(SystemExit, match="2"):
            cluster_command.main()
        assert why in capsys.readouterr().err
