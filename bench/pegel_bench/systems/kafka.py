"""Runs Apache Kafka on this machine for comparison: KRaft, one JVM per node, loopback only.

Needs ``java`` (17 or newer) and, the first time, ``mvn``, which downloads the jars from Maven
Central to a cache directory.
"""

from __future__ import annotations

import base64
import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
import time
import uuid
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from pegel.errors import PegelError
from pegel.runtime.networks.free_ports import Ports
from pegel.runtime.processes.tether import Tether
from pegel.testing import ClusterError
from pegel.testing.network import OUTSIDE, FaultyNetwork, Kind
from pegel.text.failure_reasons import reasons_in
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.shared.errors import WrongOptionError
from pegel_bench.shared.processes import run_to_end, signals_held

VERSION = "4.4.0"
DEFAULT_HEAP = "1g"
READY_TIMEOUT = 120.0
# For thousands of partitions after an unclean shutdown.
BACK_TIMEOUT = 900.0
STOP_TIMEOUT = 20.0
_ARTIFACTS = {
    "org.apache.kafka:kafka_2.13": VERSION,
    "org.apache.kafka:kafka-tools": VERSION,
    "org.apache.logging.log4j:log4j-core": "2.24.3",
    "org.apache.logging.log4j:log4j-slf4j-impl": "2.24.3",
    "org.apache.logging.log4j:log4j-1.2-api": "2.24.3",
}
_CORE = "org.apache.kafka:kafka_2.13"
_QUIET = """<Configuration status="ERROR"><Appenders><Console name="out"/></Appenders>
<Loggers><Root level="WARN"><AppenderRef ref="out"/></Root></Loggers></Configuration>
"""


def missing_tools(version: str = VERSION) -> list[str]:
    """The tools that must be installed first; empty if everything is available."""
    needed = ["java"] if (jar_folder(version) / ".complete").exists() else ["java", "mvn"]
    return [tool for tool in needed if shutil.which(tool) is None]


def jar_folder(version: str = VERSION) -> Path:
    base = os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache"
    return Path(base) / "pegel-bench" / f"kafka-{version}"


def classpath(version: str = VERSION, artifacts: Mapping[str, str] = _ARTIFACTS) -> str:
    """The class path of the jars; downloads them with Maven the first time.

    Args:
        artifacts: "group:name" with the version, for a release other than this one.

    Raises:
        ClusterError: Maven failed.
    """
    folder = jar_folder(version)
    if not (folder / ".complete").exists():
        folder.mkdir(parents=True, exist_ok=True)
        dependencies = "".join(
            "<dependency><groupId>{}</groupId><artifactId>{}</artifactId>"
            "<version>{}</version></dependency>".format(*name.split(":"), version)
            for name, version in artifacts.items()
        )
        with tempfile.TemporaryDirectory() as build:
            Path(build, "pom.xml").write_text(
                '<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0'
                "</modelVersion><groupId>pegel</groupId><artifactId>bench</artifactId>"
                f"<version>1</version><dependencies>{dependencies}</dependencies></project>"
            )
            done = run_to_end(
                ["mvn", "-q", "-B", "dependency:copy-dependencies", f"-DoutputDirectory={folder}"],
                cwd=build,
            )
        if done.returncode:
            said = (done.stdout + done.stderr).strip().splitlines() or ["nothing"]
            raise ClusterError(f"mvn could not download Apache Kafka's jars: {said[0]}")
        (folder / ".complete").touch()
    return f"{folder}/*"


@dataclass(slots=True)
class KafkaNode:
    """One JVM; ``client`` is empty if it is not a broker."""

    node_id: int
    client: str
    properties: Path
    process: subprocess.Popen[bytes]
    tether: Tether
    paused: bool = False

    @property
    def pid(self) -> int:
        return self.process.pid

    @property
    def alive(self) -> bool:
        return self.process.poll() is None


