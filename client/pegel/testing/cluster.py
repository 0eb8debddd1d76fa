"""A local cluster for tests: runs ``pegel up`` as a subprocess and sends signals to its nodes."""

from __future__ import annotations

import base64
import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import TracebackType
from typing import Any

from pegel.runtime.networks.free_ports import Ports
from pegel.runtime.processes.own_programs import module_command
from pegel.runtime.processes.readiness import readable
from pegel.security.credentials import Scram512
from pegel.text.plurals import span

# Timeouts in seconds, generous for machines that are busy with other tests. The first two are
# longer than the timeouts of `pegel up`, so that `pegel up` can report what is wrong.
READY_TIMEOUT = 150.0
STOP_TIMEOUT = 60.0
LEADER_TIMEOUT = 60.0
# Ports of this machine are never behind a proxy. On macOS, merely looking up the proxy settings is
# not possible in a forked process.
_LOCAL = urllib.request.build_opener(urllib.request.ProxyHandler({}))
# The ports of the most recently stopped clusters whose directories remain. Such a cluster may be
# started again, which would fail if another program had taken one of its ports.
HELD_MAX = 4
_held: deque[Ports] = deque()


class ClusterError(RuntimeError):
    """The cluster, or one of its nodes, did not do what it was asked to."""


@dataclass(slots=True)
class NodeProcess:
    """One node; addresses are host:port. ``process`` is set once the test has restarted it."""

    node_id: int
    pid: int
    client: str
    controller: str
    http: str
    data_dir: Path
    alive: bool = True
    paused: bool = False
    process: subprocess.Popen[str] | None = None


