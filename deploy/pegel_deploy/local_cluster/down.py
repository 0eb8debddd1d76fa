"""``pegel down``: asks the ``pegel up`` of a data directory to stop.

No signal is sent: the process id in a file may be stale, or be that of another container or host.
This command holds a lock instead, which ``pegel up`` checks. So a request ends with the command,
and cannot stop a later start.
"""

from __future__ import annotations

import fcntl
import shlex
import time
from collections.abc import Callable
from pathlib import Path

import click

from pegel.text.plurals import span
from pegel_deploy.local_cluster.directory_lock import FILE, NODES_WAIT, STOP_FILE, holder, others
from pegel_tools.cli.shared.options import fail
from pegel_tools.cli.shared.output import echo
from pegel_tools.cli.shared.value_types import Directory

# In seconds. `pegel up` kills nodes that make no progress for 30 s.
STOP_TIMEOUT = 60.0
_NOTICE = 3.0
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

    The command ends when the cluster has stopped, and also succeeds if it was not running. The data
    stays until you delete its directory.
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
        _wait_until(lambda: not others(directory), NODES_WAIT)
        separate = others(directory)
    except PermissionError as error:
        fail(f"{error.filename} cannot be opened: run this as the user who started `pegel up`")
    for name, pid in separate.items():
        echo(f"pegel: {name} keeps running without a `pegel up`: kill {pid} stops it", err=True)
    if was_running:
        echo(f"stopped `pegel up`; its data stays in {shlex.quote(str(directory))}")
    else:
        echo(f"no `pegel up` is running in {directory}")
    if separate:
        fail("the cluster has not stopped completely, so do not delete its directory yet")


def _stop(directory: Path) -> None:
    def has_stopped() -> bool:
        return holder(directory / FILE) is None

    with (directory / STOP_FILE).open("a+") as request:
        fcntl.flock(request, fcntl.LOCK_SH)
        if _wait_until(has_stopped, min(_NOTICE, STOP_TIMEOUT)):
            return
        echo(
            "pegel: waiting for `pegel up` to stop; if release 0.8.0 started it, press Ctrl-C in "
            "its terminal",
            err=True,
        )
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
