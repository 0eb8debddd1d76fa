"""``pegel monitor`` finds and stops programs as their packages install them."""

import sys

import pytest

from dev.support.node import free_port
from dev.support.waiting import wait_until
from pegel.runtime.networks.free_ports import HOST
from pegel_deploy.monitor import programs
from pegel_deploy.monitor.processes import Processes, fetch


@pytest.mark.process
def test_the_server_behind_a_wrapper_script_stops_too(tmp_path):
    port, processes = free_port(), Processes(tmp_path, lambda: False)
    url = f"http://{HOST}:{port}/"
    script = f'"$0" -m http.server --bind {HOST} --directory "$1" {port}; true'
    try:
        processes.start("server", ["/bin/sh", "-c", script, sys.executable, str(tmp_path)], url)
    finally:
        processes.stop()
    wait_until(lambda: fetch(url) is None, "the server has stopped")


def test_a_program_is_found_in_a_folder_that_only_root_has_on_its_path(tmp_path, monkeypatch):
    (tmp_path / "grafana").touch(mode=0o755)
    monkeypatch.setenv("PATH", "")
    monkeypatch.delenv("PEGEL_MONITORING_TOOLS", raising=False)
    monkeypatch.setattr(programs, "_SYSTEM_FOLDERS", (str(tmp_path),))
    assert programs.find("grafana") == str(tmp_path / "grafana")
