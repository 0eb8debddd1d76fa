"""A node with TLS: records, HTTP pages, its own controller, and certificates that change."""

from __future__ import annotations

import asyncio
import json
import logging
import re
import ssl
import urllib.request
from functools import partial
from pathlib import Path

import pytest

import pegel
from dev.support.certificates import ALICE, AUTHORITY, LOCKED, NODE, RENEWED, STRANGER
from dev.support.node import NodeUnderTest, running_node
from pegel.protocol.messages.metadata import MetadataRequest
from pegel.runtime.tls.handshakes import Cause, HandshakeError
from pegel.security.keystores import read_store
from pegel_broker.config import logins
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.node.node import Node
from pegel_broker.security import tls
from pegel_broker.security.tls import (
    COMPLAINT_INTERVAL,
    HandshakeFailures,
    ListenerTls,
    openssl_name,
)
from pegel_controller.config import value_now
from pegel_controller.metadata import MetadataImage


def _client(node: NodeUnderTest, certificate: str | None = None) -> pegel.AsyncClient:
    host, port = node.node.addresses.client or ("", 0)
    return pegel.AsyncClient(f"{host}:{port}", tls=pegel.Tls(ca=AUTHORITY, certificate=certificate))


async def test_records_are_encrypted_even_if_they_are_sent_from_files() -> None:
    async with running_node(certificate=NODE) as node:
        values = [bytes([i % 251]) * 50_000 for i in range(100)]
        async with _client(node) as client:
            await client.create_topic("t", partitions=1, replication=1)
            await client.send_many("t", values)
            async with client.consumer("t", offset_reset="earliest") as consumer:
                found: list[bytes | None] = []
                while len(found) < len(values):
                    found += [record.value for record in await consumer.next_batch()]
        assert found == values


async def test_http_pages_are_encrypted_and_show_when_the_certificate_expires() -> None:
    # Probes have no certificate, even if everybody else needs one.
    async with running_node(certificate=NODE, ssl_client_auth="required") as node:
        host, port = node.node.addresses.http or ("", 0)
        context = ssl.create_default_context(cafile=AUTHORITY)

        def read(page: str) -> str:
            with urllib.request.urlopen(f"https://{host}:{port}{page}", context=context) as answer:
                return answer.read().decode()

        assert json.loads(await asyncio.to_thread(read, "/readyz"))
        context.load_cert_chain(ALICE)
        assert json.loads(await asyncio.to_thread(read, "/"))
        metrics = await asyncio.to_thread(read, "/metrics")
        assert re.search(r"pegel_certificate_expiry_timestamp_seconds 4\.?7", metrics)


async def test_client_certificates_can_be_required() -> None:
    async with running_node(certificate=NODE, ssl_client_auth="required") as node:
        async with _client(node, ALICE) as client:
            assert await client.admin.list_topics() == []
        for wrong in (None, STRANGER):
            async with _client(node, wrong) as client:
                with pytest.raises(pegel.EncryptionError):
                    await client.admin.list_topics()


async def test_a_node_with_a_certificate_but_no_tls_listener_accepts_both() -> None:
    async with running_node(certificate=NODE, only_tls=False) as node:
        host, port = node.node.addresses.client or ("", 0)
        async with _client(node) as client, pegel.AsyncClient(f"{host}:{port}") as plain:
            await client.create_topic("t", partitions=1, replication=1)
            await plain.send("t", b"in plain words", timeout=20)
            async with client.consumer("t", offset_reset="earliest") as consumer:
                assert [r.value for r in await consumer.next_batch()] == [b"in plain words"]


async def test_a_node_without_tls_starts_with_any_certificate() -> None:
    """Releases without TLS ignored these settings."""
    async with running_node(
        ssl_keystore_location="/server.jks", ssl_truststore_location="/trust.jks"
    ) as node:
        await node.create("t")


async def test_a_new_certificate_is_used_without_a_restart(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tls, "REFRESH_INTERVAL", 0.01)
    async with running_node(certificate=NODE) as node:

        async def shown() -> str:
            host, port = node.node.addresses.client or ("", 0)
            return await asyncio.to_thread(ssl.get_server_certificate, (host, port))

        async with _client(node) as client:
            await client.admin.list_topics()
            assert await shown() in Path(NODE).read_text()
            node.disk.write_file("/certificate.pem", b"half a certif")
            await asyncio.sleep(0.05)
            node.disk.write_file("/certificate.pem", Path(RENEWED).read_bytes())
            while await shown() not in Path(RENEWED).read_text():
                await asyncio.sleep(0.01)
            await client.admin.list_topics()  # on the existing connection


