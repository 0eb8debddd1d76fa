"""A start or stop that takes long shows its progress, and nobody gives up while there is some."""

from __future__ import annotations

import asyncio
import signal
import subprocess
import sys
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from dev.support.logs import NOW, PATH, TOPIC_ID, Harness, batch, drain, settle
from pegel.testing import ClusterError, cluster
from pegel_broker.log import LogManager
from pegel_broker.node import run
from pegel_broker.node.service_manager import ServiceManager
from pegel_deploy.local_cluster import supervisor


async def test_the_logs_say_how_far_they_are_loaded():
    harness = Harness()
    manager = await harness.manager()
    for partition in range(2):
        log = manager.create("t", partition, TOPIC_ID)
        log.append_as_leader(batch(size=1_000_000), 0, NOW)
        await settle(log)
    await drain()
    harness.kill()
    manager, said = LogManager(harness.world, [PATH]), []
    harness.disk.fault = lambda _call, _path: said.append(manager.loading)
    await manager.start("cluster-1", 1)
    assert "loading its logs: 0 of 2 are done, 1 MB read" in said
    assert "loading its logs: 2 of 2 are done, 4 MB read" in said  # with what is written again
    assert manager.loading == ""


async def test_a_start_that_hangs_reports_nothing_more(monkeypatch):
    monkeypatch.setattr(run, "PROGRESS_INTERVAL", 0)
    states, reports = iter(["", "1 MB", "1 MB", "2 MB"]), []
    reporting = asyncio.create_task(
        run.report_progress(lambda: next(states, "2 MB"), reports.append)
    )
    await drain(20)
    reporting.cancel()
    assert reports == ["1 MB", "2 MB"]


@pytest.mark.process
@pytest.mark.parametrize("hangs", [False, True])
def test_a_local_cluster_waits_anew_after_each_report(monkeypatch, hangs):
    program = "import os\nfor _ in range(3): input(); os.write(2, b'loading')"
    program += "\ninput(); print('{\"id\": 1}', flush=True); input()"
    real, timeouts = cluster.readable, []

    def one_step(files, timeout):
        timeouts.append(timeout)
        if hangs and len(timeouts) == 3:
            return []
        print(file=process.stdin, flush=True)
        return real(files)

    monkeypatch.setattr(cluster, "readable", one_step)
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with subprocess.Popen([sys.executable, "-c", program], text=True, **pipes) as process:
        if hangs:
            with pytest.raises(ClusterError, match="its output was: loading"):
                cluster._ready_line(process)
        else:
            assert cluster._ready_line(process) == {"id": 1}
            assert timeouts == [cluster.READY_TIMEOUT] * 4


async def test_a_stop_asks_for_more_time_only_while_it_makes_progress(monkeypatch):
    async def stop(*, controlled):
        for logs.closing in ("", "1 file", "1 file", "2 files"):
            await drain(5)

    monkeypatch.setattr(run, "PROGRESS_INTERVAL", 0)
    logs, sent, reports = SimpleNamespace(), [], []
    await run._stop(Mock(logs=logs, stop=stop), ServiceManager(sent.append), reports.append)
    assert reports == ["1 file", "2 files"]
    assert sent == [f"EXTEND_TIMEOUT_USEC=60000000\nSTATUS={report}" for report in reports]


def test_up_kills_a_stopping_node_only_after_its_progress_has_ended(monkeypatch):
    now, signals, child = [0], {}, Mock(node_id=1)

    def wait(_timeout):
        now[0] += 1
        if now[0] <= 100:
            supervisor.Supervisor._hear(up, child, "syncing its logs")

    up = Mock(_hurry=False, _progress_at=0, _wait=wait, _alive=lambda: [child])
    monkeypatch.setattr(supervisor, "time", Mock(monotonic=lambda: now[0]))
    monkeypatch.setattr(supervisor, "os", Mock(kill=lambda _, sent: signals.update({sent: now[0]})))
    supervisor.Supervisor._stop(up)
    assert signals[signal.SIGKILL] == 100 + supervisor.STOP_TIMEOUT