class KafkaCluster:
    """A ``LocalCluster`` of Apache Kafka: the same methods, as far as benchmarks need them."""

    def __init__(
        self,
        brokers: int = 3,
        settings: Mapping[str, str] | None = None,
        heap: str = DEFAULT_HEAP,
        jars: str = "",
        authority: str | None = None,
        version: str = VERSION,
        *,
        arbiters: int = 0,
        observers: int = 0,
        network: FaultyNetwork | None = None,
    ) -> None:
        """Prepare a cluster without starting it.

        ``jars`` is a Java class path; without it, Maven downloads the jars of ``version``, 3.3 or
        newer. ``authority`` is that of a Pegel cluster, whose first node's certificate is used by
        all brokers. ``arbiters`` are further nodes that are only controllers, and ``observers``
        further nodes that are only brokers. With ``network``, which is closed with the cluster, the
        nodes reach each other through its proxies.
        """
        self._network = network
        self._version = version
        self._authority = authority
        self.bootstrap = ""
        self.ready_seconds = 0.0
        self.nodes: dict[int, KafkaNode] = {}
        self._settings, self._heap = dict(settings or {}), heap
        self._count = brokers + arbiters + observers
        self._broker_count = brokers + observers
        # Positions among the nodes.
        self._voters = range(brokers + arbiters)
        self._arbiters = range(brokers, brokers + arbiters)
        self._classpath = jars
        self._ports = Ports()
        self.data_dir = Path(tempfile.mkdtemp(prefix="pegel-bench-kafka-"))

    def start(self) -> None:
        """Format the storage, start every node, and wait until each knows all the others.

        ``ready_seconds`` counts from the start of the first node, excluding the formatting.

        Raises:
            ClusterError: tools are missing, or a node exits or does not become ready.
        """
        missing = [
            tool for tool in missing_tools(self._version) if not (self._classpath and tool == "mvn")
        ]
        if missing:
            raise WrongOptionError(
                f"Apache Kafka needs {' and '.join(missing)}: install that first"
            )
        if not self._classpath:
            known = self._version == VERSION
            self._classpath = classpath(
                self._version, _ARTIFACTS if known else {_CORE: self._version}
            )
        (self.data_dir / "log4j2.xml").write_text(_QUIET)
        ports = self._ports.find(2 * self._count)
        clients, controllers = ports[: self._count], ports[self._count :]
        files = [self._configure(i, clients, controllers) for i in range(self._count)]
        addresses = ["" if i in self._arbiters else f"127.0.0.1:{p}" for i, p in enumerate(clients)]
        self.bootstrap = ",".join(filter(None, addresses))
        started = time.monotonic()
        for i, properties in enumerate(files):
            with signals_held():
                process = self._spawn(i + 1, properties)
                tether = Tether(process.pid)
                self.nodes[i + 1] = KafkaNode(i + 1, addresses[i], properties, process, tether)
        try:
            self._wait_ready(started)
        except BaseException:
            self.stop()
            raise
        self.ready_seconds = time.monotonic() - started

    def _configure(self, i: int, clients: list[int], controllers: list[int]) -> Path:
        folder = self.data_dir / f"node-{i + 1}"
        replicas = min(3, self._broker_count)
        routes = {
            n: controllers[n] if n == i else self._route(n + 1, "controller", controllers[n])
            for n in self._voters
        }
        voters = ",".join(f"{n + 1}@127.0.0.1:{port}" for n, port in routes.items())
        listeners = {}
        if i not in self._arbiters:
            listeners["broker"] = f"CLIENT://127.0.0.1:{clients[i]}"
        if i in self._voters:
            listeners["controller"] = f"CONTROLLER://127.0.0.1:{controllers[i]}"
        settings = {
            "node.id": i + 1,
            "process.roles": ",".join(listeners),
            "controller.quorum.voters": voters,
            "controller.listener.names": "CONTROLLER",
            "listeners": ",".join(listeners.values()),
            "advertised.listeners": listeners.get("broker") or listeners["controller"],
            "inter.broker.listener.name": "CLIENT",
            "listener.security.protocol.map": "CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "log.dirs": folder,
            "default.replication.factor": replicas,
            "offsets.topic.replication.factor": replicas,
            "transaction.state.log.replication.factor": replicas,
            "transaction.state.log.min.isr": min(2, replicas),
            "group.initial.rebalance.delay.ms": 0,
            **self._encryption(),
        }
        if self._network and "broker" in listeners:
            settings |= self._listener_for_brokers(i + 1, settings)
        settings |= self._settings
        properties = self.data_dir / f"node-{i + 1}.properties"
        properties.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        cluster_id = base64.urlsafe_b64encode(uuid.UUID(int=1).bytes).decode().rstrip("=")
        tool = [*self._java("128m"), "kafka.tools.StorageTool"]
        done = run_to_end([*tool, "format", "-t", cluster_id, "-c", str(properties)])
        if done.returncode:
            said = reasons_in(done.stderr or done.stdout)
            raise ClusterError(f"Apache Kafka could not format its storage: {said}")
        return properties

    def _listener_for_brokers(self, node_id: int, settings: Mapping[str, object]) -> dict[str, str]:
        """The settings with which other brokers, but not clients, go through a proxy."""
        (port,) = self._ports.find(1)
        protocol = "SSL" if self._authority else "PLAINTEXT"
        added = {
            "listeners": f"BROKERS://127.0.0.1:{port}",
            "advertised.listeners": f"BROKERS://127.0.0.1:{self._route(node_id, 'client', port)}",
            "listener.security.protocol.map": f"BROKERS:{protocol}",
        }
        longer = {name: f"{settings[name]},{value}" for name, value in added.items()}
        return longer | {"inter.broker.listener.name": "BROKERS"}

    def _route(self, node_id: int, kind: Kind, port: int) -> int:
        """The port at which other nodes reach this port of a node."""
        if self._network is None:
            return port
        (proxy,) = self._ports.find(1)
        self._network.door(proxy, node_id, kind, ("127.0.0.1", port), source=OUTSIDE)
        return proxy

    def _encryption(self) -> dict[str, str]:
        if self._authority is None:
            return {}
        certificate = Path(self._authority).parent / "node-1" / "certificate.pem"
        return {
            "listener.security.protocol.map": "CLIENT:SSL,CONTROLLER:PLAINTEXT",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": str(certificate),
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self._authority,
        }

    def _java(self, heap: str) -> list[str]:
        # The garbage collector and its settings are those of Kafka's own start script.
        return [
            "java",
            f"-Xms{heap}",
            f"-Xmx{heap}",
            "-server",
            "-XX:+UseG1GC",
            "-XX:MaxGCPauseMillis=20",
            "-XX:InitiatingHeapOccupancyPercent=35",
            "-Djava.awt.headless=true",
            f"-Dlog4j2.configurationFile={self.data_dir / 'log4j2.xml'}",
            "-cp",
            self._classpath,
        ]

    def _spawn(self, node_id: int, properties: Path) -> subprocess.Popen[bytes]:
        with (self.data_dir / f"node-{node_id}.out").open("ab") as out:
            return subprocess.Popen(
                [*self._java(self._heap), "kafka.Kafka", str(properties)],
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=out,
                start_new_session=True,
            )

    def _wait_ready(self, started: float, within: float = READY_TIMEOUT) -> None:
        while True:
            for node in self.nodes.values():
                if not node.alive:
                    log = (self.data_dir / f"node-{node.node_id}.out").read_text()
                    said = reasons_in(log)
                    raise ClusterError(f"Apache Kafka's node {node.node_id} exited: {said}")
            if all(self._knows_all(node) for node in self.nodes.values() if node.client):
                return
            if time.monotonic() - started > within:
                raise ClusterError(f"Apache Kafka was not ready after {within:g} s")
            time.sleep(0.02)

    def _knows_all(self, node: KafkaNode) -> bool:
        client = BlockingClient(node.client, timeout=1.0 if self._authority is None else 5.0)
        try:
            return client.broker_count() >= self._broker_count
        except (OSError, PegelError):
            return False
        finally:
            client.close()

    def kill(self, node_id: int) -> None:
        """SIGKILL."""
        self.nodes[node_id].process.kill()
        self.nodes[node_id].process.wait()
        self.nodes[node_id].tether.cut()

    def kill_all(self) -> None:
        """SIGKILL every node at once, as if the host had crashed."""
        for node in self.nodes.values():
            node.process.kill()
        for node_id in self.nodes:
            self.kill(node_id)

    def terminate(self, node_id: int, timeout: float = STOP_TIMEOUT) -> None:
        """SIGTERM, then wait until it has exited."""
        self.nodes[node_id].process.terminate()
        self.nodes[node_id].process.wait(timeout)
        self.nodes[node_id].tether.cut()

    def pause(self, node_id: int) -> None:
        """SIGSTOP."""
        self.nodes[node_id].process.send_signal(signal.SIGSTOP)
        self.nodes[node_id].paused = True

    def resume(self, node_id: int) -> None:
        """SIGCONT."""
        self.nodes[node_id].process.send_signal(signal.SIGCONT)
        self.nodes[node_id].paused = False

    def restart(self, *node_ids: int) -> None:
        """Restart nodes that have exited, and wait until they are serving. Raises ClusterError."""
        for node_id in node_ids:
            node = self.nodes[node_id]
            with signals_held():
                node.process = self._spawn(node_id, node.properties)
                node.tether = Tether(node.process.pid)
        self._wait_ready(time.monotonic(), BACK_TIMEOUT)

    def stop(self) -> None:
        """Stop every process and remove the data. Safe to call twice."""
        for node in self.nodes.values():
            with contextlib.suppress(OSError):
                if node.paused:
                    self.resume(node.node_id)
                node.process.terminate()
        for node in self.nodes.values():
            try:
                node.process.wait(STOP_TIMEOUT)
            except subprocess.TimeoutExpired:
                node.process.kill()
                node.process.wait()
            node.tether.cut()
        self.nodes.clear()
        if self._network:
            self._network.close()
        self._ports.close()
        shutil.rmtree(self.data_dir, ignore_errors=True)
