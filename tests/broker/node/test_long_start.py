"""A start that takes long shows its progress, and nobody gives up while there is some."""

from __future__ import annotations

import asyncio
import subprocess
import sys

import pytest

from dev.support.logs import NOW, PATH, TOPIC_ID, Harness, batch, drain, settle
from pegel.testing import ClusterError, cluster
from pegel_broker.log import LogManager
from pegel_broker.node import run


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
    assert "loading its logs: 1 of 2 are done, 1 MB read" in said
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
