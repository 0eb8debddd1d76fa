"""Containers whose clients log in close the controller's port, without a further variable."""

import pytest

from pegel.security.jaas import broker_logins
from pegel_broker.config.logins import authenticates_nodes
from pegel_broker.config.node_config import NodeConfigError
from pegel_broker.node.configuration import checked_config
from pegel_deploy.image import node_access
from pegel_deploy.image.environment import prepare
from pegel_deploy.image.start import _access

JAAS = 'PlainLoginModule required username="admin" password="one" user_admin="one" user_al="two";'
BROKER = {
    "KAFKA_NODE_ID": "1",
    "KAFKA_LOG_DIRS": "/data",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@kafka-1:9093,2@kafka-2:9093",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_LISTENERS": "SASL_PLAINTEXT://:9092,CONTROLLER://:9093",
}
WITH_JAAS = BROKER | {"KAFKA_SASL_JAAS_CONFIG": JAAS}
INSIDE = {"KAFKA_LISTENERS": "PLAINTEXT://:9091,SASL_PLAINTEXT://:9092,CONTROLLER://:9093"}
ACLS = {"KAFKA_AUTHORIZER_CLASS_NAME": "kafka.security.authorizer.AclAuthorizer"}


@pytest.fixture
def start(tmp_path, monkeypatch):
    """Returns a container's configuration, and its secrets."""
    monkeypatch.setattr(node_access, "_ITERATIONS", 1)

    def start(variables):
        found, file = prepare(variables, None, str, lambda _: False), tmp_path / "secret"
        file.unlink(missing_ok=True)
        added = _access(found.settings, found.node_logins, found.users, file)
        return checked_config(found.settings | added), file.exists() and file.read_text().split()

    return start


def test_the_secret_follows_from_the_brokers_own_password_alone(start):
    config, secrets = start(WITH_JAAS)
    assert authenticates_nodes(config)
    other_users = {"KAFKA_NODE_ID": "2", "KAFKA_SASL_JAAS_CONFIG": JAAS.replace("two", "three")}
    assert start(WITH_JAAS | other_users)[1] == secrets
    assert start(BROKER | {"KAFKA_SASL_JAAS_CONFIG": JAAS.replace("one", "new")})[1] != secrets
    dedicated = {"KAFKA_PROCESS_ROLES": "controller", "KAFKA_LISTENERS": "CONTROLLER://:9093"}
    config, same = start(WITH_JAAS | dedicated)
    assert (authenticates_nodes(config), same) == (True, secrets)
    bitnami = {f"KAFKA_CFG_{name[6:]}": value for name, value in BROKER.items()}
    login = {"KAFKA_INTER_BROKER_USER": "admin", "KAFKA_INTER_BROKER_PASSWORD": "one"}
    assert start(bitnami | login)[1] == secrets


def test_the_derivation_never_changes():
    (secret,) = node_access.derived_secrets({("admin", "one")}, {})
    assert secret == "769521ac3f04bc29692fd6ec180a2bba143a6c46d7027d1e48543a6c76072fac"


def test_only_the_brokers_section_of_a_file_counts():
    file = f'Client {{ M required password="zoo"; }}; KafkaServer {{\n{JAAS}\n}};\n'
    assert broker_logins(file + 'KafkaClient {\nM required password="al"; };') == {("admin", "one")}


def test_without_a_shared_password(start):
    with pytest.raises(NodeConfigError, match=r"node\.secret\.file=FILE"):
        start(BROKER)
    assert not authenticates_nodes(start(BROKER | {"KAFKA_NODE_SECRET_REQUIRED": "false"})[0])
    assert authenticates_nodes(
        start(BROKER | {"KAFKA_CONTROLLER_QUORUM_VOTERS": "1@kafka:9093"})[0]
    )
    local, _ = start(BROKER | {"KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9093"})
    assert local.controller_address == ("localhost", 9093)


def test_a_listener_without_sasl_stays_open(start):
    assert not authenticates_nodes(start(BROKER | INSIDE)[0])
    assert authenticates_nodes(start(WITH_JAAS | INSIDE | ACLS)[0])


def test_a_container_keeps_its_own_secret(start):
    config, secrets = start(WITH_JAAS | {"KAFKA_NODE_SECRET_FILE": "/own"})
    assert (config.settings["node.secret.file"], secrets) == ("/own", False)
