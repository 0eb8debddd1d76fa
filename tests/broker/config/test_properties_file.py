"""Properties files are parsed as in Java, and Apache Kafka's own file starts a node."""

from __future__ import annotations

import platform
import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pegel.text.parsing import properties_file
from pegel_broker.config.node_config import NodeConfig, NodeConfigError
from pegel_broker.config.server_properties import node_config
from pegel_broker.network.listeners import advertised_addresses
from pegel_controller.config import value_now
from pegel_controller.metadata import MetadataImage

# Apache Kafka 4.3's file for a single node.
KAFKAS_OWN = """
# The role of this server.
process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL
num.io.threads=8
socket.send.buffer.bytes=102400
log.dirs=/tmp/kraft-combined-logs
log.retention.hours=168
"""


def _read(text: str, **changed: str | None) -> NodeConfig:
    values: dict[str, str | None] = {**properties_file.parse(text)}
    values |= {name.replace("_", "."): value for name, value in changed.items()}
    return node_config({name: value for name, value in values.items() if value is not None})


# -- the file


@pytest.mark.parametrize(
    ("text", "settings"),
    [
        ("a=1\nb = 2\r\nc:3\nd 4", {"a": "1", "b": "2", "c": "3", "d": "4"}),
        ("# no\n  ! no\n\n a=1 ", {"a": "1"}),
        ("a=1,\\\n   2,\\\n   3\nb=4", {"a": "1,2,3", "b": "4"}),
        (r"a=\\server\tshare" + "\n" + r"b\=c=\u00fc", {"a": "\\server\tshare", "b=c": "ü"}),
        ("a=x=y#z", {"a": "x=y#z"}),
        ("a=", {"a": ""}),
        ("a=1\na=2", {"a": "2"}),
    ],
)
def test_lines_are_parsed_as_in_java(text: str, settings: dict[str, str]) -> None:
    assert properties_file.parse(text) == settings


@pytest.mark.parametrize("text", ["a=1\nfoo", "=5"])
def test_a_line_without_a_setting_is_reported(text: str) -> None:
    with pytest.raises(properties_file.PropertiesError, match=r"^line \d: .* is not key=value$"):
        properties_file.parse(text)


@given(st.dictionaries(st.text(min_size=1), st.text().map(str.strip)))
def test_what_is_written_is_read_again(settings: dict[str, str]) -> None:
    assert properties_file.parse(properties_file.write(settings)) == settings


@given(st.text())
def test_any_file_has_settings_or_a_line_that_is_wrong(text: str) -> None:
    try:
        found = properties_file.parse(text)
    except properties_file.PropertiesError:
        return
    assert properties_file.parse(properties_file.write(found)) == found


# -- a node's configuration


def test_the_file_shipped_with_kafka() -> None:
    config = _read(KAFKAS_OWN)
    assert (config.node_id, config.data_dir) == (1, "/tmp/kraft-combined-logs")
    assert config.controllers == {1: ("localhost", 9093)}
    assert (config.listen, config.advertise) == (("0.0.0.0", 9092), ("localhost", 9092))
    assert config.idle_settings == [
        "num.io.threads",
        "socket.send.buffer.bytes",
    ]


def test_controllers_in_kafkas_settings() -> None:
    voters = "1@a:9093, 2@b:9093"
    config = _read(
        KAFKAS_OWN, controller_quorum_voters=voters, controller_quorum_bootstrap_servers=None
    )
    assert config.controllers == {1: ("a", 9093), 2: ("b", 9093)}


def test_all_errors_are_reported_at_once() -> None:
    with pytest.raises(NodeConfigError) as refused:
        _read(
            KAFKAS_OWN,
            node_id="one",
            listeners="TLS://:9092,CONTROLLER://:9093",
            controller_quorum_bootstrap_servers="a:9093,b:9093",
            log_dirs="/a,/b",
            log_retention_hour="5",
            log_retention_hours="1_0",
            authorizer_class_name="kafka.security.authorizer.AclAuthorizer",
            listener_name_external_max_connections="5",
            broker_lease_ms="5000",
        )
    told = "\n".join(sorted(refused.value.problems))
    for part in (
        "the node id must be a number up to 2147483647, not 'one'",
        "listeners has TLS, whose protocol is not known",
        "does not contain the controllers' ids",
        "log.dirs has 2 directories",
        "unknown setting 'log.retention.hour' (did you mean log.retention.hours?)",
        "log.retention.hours cannot be 1_0",
        "AclAuthorizer: choose one of org.apache",
        "listener.name.external.max.connections: this setting cannot differ between listeners",
        "broker.lease.ms is 5000, but the maximum is 1333",
    ):
        assert part in told
    assert len(refused.value.problems) == 9


