"""What a container is started with, as settings of a node.

The image `apache/kafka` takes settings from a mounted properties file and from its environment,
where ``KAFKA_LOG_RETENTION_MS`` stands for ``log.retention.ms``; the variables of other images are
translated into these first. Kafka ignores settings that it does not know, so these are left out
here as well, and named.
"""

from __future__ import annotations

import itertools
import os
import re
import subprocess
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from pegel.security import jaas
from pegel.text.parsing import properties_file
from pegel_broker.config.server_properties import BOOTSTRAP, CONTROLLERS
from pegel_broker.config.topic_notation import TOPICS_KEY
from pegel_controller.config import broker_key
from pegel_controller.config.broker_keys import STANDARD_AUTHORIZER
from pegel_deploy.image import bitnami, wurstmeister
from pegel_deploy.image.conventions import (
    APACHE,
    BITNAMI,
    WURSTMEISTER,
    ContainerError,
    Convention,
    Host,
    convention_of,
)

SECRETS = "/etc/kafka/secrets"
CLUSTER_ID = "5L6g3nShT-eMCtK--X86sw"  # of that image, if CLUSTER_ID is not set
# Variables for the JVM and its logs.
_NO_SETTINGS = {
    "KAFKA_GC_LOG_OPTS", "KAFKA_HEAP_OPTS", "KAFKA_HOME", "KAFKA_JMX_HOSTNAME", "KAFKA_JMX_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_LOG4J_LOGGERS", "KAFKA_LOG4J_OPTS",
    "KAFKA_LOG4J_ROOT_LOGLEVEL", "KAFKA_OPTS", "KAFKA_TOOLS_LOG4J_LOGLEVEL", "KAFKA_VERSION",
}  # fmt: skip
# A single node, if there are neither a file nor variables: Kafka's file, without defaults.
_ALONE = {
    "process.roles": "broker,controller", "node.id": "1",
    "controller.quorum.voters": "1@localhost:9093", "controller.listener.names": "CONTROLLER",
    "listeners": "PLAINTEXT://:9092,CONTROLLER://:9093", "inter.broker.listener.name": "PLAINTEXT",
    "advertised.listeners": "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,"
    "SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
    "num.recovery.threads.per.data.dir": "1",
    "offsets.topic.replication.factor": "1",
    "transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
    "share.coordinator.state.topic.replication.factor": "1",
    "share.coordinator.state.topic.min.isr": "1",
}  # fmt: skip
# Values that Kafka had with ZooKeeper, and those that mean the same today.
_SUCCESSORS = {
    "kafka.security.auth.SimpleAclAuthorizer": STANDARD_AUTHORIZER,
    "kafka.security.authorizer.AclAuthorizer": STANDARD_AUTHORIZER,
}
# A node refuses these, but serves its clients the same without them: Java classes that report
# metrics, as to Confluent's Control Center, and a place for the metadata apart from the records.
_DISPENSABLE = ("kafka.metrics.reporters", "metric.reporters", "metadata.log.dir")
_DEFAULT_LISTENER = "PLAINTEXT://:9092"
# Not 9093, which files often give to another broker on the same host.
_CONTROLLER_PORT = 9393
_COMMAND_TIMEOUT = 60  # seconds
_LOGIN_FILE = re.compile(r"-Djava\.security\.auth\.login\.config=(\S+)")
_REGISTRY = "schema.registry.url"
_JAAS = "sasl.jaas.config"


@dataclass(frozen=True, slots=True)
class Prepared:
    """What the variables and the mounted file say.

    Attributes:
        settings: without ``log.dirs`` if no directory is named; without controllers and perhaps
            without ``node.id`` if these follow from ZooKeeper.
        users: names with passwords, for a new cluster.
        ignored: unknown settings, and those without a meaning here.
        zookeeper: where the brokers of this cluster meet; empty if they know their controllers.
        has_cluster_id: whether the id is set, and not just the image's default.
        node_logins: the names and passwords with which Kafka's nodes would log in to each other.
    """

    settings: dict[str, str] = field(repr=False)
    users: dict[str, str] = field(default_factory=dict, repr=False)
    ignored: tuple[str, ...] = ()
    zookeeper: str = field(default="", repr=False)
    convention: Convention = field(default=APACHE, repr=False)
    has_cluster_id: bool = field(default=False, repr=False)
    node_logins: frozenset[tuple[str, str]] = field(default=frozenset(), repr=False)


