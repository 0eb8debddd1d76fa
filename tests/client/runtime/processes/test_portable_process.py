"""Systems without ``/proc`` have the process metrics that dashboards and alerts use."""

from __future__ import annotations

import psutil
import pytest
from prometheus_client import ProcessCollector

from pegel.runtime.processes import portable_process


@pytest.mark.process
@pytest.mark.long
def test_the_values_agree_with_psutil(monkeypatch, tmp_path):
    without_proc = ProcessCollector(proc=str(tmp_path), registry=None)
    monkeypatch.setattr(portable_process, "PROCESS_COLLECTOR", without_proc)
    families = portable_process.process_collector().collect()
    found = {sample.name: sample.value for family in families for sample in family.samples}
    process = psutil.Process()
    assert found["process_resident_memory_bytes"] == pytest.approx(process.memory_info().rss, 0.2)
    assert 3 <= found["process_open_fds"] < found["process_max_fds"]
    assert found["process_cpu_seconds_total"] > 0