class LocalCluster:
    """Real brokers on free ports of this machine; use it as a context manager.

    ::

        with LocalCluster(brokers=3) as cluster:
            producer = Producer({"bootstrap.servers": cluster.bootstrap})
            cluster.kill(cluster.leader_of("orders", 0))

    Args:
        brokers: number of nodes that are both broker and controller.
        arbiters: number of controller-only nodes; their ``client`` is empty.
        observers: number of broker-only nodes; their ``controller`` is empty.
        data_dir: kept afterwards. Without it, a temporary directory is used and removed, and the
            nodes wait for no real disk when they sync.
        settings: broker settings by Kafka's names, for every node.
        racks: assigned to the nodes in turn.
        sasl: clients must authenticate; ``credentials`` are those of the initial user.
        rights: everybody except that user needs an ACL for every operation; implies ``sasl``.
        tls: use TLS for everything except the HTTP pages; clients trust ``authority``. Needs
            the package ``cryptography``.
    """

    # The module that ``python -m`` runs to restart a node.
    _node_module = "pegel"
    # Options for `pegel up`, and for the `pegel server` of a restarted node.
    _node_options: Sequence[str] = ()

    def __init__(
        self,
        brokers: int = 3,
        data_dir: str | os.PathLike[str] | None = None,
        settings: Mapping[str, str] | None = None,
        *,
        arbiters: int = 0,
        observers: int = 0,
        racks: Sequence[str] = (),
        sasl: bool = False,
        rights: bool = False,
        tls: bool = False,
        base_port: int = 0,
        log_level: str = "info",
        log_format: str = "text",
    ) -> None:
        self.bootstrap = ""
        # URL of the live page, "" if there is none; with ``sasl`` it asks for ``credentials``.
        self.page = ""
        self.ready_seconds = 0.0
        self.nodes: dict[int, NodeProcess] = {}
        self._own_directory = data_dir is None
        # A measurement of the disk, or a test that cuts its power, clears this before the start.
        self.skips_syncs = data_dir is None
        self.data_dir = Path(tempfile.mkdtemp(prefix="pegel-") if data_dir is None else data_dir)
        self._arguments = [
            "up",
            "--json",
            "--until-eof",
            "--brokers",
            str(brokers),
            "--data-dir",
            str(self.data_dir),
            "--log-level",
            log_level,
            "--log-format",
            log_format,
        ]
        self._log_format = log_format
        if arbiters:
            self._arguments += ["--arbiters", str(arbiters)]
        if observers:
            self._arguments += ["--observers", str(observers)]
        if sasl:
            self._arguments.append("--sasl")
        if rights:
            self._arguments.append("--rights")
        if tls:
            self._arguments.append("--tls")
        if racks:
            self._arguments += ["--racks", ",".join(racks)]
        # A directory that already contains a cluster determines its ports.
        if not (self.data_dir / "cluster.json").exists() or base_port:
            self._arguments += ["--base-port", str(base_port)]
        for key, value in (settings or {}).items():
            self._arguments += ["--set", f"{key}={value}"]
        self._up: subprocess.Popen[str] | None = None
        self._ports = Ports()

    def __enter__(self) -> LocalCluster:
        self.start()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.stop()

    def start(self) -> None:
        """Start the cluster, and wait until every broker is serving.

        Raises:
            ClusterError: with the output of the cluster.
        """
        self._up = spawn(module_command("pegel", *self._arguments, *self._options()))
        ready = _ready_line(self._up)
        self.bootstrap, self.ready_seconds = ready["bootstrap"], ready["ready_seconds"]
        self.page = f"http://{ready['page']}/" if ready["page"] else ""
        for node in ready["nodes"]:
            self.nodes[node["id"]] = NodeProcess(
                node["id"],
                node["pid"],
                node["client"] or "",
                node["controller"] or "",
                node["http"],
                self.data_dir / f"node-{node['id']}",
            )

    def _options(self) -> list[str]:
        return [*self._node_options, *["--throw-away"] * self.skips_syncs]

    @property
    def credentials(self) -> Scram512:
        """The credentials of the initial user of a cluster with ``sasl``."""
        return Scram512("admin", (self.data_dir / "admin.password").read_text().strip())

    @property
    def authority(self) -> str:
        """The CA that clients of a ``tls`` cluster trust: ``Client(…, tls=cluster.authority)``."""
        return str(self.data_dir / "authority.pem")

    def stop(self, *, keep: bool = False) -> None:
        """Stop every process; a temporary data directory is removed unless ``keep`` is set.

        Safe to call twice.
        """
        for node in self.nodes.values():
            if node.paused and node.alive:
                self.resume(node.node_id)
        processes = [n.process for n in self.nodes.values() if n.process is not None]
        processes += [self._up] if self._up is not None else []
        for process in processes:
            if process.poll() is None:
                process.terminate()
        for process in processes:
            _wait_for_exit(process)
            for stream in (process.stdin, process.stdout, process.stderr):
                if stream is not None:
                    stream.close()
        self._up = None
        remains = keep or not self._own_directory
        if remains and self.nodes:
            self._hold_ports()
        self._ports.close()
        self.nodes.clear()
        if not remains:
            shutil.rmtree(self.data_dir, ignore_errors=True)

    def _hold_ports(self) -> None:
        """Reserve all ports for another start in the same directory."""
        for node in self.nodes.values():
            self._is_gone(node)
        if self.page:
            self._ports.hold(int(self.page.rstrip("/").rpartition(":")[2]))
        _held.append(self._ports)
        self._ports = Ports()
        if len(_held) > HELD_MAX:
            _held.popleft().close()

    # -- individual nodes

    def kill(self, node_id: int) -> None:
        """Kill the node with SIGKILL: the process dies, but the page cache survives."""
        self._signal(node_id, signal.SIGKILL)
        self._wait_gone(self.nodes[node_id])

    def terminate(self, node_id: int, timeout: float = STOP_TIMEOUT) -> None:
        """Send SIGTERM to the node, and wait until the process has exited."""
        self._signal(node_id, signal.SIGTERM)
        self._wait_gone(self.nodes[node_id], timeout)

    def pause(self, node_id: int) -> None:
        """Pause the node with SIGSTOP: the process stays alive but does nothing."""
        self._signal(node_id, signal.SIGSTOP)
        self.nodes[node_id].paused = True

    def resume(self, node_id: int) -> None:
        """Resume a paused node with SIGCONT."""
        self._signal(node_id, signal.SIGCONT)
        self.nodes[node_id].paused = False

    def is_running(self, node_id: int) -> bool:
        """Whether the node's process exists, paused or not; a node may also exit by itself."""
        node = self.nodes[node_id]
        if node.alive and not _is_running(node):
            self._is_gone(node)
        return node.alive

    def kill_all(self) -> None:
        """Kill every node at once with SIGKILL; unlike in a host crash, the page cache survives."""
        running = [node for node in self.nodes.values() if self.is_running(node.node_id)]
        for node in running:
            os.kill(node.pid, signal.SIGKILL)
        for node in running:
            self._wait_gone(node)

    def restart(self, *node_ids: int) -> None:
        """Restart nodes that were killed or terminated, with the same ports and data.

        Several nodes are started together, as none of them may be able to serve alone. Waits until
        each one is serving.

        Raises:
            ClusterError: a node is still running, or does not become ready.
        """
        self._begin(*node_ids)
        self._await_ready(*node_ids)

    def _begin(self, *node_ids: int) -> None:
        nodes = [self.nodes[node_id] for node_id in node_ids]
        for node in nodes:
            if node.alive:
                raise ClusterError(f"node {node.node_id} is alive")
            if node.process is not None:
                for stream in (node.process.stdin, node.process.stdout, node.process.stderr):
                    if stream is not None:
                        stream.close()
        for node in nodes:
            node.process = self._spawn_node(
                node.node_id,
                [
                    "server",
                    "--json",
                    "--until-eof",
                    "--config",
                    str(node.data_dir / "server.properties"),
                    "--log-file",
                    str(node.data_dir / "node.log"),
                    "--log-format",
                    self._log_format,
                    *self._options(),
                ],
            )
            # From here on there is a process to stop, whether or not it becomes ready.
            node.pid, node.alive, node.paused = node.process.pid, True, False

    def _await_ready(self, *node_ids: int) -> None:
        for node in [self.nodes[node_id] for node_id in node_ids]:
            assert node.process is not None
            try:
                _ready_line(node.process)
            except ClusterError:
                node.alive = False
                raise

    def _spawn_node(self, node_id: int, arguments: list[str]) -> subprocess.Popen[str]:
        """The process of a restarted node: ``pegel`` with these arguments."""
        return spawn(module_command(self._node_module, *arguments))

    def log_of(self, node_id: int) -> str:
        """The complete log of the node, across all its restarts."""
        return (self.nodes[node_id].data_dir / "node.log").read_text()

    def view(self, node_id: int) -> dict[str, Any]:
        """The node's JSON view of its own state. Raises OSError if it does not respond."""
        *logins, last = self._page_logins()
        for login in logins:
            try:
                return self._view_with(node_id, login)
            except urllib.error.HTTPError as refusal:
                refusal.close()
        return self._view_with(node_id, last)

    def _page_logins(self) -> list[str]:
        """Values for the header Authorization, in the order to try them.

        The test may have changed the password, and with ACLs the token may have no rights.
        """
        logins = []
        if (self.data_dir / "admin.password").exists():
            own = self.credentials
            proof = base64.b64encode(f"{own.user}:{own.password}".encode()).decode()
            logins.append(f"Basic {proof}")
        if (token := self.data_dir / "prometheus.token").exists():
            logins.append(f"Bearer {token.read_text().strip()}")
        return logins or [""]

    def _view_with(self, node_id: int, login: str) -> dict[str, Any]:
        headers = {"Authorization": login} if login else {}
        request = urllib.request.Request(f"http://{self.nodes[node_id].http}/", headers=headers)
        with _LOCAL.open(request, timeout=5) as response:
            found: dict[str, Any] = json.load(response)
            return found

    def leader_of(self, topic: str, partition: int, timeout: float = LEADER_TIMEOUT) -> int:
        """The broker that currently leads the partition.

        Raises:
            ClusterError: the partition has no leader within ``timeout`` seconds.
        """
        deadline = time.monotonic() + timeout
        while time.monotonic() < deadline:
            best = (-1, -1)
            for node in self._running():
                with contextlib.suppress(OSError):
                    best = max(best, _leads(self.view(node.node_id), topic, partition))
            if best[1] >= 0:
                return best[1]
            time.sleep(0.01)
        raise ClusterError(f"nobody leads {topic}-{partition}")

    def active_controller(self, timeout: float = LEADER_TIMEOUT) -> int:
        """The node that is the active controller. Raises ClusterError."""
        deadline = time.monotonic() + timeout
        while time.monotonic() < deadline:
            for node in self._running():
                with contextlib.suppress(OSError):
                    if self.view(node.node_id).get("controller", {}).get("active"):
                        return node.node_id
            time.sleep(0.01)
        raise ClusterError("no controller is active")

    def _running(self) -> list[NodeProcess]:
        return [n for n in self.nodes.values() if n.alive and not n.paused]

    def _signal(self, node_id: int, number: signal.Signals) -> None:
        node = self.nodes[node_id]
        if not node.alive:
            raise ClusterError(f"node {node_id} is not running")
        os.kill(node.pid, number)

    def _wait_gone(self, node: NodeProcess, timeout: float = STOP_TIMEOUT) -> None:
        deadline = time.monotonic() + timeout
        while _is_running(node):
            if time.monotonic() > deadline:
                raise ClusterError(f"node {node.node_id} is still running after {span(timeout)}")
            time.sleep(0.001)
        self._is_gone(node)

    def _is_gone(self, node: NodeProcess) -> None:
        """Keep the node's ports reserved. `pegel up` does so too, but exits with its last node."""
        node.alive = False
        for address in filter(None, (node.client, node.controller, node.http)):
            self._ports.hold(int(address.rpartition(":")[2]))


