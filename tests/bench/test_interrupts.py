"""Ctrl-C while clusters start, and while a run is already ending."""

from __future__ import annotations

import asyncio
import os
import signal
import sys
import time
from pathlib import Path
from threading import Thread

import psutil
import pytest

from dev.support.fake_broker import FakeCluster
from pegel_bench.run.bench import Bench, Watcher
from pegel_bench.run.fleet import Interrupt
from pegel_bench.shared.processes import run_to_end, signals_held
from pegel_bench.systems.kafka import VERSION
from pegel_bench.systems.targets import Target
from pegel_bench.workloads.footprint import _ready_seconds
from tests.bench.running import finished


def strike() -> None:
    signal.raise_signal(signal.SIGINT)


def test_the_first_signal_requests_the_end_the_second_forces_it_and_a_third_is_ignored() -> None:
    with Interrupt() as interrupt:
        strike()
        assert interrupt.asked
        with pytest.raises(KeyboardInterrupt):
            strike()
        strike()


def test_the_first_signal_ends_a_run_without_partial_results() -> None:
    with Interrupt() as interrupt:
        with pytest.raises(KeyboardInterrupt), interrupt.at_once():
            strike()
        assert interrupt.asked
        strike()  # while child processes are being stopped
    with Interrupt() as interrupt:
        with interrupt.at_once():
            pass
        strike()
        assert interrupt.asked
        with pytest.raises(KeyboardInterrupt), interrupt.at_once():  # it arrived a moment earlier
            raise AssertionError


def test_more_signals_while_brokers_stop_have_no_effect() -> None:
    with Interrupt() as interrupt:
        strike()
        interrupt.end()
        strike()


def test_a_child_process_is_registered_before_a_signal_can_interrupt_its_start() -> None:
    noted = []

    def start() -> None:
        with interrupt.at_once(), signals_held():
            strike()
            noted.append("process")

    with Interrupt() as interrupt, pytest.raises(KeyboardInterrupt):
        start()
    assert noted


@pytest.mark.process
@pytest.mark.ci
def test_an_interrupt_while_waiting_for_a_program_leaves_no_process(tmp_path: Path) -> None:
    started = tmp_path / "started"

    def strike_once_it_runs() -> None:
        while not (started.exists() and started.read_text().endswith("\n")):
            time.sleep(0.001)
        os.kill(os.getpid(), signal.SIGINT)

    with Interrupt() as interrupt:
        Thread(target=strike_once_it_runs).start()
        with pytest.raises(KeyboardInterrupt), interrupt.at_once():
            run_to_end(["sh", "-c", f"echo $$ > {started}; exec sleep 50"])
        assert not psutil.pid_exists(int(started.read_text()))


@pytest.mark.process
@pytest.mark.parametrize("hangs", ["format", "kafka.Kafka"])
async def test_ctrl_c_while_kafka_starts_leaves_nothing_behind(tmp_path: Path, hangs: str) -> None:
    """``java`` is a script here: it hangs while it formats the storage, or while a node runs."""
    cache = tmp_path / "pegel-bench" / f"kafka-{VERSION}"
    cache.mkdir(parents=True)
    (cache / ".complete").touch()
    started, scratch = tmp_path / "started", tmp_path / "scratch"
    scratch.mkdir()
    java = tmp_path / "java"
    java.write_text(
        f'#!/bin/sh\ncase "$*" in *{hangs}*) echo $$ >> {started}; exec sleep 50;; esac\n'
    )
    java.chmod(0o755)

    async with FakeCluster() as cluster:
        process = await asyncio.create_subprocess_exec(
            sys.executable,
            "-m",
            "pegel",
            "bench",
            "throughput",
            "-b",
            cluster.bootstrap,
            "--compare",
            "kafka",
            "--brokers",
            "1",
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            env={
                **os.environ,
                "PATH": f"{tmp_path}:{os.environ['PATH']}",
                "TMPDIR": str(scratch),
                "XDG_CACHE_HOME": str(tmp_path),
            },
        )
        while not (started.exists() and started.read_text().endswith("\n")):
            assert process.returncode is None
            await asyncio.sleep(0.01)
        process.send_signal(signal.SIGINT)
        code, _, err = await finished(process)
        assert (code, err) == (130, "pegel: interrupted: nothing was measured\n")
        for pid in map(int, started.read_text().split()):
            assert not psutil.pid_exists(pid)
        assert not list(scratch.iterdir())
        assert not cluster.topics


class _Cluster:
    """Counts how often such a cluster was started and stopped."""

    count = stopped = 0

    def start(self) -> None:
        _Cluster.count += 1
        self.ready_seconds = float(_Cluster.count)

    def stop(self) -> None:
        _Cluster.stopped += 1


def test_time_to_ready_is_measured_again_in_every_round() -> None:
    first = _Cluster()
    first.start()
    target = Target("pegel", "127.0.0.1:1", "1", first, another=_Cluster)  # type: ignore[arg-type]
    bench = Bench([target], Watcher(lambda text: None, lambda *_: None), Interrupt(), {})
    assert [_ready_seconds(bench, target, number) for number in (1, 2, 3)] == [1.0, 2.0, 3.0]
    assert _Cluster.stopped == 2
