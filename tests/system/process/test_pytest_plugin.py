"""Runs of pytest with the fixture ``kafka``: however they end, nothing is left behind."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

pytestmark = [pytest.mark.process, pytest.mark.nightly, pytest.mark.timeout(900)]

SUITE = """
import os, signal, time
from pathlib import Path
import pytest

@pytest.mark.parametrize("number", range(4))
def test_uses_the_cluster(kafka, number):
    topic = kafka.topic("same")
    topic.write(b"%d" % number)
    assert [record.value for record in topic.read()] == [b"%d" % number]
    with open("clusters", "a") as file:
        print(kafka.session.upstream, file=file)
    if number == 1:
        Path("pid").write_text(str(os.getpid()))
        {end}
"""
FOLLOWS = 120.0
BROKEN = "kafka.snapshot(); [kafka.broker(n).hang_disk() for n in (1, 2, 3)]; \
kafka.broker(1).cut_link(); "


@pytest.fixture
def temporary() -> Iterator[Path]:
    """The directory for all temporary files of such a run, which also identifies its processes."""
    with tempfile.TemporaryDirectory(prefix="pk") as name:
        yield Path(name)


def processes(temporary: Path) -> list[str]:
    found = []
    for process in psutil.process_iter():
        with suppress(psutil.Error):
            if process.environ().get("TMPDIR") == str(temporary):
                found.append(f"{process.pid} {process.cmdline()} {process.status()}")
    return found


def start(folder: Path, temporary: Path, end: str, *arguments: str) -> subprocess.Popen[str]:
    (folder / "test_it.py").write_text(SUITE.replace("{end}", end))
    return subprocess.Popen(
        [sys.executable, "-m", "pytest", "-p", "pegel.pytest_plugin", "-q", *arguments],
        cwd=folder,
        env={**os.environ, "TMPDIR": str(temporary)},
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        start_new_session=True,
    )


def assert_nothing_is_left(temporary: Path) -> None:
    deadline = time.monotonic() + FOLLOWS
    while time.monotonic() < deadline:
        left = [processes(temporary), [str(p) for p in temporary.glob("pegel-*")]]
        if not any(left):
            return
        time.sleep(0.05)
    raise AssertionError(f"still there: {left}")


def test_all_workers_share_one_cluster(tmp_path: Path, temporary: Path) -> None:
    run = start(tmp_path, temporary, "pass", "-n", "2")
    said, _ = run.communicate()
    assert run.returncode == 0, said
    assert len(set((tmp_path / "clusters").read_text().split())) == 1
    assert_nothing_is_left(temporary)


@pytest.mark.parametrize(
    ("end", "arguments"),
    [
        ("assert False", ["-x"]),
        ("os.kill(os.getpid(), signal.SIGKILL)", []),
        ("os.kill(os.getpid(), signal.SIGINT)", []),
        ("os.kill(os.getpid(), signal.SIGTERM)", []),
        ("os.kill(os.getpid(), signal.SIGKILL)", ["-n", "2"]),
        ("os.kill(os.getppid(), signal.SIGKILL)", ["-n", "2"]),
        ("os._exit(1)", []),  # like pytest-timeout ends a run
        (BROKEN + "os.kill(os.getpid(), signal.SIGKILL)", []),
        (BROKEN + "os.kill(os.getpid(), signal.SIGINT)", ["-n", "2"]),
    ],
    ids=[
        "-x",
        "killed",
        "Ctrl-C",
        "asked to end",
        "killed worker",
        "killed with workers",
        "time-out",
        "killed while all is broken",
        "Ctrl-C while all is broken",
    ],
)
def test_nothing_is_left_behind(
    tmp_path: Path, temporary: Path, end: str, arguments: list[str]
) -> None:
    run = start(tmp_path, temporary, end, *arguments)
    run.communicate()
    assert (tmp_path / "clusters").exists(), "it never used a cluster"
    assert run.returncode != 0
    assert_nothing_is_left(temporary)


def test_the_next_run_finds_a_cluster_that_was_kept(tmp_path: Path, temporary: Path) -> None:
    for seconds in (600, 0):  # the second run may start late
        run = start(tmp_path, temporary, "pass", f"--kafka-keep={seconds}")
        said, _ = run.communicate()
        assert run.returncode == 0, said
    assert len(set((tmp_path / "clusters").read_text().split())) == 1
    assert_nothing_is_left(temporary)


def test_the_remains_of_a_killed_process_do_no_harm(tmp_path: Path, temporary: Path) -> None:
    run = start(tmp_path, temporary, "time.sleep(100)")
    while not (tmp_path / "pid").exists():
        time.sleep(0.05)
    (keeper,) = [int(p.split()[0]) for p in processes(temporary) if "suite.cluster_server" in p]
    os.kill(keeper, signal.SIGKILL)
    run.kill()
    run.communicate()
    run = start(tmp_path, temporary, "pass")
    said, _ = run.communicate()
    assert run.returncode == 0, said
    assert_nothing_is_left(temporary)
