"""Locks for the directory of a cluster: one ``pegel up``, and one process per node."""

from __future__ import annotations

import os
import shlex
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

import click

from pegel.runtime.disks.disk import Lock, LockedError, RealDisk

FILE = "up.lock"
# `pegel down` locks this file for as long as it waits for `pegel up` to stop.
STOP_FILE = "down.lock"
NODE_LOCK = "node.lock"
NODE_LOCKS = f"node-*/{NODE_LOCK}"
# After `pegel up` was killed, its nodes exit by themselves, but not immediately.
NODES_WAIT = 3.0


def claim(directory: Path) -> Lock:
    """Lock the directory until the lock is closed; the lock file contains this process's id.

    Raises:
        click.ClickException: another `pegel up`, or a separately started node, is running there.
    """
    try:
        lock = RealDisk().lock(str(directory / FILE))
    except LockedError as error:
        quoted = shlex.quote(str(directory))
        raise click.ClickException(
            f"another `pegel up` (pid {error.holder}) is running the cluster in {directory}: stop "
            f"it first (Ctrl-C there, or `pegel down --data-dir {quoted}`). To restart a single "
            f"node that has stopped, use `pegel server --config {quoted}/node-N/server.properties`"
        ) from None
    deadline = time.monotonic() + NODES_WAIT
    while running := running_nodes(directory):
        if time.monotonic() > deadline:
            lock.close()
            raise click.ClickException(_who_runs(directory, running))
        time.sleep(0.05)
    # A full disk could not create it later, and another user's file could not be tested.
    with suppress(OSError):
        (directory / STOP_FILE).touch()
    return lock


def is_asked_to_stop(directory: Path) -> bool:
    """Whether a `pegel down` is waiting for this directory's `pegel up`."""
    try:
        return holder(directory / STOP_FILE) is not None
    except OSError:  # a cluster must outlive a failing disk
        return False


def runs(directory: Path, controllers: Iterable[int]) -> bool:
    """Whether the cluster is running: its `pegel up`, or one of its controllers."""
    locks = (directory / f"node-{node_id}" / NODE_LOCK for node_id in controllers)
    return any(holder(path) is not None for path in (directory / FILE, *locks))


def running_nodes(directory: Path) -> dict[str, int]:
    """The process of each running node, by name."""
    found = {path.parent.name: holder(path) for path in sorted(directory.glob(NODE_LOCKS))}
    return {name: pid for name, pid in found.items() if pid is not None}


def _who_runs(directory: Path, running: Mapping[str, int]) -> str:
    verb, them = ("is", "it") if len(running) == 1 else ("are", "them")
    pids = " ".join(str(pid) for pid in running.values() if pid)
    return (
        f"{', '.join(running)} in {directory} {verb} already running, without a `pegel up`: stop "
        f"{them} first{f' (kill {pids})' if pids else ''}"
    )


def holder(path: Path) -> int | None:
    """The process that holds the lock at ``path``, 0 if unknown; None if it is not locked."""
    return RealDisk().lock_holder(str(path))


def last_holder(path: Path) -> int:
    """The other process that last locked ``path``, if it is still alive; otherwise 0.

    Suitable for frequent checks: it only reads the file, while ``holder`` could briefly block a
    node that is just starting. Before doing anything to that process, use ``holder`` to confirm
    that it still has the lock.
    """
    try:
        pid = int(path.read_bytes())
        if pid <= 0 or pid == os.getpid():
            return 0
        os.kill(pid, 0)
    except PermissionError:
        return pid  # owned by another user
    except (OSError, ValueError, OverflowError):
        return 0
    return pid


def others(directory: Path) -> dict[str, int]:
    """Nodes that are running in the directory but were not started by this process.

    A lock is tested only if its last holder is alive, as another node may be about to take it.
    """
    found = {path.parent.name: (path, last_holder(path)) for path in directory.glob(NODE_LOCKS)}
    return {name: pid for name, (path, pid) in sorted(found.items()) if pid and holder(path) == pid}