def test_tls_in_kafkas_settings() -> None:
    encrypted = {
        "listeners": "OUT://:9092,CONTROLLER://:9093",
        "advertised_listeners": None,
        "listener_security_protocol_map": "OUT:SASL_SSL,CONTROLLER:SSL",
        "security_inter_broker_protocol": "SASL_SSL",
        "http_listener": "https://[::1]:9644",
    }
    config = _read(KAFKAS_OWN, ssl_keystore_location="/node.pem", **encrypted)
    assert (config.protocol, bool(config.mechanisms)) == ("SASL_SSL", True)
    assert (config.encrypts_clients, config.encrypts_controllers) == (True, True)
    assert (config.encrypts_pages, config.http) == (True, ("::1", 9644))
    with pytest.raises(NodeConfigError, match=r"needs a certificate: set ssl\.keystore\.location"):
        _read(KAFKAS_OWN, **encrypted)
    plain = _read(KAFKAS_OWN, http_listener="localhost:9644")
    assert (plain.protocol, plain.encrypts, plain.http) == (
        "PLAINTEXT",
        False,
        ("localhost", 9644),
    )


SEVERAL = {
    "listeners": "in://10.0.0.1:9091,OUT://:9092,LOCAL://127.0.0.1:9094,CONTROLLER://:9093",
    "advertised_listeners": "OUT://broker-1.example:19092",
    "listener_security_protocol_map": "IN:SSL,OUT:SASL_SSL,LOCAL:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "inter_broker_listener_name": "IN",
    "ssl_keystore_location": "/node.pem",
}


def test_listeners_with_different_protocols() -> None:
    config = _read(
        KAFKAS_OWN,
        **SEVERAL,
        sasl_enabled_mechanisms="SCRAM-SHA-512",
        **{
            "listener.name.OUT.sasl.enabled.mechanisms": "PLAIN",
            "listener.name.in.ssl.client.auth": "required",
        },
    )
    between, out, local = config.listeners
    assert (between.name, between.protocol, between.address) == ("IN", "SSL", ("10.0.0.1", 9091))
    assert (out.name, out.protocol, out.advertise) == (
        "OUT",
        "SASL_SSL",
        ("broker-1.example", 19092),
    )
    assert (local.name, local.protocol, local.advertise) == ("LOCAL", "PLAINTEXT", None)
    assert (config.mechanisms, config.mechanisms_at("OUT")) == ((), ("PLAIN",))
    for listener, expected in (("IN", "required"), ("OUT", "none")):
        value = value_now(MetadataImage(), config.settings, "ssl.client.auth", listener=listener)
        assert value == expected
    told = config.described(
        [each.address for each in config.listeners], [("a", 1), ("b", 2), ("c", 3)], "/log"
    )
    assert told["advertised.listeners"] == "IN://a:1,OUT://b:2,LOCAL://c:3"
    assert told["listener.security.protocol.map"] == "IN:SSL,OUT:SASL_SSL,LOCAL:PLAINTEXT"
    assert told["inter.broker.listener.name"] == "IN"


