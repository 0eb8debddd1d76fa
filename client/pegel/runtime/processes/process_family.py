"""Finds and signals all processes that a command has started, also after this process has died.

A process group is not enough: ``timeout`` and shells with job control start new ones, and daemons
new sessions. So a process belongs to the family if it is in the command's session, has the family's
mark in its environment, or is the child of a member. Only Linux shows the environment of others.

The guard runs this file as a script, so it imports nothing of Pegel.
"""

from __future__ import annotations

import os
import select
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

_PROC = Path("/proc")


class ProcessFamily:
    """``leader`` was started in a new session, with the environment variable ``mark``."""

    def __init__(self, leader: int, mark: str) -> None:
        self.leader, self.mark = leader, mark

    def members(self) -> list[int]:
        """Return the pids of the living members, parents before their children."""
        children: dict[int, list[int]] = {}
        found = []
        for pid, parent in _processes():
            if self._is_marked(pid):
                found.append(pid)
            else:
                children.setdefault(parent, []).append(pid)
        for pid in found:  # grows meanwhile
            found += children.pop(pid, ())
        return found

    def send(self, number: int) -> None:
        """Signal each member once. SIGKILL and SIGSTOP also reach those born meanwhile."""
        # List the members before signalling, while their parents still show who belongs to the
        # family.
        members = self.members()
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(self.leader, number)
        reached: set[int] = set()
        while members:
            reached.update(members)
            for pid in members:
                with suppress(ProcessLookupError, PermissionError):  # ended, or of another user
                    if os.getpgid(pid) != self.leader:
                        os.kill(pid, number)
            if number not in {signal.SIGKILL, signal.SIGSTOP}:
                return  # new processes may be part of their cleanup
            members = [pid for pid in self.members() if pid not in reached]

    def _is_marked(self, pid: int) -> bool:
        with suppress(OSError):
            if os.getsid(pid) == self.leader:
                return True
            return f"{self.mark}=".encode() in (_PROC / str(pid) / "environ").read_bytes()
        return False


def _processes() -> Iterator[tuple[int, int]]:
    """The id of each process that is alive, and that of its parent."""
    if not (_PROC / "self" / "stat").exists():
        command = ["ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "stat="]
        for line in subprocess.check_output(command, text=True).splitlines():
            pid, parent, state = line.split()
            if not state.startswith("Z"):
                yield int(pid), int(parent)
        return
    for name in filter(str.isdigit, os.listdir(_PROC)):
        with suppress(OSError, ValueError):  # it has just ended
            # The name before these fields is in parentheses, and may contain anything.
            fields = (_PROC / name / "stat").read_bytes().rpartition(b")")[2].split()
            if fields and fields[0] != b"Z":
                yield int(name), int(fields[1])


class Guard:
    """Kills a family when this process exits, even by SIGKILL, which runs no ``finally``."""

    def __init__(self, family: ProcessFamily) -> None:
        arguments = [str(family.leader), family.mark, str(os.getpid())]
        self._process = subprocess.Popen(
            [sys.executable, "-I", "-S", __file__, *arguments],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            cwd="/",
            start_new_session=True,
        )

    @property
    def is_alive(self) -> bool:
        return self._process.poll() is None

    def dismiss(self) -> None:
        """End the guard, so that the family will not be killed."""
        self._process.kill()
        self._process.communicate()


def _wait_for_end(guarded: int) -> None:
    """Wait until ``guarded`` exits; also poll, because a fork of it may keep the pipe open."""
    while os.getppid() == guarded and not select.select([sys.stdin], [], [], 1.0)[0]:
        pass


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.SIG_IGN)  # a supervisor may send it to all processes
    _wait_for_end(int(sys.argv[3]))
    ProcessFamily(int(sys.argv[1]), sys.argv[2]).send(signal.SIGKILL)
