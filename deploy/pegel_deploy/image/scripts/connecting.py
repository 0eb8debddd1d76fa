"""The options with which all of Kafka's scripts find their cluster, and log in."""

from __future__ import annotations

import argparse
import re
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import pegel
from pegel.runtime.disk import RealDisk
from pegel.runtime.version import current_version
from pegel.security.credentials import Credentials
from pegel_broker.config import properties_file
from pegel_broker.config.node_config import PROTOCOLS
from pegel_broker.security.keystores import read_store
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


class Once(argparse.Action):
    """An option whose second value would silently replace the first."""

    def __call__(
        self,
        parser: argparse.ArgumentParser,
        namespace: argparse.Namespace,
        values: object,
        option_string: str | None = None,
    ) -> None:
        if getattr(namespace, self.dest) is not None:
            parser.error(f"{option_string} is given twice")
        setattr(namespace, self.dest, values)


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
    named = settings.pop("bootstrap.servers", None)
    client_id = settings.pop("client.id", "") or pegel.ClientOptions().client_id
    try:
        credentials, tls = _take_security(settings)
    except ValueError as error:
        raise ScriptError(f"{chosen.command_config}: {error}") from None
    if settings:
        unused = ", ".join(sorted(settings))
        print(f"{chosen.command_config}: without effect here: {unused}", file=sys.stderr)
    bootstrap = chosen.bootstrap_server or named
    if chosen.zookeeper:
        bootstrap = broker_in(chosen.zookeeper, timeout, instead="use --bootstrap-server")
    if not bootstrap:
        raise ScriptError("name a broker, such as localhost:9092")
    bootstrap = with_hosts(bootstrap)
    options = pegel.ClientOptions(
        client_id=client_id, request_timeout=timeout, auto_create_topics=True
    )
    try:
        client = pegel.Client(bootstrap, credentials=credentials, tls=tls, options=options)
    except ValueError as error:
        raise ScriptError(str(error)) from None
    with client:
        yield client


def _take_security(settings: dict[str, str]) -> tuple[Credentials | None, pegel.Tls | None]:
    """Removes the settings that it follows. Raises ValueError."""
    protocol = settings.pop("security.protocol", "PLAINTEXT").upper()
    if protocol not in PROTOCOLS:
        raise ValueError(f"security.protocol must be one of {', '.join(PROTOCOLS)}")
    credentials = None
    if protocol.startswith("SASL"):
        login = jaas.options(settings.pop("sasl.jaas.config", ""))
        mechanism = _MECHANISMS.get(settings.pop("sasl.mechanism", ""))
        if mechanism is None or not login.keys() >= {"username", "password"}:
            raise ValueError("there is no user with PLAIN or SCRAM")
        credentials = mechanism(login["username"], login["password"])
    if not protocol.endswith("SSL"):
        return credentials, None
    return credentials, pegel.Tls(
        ca=_take_store(settings, "ssl.truststore"),
        certificate=_take_store(settings, "ssl.keystore"),
        key_password=settings.pop("ssl.key.password", ""),
        check_names=bool(settings.pop("ssl.endpoint.identification.algorithm", "https")),
    )


def _take_store(settings: dict[str, str], store: str) -> str | None:
    """The PEM text of a key store or trust store, whose format is detected."""
    settings.pop(f"{store}.type", None)
    path, password = (settings.pop(f"{store}.{what}", "") for what in ("location", "password"))
    return read_store(path, RealDisk().read_small, password) or None


def key_and_value(text: str) -> tuple[str, str]:
    """The type of an option that takes KEY=VALUE."""
    key, separator, value = text.partition("=")
    if not separator or not key.strip():
        raise argparse.ArgumentTypeError(f"{text!r:.80} is not KEY=VALUE")
    return key.strip(), value


def with_hosts(bootstrap: str) -> str:
    """Complete addresses such as ``:9092``: for Java, an empty host is the local one."""
    return re.sub(r"(^|,|://)\s*(?=:\d)", r"\1localhost", bootstrap)


def broker_in(connect: str, timeout: float, *, instead: str) -> str:
    """Before Kafka 3.0, tools worked on ZooKeeper itself. Here, it only names a broker."""
    with closing(ZooKeeper(connect)) as zookeeper:
        for _ in attempts(timeout):
            with suppress(UnreachableError):
                if claim := zookeeper.read():
                    return claim.bootstrap
    raise ScriptError(f"no broker is registered in a ZooKeeper at {connect}: {instead} instead")