def test_a_client_without_tls_costs_only_a_line_in_the_log(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def main() -> None:
        async with running_node(certificate=NODE) as node:
            async with _client(node) as client:
                for _ in range(5):
                    plain = await node.connect()
                    await plain.send(MetadataRequest(topics=[]), 9)
                    assert await plain.is_closed()
                assert await client.admin.list_topics() == []
            assert node.node.listener is not None
            assert node.node.listener.counters.protocol_errors == 5

    with caplog.at_level(logging.WARNING, "pegel.broker"):
        asyncio.run(main())
    lines = [record.getMessage() for record in caplog.records]
    assert len(lines) == 1
    assert "it does not use TLS here" in lines[0]


def test_repeated_tls_errors_are_logged_now_and_then(caplog: pytest.LogCaptureFixture) -> None:
    now = 0.0
    complaints = HandshakeFailures(lambda: now)
    for _ in range(1000):
        complaints.tell("refusing %s", "there:1", HandshakeError(Cause.HUNG_UP))
    complaints.tell("refusing %s", "there:2", HandshakeError(Cause.UNKNOWN_AUTHORITY))
    now = COMPLAINT_INTERVAL
    complaints.tell("refusing %s", "there:3", HandshakeError(Cause.HUNG_UP))
    first, other, later = (record.getMessage() for record in caplog.records)
    assert first.endswith("during the TLS handshake")
    assert "ssl.truststore.location" in other
    assert later.endswith("(and 999 like it before)")


def _contexts(**settings: str) -> tls.TlsContexts:
    files = {path: Path(path).read_bytes() for path in (NODE, AUTHORITY, LOCKED)}
    files |= {str(p): p.read_bytes() for p in Path(NODE).parent.glob("*.p12")}
    given = {name.replace("_", "."): value for name, value in settings.items()}
    config = NodeConfig(1, "/data", {1: ("127.0.0.1", 9093)}, settings=given)
    current = partial(value_now, MetadataImage(), config.settings)
    return ListenerTls(files.__getitem__, current).contexts


def test_certificates_and_keys_can_be_inline_in_the_settings() -> None:
    text = Path(LOCKED).read_text()
    found = _contexts(
        ssl_keystore_certificate_chain=text, ssl_keystore_key=text, ssl_key_password="secret"
    )
    assert found.own is not None
    assert found.own.subject == "locked"
    trusting = _contexts(
        ssl_keystore_location=NODE, ssl_truststore_certificates=Path(AUTHORITY).read_text()
    )
    by_file = _contexts(ssl_keystore_location=NODE, ssl_truststore_location=AUTHORITY)
    assert trusting.connecting.get_ca_certs() == by_file.connecting.get_ca_certs() != []
    with pytest.raises(ValueError, match=r"ssl\.keystore\.location: .*password is missing"):
        _contexts(ssl_keystore_location=LOCKED)


def test_who_needs_a_certificate() -> None:
    found = _contexts(ssl_keystore_location=NODE, ssl_truststore_location=AUTHORITY)
    assert found.accepting.verify_mode is ssl.CERT_NONE
    assert found.accepting_nodes.verify_mode is ssl.CERT_REQUIRED
    assert found.connecting.verify_mode is ssl.CERT_REQUIRED
    assert found.connecting.check_hostname
    found = _contexts(
        ssl_keystore_location=NODE,
        ssl_client_auth="requested",
        ssl_endpoint_identification_algorithm="",
        listener_name_controller_ssl_client_auth="none",
        ssl_enabled_protocols="TLSv1.2",
    )
    assert found.accepting.verify_mode is ssl.CERT_OPTIONAL
    assert found.accepting_nodes.verify_mode is ssl.CERT_NONE
    assert not found.connecting.check_hostname
    assert found.accepting.maximum_version is ssl.TLSVersion.TLSv1_2


def test_cipher_names_are_those_of_kafka() -> None:
    """From OpenSSL's manual: which ones it offers depends on its build and configuration."""
    for name, theirs in {
        "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256": "ECDHE-RSA-AES128-GCM-SHA256",
        "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384": "ECDHE-ECDSA-AES256-GCM-SHA384",
        "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256": "ECDHE-ECDSA-CHACHA20-POLY1305",
        "TLS_DHE_RSA_WITH_AES_256_GCM_SHA384": "DHE-RSA-AES256-GCM-SHA384",
        "TLS_RSA_WITH_AES_128_CBC_SHA": "AES128-SHA",
        "ECDHE-RSA-AES128-SHA": "ECDHE-RSA-AES128-SHA",
    }.items():
        assert openssl_name(name) == theirs


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"ssl_enabled_protocols": "SSLv3"}, "ssl.enabled.protocols must have one of TLSv1.2"),
        ({"ssl_cipher_suites": "TLS_X_WITH_Y"}, "ssl.cipher.suites: OpenSSL supports none"),
        ({"ssl_keystore_key": "MIGH"}, "ssl.keystore.key: it is not PEM .* ssl.keystore.location"),
        ({"ssl_truststore_location": "/users"}, "ssl.truststore.location: there is no cert"),
        ({"ssl_truststore_location": "no.pem"}, "ssl.truststore.location: no.pem cannot be read"),
    ],
)
async def test_a_node_with_unusable_tls_settings_does_not_start(
    settings: dict[str, str], words: str
) -> None:
    with pytest.raises(Exception, match=words):
        async with running_node(certificate=NODE, users="alice:secret", **settings):
            pass