@pytest.mark.parametrize(
    ("changed", "words"),
    [
        (
            {
                "inter_broker_listener_name": None,
                "listener_security_protocol_map": "IN:SSL,OUT:SSL,"
                "LOCAL:PLAINTEXT,CONTROLLER:PLAINTEXT",
            },
            "choose one with inter.broker.listener.name",
        ),
        (
            {"inter_broker_listener_name": "CONTROLLER"},
            "any of the listeners IN, OUT, LOCAL: choose",
        ),
        ({"advertised_listeners": "ELSE://a:1"}, "advertised.listeners has ELSE"),
        ({"listeners": "IN://:1,IN://:2,OUT://:3"}, "listeners has IN 2 times"),
        (
            {"listener_name_else_ssl_client_auth": "none"},
            "there is no listener ELSE, only IN, OUT, LOCAL",
        ),
        ({"ssl_keystore_location": None}, "TLS needs a certificate"),
        ({"ssl_principal_mapping_rules": "RULE:x"}, "does not begin with a rule"),
    ],
)
def test_impossible_listeners_are_rejected(changed: dict[str, str | None], words: str) -> None:
    with pytest.raises(NodeConfigError, match=re.escape(words)):
        _read(KAFKAS_OWN, **{**SEVERAL, "security_inter_broker_protocol": "SSL", **changed})


def test_the_inter_broker_listener_can_be_chosen_by_protocol() -> None:
    by_protocol = {**SEVERAL, "inter_broker_listener_name": None}
    config = _read(KAFKAS_OWN, **by_protocol, security_inter_broker_protocol="SASL_SSL")
    assert config.listeners[0].name == "OUT"
    assert config.mechanisms


def test_a_single_listener_rejects_another_inter_broker_protocol() -> None:
    with pytest.raises(NodeConfigError, match="uses PLAINTEXT: leave the setting out"):
        _read(KAFKAS_OWN, security_inter_broker_protocol="SASL_PLAINTEXT")


@pytest.mark.parametrize("listen", ["0.0.0.0:9092", ":9092", "[::]:9092"])
def test_a_node_that_listens_on_all_addresses_advertises_its_host_name(listen: str) -> None:
    config = _read("node.id=1\ndata.dir=/d\ncontrollers=1@a:1\n", listeners=listen)
    ((host, port),) = advertised_addresses(config.listeners, [config.listen])
    assert (host, port) == (platform.node(), 9092)
    (told,) = advertised_addresses(
        _read(
            "node.id=1\ndata.dir=/d\ncontrollers=1@a:1\n",
            listeners=listen,
            advertised_listeners="b:1",
        ).listeners,
        [config.listen],
    )
    assert told == ("b", 1)


def test_an_advertised_host_without_a_port_gets_that_of_its_listener() -> None:
    config = _read(
        "node.id=1\ndata.dir=/d\ncontrollers=1@a:1\n",
        listeners="0.0.0.0:9192",
        advertised_listeners="broker-1",
    )
    assert advertised_addresses(config.listeners, [config.listen]) == [("broker-1", 9192)]


def test_an_empty_host_is_all_addresses_to_listen_on_and_the_host_name_to_advertise() -> None:
    config = _read(
        "node.id=1\ndata.dir=/d\ncontrollers=1@a:1\nhttp.listener=http://:3\n",
        listeners="PLAINTEXT://127.0.0.1:9092",
        advertised_listeners="PLAINTEXT://:19092",
        controller_listener=":2",
    )
    assert (config.controller_listen, config.http) == (("0.0.0.0", 2), ("0.0.0.0", 3))
    assert advertised_addresses(config.listeners, [config.listen]) == [(platform.node(), 19092)]


def test_a_wildcard_address_is_never_advertised() -> None:
    with pytest.raises(NodeConfigError, match=r"cannot connect to 0\.0\.0\.0"):
        _read("node.id=1\ndata.dir=/d\ncontrollers=1@a:1\n", advertised_listeners="0.0.0.0:9092")


def test_many_continued_lines_are_parsed_quickly() -> None:
    text = "super.users=" + "User:a;\\\n" * 200_000
    assert len(properties_file.parse(text)["super.users"]) == 7 * 200_000


def test_a_number_with_a_unit_is_rejected_with_the_right_one() -> None:
    with pytest.raises(NodeConfigError, match=r"; write log\.retention\.ms=172800000"):
        _read(KAFKAS_OWN, log_retention_ms="2d")
    with pytest.raises(NodeConfigError, match=r"; write log\.segment\.bytes=104857600"):
        _read(KAFKAS_OWN, log_segment_bytes="100MiB")
