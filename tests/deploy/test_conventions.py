"""The variables of Bitnami's and wurstmeister's images, and those that are refused."""

from __future__ import annotations

from collections.abc import Mapping

import pytest

from pegel_broker.config.node_config import NodeConfig
from pegel_broker.config.server_properties import node_config
from pegel_deploy.image.conventions import (
    APACHE,
    BITNAMI,
    WURSTMEISTER,
    ContainerError,
    Convention,
    convention_of,
)
from pegel_deploy.image.environment import (
    CLUSTER_ID,
    Prepared,
    prepare,
    setting_name,
    variable_name,
)

ZOOKEEPER = {"KAFKA_ZOOKEEPER_CONNECT": "zookeeper:2181"}
KRAFT = {
    "KAFKA_CFG_NODE_ID": "0",
    "KAFKA_CFG_PROCESS_ROLES": "controller,broker",
    "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": "0@kafka:9093",
    "KAFKA_CFG_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CFG_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093",
}
SASL = {**KRAFT, "KAFKA_CFG_LISTENERS": "SASL_PLAINTEXT://:9092,CONTROLLER://:9093"}
TLS = {**KRAFT, "KAFKA_CFG_LISTENERS": "SSL://:9092,CONTROLLER://:9093"}
CERTIFICATES = "/opt/bitnami/kafka/config/certs"


def _prepared(variables: Mapping[str, str], files: Mapping[str, str] | None = None) -> Prepared:
    mounted = files or {}
    return prepare(variables, None, mounted.__getitem__, mounted.__contains__)


def _config(variables: Mapping[str, str]) -> NodeConfig:
    found = _prepared(variables)
    alone = {"node.id": "1", "controllers": "1@kafka:9393"} if found.zookeeper else {}
    return node_config({"log.dirs": "/data", **alone, **found.settings})


@pytest.mark.parametrize(
    ("variables", "convention"),
    [
        ({}, APACHE),
        (ZOOKEEPER, APACHE),
        (KRAFT, BITNAMI),
        ({**ZOOKEEPER, "ALLOW_PLAINTEXT_LISTENER": "yes"}, BITNAMI),
        ({**ZOOKEEPER, "KAFKA_ADVERTISED_HOST_NAME": "kafka"}, WURSTMEISTER),
        ({"KAFKA_CREATE_TOPICS": "orders"}, APACHE),
        ({"KAFKA_CONTROLLER_LISTENER_NAMES": "C", "KAFKA_CFG_LOG_RETENTION_HOURS": "1"}, APACHE),
    ],
)
def test_the_variables_tell_the_image(variables: dict[str, str], convention: Convention) -> None:
    assert convention_of(variables) is convention


@pytest.mark.parametrize("in_file", [False, True])
def test_bitnamis_variables_beside_complete_settings_stay_without_effect(in_file: bool) -> None:
    """Earlier releases ignored them, so they must not change a node's directory or cluster."""
    plain = {name.replace("_CFG", ""): value for name, value in KRAFT.items()}
    file = "".join(f"{setting_name(name)}={value}\n" for name, value in plain.items())
    variables = {**KRAFT, "KAFKA_LOG_DIR": "/records", "KAFKA_KRAFT_CLUSTER_ID": "another"}
    found = prepare(variables, file, str) if in_file else prepare(variables | plain, None, str)
    assert found.settings.get("log.dirs") == "/records"
    assert found.settings["cluster.id"] == CLUSTER_ID


def test_bitnamis_variables_are_settings() -> None:
    others = {
        "KAFKA_KRAFT_CLUSTER_ID": "abcdefghijklmnopqrstuv",
        "KAFKA_ENABLE_KRAFT": "yes",
        "KAFKA_CFG_NUM_PARTITIONS": "2",
        "KAFKA_NUM_PARTITIONS": "3",
        "KAFKA_MAX_MESSAGE_BYTES": "5000000",
        "KAFKA_LOG_DIR": "/opt/bitnami/kafka/logs",
    }
    found, config = _prepared(KRAFT | others), _config(KRAFT | others)
    assert (config.node_id, config.cluster_id) == (0, "abcdefghijklmnopqrstuv")
    assert config.controllers == {0: ("kafka", 9093)}
    assert config.settings["num.partitions"] == "3"
    assert config.settings["message.max.bytes"] == "5000000"
    assert "offsets.topic.replication.factor" not in config.settings
    assert "log.dirs" not in found.settings
    assert (found.ignored, found.users) == ((), {})


