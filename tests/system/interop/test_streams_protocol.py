"""Kafka Streams with ``group.protocol=streams`` (KIP-1071), which Pegel does not support."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

import pegel
from dev.campaigns.exactly_once.applications import APPLICATIONS
from dev.support.kafka_jars import CLASSPATH, MISSING
from pegel.testing import LocalCluster

pytestmark = [
    pytest.mark.interop,
    pytest.mark.process,
    pytest.mark.long,
    pytest.mark.java,
    pytest.mark.skipif(shutil.which("javac") is None, reason="there is no javac here"),
    pytest.mark.skipif(not CLASSPATH, reason=MISSING),
]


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
