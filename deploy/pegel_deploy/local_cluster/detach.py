"""``pegel up --detach``: the cluster runs in a child, and the command ends when that is ready."""

from __future__ import annotations

import json
import os
import signal
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import BinaryIO

import click

from pegel.runtime.processes.readiness import readable
from pegel_deploy.local_cluster.directory_lock import FILE

LOG_FILE = "up.log"
_CHECK_INTERVAL = 0.05


def detach(directory: Path) -> Callable[[str], None]:
    """Continue in a new session, whose output goes to the directory's log. Only the child returns.

    Returns the function that lets the parent print the ready message and exit with 0. Until then,
    the parent shows the child's log. If the child exits first, the parent exits with 1.
    """
    path = directory / LOG_FILE
    reading, writing = os.pipe()
    sys.stdout.flush()
    sys.stderr.flush()
    with path.open("ab") as log, path.open("rb") as shown:
        shown.seek(0, os.SEEK_END)
        if pid := os.fork():
            os.close(writing)
            sys.exit(_wait_until_ready(pid, reading, shown))
        os.setsid()
        # A caller that reads the command's output waits until no process has that output open.
        with open(os.devnull, "rb") as nothing:
            for number, file in enumerate((nothing, log, log)):
                os.dup2(file.fileno(), number)
    os.close(reading)
    with suppress(OSError):  # The lock is inherited, and works without the id.
        (directory / FILE).write_text(f"{os.getpid()}\n")
    return partial(_tell_parent, writing)


def _tell_parent(pipe: int, message: str) -> None:
    with suppress(BrokenPipeError), open(pipe, "w", encoding="utf-8") as file:
        print(json.dumps(message), file=file)


def _wait_until_ready(pid: int, pipe: int, log: BinaryIO) -> int:
    """Return the exit code. A signal stops the child, so that no unannounced cluster remains."""
    signals: list[int] = []

    def stop_child(number: int, _frame: object) -> None:
        signals.append(number)
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, stop_child)
    received, has_exited = b"", False
    while not has_exited and (signals or not received.endswith(b"\n")):
        if readable([pipe], _CHECK_INTERVAL):
            received += os.read(pipe, 1 << 16)
        has_exited = os.waitpid(pid, os.WNOHANG)[0] != 0
        click.echo(log.read(), err=True, nl=False)
    if has_exited:
        click.echo("pegel up: the cluster has not started", err=True)
        return 1
    click.echo(json.loads(received))
    return 0
