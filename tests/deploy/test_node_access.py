"""Containers whose clients log in close the controller's port, without a further variable."""

import pytest

from pegel.security.jaas import broker_logins
from pegel_broker.config.logins import authenticates_nodes
from pegel_broker.config.node_config import NodeConfigError
from pegel_deploy.image import node_access
from pegel_deploy.image.environment import prepare
from pegel_deploy.image.start import _access, _checked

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
        return _checked(found.settings | added), file.exists() and file.read_text().split()

    return start


def test_the_first_secret_follows_from_the_brokers_own_password_alone(start):
    config, secrets = start(WITH_JAAS)
    assert authenticates_nodes(config)
    other_users = {"KAFKA_NODE_ID": "2", "KAFKA_SASL_JAAS_CONFIG": JAAS.replace("two", "three")}
    assert start(WITH_JAAS | other_users)[1][0] == secrets[0]
    _, changed = start(BROKER | {"KAFKA_SASL_JAAS_CONFIG": JAAS.replace("one", "new")})
    assert not set(changed) & set(secrets)
    dedicated = {"KAFKA_PROCESS_ROLES": "controller", "KAFKA_LISTENERS": "CONTROLLER://:9093"}
    config, same = start(WITH_JAAS | dedicated)
    assert (authenticates_nodes(config), same) == (True, secrets)
    bitnami = {f"KAFKA_CFG_{name[6:]}": value for name, value in BROKER.items()}
    login = {"KAFKA_INTER_BROKER_USER": "admin", "KAFKA_INTER_BROKER_PASSWORD": "one"}
    assert start(bitnami | login)[1][0] == secrets[0]


def test_brokers_with_logins_of_their_own_share_a_secret_by_their_list_of_users(start):
    own = JAAS.replace('username="admin" password="one"', 'username="al" password="two"')
    assert set(start(WITH_JAAS)[1]) & set(start(BROKER | {"KAFKA_SASL_JAAS_CONFIG": own})[1])


def test_a_client_cannot_work_out_a_secret_from_its_own_password():
    of_nodes = node_access.derived_secrets({("admin", "one")}, {"al": "two"})
    assert not set(of_nodes) & set(node_access.derived_secrets((), {"al": "two"}))


def test_the_derivation_never_changes():
    (secret,) = node_access.derived_secrets({("admin", "one")}, {})
    assert secret == "769521ac3f04bc29692fd6ec180a2bba143a6c46d7027d1e48543a6c76072fac"


def test_only_the_brokers_section_of_a_file_counts():
    file = f'Client {{ M required password="zoo"; }}; KafkaServer {{\n{JAAS}\n}};\n'
    assert broker_logins(file + 'KafkaClient {\nM required password="al"; };') == {("admin", "one")}


def test_without_a_shared_password(start):
    with pytest.raises(NodeConfigError, match="\n  KAFKA_NODE_SECRET_FILE=FILE\n"):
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


def test_an_open_listener_does_not_open_the_controller_too(start):
    assert authenticates_nodes(start(WITH_JAAS | INSIDE)[0])
    alone, _ = start(BROKER | INSIDE | {"KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9093"})
    assert alone.controller_address == ("localhost", 9093)


def test_a_broker_with_an_open_listener_accepts_a_controller_without_a_password(start):
    only_broker = {
        "KAFKA_NODE_ID": "3",
        "KAFKA_PROCESS_ROLES": "broker",
        "KAFKA_LISTENERS": "PLAINTEXT://:9091,SASL_PLAINTEXT://:9092",
    }
    config, secrets = start(WITH_JAAS | only_broker)
    assert (authenticates_nodes(config), secrets) == (False, start(WITH_JAAS)[1])


def test_a_container_keeps_its_own_secret(start):
    config, secrets = start(WITH_JAAS | {"KAFKA_NODE_SECRET_FILE": "/own"})
    assert (config.settings["node.secret.file"], secrets) == ("/own", False)
