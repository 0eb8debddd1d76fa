"""The options with which all of Kafka's scripts find their cluster, and log in."""

from __future__ import annotations

import argparse
import re
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import click

import pegel
from pegel.runtime.version import NUMBER
from pegel.text.parsing.pairs import split_pair
from pegel_deploy.image.conventions import ContainerError
from pegel_deploy.image.forming import UnreachableError
from pegel_deploy.image.zookeeper import ZooKeeper
from pegel_tools.cli.shared.client_properties import ClientProperties, read_client_properties
from pegel_tools.cli.shared.login import credentials_of

Say = Callable[[str], None]

# Seconds for which a script waits for brokers, like Java's admin client.
TIMEOUT = 60.0
_RETRY_INTERVAL = 0.25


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
    parser.add_argument("--version", action="version", version=NUMBER)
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
    file = chosen.command_config
    found = ClientProperties()
    try:
        if file is not None:
            found = read_client_properties(str(file))
        credentials, tls = credentials_of(found.login), found.tls
    except (ValueError, click.UsageError) as error:
        raise ScriptError(f"{file}: {error}") from None
    if found.unused:
        print(f"{file}: without effect here: {', '.join(found.unused)}", file=sys.stderr)
    client_id = found.client_id or pegel.ClientOptions().client_id
    bootstrap = chosen.bootstrap_server or found.bootstrap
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


def key_and_value(text: str) -> tuple[str, str]:
    """The type of an option that takes KEY=VALUE."""
    try:
        return split_pair(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from None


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
