"""Kafka Streams with ``group.protocol=streams`` (KIP-1071), which Pegel does not support."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

import pegel
from dev.campaigns.exactly_once.applications import APPLICATIONS
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.interop, pytest.mark.process, pytest.mark.nightly, pytest.mark.java]


def test_the_error_tells_the_application_what_to_use(tmp_path: Path) -> None:
    with LocalCluster(brokers=1) as cluster:
        with pegel.Client(cluster.bootstrap) as client:
            for topic in ("lines", "counts", "left", "right", "joined"):
                client.create_topic(topic)
        command = APPLICATIONS["streams"].start(cluster.bootstrap, tmp_path)
        process = subprocess.Popen(
            [*command, "group.protocol=streams"], stdout=subprocess.PIPE, text=True
        )
        assert process.stdout is not None
        ended = next(line for line in process.stdout if line.startswith("a thread ended"))
        process.kill()
        process.communicate()
    assert "set group.protocol=classic" in ended