def test_bitnamis_first_controllers_are_voters() -> None:
    first = {"KAFKA_INITIAL_CONTROLLERS": "0@a:9093:bPq1,1@b:9093:cRs2"}
    assert _config(KRAFT | first).controllers == {0: ("a", 9093), 1: ("b", 9093)}


def test_a_node_without_controllers_or_zookeeper_is_alone() -> None:
    config = _config({"ALLOW_PLAINTEXT_LISTENER": "yes"})
    assert (config.controllers, config.listen) == ({1: ("localhost", 9393)}, ("0.0.0.0", 9092))
    assert _config({"KAFKA_CREATE_TOPICS": "orders"}).advertise == ("localhost", 9092)


@pytest.mark.parametrize(
    ("variables", "files", "users"),
    [
        ({}, {}, {"user": "bitnami"}),
        (
            {"KAFKA_CLIENT_USERS": "a;b", "KAFKA_CLIENT_PASSWORDS_FILE": "/run/secrets/p"},
            {"/run/secrets/p": "1,2\n"},
            {"a": "1", "b": "2"},
        ),
        (
            {"KAFKA_BROKER_PASSWORD": "1", "KAFKA_CONTROLLER_PASSWORD": "2"},
            {},
            {"user": "1", "controller_user": "2"},
        ),
        ({}, {"/bitnami/kafka/config/kafka_jaas.conf": 'x required user_al="c";'}, {"al": "c"}),
        (
            {"KAFKA_CFG_LISTENER_NAME_SASL_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG": "x user_al=c;"},
            {},
            {"al": "c"},
        ),
    ],
)
def test_bitnamis_users(
    variables: dict[str, str], files: dict[str, str], users: dict[str, str]
) -> None:
    assert _prepared(SASL | variables, files).users == users


def test_bitnamis_certificates_have_fixed_names() -> None:
    files = {f"{CERTIFICATES}/kafka.keystore.{end}": end for end in ("pem", "key", "jks")}
    pem = _prepared(TLS | {"KAFKA_TLS_TYPE": "PEM"}, files).settings
    assert (pem["ssl.keystore.certificate.chain"], pem["ssl.keystore.key"]) == ("pem", "key")
    assert pem["ssl.truststore.location"] == f"{CERTIFICATES}/kafka.truststore.pem"
    assert pem["ssl.client.auth"] == "required"
    more = {"KAFKA_CERTIFICATE_PASSWORD": "hidden", "KAFKA_TLS_SSL_CLIENT_AUTH": "none"}
    store = _prepared(TLS | more, files).settings
    assert store["ssl.keystore.location"] == f"{CERTIFICATES}/kafka.keystore.jks"
    assert store["ssl.keystore.password"] == "hidden"
    assert store["listener.name.ssl.ssl.client.auth"] == "none"


def test_bitnamis_mounted_file_is_read() -> None:
    files = {"/bitnami/kafka/config/server.properties": "num.partitions=7"}
    assert _prepared(KRAFT, files).settings["num.partitions"] == "7"


@pytest.mark.process
@pytest.mark.parametrize(
    ("variables", "port", "advertised"),
    [
        ({"KAFKA_ADVERTISED_HOST_NAME": "kafka"}, 9092, ("kafka", 9092)),
        ({"KAFKA_ADVERTISED_HOST_NAME": "a", "KAFKA_ADVERTISED_PORT": "19092"}, 9092, ("a", 19092)),
        ({"KAFKA_ADVERTISED_HOST_NAME": "a", "KAFKA_PORT": "9094"}, 9094, ("a", 9094)),
        ({"KAFKA_ADVERTISED_HOST_NAME": "a", "KAFKA_PORT": "tcp://b:1"}, 9092, ("a", 9092)),
        ({"HOSTNAME_COMMAND": "echo a"}, 9092, ("a", 9092)),
        (
            {
                "HOSTNAME_COMMAND": "echo a",
                "PORT_COMMAND": "echo 7",
                "KAFKA_LISTENERS": "PLAINTEXT://:9094",
                "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://_{HOSTNAME_COMMAND}:_{PORT_COMMAND}",
            },
            9094,
            ("a", 7),
        ),
        # Only Confluent's image listens where it advertises.
        ({"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://a:7"}, 7, ("a", 7)),
        ({"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://a:7", "BITNAMI_DEBUG": "1"}, 9092, ("a", 7)),
    ],
)
def test_listeners_of_files_with_zookeeper(
    variables: dict[str, str], port: int, advertised: tuple[str, int]
) -> None:
    config = _config(ZOOKEEPER | variables)
    assert (config.listen, config.advertise) == (("0.0.0.0", port), advertised)


