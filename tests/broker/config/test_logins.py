"""Which settings are refused because they would let strangers in, and which stay possible."""

import re
from datetime import UTC, datetime

import pytest

from dev.support.manual import PAGES
from pegel.security.x509 import Certificate
from pegel.text.parsing.properties_file import parse
from pegel_broker.config.logins import is_exposed_unnoticed, shared_authority_problem
from pegel_broker.config.node_config import NodeConfigError
from pegel_broker.node.configuration import checked_config

NODE = "node.id=1 data.dir=/d controllers=1@127.0.0.1:9093 controller.listener.names=CONTROLLER"
SASL = "sasl.enabled.mechanisms=SCRAM-SHA-512"
REMOTE = "controllers=1@192.0.2.1:9093"
KEYS = "ssl.keystore.location=/node.pem"
TRUST = f"{KEYS} ssl.truststore.location=/ca.pem"
ENCRYPTED = "listener.security.protocol.map=CONTROLLER:SSL"
ACLS = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
TWO = "listeners=PLAINTEXT://:9091,SASL_PLAINTEXT://:9092"
OAUTH = "sasl.enabled.mechanisms=OAUTHBEARER sasl.oauthbearer.jwks.endpoint.url=file:///keys"
ISSUER = "sasl.oauthbearer.expected.issuer"
NODE_AUTH = "listener.name.controller.ssl.client.auth"
MUTUAL = f"{TRUST} {ENCRYPTED} listeners=SSL://:9092 ssl.client.auth=required"
NODES_TRUST = "listener.name.controller.ssl.truststore.location"


def config_of(lines):
    return checked_config(parse(f"{NODE} {lines}".replace(" ", "\n")))


@pytest.mark.parametrize(
    ("lines", "remedy"),
    [
        (f"{SASL} {REMOTE}", "node.secret.file=FILE"),
        (f"{SASL} {REMOTE}", "node.secret.required=false"),
        (f"{SASL} controllers=1@broker-1:9093", "node.secret.file=FILE"),
        (f"{SASL} controller.listener=[::]:9093", "node.secret.file=FILE"),
        ("listeners=SASL_PLAINTEXT://127.0.0.1:9092,CONTROLLER://:9093", "node.secret.file=FILE"),
        (f"{SASL} {REMOTE} node.id=2 process.roles=broker", "node.secret.file=FILE"),
        (f"{SASL} {REMOTE} process.roles=controller", "node.secret.file=FILE"),
        (f"{SASL} {REMOTE} {TRUST}", "node.secret.file=FILE"),
        (f"{SASL} {REMOTE} {TRUST} {ENCRYPTED} {NODE_AUTH}=requested", "node.secret.file=FILE"),
        (
            f"{REMOTE} {TRUST} listeners=SSL://:9092 ssl.client.auth=required",
            "node.secret.file=FILE",
        ),
        (
            f"{REMOTE} listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT",
            "node.secret.file=FILE",
        ),
        (f"{MUTUAL} {REMOTE}", "node.secret.file=FILE"),
        (f"{MUTUAL} {REMOTE}", "node.secret.required=false"),
        (f"{MUTUAL} {REMOTE} node.id=2 process.roles=broker", "node.secret.file=FILE"),
        (f"{MUTUAL} {REMOTE} {NODES_TRUST}=/ca.pem", "node.secret.file=FILE"),
        (
            f"{SASL} {REMOTE} {TRUST} {ENCRYPTED} listeners=SASL_SSL://:1 ssl.client.auth=required",
            "node.secret.file=FILE",
        ),
        (
            f"{SASL} {REMOTE} {TRUST} {ENCRYPTED} http.authentication=certificate",
            "node.secret.file=FILE",
        ),
        (TWO, "listener.name.plaintext.sasl.enabled.mechanisms="),
        (f"{TWO} {ACLS}", "listener.name.plaintext.sasl.enabled.mechanisms="),
        (
            f"{KEYS} listeners=PLAINTEXT://localhost:1,SSL://:2,SASL_SSL://:3",
            "listener.name.ssl.sasl.enabled.mechanisms=",
        ),
        (f"{KEYS} {ENCRYPTED}", "ssl.truststore.location=FILE"),
        (f"{KEYS} listeners=SSL://:9092 ssl.client.auth=required", "ssl.truststore.location=FILE"),
        (
            f"{KEYS} listeners=SSL://:9092 listener.name.ssl.ssl.client.auth=requested",
            "ssl.truststore.location=FILE",
        ),
        (OAUTH, f"{ISSUER}=ISSUER"),
        (f"{OAUTH} {ISSUER}=", f"{ISSUER}=ISSUER"),
        (
            "http.authentication=bearer sasl.oauthbearer.jwks.endpoint.url=file:///keys",
            f"{ISSUER}=ISSUER",
        ),
    ],
)
def test_an_open_door_is_refused_with_a_line_that_helps(lines, remedy):
    with pytest.raises(NodeConfigError) as refused:
        config_of(lines)
    assert f"  {remedy}" in str(refused.value).splitlines()
    config_of(f"{lines} {remedy}")


