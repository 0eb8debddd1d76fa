"""How the usual images of Apache Kafka differ, and which of them a container was written for.

A container does not know the name of the image that it was meant to have, so its variables have to
tell. Those of `apache/kafka` and Confluent's images mean the same, and are the common form into
which the others are translated.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass

Variables = Mapping[str, str]

MOUNTED_FILE = "/mnt/shared/config/server.properties"


class ContainerError(ValueError):
    """The container cannot start; the text names the cause, and what to do."""


@dataclass(frozen=True, slots=True)
class Host:
    """The container, for variables that name files or commands. ``run`` returns the output."""

    read: Callable[[str], str]
    exists: Callable[[str], bool]
    run: Callable[[str], str]


@dataclass(frozen=True, slots=True)
class Convention:
    """What an image does, apart from translating its variables.

    Attributes:
        directories: where records go unless a setting names a place; ``{id}`` is the node's id.
        files: where a ``server.properties`` may be mounted; the first one that exists is read.
        defaults: the settings of its own ``server.properties`` that differ from Kafka's defaults.
        has_default_listener: whether it listens on port 9092 whatever port is advertised.
    """

    name: str
    directories: tuple[str, ...]
    files: tuple[str, ...] = ()
    has_default_listener: bool = False


APACHE = Convention(
    "apache/kafka and confluentinc/cp-kafka",
    directories=("/var/lib/kafka/data", "/tmp/kafka-logs", "/tmp/kraft-combined-logs"),
)
BITNAMI = Convention(
    "bitnami/kafka",
    directories=("/bitnami/kafka/data",),
    files=(
        "/bitnami/kafka/config/server.properties",
        "/opt/bitnami/kafka/config/server.properties",
    ),
    has_default_listener=True,
)
WURSTMEISTER = Convention(
    "wurstmeister/kafka",
    # That image uses the host name, and so leaves its records behind when it is recreated.
    directories=("/kafka/kafka-logs-{id}",),
    files=("/opt/kafka/config/server.properties",),
    has_default_listener=True,
)

_BITNAMI_MARKS = (
    "ALLOW_PLAINTEXT_LISTENER",
    "BITNAMI_DEBUG",
    "KAFKA_CFG_",
    "KAFKA_CLIENT_USERS",
    "KAFKA_ENABLE_KRAFT",
    "KAFKA_KRAFT_CLUSTER_ID",
)
_WURSTMEISTER_MARKS = (
    "BROKER_ID_COMMAND",
    "CUSTOM_INIT_SCRIPT",
    "HOSTNAME_COMMAND",
    "KAFKA_ADVERTISED_HOST_NAME",
    "KAFKA_ADVERTISED_PORT",
    "KAFKA_CREATE_TOPICS",
    "KAFKA_PORT",
    "PORT_COMMAND",
    "RACK_COMMAND",
)
_CONTROLLERS = (
    "KAFKA_CONTROLLERS",
    "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS",
    "KAFKA_CONTROLLER_QUORUM_VOTERS",
)
_KEEP = "keep its image, which works with Pegel"
_ZOOKEEPER = "ZooKeeper: keep its image, or remove it if there is only one broker"
_REGISTRY = "a schema registry without SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS: set that"
# Containers for other programs, by a variable that they need, and what to do about them.
_OTHER_PROGRAMS = {
    "CONFIG_STORAGE_TOPIC": f"Debezium: {_KEEP}",
    "CONNECT_BOOTSTRAP_SERVERS": f"Kafka Connect: {_KEEP}",
    "CONTROL_CENTER_BOOTSTRAP_SERVERS": "Control Center: keep its image",
    "KAFKA_BROKERCONNECT": "Kafdrop: keep its image",
    "KAFKA_CLUSTERS_0_BOOTSTRAPSERVERS": "Kafka UI: keep its image",
    "KAFKA_REST_BOOTSTRAP_SERVERS": "the REST Proxy: keep its image",
    "KSQL_BOOTSTRAP_SERVERS": "ksqlDB: keep its image",
    "SCHEMA_REGISTRY_HOST_NAME": _REGISTRY,
    "SCHEMA_REGISTRY_KAFKASTORE_CONNECTION_URL": _REGISTRY,
    "SCHEMA_REGISTRY_KAFKA_BROKERS": _REGISTRY,
    "SCHEMA_REGISTRY_LISTENERS": _REGISTRY,
    "ALLOW_ANONYMOUS_LOGIN": _ZOOKEEPER,
    "ZOOKEEPER_CLIENT_PORT": _ZOOKEEPER,
    "ZOO_MY_ID": _ZOOKEEPER,
}
# A container with one of these is a broker, whatever else a shared file of variables gives it.
_OF_A_BROKER = re.compile(r"KAFKA_(CFG_)?((ADVERTISED_)?LISTENERS|ZOOKEEPER_CONNECT|PROCESS_ROLES)")


def convention_of(variables: Variables) -> Convention:
    """Raises ContainerError if the variables are those of another program."""
    if not any(map(_OF_A_BROKER.fullmatch, variables)):
        for name, advice in _OTHER_PROGRAMS.items():
            if name in variables:
                raise ContainerError(f"{name} is set, but this image cannot replace {advice}")
    if _has(variables, _BITNAMI_MARKS) and not _is_apache_with_kraft(variables):
        return BITNAMI
    if _has(variables, _WURSTMEISTER_MARKS) and variables.get("KAFKA_ZOOKEEPER_CONNECT"):
        return WURSTMEISTER
    return APACHE


def voters_of(initial_controllers: str) -> str:
    """The list for ``controller.quorum.voters``, from entries id@host:port:directory."""
    return ",".join(entry.rpartition(":")[0] for entry in initial_controllers.split(","))


def _has(variables: Variables, marks: tuple[str, ...]) -> bool:
    return any(name.startswith(marks) for name in variables)


def _is_apache_with_kraft(variables: Variables) -> bool:
    """Files often keep variables of an image that they once used, and those have no effect.

    Bitnami's image knows this setting only with its prefix, and cannot start without it. If it is
    there in both forms, the question is whether the node can do without the prefixed variables.
    """
    names = "CONTROLLER_LISTENER_NAMES"
    has_id = _has(variables, ("KAFKA_NODE_ID", "KAFKA_BROKER_ID"))
    is_complete = has_id and _has(variables, _CONTROLLERS)
    return f"KAFKA_{names}" in variables and (is_complete or f"KAFKA_CFG_{names}" not in variables)
