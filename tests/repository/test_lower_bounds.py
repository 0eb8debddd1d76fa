"""Pegel works with the oldest versions that pyproject.toml allows."""

from __future__ import annotations

import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]

# Uses each dependency: brokers with authentication, every codec, pages, tables, RPC.
_USE = """
import subprocess, sys, urllib.request
import pegel
from pegel.testing import LocalCluster

with LocalCluster(brokers=1, sasl=True) as cluster:
    with pegel.Client(cluster.bootstrap, credentials=cluster.credentials) as client:
        client.create_topic("t")
        for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
            with client.producer(compression=codec) as producer:
                producer.send("t", codec.encode() * 100)
        with client.consumer("t", offset_reset="earliest") as consumer:
            seen = 0
            while seen < 5:
                seen += len(consumer.next_batch(timeout=30) or ())
        print(pegel.__name__, client.admin.describe_users()[0].name)
    token = (cluster.data_dir / "prometheus.token").read_text().strip()
    for accepted in ("text/plain", "application/openmetrics-text; version=1.0.0"):
        headers = {"Accept": accepted, "Authorization": f"Bearer {token}"}
        request = urllib.request.Request(f"http://{cluster.nodes[1].http}/metrics", headers=headers)
        with urllib.request.urlopen(request, timeout=30) as page:
            assert b"pegel_" in page.read()
from pegel_tools.cli.shared.output import _print_rich
_print_rich(["a"], [["b"]], "", set(), 1)
import pegel_bench.run.bench
"""


@pytest.mark.nightly
def test_every_lower_bound_works(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PEGEL_COMPILE", "0")
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    oldest = []
    for dependency in project["dependencies"]:
        found = re.fullmatch(r"([\w-]+)>=([\w.]+)", dependency)
        assert found, f"{dependency} has no lower bound"
        oldest.append(f"{found[1]}=={found[2]}")
    python = tmp_path / "venv" / "bin" / "python"
    for command in (
        [sys.executable, "-m", "venv", str(tmp_path / "venv")],
        [str(python), "-m", "pip", "install", "--quiet", *oldest],
        [str(python), "-m", "pip", "install", "--quiet", "--no-deps", str(ROOT)],
        [str(python), "-W", "error::DeprecationWarning:pegel", "-c", _USE],
    ):
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 0, (oldest, done.stdout, done.stderr)
