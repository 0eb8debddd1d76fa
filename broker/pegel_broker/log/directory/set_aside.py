"""Keeps track of the folders in a log directory whose records were set aside."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from pegel_broker.log.directory.leftovers import Leftovers
from pegel_broker.log.directory.log_directory import LogDirectory

# The broker checks this often (in seconds) whether the operator has removed the folders that were
# set aside.
CHECK_INTERVAL = 1.0


class SetAsideFolders:
    """The paths of the folders that were set aside. The broker reports them in its heartbeats."""

    def __init__(self, directory: LogDirectory, leftovers: Leftovers) -> None:
        self._leftovers = leftovers
        self._directory = directory
        self._paths: dict[str, None] = {}
        self._check_at = 0.0

    def add(self, path: str) -> None:
        self._paths[path] = None

    async def remove(self, name: str) -> None:
        """Delete the folder with this name, if it is one of them."""
        directory, path = self._directory, f"{self._directory.path}/{name}"
        disk, is_gone = directory.disk, asyncio.Event()

        def remove(may_go_on: Callable[[], bool]) -> bool:
            if disk.exists(path) and not disk.remove_tree(path, may_go_on):
                return False
            disk.sync_directory(directory.path)
            return True

        if path in self._paths:
            self._leftovers.remove(path, remove, is_gone.set)
            await is_gone.wait()
            self._paths.pop(path, None)

    def paths(self) -> list[str]:
        """Return the paths, oldest first.

        This also starts a check in the background, so that later calls omit the folders that have
        been removed.
        """
        paths, directory = list(self._paths), self._directory
        if paths and directory.clock.monotonic() >= self._check_at:
            self._check_at = float("inf")
            exists = directory.disk.exists
            directory.run("background", lambda: [p for p in paths if not exists(p)], self._forget)
        return paths

    def _forget(self, gone: list[str]) -> None:
        self._check_at = self._directory.clock.monotonic() + CHECK_INTERVAL
        for path in gone:
            self._paths.pop(path, None)
