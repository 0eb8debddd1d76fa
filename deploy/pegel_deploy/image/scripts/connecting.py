"""The options with which all of Kafka's scripts find their cluster, and log in."""

from __future__ import annotations

import argparse
import re
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import pegel
from pegel.runtime.version import current_version
from pegel_broker.config import properties_file
from pegel_deploy import jaas
from pegel_deploy.files import read
from pegel_deploy.image.conventions import ContainerError
from pegel_deploy.image.forming import UnreachableError
from pegel_deploy.image.zookeeper import ZooKeeper

Say = Callable[[str], None]

# Seconds for which a script waits for brokers, like Java's admin client.
TIMEOUT = 60.0
_RETRY_INTERVAL = 0.25
_MECHANISMS = {
    "PLAIN": pegel.Plain,
    "SCRAM-SHA-256": pegel.Scram256,
    "SCRAM-SHA-512": pegel.Scram512,
}


class ScriptError(ContainerError):
    """What the user has to know."""


def parser_of(name: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(f"{name}.sh")
    parser.add_argument("--version", action="version", version=current_version())
    cluster = parser.add_mutually_exclusive_group(required=True)
    cluster.add_argument("--bootstrap-server", "--broker-list", "-b")
    cluster.add_argument("--zookeeper")
    files = ["--command-config", "--producer.config"]
    parser.add_argument(*files, *(["--config", "-c"] if name == "kafka-cluster" else []), type=Path)
    return parser


def attempts(timeout: float = TIMEOUT) -> Iterator[None]:
    """Yields at once, and then after short pauses until the time is up."""
    deadline = time.monotonic() + timeout
    yield
    while time.monotonic() < deadline:
        time.sleep(_RETRY_INTERVAL)
        yield


@contextmanager
def client_for(chosen: argparse.Namespace, timeout: float = TIMEOUT) -> Iterator[pegel.Client]:
    settings: dict[str, str] = {}
    if chosen.command_config is not None:
        settings = properties_file.parse(read(chosen.command_config))
    protocol = settings.get("security.protocol", "PLAINTEXT").upper()
    credentials = None
    if protocol.startswith("SASL"):
        login = jaas.options(settings.get("sasl.jaas.config", ""))
        mechanism = _MECHANISMS.get(settings.get("sasl.mechanism", ""))
        if mechanism is None or not login.keys() >= {"username", "password"}:
            raise ScriptError(f"{chosen.command_config} has no user with PLAIN or SCRAM")
        credentials = mechanism(login["username"], login["password"])
    tls = settings.get("ssl.truststore.location", True) if protocol.endswith("SSL") else None
    bootstrap = chosen.bootstrap_server or settings.get("bootstrap.servers")
    if chosen.zookeeper:
        bootstrap = _broker_in(chosen.zookeeper, timeout)
    if not bootstrap:
        raise ScriptError("name a broker, such as localhost:9092")
    bootstrap = with_hosts(bootstrap)
    options = pegel.ClientOptions(request_timeout=timeout, auto_create_topics=True)
    with pegel.Client(bootstrap, credentials=credentials, tls=tls, options=options) as client:
        yield client


def with_hosts(bootstrap: str) -> str:
    """Complete addresses such as ``:9092``: for Java, an empty host is the local one."""
    return re.sub(r"(^|,|://)\s*(?=:\d)", r"\1localhost", bootstrap)


def _broker_in(connect: str, timeout: float) -> str:
    """Before Kafka 3.0, scripts worked on ZooKeeper itself. Here, it only names a broker."""
    with closing(ZooKeeper(connect)) as zookeeper:
        for _ in attempts(timeout):
            with suppress(UnreachableError):
                if claim := zookeeper.read():
                    return claim.bootstrap
    raise ScriptError(
        f"no broker is registered in a ZooKeeper at {connect}: use --bootstrap-server instead"
    )
