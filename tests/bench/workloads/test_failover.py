from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import Any
from unittest.mock import MagicMock, Mock

import pytest

from pegel_bench.load.spec import LoadResult, ProbeLoad
from pegel_bench.report.table import checked
from pegel_bench.results.result import Row
from pegel_bench.run.bench import Bench, Watcher
from pegel_bench.run.fleet import Interrupt
from pegel_bench.systems.targets import Target
from pegel_bench.workloads import failover
from pegel_bench.workloads.failover import longest_gap


def _acknowledged(*times: float) -> list[tuple[float, float]]:
    return [(t, 1.0) for t in times]


def test_the_gap_around_the_failure() -> None:
    assert longest_gap(_acknowledged(0.0, 0.9, 1.4, 1.5), at=1.0, end=1.6, begins_until=5.0) == (
        0.9,
        1.4,
    )


def test_a_gap_before_the_failure_does_not_count() -> None:
    assert longest_gap(_acknowledged(0.0, 0.9, 1.1, 1.2), at=1.0, end=1.3, begins_until=5.0) == (
        0.9,
        1.1,
    )


def test_a_client_without_an_acknowledgement_before_the_failure_waits_from_the_failure_on() -> None:
    assert longest_gap(_acknowledged(1.4, 1.5), at=1.0, end=1.6, begins_until=5.0) == (1.0, 1.4)


def test_a_client_that_never_recovers_counts_until_the_end() -> None:
    assert longest_gap(_acknowledged(0.0, 0.5, 0.9), at=1.0, end=5.0, begins_until=3.0) == (
        0.9,
        5.0,
    )
    assert longest_gap([], at=1.0, end=5.0, begins_until=3.0) == (1.0, 5.0)


def test_gaps_are_measured_in_the_same_period_after_the_failure_however_long_the_run() -> None:
    series = _acknowledged(0.9, 1.2, 1.3, 4.0, 9.0, 9.1)
    assert longest_gap(series, at=1.0, end=9.2, begins_until=3.0) == (1.3, 4.0)


class _Cluster:
    ready_seconds = 0.0

    def kill(self, node_id: int) -> None:
        pass

    def restart(self, node_id: int) -> None:
        pass


def test_an_interrupted_run_counts_until_ctrl_c_and_not_until_its_planned_end(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    interrupt = Interrupt()

    def run(
        specs: Sequence[ProbeLoad], _: Interrupt, watch: Callable[[str, list[dict[str, Any]]], None]
    ) -> list[LoadResult]:
        watch("measure", [{"acknowledged": 1}])
        interrupt.asked = True
        watch("measure", [{"acknowledged": 1}])
        now = time.monotonic()
        return [LoadResult(series=[(now - 0.1, 0.1)], watched_until=now, interrupted=True)]

    row = _row_of(run, monkeypatch, interrupt)
    assert row.interrupted
    assert row.figures["gap_ms"] < 1_000_000


def test_a_client_that_finished_early_has_no_gap_until_the_planned_end(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    times: list[float] = []

    def run(
        specs: Sequence[ProbeLoad], _: Interrupt, watch: Callable[[str, list[dict[str, Any]]], None]
    ) -> list[LoadResult]:
        times.append(time.monotonic() - 0.2)
        watch("measure", [{"acknowledged": 1}])  # the failure, whenever that is
        now = time.monotonic()
        times.extend([now + 0.1, *(now + 0.2 + n / 100 for n in range(100))])
        return [LoadResult(series=_acknowledged(*times), watched_until=times[-1] + 0.01)]

    row = _row_of(run, monkeypatch, Interrupt())
    assert row.figures["gap_ms"] == pytest.approx((times[1] - times[0]) * 1000)
    assert not row.lower_bounds


@pytest.mark.parametrize(
    ("acks", "killed", "doubled", "is_expected"),
    [(0, 1, 0, True), (1, 1, 0, True), (-1, 1, 0, False), (1, 1, 1, False), (1, 0, 0, False)],
)
def test_only_a_loss_that_the_ack_mode_allows_is_no_failure(
    monkeypatch, acks, killed, doubled, is_expected
):
    def run(specs, _, watch):
        watch("measure", [{"acknowledged": killed}])
        return [LoadResult(lost=3, doubled=doubled, verified=True)]

    row = _row_of(run, monkeypatch, Interrupt(), acks)
    assert row.figures["lost"] == 3
    assert row.ok == (not row.failures) == is_expected
    assert checked([row]) == ("expected loss" if is_expected else "LOST")


def _row_of(
    run: Callable[..., Any], monkeypatch: pytest.MonkeyPatch, interrupt: Interrupt, acks: int = -1
) -> Row:
    """The row of a run planned for hours, with brokers that do not exist."""
    monkeypatch.setattr(failover, "_BEFORE", 0.0)
    monkeypatch.setattr(failover, "_leader", lambda *_: 1)
    monkeypatch.setattr(failover, "await_replicas", lambda *_: None)
    monkeypatch.setattr(failover, "run_together", run)
    target = Target("kafka", "127.0.0.1:1", "1", _Cluster())  # type: ignore[arg-type]
    bench = Bench([target], Watcher(lambda text: None, lambda *_: None), interrupt, {})
    spec = ProbeLoad(bootstrap="", topic="t", seconds=10_000.0, acks=acks)
    (row,) = failover._once(bench, target, spec, "kill", "any", ["raw"], 1)
    return row


@pytest.mark.parametrize(
    ("acks", "expected"),
    [
        (["all"], [(-1, "raw", None), (-1, "pegel", None)]),
        (["0", "1"], [(0, "pegel", "0"), (1, "raw", "1"), (1, "pegel", "1")]),
    ],
)
def test_each_ack_mode_is_measured_by_the_clients_that_can(monkeypatch, acks, expected) -> None:
    def once(bench, target, spec, drivers, **_):
        return [Mock(case={}, acks=spec.acks, client=driver) for driver in drivers]

    monkeypatch.setattr(failover, "_once", once)
    bench = MagicMock(targets=[], turns=lambda cases, **_: [(1, None, case) for case in cases])
    spec = ProbeLoad(bootstrap="", topic="")
    failover.failover(bench, spec, ["kill"], ["raw", "pegel"], acks=acks)
    rows = [call.args[0] for call in bench.add.call_args_list]
    assert [(row.acks, row.client, row.case.get("acks")) for row in rows] == expected
