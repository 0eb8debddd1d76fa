"""Kills server processes that would otherwise outlive the process that started them."""

from __future__ import annotations

import os
import subprocess

# The shell's input ends when we exit. Its working directory is the /proc folder of the process,
# which disappears with it, so a process that reuses the id is never killed.
_WAIT = 'read _; [ ! -e /proc/self/stat ] || [ -e stat ] && kill -KILL "$0"'


class Tether:
    """Kills a process when this one exits, even by SIGKILL, which runs no ``finally``.

    Call ``cut`` once the process has ended. ``group``: kill the process group that it leads.
    """

    def __init__(self, pid: int, *, group: bool = False) -> None:
        folder = f"/proc/{pid}"
        self._shell = subprocess.Popen(
            ["/bin/sh", "-c", _WAIT, str(-pid if group else pid)],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            cwd=folder if os.path.isdir(folder) else "/",
            start_new_session=True,
        )

    def cut(self) -> None:
        """Release the process: it will not be killed. Safe to call twice."""
        self._shell.kill()
        self._shell.wait()
        assert self._shell.stdin is not None
        self._shell.stdin.close()
