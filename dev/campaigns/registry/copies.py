"""Processes of ``pegel registry``, which can be killed and paused like the nodes of a cluster."""

from __future__ import annotations

import json
import signal
import subprocess
import sys
from collections.abc import Mapping, Sequence

from pegel.runtime.free_ports import HOST, Ports


class Copies:
    """Copies are numbered from 1, and keep their addresses. Use it as a context manager."""

    def __init__(
        self,
        bootstrap: str,
        count: int,
        options: Sequence[str] = (),
        environment: Mapping[str, str] | None = None,
    ) -> None:
        self.urls: dict[int, str] = {}
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self._command = [sys.executable, "-m", "pegel", "registry", "--bootstrap", bootstrap]
        self._command += ["--wait", "180", "--json", "--until-eof", *options]
        self._environment = environment
        self._ports = Ports()
        self._port_of = dict(enumerate(self._ports.find(count), 1))

    def __enter__(self) -> Copies:
        self.restart(*self._port_of)
        return self

    def __exit__(self, *_: object) -> None:
        for number in list(self.processes):
            self.kill(number)
        self._ports.close()

    def restart(self, *numbers: int) -> None:
        """Returns when they serve."""
        for number in numbers:
            self.processes[number] = subprocess.Popen(
                [*self._command, "--listen", f"{HOST}:{self._port_of[number]}"],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                env=self._environment,
            )
        for number in numbers:
            output = self.processes[number].stdout
            line = output and output.readline()
            assert line, f"copy {number} did not start"
            self.urls[number] = json.loads(line)["url"]

    def kill(self, number: int) -> None:
        with self.processes.pop(number) as process:
            process.kill()

    def pause(self, number: int) -> None:
        self.processes[number].send_signal(signal.SIGSTOP)

    def resume(self, number: int) -> None:
        self.processes[number].send_signal(signal.SIGCONT)