@pytest.mark.parametrize(
    "lines",
    [
        f"{REMOTE} listeners=PLAINTEXT://:9092",
        f"{SASL} listeners=PLAINTEXT://:9092",
        f"{SASL} controllers=1@127.0.0.2:9093",
        f"{SASL} {REMOTE} controller.listener=localhost:9093",
        f"{SASL} {REMOTE} {TRUST} {ENCRYPTED}",
        f"{SASL} {REMOTE} {KEYS} {ENCRYPTED} {NODE_AUTH}=none node.secret.file=/s",
        f"{SASL} {REMOTE} {KEYS} {ENCRYPTED} node.id=2 process.roles=broker",
        "listeners=PLAINTEXT://[::1]:9091,SASL_PLAINTEXT://:9092",
        f"{TWO} {ACLS} super.users=User:ANONYMOUS",
        f"{TRUST} {ACLS} listeners=SSL://:9092 ssl.client.auth=requested",
        f"{KEYS} listeners=SASL_SSL://:9092",
    ],
)
def test_settings_that_let_no_stranger_in_by_surprise_are_accepted(lines):
    assert config_of(lines).node_id in (1, 2)


@pytest.mark.parametrize(
    "lines",
    [
        "listeners=SASL_PLAINTEXT://:9092 sasl.enabled.mechanisms=",
        f"{TWO} listener.name.sasl_plaintext.sasl.enabled.mechanisms=",
    ],
)
def test_a_listener_for_sasl_needs_a_mechanism(lines):
    with pytest.raises(NodeConfigError, match="nobody would have to log in"):
        config_of(lines)


@pytest.mark.parametrize(
    ("lines", "ways"),
    [
        ("", ""),
        (f"{TRUST} listeners=SSL://:9092", ""),
        (SASL, "basic"),
        (f"{SASL} http.authentication=", "basic"),
        (f"{SASL} http.authentication=none", ""),
        (f"{SASL} http.tokens.file=/t", "basic bearer"),
        (f"{SASL} http.tokens.file=/t http.authentication=bearer", "bearer"),
        ("http.tokens.file=/t", "basic bearer"),
        (f"{OAUTH} {ISSUER}=me", "basic bearer"),
        (f"{TRUST} listeners=SSL://:9092 ssl.client.auth=required", "basic certificate"),
    ],
)
def test_visitors_of_the_pages_log_in_if_clients_do(lines, ways):
    assert config_of(lines).page_logins == tuple(ways.split())


def test_only_an_undecided_local_controller_refuses_other_hosts_because_of_the_metadata():
    dedicated = "process.roles=controller listeners=CONTROLLER://:9093"
    assert is_exposed_unnoticed(config_of(dedicated))
    for lines in "node.secret.required=false", "node.secret.file=/s", REMOTE:
        assert not is_exposed_unnoticed(config_of(f"{dedicated} {lines}"))


def test_the_settings_of_the_guides_are_accepted_on_a_network():
    def blocks(page):
        text = (PAGES / page).read_text()
        return [parse(each) for each in re.findall(r"^```properties\n(.*?)^```", text, re.S | re.M)]

    (sasl, oauth), (acls,) = blocks("operations/sasl.md"), blocks("operations/acls.md")
    tls, _, several = blocks("operations/tls.md")
    both_doors, locked = blocks("runbook.md")[-2:]
    node = {"node.id": "1", "data.dir": "/d", "controllers": "1@broker-1.example:9093"}
    for settings in sasl, sasl | oauth, sasl | acls, sasl | tls, sasl | tls | several:
        config = checked_config(node | settings)
        assert all(map(config.needs_login, config.listeners))
        assert config.page_logins
    assert not checked_config(node | both_doors).page_logins
    assert checked_config(node | both_doors | locked).page_logins


@pytest.mark.parametrize(
    ("of_clients", "is_refused"),
    [("nodes", True), ("nodes below", True), ("below", True), ("nodes other", False)],
)
def test_different_trust_stores_are_judged_by_their_authorities(of_clients, is_refused):
    def trusted(listener):
        names = ["nodes"] if listener == "controller" else of_clients.split()
        day = datetime(2000, 1, 1, tzinfo=UTC)
        return [Certificate(n, "nodes" if n == "below" else n, (), day, day) for n in names]

    lines = f"{MUTUAL} {REMOTE} {NODES_TRUST}=/nodes.pem"
    assert ("node.secret.file" in shared_authority_problem(config_of(lines), trusted)) == is_refused
    assert not shared_authority_problem(config_of(f"{lines} node.secret.file=/s"), trusted)
