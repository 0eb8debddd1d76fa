"""``pegel down``: stops the ``pegel up`` of a data directory, and every other node there.

The process id in a file may be stale, or be that of another container or host. So ``pegel up`` gets
no signal: this command holds a lock instead, which ``pegel up`` checks. Such a request ends with
the command, and cannot stop a later start. A node that was started separately gets a signal only if
the process with its id has the node's lock file open.
"""

from __future__ import annotations

import fcntl
import os
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import click

from pegel.text.plurals import joined, span
from pegel_deploy.local_cluster.directory_lock import (
    FILE,
    NODE_LOCK,
    NODES_WAIT,
    STOP_FILE,
    holder,
    running_nodes,
)
from pegel_tools.cli.shared.options import fail
from pegel_tools.cli.shared.output import echo
from pegel_tools.cli.shared.value_types import Directory

# In seconds. `pegel up` kills nodes that make no progress for 30 s.
STOP_TIMEOUT = 60.0
_NOTICE = 3.0
_LSOF_TIMEOUT = 20.0
_CHECK_INTERVAL = 0.02


@click.command()
@click.option(
    "--data-dir",
    default="pegel-data",
    show_default=True,
    type=Directory(),
    help="The directory that `pegel up` was started with.",
)
def down(data_dir: str) -> None:
    """Stop the cluster that `pegel up` runs in this folder.

    Nodes that were added or started again by hand stop too. The command ends when all have stopped,
    and also succeeds if none was running. The data stays until you delete its directory.
    """
    directory = Path(data_dir).absolute()
    if not (directory / FILE).exists():
        fail(
            f"`pegel up` has never run with its data in {directory}: run this in the folder where "
            "you started it, or give the same --data-dir"
        )
    try:
        was_running = holder(directory / FILE) is not None
        if was_running:
            _stop(directory)
        stopped = _stop_nodes(directory)
        left = running_nodes(directory)
    except PermissionError as error:
        fail(f"{error.filename} cannot be opened: run this as the user who started `pegel up`")
    for name, pid in left.items():
        why = (
            f"has not stopped within {span(STOP_TIMEOUT)}: see its log; kill -9 {pid} ends it"
            if name in stopped
            else "runs as another user, or in another container or host: stop it there"
        )
        echo(f"pegel: {name} {why}", err=True)
    names = ["`pegel up`"] * was_running + [name for name in stopped if name not in left]
    if names:
        echo(f"stopped {joined(names)}; the data stays in {shlex.quote(str(directory))}")
    else:
        echo(f"no `pegel up` is running in {directory}")
    if left:
        fail("the cluster has not stopped completely, so do not delete its directory yet")


def _stop_nodes(directory: Path) -> list[str]:
    """Stop the nodes that run without a `pegel up`, and return those that got the signal."""
    told = []
    for name, pid in running_nodes(directory).items():
        if _has_open(pid, directory / name / NODE_LOCK):
            with suppress(ProcessLookupError, PermissionError):
                os.kill(pid, signal.SIGTERM)
                told.append(name)
                os.kill(pid, signal.SIGCONT)  # a paused process could not exit

    def have_stopped() -> bool:
        return running_nodes(directory).keys().isdisjoint(told)

    if not _wait_until(have_stopped, min(_NOTICE, STOP_TIMEOUT)):
        echo(f"pegel: waiting for {joined(told)} to stop", err=True)
        _wait_until(have_stopped, STOP_TIMEOUT - _NOTICE)
    # The nodes of a `pegel up` that was killed exit by themselves.
    _wait_until(lambda: not running_nodes(directory), NODES_WAIT)
    return told


def _has_open(pid: int, path: Path) -> bool:
    """Only Linux lists open files in /proc. macOS comes with lsof."""
    if sys.platform != "linux":
        lsof = shutil.which("lsof") or "/usr/sbin/lsof"
        with suppress(OSError, subprocess.TimeoutExpired):
            command = [lsof, "-t", "-a", "-p", str(pid), "--", str(path)]
            found = subprocess.run(command, capture_output=True, timeout=_LSOF_TIMEOUT, check=False)
            return pid > 0 and found.stdout.split() == [b"%d" % pid]
        return False
    with suppress(OSError):
        for link in Path(f"/proc/{pid}/fd").iterdir():
            with suppress(OSError):  # That file was closed meanwhile.
                if link.samefile(path):
                    return True
    return False


def _stop(directory: Path) -> None:
    def has_stopped() -> bool:
        return holder(directory / FILE) is None

    with (directory / STOP_FILE).open("a+") as request:
        fcntl.flock(request, fcntl.LOCK_SH)
        if _wait_until(has_stopped, min(_NOTICE, STOP_TIMEOUT)):
            return
        echo("pegel: waiting for `pegel up` to stop", err=True)
        if not _wait_until(has_stopped, STOP_TIMEOUT - _NOTICE):
            fail(
                f"`pegel up` has not stopped within {span(STOP_TIMEOUT)}: see its terminal; if it "
                "was suspended with Ctrl-Z, continue it with fg"
            )


def _wait_until(condition: Callable[[], bool], seconds: float) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(_CHECK_INTERVAL)
    return True
