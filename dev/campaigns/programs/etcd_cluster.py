"""Nodes of etcd on this machine, with the settings that etcd has by default."""

from __future__ import annotations

import shutil
import subprocess
import tempfile
from pathlib import Path

from pegel.runtime.free_ports import HOST, Ports
from pegel.runtime.parsing.addresses import write_address
from pegel.runtime.tether import Tether
from pegel.testing import ClusterError
from pegel_bench.processes import run_to_end, signals_held

STOP_TIMEOUT = 10.0
MISSING = (
    "etcd is not installed: `apt install etcd-server` on Debian and Ubuntu, or unpack a release "
    "from https://github.com/etcd-io/etcd/releases and name its program with --etcd"
)
# Without these variables: etcd would take settings from the environment.
_ENVIRONMENT = {"PATH": "/usr/bin:/bin"}


def find_program(given: str | None) -> str:
    """The path of etcd. Raises ClusterError: it is not installed."""
    found = shutil.which(given or "etcd")
    if found is None:
        raise ClusterError(MISSING if given is None else f"{given} is not a program")
    return found


def version(program: str) -> str:
    """Such as 3.4.23."""
    return run_to_end([program, "--version"]).stdout.partition("\n")[0].rpartition(" ")[2]


class EtcdCluster:
    """Start it with ``with``; ``addresses`` are those of its JSON interface."""

    def __init__(self, program: str, count: int = 3) -> None:
        self._program = program
        self._ports = Ports()
        ports = self._ports.find(2 * count)
        self.addresses = {i + 1: write_address(HOST, port) for i, port in enumerate(ports[:count])}
        self._peers = {i + 1: write_address(HOST, port) for i, port in enumerate(ports[count:])}
        self._processes: dict[int, tuple[subprocess.Popen[bytes], Tether]] = {}
        self._folder = Path(tempfile.mkdtemp(prefix="pegel-etcd-"))

    def __enter__(self) -> EtcdCluster:
        try:
            for node in self.addresses:
                self._start(node)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for process, _tether in self._processes.values():
            process.terminate()
        for process, tether in self._processes.values():
            try:
                process.wait(STOP_TIMEOUT)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
            tether.cut()
        self._ports.close()
        shutil.rmtree(self._folder, ignore_errors=True)

    def _start(self, node: int) -> None:
        client, peer = f"http://{self.addresses[node]}", f"http://{self._peers[node]}"
        command = [
            self._program,
            "--name",
            f"n{node}",
            "--data-dir",
            str(self._folder / f"n{node}"),
            "--listen-client-urls",
            client,
            "--advertise-client-urls",
            client,
            "--listen-peer-urls",
            peer,
            "--initial-advertise-peer-urls",
            peer,
            "--initial-cluster",
            ",".join(f"n{n}=http://{at}" for n, at in self._peers.items()),
            "--logger",
            "zap",
            "--log-level",
            "error",
        ]
        with signals_held(), (self._folder / f"n{node}.out").open("ab") as out:
            process = subprocess.Popen(
                command,
                env=_ENVIRONMENT,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=out,
                start_new_session=True,
            )
            self._processes[node] = process, Tether(process.pid)