@pytest.mark.parametrize(
    ("text", "separator"),
    [
        ("a:3:1, b:1:1:compact", ","),
        ("a:3:1\nb:1:1:compact\n", "$'\\n'"),
        ("a:3:1;b:1:1:compact,delete", ";"),
    ],
)
def test_wurstmeisters_topics(text: str, separator: str) -> None:
    variables = {"KAFKA_CREATE_TOPICS": text, "KAFKA_CREATE_TOPICS_SEPARATOR": separator}
    a, b = _config(ZOOKEEPER | variables).topics.values()
    assert (a.name, a.num_partitions, a.replication_factor, a.configs) == ("a", 3, 1, ())
    assert dict(b.configs) == {"cleanup.policy": text.strip().rpartition(":")[2]}


@pytest.mark.process
def test_ids_and_authorizers_of_the_time_of_zookeeper() -> None:
    assert _prepared(ZOOKEEPER | {"BROKER_ID_COMMAND": "echo 7"}).settings["node.id"] == "7"
    old = {
        "KAFKA_BROKER_ID": "-1",
        "KAFKA_AUTHORIZER_CLASS_NAME": "kafka.security.authorizer.AclAuthorizer",
    }
    settings = _prepared(ZOOKEEPER | old).settings
    assert not settings.keys() & {"node.id", "broker.id"}
    assert settings["authorizer.class.name"].endswith(".StandardAuthorizer")


def test_reporters_of_metrics_are_ignored() -> None:
    reporter = {"KAFKA_METRIC_REPORTERS": "io.confluent.metrics.reporter.ConfluentMetricsReporter"}
    assert _prepared(reporter).ignored == ("metric.reporters",)


def test_a_registry_that_kafka_would_ignore_needs_no_scheme() -> None:
    found = _prepared({"KAFKA_SCHEMA_REGISTRY_URL": "registry:8081"})
    assert found.settings["schema.registry.url"] == "http://registry:8081"


@pytest.mark.process
@pytest.mark.parametrize(
    ("variables", "cause"),
    [
        ({"ZOOKEEPER_CLIENT_PORT": "2181"}, "cannot replace ZooKeeper"),
        ({"CONNECT_BOOTSTRAP_SERVERS": "kafka:9092"}, "cannot replace Kafka Connect"),
        ({"SCHEMA_REGISTRY_HOST_NAME": "a"}, "SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS"),
        ({"KAFKA_REST_BOOTSTRAP_SERVERS": "a", "KAFKA_REST_LISTENERS": "b"}, "the REST Proxy"),
        ({"KSQL_BOOTSTRAP_SERVERS": "a"}, "cannot replace ksqlDB"),
        ({"KAFKA_PROCESS_ROLES": "broker"}, "set KAFKA_CONTROLLER_QUORUM_VOTERS"),
        ({"KAFKA_NODE_ID": "2"}, "set KAFKA_CONTROLLER_QUORUM_VOTERS"),
        ({"KAFKA_CONTROLLER_QUORUM_VOTERS": "1@a:9093"}, "set KAFKA_NODE_ID"),
        (ZOOKEEPER | {"PORT_COMMAND": "docker port x 9092"}, "PORT_COMMAND calls docker"),
        (ZOOKEEPER | {"HOSTNAME_COMMAND": "true"}, "HOSTNAME_COMMAND has printed nothing"),
        (ZOOKEEPER | {"CUSTOM_INIT_SCRIPT": "true"}, "CUSTOM_INIT_SCRIPT"),
        (SASL | {"KAFKA_CLIENT_USERS": "a,b"}, "one password for each"),
        (SASL | {"KAFKA_CLIENT_USERS_FILE": "/nowhere"}, "needs the file /nowhere"),
        (TLS, "kafka.keystore.jks in /bitnami/kafka/config/certs"),
    ],
)
def test_a_refusal_names_its_cause(variables: dict[str, str], cause: str) -> None:
    with pytest.raises(ContainerError, match=cause):
        _prepared(variables)


@pytest.mark.parametrize("name", ["log.dirs", "listener.name.sasl_ssl.scram-sha-256.x"])
def test_every_setting_has_a_variable(name: str) -> None:
    assert setting_name(variable_name(name)) == name
