"""The image of `make image`: Compose files run with it, and records outlive a container."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

import pegel
from dev.support.waiting import wait_until
from tests.deploy.compose_file import FOLDER, services
from tests.deploy.compose_up import GOOD, STARTED, up
from tests.deploy.podman import IMAGE, Podman, podman

pytestmark = [
    pytest.mark.process,
    pytest.mark.image,
    pytest.mark.nightly,
    pytest.mark.skipif(not IMAGE, reason="PEGEL_TEST_IMAGE names no image: run make image"),
]
# As users write it, with KRaft and with ZooKeeper.
TESTCONTAINERS = """
import pegel
from testcontainers.community.kafka import KafkaContainer

for kraft in True, False:
    container = KafkaContainer("pegel-test:8.0.0")
    if kraft:
        container.with_kraft()
    with container, pegel.Client(container.get_bootstrap_server()) as client:
        client.create_topic("orders")
        print(client.send("orders", b"10 euros").offset)
"""


@pytest.mark.parametrize("file", sorted(FOLDER.rglob("*.yml")), ids=lambda file: file.stem)
def test_compose_files_run_unchanged(file: Path, tmp_path: Path) -> None:
    found = up(file, tmp_path / "run", Podman)
    assert len(found) >= len(services(file))
    assert set(found.values()) <= GOOD


def test_testcontainers_start_the_image(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The module for Python, with podman in place of Docker."""
    socket = f"unix://{tmp_path}/podman.sock"
    podman("tag", IMAGE, "pegel-test:8.0.0")
    monkeypatch.setenv("DOCKER_HOST", socket)
    monkeypatch.setenv("TESTCONTAINERS_RYUK_DISABLED", "true")  # an image from the internet
    monkeypatch.setenv("TESTCONTAINERS_CONNECTION_MODE", "docker_host")
    with subprocess.Popen(["podman", "system", "service", "--time", "0", socket]) as service:
        try:
            wait_until((tmp_path / "podman.sock").exists, "podman listens")
            found = subprocess.run(
                [sys.executable, "-c", TESTCONTAINERS], capture_output=True, text=True, check=False
            )
        finally:
            service.terminate()
    assert found.returncode == 0, found.stderr
    assert found.stdout.split() == ["0", "0"]


def test_records_outlive_the_container() -> None:
    name = "pegel-test-volume"
    data = "/var/lib/kafka/data"
    for round_ in range(2):
        podman(
            "run",
            "--detach",
            "--name",
            name,
            "--publish",
            "127.0.0.1:9092:9092",
            "--volume",
            f"{name}:{data}",
            "--env",
            f"KAFKA_LOG_DIRS={data}",
            "--env",
            "KAFKA_PROCESS_ROLES=broker,controller",
            "--env",
            "KAFKA_NODE_ID=1",
            "--env",
            "KAFKA_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093",
            "--env",
            "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092",
            "--env",
            "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
            "--env",
            "KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9093",
            IMAGE,
        )
        try:
            wait_until(lambda: STARTED in podman("logs", name), "the node starts")
            assert "Uid:\t1000\t" in podman("exec", name, "cat", "/proc/1/status")
            with pegel.Client("localhost:9092") as client:
                if round_ == 0:
                    client.create_topic("orders")
                assert client.send("orders", b"10 euros").offset == round_
            podman("stop", name)
            # Not 137: it stopped within the grace period.
            assert podman("inspect", name, "--format", "{{.State.ExitCode}}") == "0"
        finally:
            podman("rm", "--force", name)
    podman("volume", "rm", name)
