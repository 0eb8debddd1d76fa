"""``--costs``: the output of perf and strace, and the tables made from it."""

from __future__ import annotations

import os
import signal
import stat
import time
from pathlib import Path

import pytest

from pegel.errors import PegelError
from pegel_bench.load.spec import LoadResult
from pegel_bench.probes import costs
from pegel_bench.report.costs import tables
from pegel_bench.results.result import Row
from tests.bench.reports import report as report_of

PERF = """\
# Samples: 200 of event 'cpu-clock:pppH'
    40.00%;libpython3.11.so.1.0          ;[.] _PyEval_EvalFrameDefault
    10.00%;  ;[kernel.kallsyms]  ;[k] _copy_from_iter
     5.00%;[kernel.kallsyms];[k] clear_page_erms
    15.00%;[kernel.kallsyms];[k] finish_task_switch.isra.0
     5.00%;[kernel.kallsyms];[k] tcp_sendmsg_locked
     5.00%;[kernel.kallsyms];[k] shmem_write_end
     4.00%;[kernel.kallsyms];[k] do_syscall_64
     6.00%;_crc32c.abi3.so;[.] crc32c_hw
     8.00%;loop.cpython-311-x86_64-linux-gnu.so;[.] uv__io_poll
     2.00%;perf-4711.map;[.] Interpreter
"""
STRACE = """\
% time     seconds  usecs/call     calls    errors syscall
------ ----------- ----------- --------- --------- ----------------
 60.00    0.002000           2      1000       100 futex
 30.00    0.001000           1       400           read
 10.00    0.000100           1         4           close
------ ----------- ----------- --------- --------- ----------------
100.00    0.003100           1      1404       100 total
"""


def test_samples_are_divided_into_categories_that_add_up_to_one() -> None:
    found = costs.shares(PERF)
    assert sum(found.values()) == pytest.approx(1.0)
    assert {kind: round(share, 2) for kind, share in found.items()} == {
        "runtime": 0.42,
        "libraries": 0.08,
        "checksums": 0.06,
        "copies": 0.10,
        "zeroing": 0.05,
        "scheduling": 0.15,
        "sockets": 0.05,
        "files": 0.05,
        "other kernel": 0.04,
    }
    assert costs.shares("") == {}


def test_the_total_line_of_strace_is_ignored() -> None:
    assert costs.system_calls(STRACE) == {"futex": 1000, "read": 400, "close": 4}


def program(folder: Path, name: str, script: str) -> None:
    path = folder / name
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(path.stat().st_mode | stat.S_IXUSR)


@pytest.fixture
def programs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The only directory in PATH, with the shell's own programs."""
    folder = tmp_path / "bin"
    folder.mkdir()
    monkeypatch.setenv("PATH", str(folder))
    return folder


# Runs until it is interrupted, like both programs, and writes its file at the end.
def _wait(at_end: str = "", signals: str = "INT TERM") -> str:
    attached = 'echo > "$0.attached"'
    return f'trap "{at_end}exit 0" {signals}; {attached}; while :; do /bin/sleep 0.02; done'


def _until_attached(programs: Path, count: int) -> None:
    """A load that outlasts the start of these programs on any machine."""
    while len(list(programs.glob("*.attached"))) < count:
        time.sleep(0.001)


@pytest.mark.process
def test_each_case_runs_once_under_each_program(programs: Path) -> None:
    (programs / "perf.txt").write_text(PERF)
    (programs / "strace.txt").write_text(STRACE)
    at_end = f"/bin/cp {programs}/strace.txt $4; "
    program(
        programs,
        "perf",
        f'if [ "$1" = report ]; then /bin/cat {programs}/perf.txt; exit; fi\n'
        f'echo "$@" > {programs}/asked\n' + _wait(),
    )
    program(programs, "strace", _wait(at_end))
    loads: list[int] = []

    def load() -> LoadResult:
        loads.append(1)
        _until_attached(programs, len(loads))
        return LoadResult(requests=100)

    found = costs.observe(load, [11, 12])
    assert len(loads) == 2
    assert (programs / "asked").read_text().split()[-2:] == ["-p", "11,12"]
    assert found.shares["runtime"] == pytest.approx(0.42)
    assert found.calls == {"futex": 10.0, "read": 4.0}  # close is too rare for a figure


@pytest.mark.process
def test_a_program_that_ignores_an_interrupt_is_terminated(
    programs: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(costs, "_ENDS", ((signal.SIGINT, 0.5), (signal.SIGTERM, 30.0)))
    (programs / "strace.txt").write_text(STRACE)
    at_end = f"/bin/cp {programs}/strace.txt $4; "
    program(programs, "strace", "trap '' INT\n" + _wait(at_end, "TERM"))

    def load() -> LoadResult:
        _until_attached(programs, 1)
        return LoadResult(requests=100)

    found = costs.observe(load, [11])
    assert found.calls == {"futex": 10.0, "read": 4.0}


@pytest.mark.process
def test_a_program_that_may_not_attach_reports_the_reason(
    programs: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(costs, "_ATTACH_SECONDS", 30.0)  # it may start late
    program(programs, "strace", 'echo "attach: ptrace: Operation not permitted" >&2; exit 1')
    loads: list[int] = []

    def load() -> LoadResult:
        loads.append(1)
        return LoadResult(requests=1)

    with pytest.raises(PegelError, match=r"strace exited immediately: .*Operation not permitted"):
        costs.observe(load, [os.getpid()])
    assert not loads


def test_missing_programs_are_reported_before_any_load_starts(programs: Path) -> None:
    assert not list(programs.iterdir())
    with pytest.raises(PegelError, match="needs perf or strace"):
        costs.check()


def test_tables_show_the_most_frequent_calls_and_sum_up_the_others() -> None:
    calls = {f"call{n}": float(20 - n) for n in range(10)}
    made = report_of(
        Row(
            target="pegel",
            workload="latency",
            case={"acks": "all"},
            costs=costs.Costs({"runtime": 0.7, "copies": 0.3}, calls),
        ),
        Row(target="kafka", workload="latency", case={"acks": "all"}),
    )
    shares, counted = tables(made)
    assert shares[1] == ["case", "target", "runtime", "copies"]
    assert shares[2] == [["latency: acks all", "pegel", "70", "30"]]
    assert counted[1] == ["case", "target", *(f"call{n}" for n in range(8)), "others"]
    assert counted[2] == [
        ["latency: acks all", "pegel", *(f"{20 - n}.0" for n in range(8)), f"{12 + 11}.0"]
    ]
    assert tables(report_of()) == []
