"""Releases of Apache Kafka that run on current versions of Java, each as one small broker."""

from __future__ import annotations

import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from pegel import Client, ClientOptions, PegelError
from pegel.runtime.networks.free_ports import Ports
from pegel.runtime.processes.tether import Tether
from pegel.testing import ClusterError
from pegel_bench.systems.kafka import VERSION, classpath

# Environment variables that give tests/client/suite a running cluster, and its listener with SASL.
BOOTSTRAP_VARIABLE, LOGIN_VARIABLE = "PEGEL_TEST_BOOTSTRAP", "PEGEL_TEST_LOGIN"
_HEAP = "256m"
_READY_TIMEOUT = 120.0
_STOP_TIMEOUT = 15.0
_USER, _PASSWORD = "admin", "of-the-administrator"
_CLUSTER_ID = "AAAAAAAAAAAAAAAAAAAAAQ"
_LOG4J = """log4j.rootLogger=ERROR, out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=%p %m%n
"""
_LOGIN = f"""KafkaServer {{
  org.apache.kafka.common.security.plain.PlainLoginModule required user_{_USER}="{_PASSWORD}";
  org.apache.kafka.common.security.scram.ScramLoginModule required;
}};
"""


@dataclass(frozen=True)
class Release:
    """One release.

    Attributes:
        title: what it is called in the table.
        artifacts: of Maven, by "group:name"; none for the release that the benchmarks know.
    """

    version: str
    title: str
    artifacts: Mapping[str, str] = field(default_factory=dict)

    @property
    def has_zookeeper(self) -> bool:
        return bool(self.artifacts)

    @property
    def jars(self) -> str:
        return classpath(self.version, self.artifacts) if self.artifacts else classpath()


RELEASES = (
    Release(VERSION, "Kafka 4.4"),
    Release("3.9.1", "Kafka 3.9", {"org.apache.kafka:kafka_2.13": "3.9.1"}),
    Release("2.8.2", "Kafka 2.8", {"org.apache.kafka:kafka_2.13": "2.8.2"}),
    Release(
        "0.11.0.3",
        "Kafka 0.11",
        {"org.apache.kafka:kafka_2.12": "0.11.0.3", "javax.xml.bind:jaxb-api": "2.3.1"},
    ),
)


@dataclass(frozen=True)
class Served:
    """Its addresses: without authentication, and as ``user:password@host:port`` with it."""

    bootstrap: str
    login: str


@contextmanager
def running(release: Release, settings: Mapping[str, str] | None = None) -> Iterator[Served]:
    """A broker of this release, with further ``settings``; it ends with the context.

    Raises:
        ClusterError: tools are missing, or it does not get ready.
    """
    missing = [tool for tool in ("java", "mvn") if shutil.which(tool) is None]
    if missing:
        raise ClusterError(f"this needs {' and '.join(missing)}: install that first")
    jars = release.jars
    with tempfile.TemporaryDirectory(prefix="pegel-compatibility-") as name, Ports() as ports:
        folder = Path(name)
        (folder / "log4j.properties").write_text(_LOG4J)
        (folder / "login.conf").write_text(_LOGIN)
        everybody, who_logs_in, other = ports.find(3)
        config = folder / "broker.properties"
        values = _settings(release, folder, everybody, who_logs_in, other) | dict(settings or {})
        config.write_text("".join(f"{key}={value}\n" for key, value in values.items()))
        processes: list[subprocess.Popen[bytes]] = []
        tethers: list[Tether] = []

        def serve(name: str, main: str, properties: Path) -> None:
            processes.append(_java(folder, jars, name, main, str(properties)))
            tethers.append(Tether(processes[-1].pid))

        try:
            if release.has_zookeeper:
                main = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
                zookeeper = folder / "zookeeper.properties"
                zookeeper.write_text(
                    f"dataDir={folder / 'zookeeper'}\nclientPort={other}\n"
                    "clientPortAddress=127.0.0.1\nadmin.enableServer=false\n"
                )
                serve("zookeeper", main, zookeeper)
            else:
                arguments = ("format", "-t", _CLUSTER_ID, "-c", str(config))
                _java(folder, jars, "format", "kafka.tools.StorageTool", *arguments).wait()
            serve("broker", "kafka.Kafka", config)
            _wait_ready(f"127.0.0.1:{everybody}", processes, folder)
            login = f"{_USER}:{_PASSWORD}@127.0.0.1:{who_logs_in}"
            yield Served(f"127.0.0.1:{everybody}", login)
        finally:
            for process in reversed(processes):  # a broker deregisters from ZooKeeper
                _end(process)
            for tether in tethers:
                tether.cut()


