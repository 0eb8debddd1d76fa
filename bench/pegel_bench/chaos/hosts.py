"""A cluster whose nodes each have a host of their own, on a network that can be broken."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from pegel.runtime.processes.own_programs import module_command
from pegel.testing.cluster import (
    READY_TIMEOUT,
    ClusterError,
    LocalCluster,
    NodeProcess,
    spawn,
)
from pegel.testing.switches import Switches
from pegel_bench.chaos.lan import Lan, host_name
from pegel_bench.chaos.releases import Release

CLIENT_PORT, CONTROLLER_PORT, HTTP_PORT = 9092, 9093, 9644
PROPERTIES = "server.properties"


class HostsCluster(LocalCluster):
    """A ``LocalCluster`` on a simulated ``network``. Needs root on Linux (``lan.why_not``).

    Clients are connected to the switch. The nodes' HTTP pages are read from their own hosts, so
    they show what an isolated node believes.
    """

    def __init__(
        self,
        brokers: int = 3,
        data_dir: str | os.PathLike[str] | None = None,
        settings: Mapping[str, str] | None = None,
    ) -> None:
        super().__init__(brokers, data_dir, settings)
        self.skips_syncs = False  # hosts lose power, and run releases that know no other way
        self._settings = dict(settings or {})
        self._ids = range(1, brokers + 1)
        self._releases: dict[int, Release] = {}  # of nodes that run an earlier release
        self._aside = Path(tempfile.mkdtemp(prefix="pegel-hosts-"))
        self._network: Lan | None = None

    @property
    def network(self) -> Lan:
        assert self._network is not None, "not started"
        return self._network

    def start(self) -> None:
        """Start every node on its host, and wait until each serves; this process changes networks.

        Raises:
            ClusterError: with the output of a node.
            OSError: such a network is not possible here.
        """
        began = time.monotonic()
        self._network = Lan.enter()
        for i in self._ids:
            self.network.add(i)
            self.nodes[i] = NodeProcess(
                i,
                -1,
                f"{host_name(i)}:{CLIENT_PORT}",
                f"{host_name(i)}:{CONTROLLER_PORT}",
                f"127.0.0.1:{HTTP_PORT}",
                self.data_dir / f"node-{i}",
                alive=False,
            )
            self._write_properties(i)
        self.bootstrap = ",".join(node.client for node in self.nodes.values())
        try:
            self.restart(*self._ids)
        except BaseException:
            self.stop()
            raise
        self.ready_seconds = time.monotonic() - began

    def stop(self, *, keep: bool = False) -> None:
        super().stop(keep=keep)
        if self._network is not None:
            self._network.clear()
            self._network = None
        shutil.rmtree(self._aside, ignore_errors=True)

    def begin_with(self, commit: str) -> None:
        """Replace this cluster by a new, empty one of an earlier release."""
        release = Release(commit, self._aside / commit)
        for i in self._ids:
            if self.is_running(i):
                self.terminate(i)
            self.wipe(i)
            self._releases[i] = release
        self.restart(*self._ids)

    def upgrade(self, node_id: int) -> None:
        """Stop a node, and restart it with the release under test."""
        self.terminate(node_id)
        self._releases.pop(node_id, None)
        self.restart(node_id)

    # -- hosts

    def vanish(self, node_id: int) -> None:
        """Make the host disappear: connections are neither closed nor refused."""
        self.network.unplug(node_id)
        self.kill(node_id)
        self.network.remove(node_id)

    def restart(self, *node_ids: int) -> None:
        """Like ``LocalCluster.restart``; hosts that had vanished come back."""
        self.begin(*node_ids)
        self.await_ready(*node_ids)

    def begin(self, *node_ids: int) -> None:
        """Start nodes that may not be able to serve yet."""
        for node_id in node_ids:
            if not self.network.has(node_id):
                self.network.add(node_id)
        self._begin(*node_ids)

    def await_ready(self, *node_ids: int) -> None:
        """Wait until each node started by ``begin`` is serving. Raises ClusterError."""
        self._await_ready(*node_ids)

    def until_controllers_run(self, *node_ids: int) -> None:
        """Wait until they take part in elections, even without a leader. Raises ClusterError."""
        deadline = time.monotonic() + READY_TIMEOUT
        for node_id in node_ids:
            while not self._runs_controller(node_id):
                if time.monotonic() > deadline:
                    raise ClusterError(f"the controller of node {node_id} is not running")
                time.sleep(0.1)

    def _runs_controller(self, node_id: int) -> bool:
        try:
            return "controller" in self.view(node_id)
        except OSError:
            return False

    def wipe(self, node_id: int) -> None:
        """Replace the disk by an empty one that has only the operator's configuration."""
        directory = self.nodes[node_id].data_dir
        for entry in directory.iterdir():
            if entry.is_dir():
                shutil.rmtree(entry)
            elif entry.name not in {PROPERTIES, "node.log"}:
                entry.unlink()

    def back_up(self, node_id: int) -> Path:
        """Copy the disk of a node that is not running."""
        copy = self._aside / f"backup-{node_id}"
        shutil.rmtree(copy, ignore_errors=True)
        shutil.copytree(self.nodes[node_id].data_dir, copy)
        return copy

    def restore(self, node_id: int, copy: Path) -> None:
        """Restore the disk from ``copy``, except for the process's own log file."""
        self.wipe(node_id)
        ignored = shutil.ignore_patterns("node.log")
        shutil.copytree(copy, self.nodes[node_id].data_dir, dirs_exist_ok=True, ignore=ignored)

    def set_clock(self, node_id: int, ahead_ms: int) -> None:
        """Set a host's wall clock wrong, whether or not a node is running; 0 corrects it."""
        switches = Switches(self.nodes[node_id].data_dir)
        switches.clock_ahead_ms = ahead_ms
        switches.close()

    # -- overridden parts of the base class

    def view(self, node_id: int) -> dict[str, Any]:
        if not self.network.has(node_id):
            raise ConnectionRefusedError(f"host {node_id} is gone")
        return self.network.inside(node_id, lambda: super(HostsCluster, self).view(node_id))

    def _is_gone(self, node: NodeProcess) -> None:
        node.alive = False  # its ports need not be reserved

    def _spawn_node(self, node_id: int, arguments: list[str]) -> subprocess.Popen[str]:
        release = self._releases.get(node_id)
        if release is None:
            command = module_command("pegel", *arguments, "--breakable-clock")
            return spawn(self.network.command(node_id, command))
        command = self.network.command(node_id, release.command(arguments))
        return spawn(command, release.environment())

    def _write_properties(self, node_id: int) -> None:
        directory = self.nodes[node_id].data_dir
        directory.mkdir(parents=True, exist_ok=True)
        controllers = [f"{i}@{host_name(i)}:{CONTROLLER_PORT}" for i in self._ids]
        lines = {
            "node.id": node_id,
            "process.roles": "broker,controller",
            "data.dir": directory,
            "listeners": f"0.0.0.0:{CLIENT_PORT}",
            "advertised.listeners": f"{host_name(node_id)}:{CLIENT_PORT}",
            "controllers": ",".join(controllers),
            "http.listener": f"127.0.0.1:{HTTP_PORT}",
            **self._settings,
        }
        text = "".join(f"{key}={value}\n" for key, value in lines.items())
        (directory / PROPERTIES).write_text(text)