def prepare(
    environment: Mapping[str, str],
    mounted: str | None,
    read: Callable[[str], str],
    exists: Callable[[str], bool] = os.path.exists,
) -> Prepared:
    """``mounted``: the text of the mounted properties file; ``read`` returns that of other files.

    Raises:
        ContainerError: the variables ask for something that this image cannot do.
        OSError: a file that the environment names cannot be read.
        PropertiesError: the mounted file is malformed.
    """
    # Only that image has a file in this place.
    convention = APACHE if mounted else convention_of(environment)
    host = Host(read, exists, _run)
    users: dict[str, str] = {}
    node_logins: set[tuple[str, str]] = set()
    if convention is BITNAMI:
        environment, users, node_logins = bitnami.translate(environment, host)
    elif convention is WURSTMEISTER:
        environment = wurstmeister.translate(environment, host)
    if mounted is None:
        mounted = next((read(path) for path in convention.files if exists(path)), None)
    found = properties_file.parse(mounted) if mounted else {}
    given_id = environment.get("CLUSTER_ID") or found.get("cluster.id")
    cluster_id = given_id or CLUSTER_ID
    found |= {
        setting_name(name): _value(value)
        for name, value in environment.items()
        if name.startswith("KAFKA_") and name not in _NO_SETTINGS
    }
    if convention is APACHE and found.keys() <= {TOPICS_KEY}:
        found |= _ALONE
    found = {name: _SUCCESSORS.get(value, value) for name, value in found.items()}
    # Kafka's own image takes the id from CLUSTER_ID alone, and ignores KAFKA_CLUSTER_ID.
    other_id = ["cluster.id"] if found.get("cluster.id", cluster_id) != cluster_id else []
    found["cluster.id"] = cluster_id
    # Kafka ignores this setting, so files have it in any form.
    if (registry := found.get(_REGISTRY)) and "://" not in registry:
        found[_REGISTRY] = f"http://{registry}"
    if directory := found.get("log.dirs") or found.get("log.dir"):
        found["log.dirs"] = directory
    _name_listeners(found, convention)
    zookeeper = _name_controllers(found)
    _name_secrets(found, read)
    for text in _take_jaas(found, environment.get("KAFKA_OPTS", ""), read):
        # Without a password, nobody logs in.
        users |= {name: password for name, password in jaas.users(text).items() if password}
        node_logins |= jaas.broker_logins(text)
    ignored = [name for name in found if broker_key(name) is None or name in _DISPENSABLE]
    for name in ignored:
        del found[name]
    without_effect = tuple(sorted(ignored + other_id))
    return Prepared(
        found, users, without_effect, zookeeper, convention, bool(given_id), frozenset(node_logins)
    )


def _run(command: str) -> str:
    try:
        return subprocess.run(
            ["bash", "-c", command],
            stdout=subprocess.PIPE,
            text=True,
            timeout=_COMMAND_TIMEOUT,
            check=False,
        ).stdout
    except subprocess.TimeoutExpired:
        raise ContainerError(f"`{command}` timed out after {_COMMAND_TIMEOUT} s") from None


def _name_listeners(found: dict[str, str], convention: Convention) -> None:
    if found.get("listeners") or found.get("process.roles") == "controller":
        return
    advertised = found.get("advertised.listeners") or _DEFAULT_LISTENER
    # With other listeners, such an image could not have started: the file is for Confluent's.
    if convention.has_default_listener and re.fullmatch(r"PLAINTEXT://[^,]*", advertised):
        advertised = _DEFAULT_LISTENER
    found["listeners"] = re.sub(r"://[^,]*:", "://0.0.0.0:", advertised)


def _name_controllers(found: dict[str, str]) -> str:
    """Returns the address of ZooKeeper, if the controller has to be found there."""
    if found.get("broker.id") == "-1":  # asks for an id from ZooKeeper
        del found["broker.id"]
    if node_id := found.get("node.id") or found.get("broker.id"):
        found["node.id"] = node_id
    if any(map(found.get, ("controllers", CONTROLLERS, BOOTSTRAP))):
        if not node_id:
            raise ContainerError("the node has no id: set KAFKA_NODE_ID")
        return ""
    if zookeeper := found.pop("zookeeper.connect", ""):
        return zookeeper
    # Some images are a single node by default. Another id or a single role speaks of more nodes.
    node_id = found.setdefault("node.id", "1")
    if node_id != "1" or found.get("process.roles") in ("broker", "controller"):
        raise ContainerError(
            "the node knows no controllers: set KAFKA_CONTROLLER_QUORUM_VOTERS to a list of all, "
            "such as 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093"
        )
    name = re.escape(found.get("controller.listener.names", "CONTROLLER"))
    listener = re.search(rf"\b{name}://[^,]*:(\d+)", found.get("listeners", ""))
    if listener:
        found.setdefault("controller.listener.names", "CONTROLLER")
    found["controllers"] = f"{node_id}@localhost:{listener[1] if listener else spare_port(found)}"
    return ""


def spare_port(settings: Mapping[str, str]) -> int:
    """A port for a controller that the file does not know of."""
    taken = set(re.findall(r":(\d+)", settings.get("listeners", "")))
    return next(port for port in itertools.count(_CONTROLLER_PORT) if str(port) not in taken)


def setting_name(variable: str) -> str:
    """``KAFKA_A_B`` is ``a.b``; two underscores stand for one, and three for a hyphen."""
    name = variable.removeprefix("KAFKA_").lower()
    return name.replace("_", ".").replace("...", "-").replace("..", "_")


def variable_name(setting: str) -> str:
    """The inverse of ``setting_name``."""
    return "KAFKA_" + setting.upper().replace("_", "__").replace("-", "___").replace(".", "_")


def _value(text: str) -> str:
    """Kafka's image writes variables to a properties file, so a backslash protects what follows.

    There, other lines than the first would be lost.
    """
    line = re.sub(r"(?<!\\)\n", " \\\\\n", text.strip())
    return properties_file.parse(f"value={line}")["value"]


def _name_secrets(found: dict[str, str], read: Callable[[str], str]) -> None:
    """Key stores and files with their passwords are given by name, relative to ``SECRETS``."""
    for store in "keystore", "truststore":
        if name := found.pop(f"ssl.{store}.filename", ""):
            found[f"ssl.{store}.location"] = f"{SECRETS}/{name}"
    for what in "key", "keystore", "truststore":
        if name := found.pop(f"ssl.{what}.credentials", ""):
            found[f"ssl.{what}.password"] = read(f"{SECRETS}/{name}").strip()


def _take_jaas(settings: dict[str, str], options: str, read: Callable[[str], str]) -> list[str]:
    """Return all JAAS configurations, which are removed from the settings."""
    texts = [settings.pop(name) for name in list(settings) if name.endswith(_JAAS)]
    if file := _LOGIN_FILE.search(options):
        texts.append(read(file[1]))
    return texts
