"""The ports of a stopped cluster wait for its next start."""

from __future__ import annotations

from pathlib import Path

import pytest

from pegel.runtime.networks import free_ports
from pegel.runtime.networks.free_ports import Ports
from pegel.testing import LocalCluster, NodeProcess


@pytest.mark.linux("nothing is held elsewhere")
@pytest.mark.ci
def test_ports_stay_reserved_if_the_directory_remains(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    cluster = LocalCluster(data_dir=tmp_path)
    with Ports() as running:
        ports = running.find(4)
        client, controller, http, page = (f"127.0.0.1:{port}" for port in ports)
        cluster.nodes[1] = NodeProcess(1, -1, client, controller, http, tmp_path, alive=False)
        cluster.page = f"http://{page}/"
        cluster.stop()
    for port in ports:
        monkeypatch.setattr(free_ports, "RANGE", range(port, port + 1))
        with Ports() as others, pytest.raises(OSError, match="no 1 free ports"):
            others.find(1)
        with Ports() as again:
            assert again.hold(port), "the cluster itself can use it"