def _is_running(node: NodeProcess) -> bool:
    if node.process is not None:
        return node.process.poll() is None
    try:
        os.kill(node.pid, 0)
    except ProcessLookupError:
        return False
    try:
        found = Path(f"/proc/{node.pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return True
    # A zombie that its parent has not reaped yet counts as gone too, but only once its other
    # threads have ended: until then it is still listening.
    state, threads = found[0], int(found[17])
    return state != "Z" or threads > 1


def spawn(
    command: list[str], environment: Mapping[str, str] | None = None
) -> subprocess.Popen[str]:
    """Start a process of a cluster, which exits when its standard input is closed."""
    return subprocess.Popen(
        command,
        env=environment,
        stdin=subprocess.PIPE,  # when it closes, the node knows that this process is gone
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,  # Ctrl-C in a test run is meant for the tests
    )


def _ready_line(process: subprocess.Popen[str]) -> dict[str, Any]:
    """Wait for the process's ready line; progress on standard error renews the timeout."""
    assert process.stdout is not None
    assert process.stderr is not None
    watched, line, heard = [process.stdout, process.stderr], "", b""
    while ready := readable(watched, READY_TIMEOUT):
        if process.stdout in ready:
            line = process.stdout.readline()
            break
        more = os.read(process.stderr.fileno(), 1 << 16)
        heard += more
        if not more:
            watched.remove(process.stderr)
    if not line:
        process.kill()
        process.wait()
        said = (heard.decode(errors="replace") + process.stderr.read()).strip() or "nothing"
        raise ClusterError(f"the cluster did not become ready; its output was: {said}")
    found: dict[str, Any] = json.loads(line)
    return found


def _wait_for_exit(process: subprocess.Popen[str]) -> None:
    """Wait for a stopping process, or kill it; progress on standard error renews the timeout."""
    while True:
        try:
            process.wait(STOP_TIMEOUT)
        except subprocess.TimeoutExpired:
            output = process.stderr
            if output is None or not (readable([output], 0) and os.read(output.fileno(), 1 << 16)):
                process.kill()
        else:
            return


def _leads(view: Mapping[str, Any], topic: str, partition: int) -> tuple[int, int]:
    """Leader epoch and node id if this node leads the partition and is not fenced."""
    broker = view.get("broker", {})
    for entry in broker.get("partitions", []):
        if (
            entry["topic"] == topic
            and entry["partition"] == partition
            and entry["role"] == "leader"
            and not broker["fenced"]
        ):
            return entry["leader_epoch"], view["node_id"]
    return -1, -1
