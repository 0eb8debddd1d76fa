"""Data directories on other file systems than a local disk, and copies of them."""

import os
import shutil
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import count
from pathlib import Path
from random import Random

import pytest

import pegel
from dev.support.losses import offsets_if_any
from dev.support.waiting import wait_until
from pegel.admin.types import ConfigResourceType
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.ci]

ROOT = Path(__file__).resolve().parents[3]
SETTINGS = {"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"}
TOPICS = ("orders", "payments")


@pytest.mark.linux("mounts file systems")
@pytest.mark.parametrize("kind", ["overlayfs", "tmpfs", "bindfs"])
def test_the_life_of_a_topic(kind: str, tmp_path: Path) -> None:
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs root, to mount a file system")
    if kind == "bindfs" and not (shutil.which("bindfs") and os.access("/dev/fuse", os.W_OK)):
        pytest.skip("needs bindfs and /dev/fuse")
    program = Path(__file__).parent / "programs" / "topic_life.py"
    command = ["unshare", "--mount", sys.executable, program, kind, tmp_path]
    path = os.pathsep.join(filter(None, [os.environ.get("PYTHONPATH"), str(ROOT)]))
    done = subprocess.run(
        command, env=os.environ | {"PYTHONPATH": path}, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr


def _keep_busy(bootstrap: str, stop: threading.Event) -> None:
    """Each record has its offset as its value. A group commits it, and the metadata changes."""
    with pegel.Client(bootstrap) as client:
        for first in count(0, 5):
            for topic in TOPICS:
                client.send_many(topic, [(b"%d" % n).ljust(500) for n in range(first, first + 5)])
            client.admin.alter_group_offsets("g", {(topic, 0): first + 5 for topic in TOPICS})
            client.admin.alter_config(
                ConfigResourceType.TOPIC, "orders", {"retention.ms": 10**9 + first}
            )
            if stop.wait(0.02):
                return


def _copy_slowly(source: Path, target: Path, random: Random) -> None:
    target.mkdir()
    paths = sorted(source.iterdir())
    for path in random.sample(paths, len(paths)):
        if path.is_dir():
            _copy_slowly(path, target / path.name, random)
        elif path.is_file():
            with suppress(FileNotFoundError):
                shutil.copy2(path, target)
        time.sleep(0.1 * random.random())


def _check_copy(client: pegel.Client) -> None:
    for topic in TOPICS:
        end = client.send(topic, b"-1").offset
        with client.consumer(topic, offset_reset="earliest") as consumer:
            assert [int(next(consumer).value) for _ in range(end)] == list(range(end))
        # The group gets the first new record, even if it had committed an offset beyond it.
        with client.consumer(partitions=[(topic, 0)], group="g", offset_reset="latest") as consumer:
            assert 0 < next(consumer).offset <= end


@pytest.mark.parametrize("copies", [2, pytest.param(20, marks=pytest.mark.nightly)])
def test_slow_copies_of_a_busy_broker_start_and_go_on(copies: int, tmp_path: Path) -> None:
    home, stop = tmp_path / "cluster", threading.Event()
    with LocalCluster(1, home, settings=SETTINGS) as cluster, ThreadPoolExecutor(21) as pool:
        with pegel.Client(cluster.bootstrap) as client:
            for topic in TOPICS:
                client.create_topic(topic, partitions=1, config={"segment.bytes": 200_000})
            busy = pool.submit(_keep_busy, cluster.bootstrap, stop)
            try:
                wait_until(lambda: busy.done() or offsets_if_any(client, "g"))
                copying = []
                for seed in range(copies):
                    copying.append(
                        pool.submit(_copy_slowly, home, tmp_path / str(seed), Random(seed))
                    )
                    time.sleep(0.5)
                for one in copying:
                    one.result()
            finally:
                stop.set()
        busy.result()
    for seed in range(copies):
        shutil.rmtree(home)
        (tmp_path / str(seed)).rename(home)
        with LocalCluster(1, home, settings=SETTINGS) as cluster:
            with pegel.Client(cluster.bootstrap) as client:
                _check_copy(client)
            assert "log_directory_copied" in cluster.log_of(1)