def _settings(
    release: Release, folder: Path, everybody: int, who_logs_in: int, other: int
) -> dict[str, object]:
    listeners = f"PLAINTEXT://127.0.0.1:{everybody},SASL_PLAINTEXT://127.0.0.1:{who_logs_in}"
    settings: dict[str, object] = {
        "listeners": listeners,
        "advertised.listeners": listeners,
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        "log.dirs": folder / "log",
        "offsets.topic.replication.factor": 1,
        "offsets.topic.num.partitions": 4,
        "transaction.state.log.replication.factor": 1,
        "transaction.state.log.min.isr": 1,
        "transaction.state.log.num.partitions": 4,
        "group.initial.rebalance.delay.ms": 0,
        "delete.topic.enable": "true",  # the default since Kafka 1.0
        # The default takes half of the heap in one piece, which is not always to be had.
        "log.cleaner.dedupe.buffer.size": 16 * 1024 * 1024,
    }
    if release.has_zookeeper:
        settings |= {"broker.id": 1, "zookeeper.connect": f"127.0.0.1:{other}"}
    else:
        protocols = "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"
        settings |= {
            "node.id": 1,
            "process.roles": "broker,controller",
            "controller.quorum.voters": f"1@127.0.0.1:{other}",
            "controller.listener.names": "CONTROLLER",
            "listeners": f"{listeners},CONTROLLER://127.0.0.1:{other}",
            "listener.security.protocol.map": protocols,
            "share.coordinator.state.topic.replication.factor": 1,
            "share.coordinator.state.topic.min.isr": 1,
            "share.coordinator.state.topic.num.partitions": 4,
        }
    return settings


def _java(
    folder: Path, jars: str, name: str, main: str, *arguments: str
) -> subprocess.Popen[bytes]:
    settings = {
        "log4j.configuration": f"file:{folder / 'log4j.properties'}",
        "java.security.auth.login.config": str(folder / "login.conf"),
        "zookeeper.sasl.client": "false",
    }
    options = [f"-Xmx{_HEAP}", *(f"-D{key}={value}" for key, value in settings.items())]
    with (folder / f"{name}.out").open("wb") as out:
        return subprocess.Popen(
            ["java", *options, "-cp", jars, main, *arguments],
            stdin=subprocess.DEVNULL,
            stdout=out,
            stderr=out,
        )


def _wait_ready(bootstrap: str, processes: list[subprocess.Popen[bytes]], folder: Path) -> None:
    deadline = time.monotonic() + _READY_TIMEOUT
    with Client(bootstrap, options=ClientOptions(request_timeout=5.0)) as client:
        while time.monotonic() < deadline:
            if any(process.poll() is not None for process in processes):
                break
            try:
                if client.admin.describe_cluster().brokers:
                    return
            except PegelError:
                pass
            time.sleep(0.2)
    said = [line for out in sorted(folder.glob("*.out")) for line in out.read_text().splitlines()]
    raise ClusterError(f"the broker did not start; it said: {(said or ['nothing'])[0]}")


def _end(process: subprocess.Popen[bytes]) -> None:
    process.terminate()
    try:
        process.wait(_STOP_TIMEOUT)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()
