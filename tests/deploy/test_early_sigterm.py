"""A container obeys SIGTERM from its start, although Linux shields its first process."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from pegel_bench.chaos.lan import why_not
from tests.deploy.containers import IMAGE

pytestmark = pytest.mark.process
as_first_process = pytest.mark.skipif(bool(why_not()), reason=why_not())
_SIGNAL = (
    "import os, signal, threading\nterminate = lambda *_: os.kill(os.getpid(), signal.SIGTERM)\n"
)


def _first_process(folder: Path, startup: str, **variables: str) -> int:
    """Run the image's command. Python runs ``startup`` before any code of Pegel."""
    (folder / "sitecustomize.py").write_text(_SIGNAL + startup)
    for source, name in ("usr/local/bin/pegel", "pegel"), ("etc/kafka/docker/run", "start"):
        text = (IMAGE / source).read_text()
        (folder / name).write_text(text.replace("/opt/pegel/bin", str(Path(sys.executable).parent)))
        (folder / name).chmod(0o755)
    variables |= {"PATH": f"{folder}:{os.environ['PATH']}", "PYTHONPATH": str(folder)}
    command = ["unshare", "--pid", "--kill-child", str(folder / "start")]
    return subprocess.run(command, env=variables, timeout=60, check=False).returncode


@as_first_process
def test_a_node_obeys_a_signal_from_before_its_imports(tmp_path: Path) -> None:
    data = str(tmp_path / "data")
    assert _first_process(tmp_path, "terminate()", KAFKA_LOG_DIRS=data) == 143


@as_first_process
@pytest.mark.parametrize(("program", "code"), [("container", 0), ("registry", 143)])
@pytest.mark.ci
def test_a_registry_obeys_a_signal_as_either_of_its_programs_starts(
    tmp_path: Path, program: str, code: int
) -> None:
    startup = f"import sys\nif any(x.endswith({program!r}) for x in sys.orig_argv[:4]): terminate()"
    variables = {"SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS": "localhost:1"}
    assert _first_process(tmp_path, startup, **variables) == code


def _exit_code(program: str) -> int:
    start = "from pegel_tools.cli.shared.early_sigterm import exit_on_sigterm\nexit_on_sigterm(7)\n"
    command = [sys.executable, "-c", _SIGNAL + start + program]
    return subprocess.run(command, timeout=60, check=False).returncode


@pytest.mark.ci
def test_a_signal_during_a_finalizer_is_not_lost() -> None:
    program = "class Garbage:\n  def __del__(self): terminate(); os.getpid()\nGarbage()\n"
    assert _exit_code(program + "threading.Event().wait()") == 7


def test_a_process_does_not_wait_for_a_name_server() -> None:
    program = """
import socket
from pegel.runtime.networks.network import is_this_host

def silent(*_, **__):  # like the C library, it runs no handler of Python
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
    terminate()
    threading.Event().wait()

socket.getaddrinfo = silent
is_this_host("pegel-1")
"""
    assert _exit_code(program) == 7