def test_pkcs12_files_from_java() -> None:
    """Created by `keytool` of Java 17: one with a key and its certificate, and one with only a
    CA."""
    folder = Path(NODE).parent
    found = _contexts(
        ssl_keystore_location=str(folder / "node.p12"),
        ssl_keystore_password="secret",
        ssl_truststore_location=str(folder / "trust.p12"),
        ssl_truststore_password="secret",
    )
    assert found.own is not None
    assert found.own.subject == "node"
    plain = _contexts(ssl_keystore_location=NODE, ssl_truststore_location=AUTHORITY)
    assert found.connecting.get_ca_certs() == plain.connecting.get_ca_certs() != []
    with pytest.raises(ValueError, match=r"ssl\.keystore\.location: .* has another password"):
        _contexts(ssl_keystore_location=str(folder / "node.p12"), ssl_keystore_password="other")


def test_a_pem_chain_may_begin_with_its_number() -> None:
    """As in what `openssl s_client -showcerts` prints; PKCS12 begins with the same byte."""
    chain = b"0 s:CN = node\n" + Path(NODE).read_bytes()
    assert read_store("chain.pem", lambda _: chain, "") == chain.decode()


@pytest.mark.parametrize("name", ["ssl.client.auth", "listener.name.ssl.ssl.client.auth"])
async def test_a_shared_authority_is_refused_as_a_dynamic_setting_too(monkeypatch, name):
    monkeypatch.setattr(logins, "exposed_controller", lambda _config: ("node-1.example", 9093))
    async with running_node(certificate=NODE) as node, _client(node, ALICE) as client:
        with pytest.raises(pegel.PegelError, match=r"(?s)one CA signs.*node\.secret\.file"):
            await client.admin.alter_config("broker", "1", {name: "required"})
        await client.admin.alter_config("broker", "1", {name: "none"})
    secret = {"files": {"/secret": "0123456789abcdef" * 4}, "node_secret_file": "/secret"}
    async with running_node(certificate=NODE, **secret) as node, _client(node, ALICE) as client:
        await client.admin.alter_config("broker", "1", {name: "required"})


async def test_a_start_checks_the_dynamic_settings_that_are_stored(monkeypatch):
    async with running_node(certificate=NODE) as node, _client(node, ALICE) as client:
        await client.admin.alter_config("broker", "1", {"ssl.client.auth": "required"})
    monkeypatch.setattr(logins, "exposed_controller", lambda _config: ("node-1.example", 9093))
    again = Node(node.node.world, node.node.config)
    await again.start()
    try:
        assert "one CA signs" in str(await asyncio.wait_for(again.failed, 60))
    finally:
        await again.stop(controlled=False)
