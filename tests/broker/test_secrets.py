"""Secrets of a node never appear in logs, pages, settings, events or output."""

from __future__ import annotations

import asyncio
import json
import logging
import ssl
import urllib.error
import urllib.request
from base64 import b64encode
from pathlib import Path

import pytest

import pegel
from dev.support.certificates import AUTHORITY, NODE
from dev.support.node import NodeUnderTest, running_node
from pegel.admin.types import ConfigResourceType
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
from pegel.text.parsing import properties_file
from pegel_broker.config.node_config import ListenerConfig, NodeConfigError
from pegel_broker.config.server_properties import node_config
from pegel_broker.handlers import registry
from pegel_controller.metadata import decode_records, encode_snapshot
from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.rpc import messages as m
from pegel_deploy.local_cluster.layout import secrets_in

PASSWORD, TOKEN, NODE_SECRET = "planted-password", "planted-token-01", "planted-node-secret"
KEY_PASSWORD, PLUGIN = "planted-key-password", "planted-plugin-value"
FILES = {"/tokens": f"prometheus:{TOKEN}\n", "/node.secret": f"{NODE_SECRET}\n"}
SETTINGS = {
    "users": f"alice:{PASSWORD}\n",
    "files": FILES,
    "certificate": NODE,
    "further": (ListenerConfig("OUT", "SASL_SSL", ("127.0.0.1", 0)),),
    "http_authentication": "basic,bearer",
    "http_tokens_file": "/tokens",
    "node_secret_file": "/node.secret",
    "listener.name.out.ssl.key.password": KEY_PASSWORD,
    "connection_failed_authentication_delay_ms": 1,
    "request_slow_log_ms": 1,
}


def _forms(secret: str | bytes) -> set[str]:
    """The forms in which it may appear in a text."""
    data = secret.encode() if isinstance(secret, str) else secret
    return {repr(data)[2:-1], data.hex(), b64encode(data).decode().rstrip("="), str(list(data))}


def _kept(node: NodeUnderTest) -> set[str]:
    assert node.node.broker is not None
    image = node.node.broker.image
    found = {PASSWORD, TOKEN, NODE_SECRET, KEY_PASSWORD, PLUGIN}
    keys = [
        key
        for own in image.credentials.values()
        for c in own.values()
        for key in (c.stored_key, c.server_key)
    ]
    assert keys
    assert image.inter_broker_secret
    certificate = Path(NODE).read_text()
    found.add(certificate[certificate.index(" KEY-----") :].splitlines()[1])
    forms = {
        form for secret in (*found, *keys, image.inter_broker_secret) for form in _forms(secret)
    }
    return forms | {image.inter_broker_secret.hex()}


async def test_no_secret_is_revealed(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    told: list[str] = []

    def fail(_: object) -> None:
        raise RuntimeError("a handler that is broken")

    caplog.set_level(logging.DEBUG)
    async with running_node(**SETTINGS) as node:
        broker, controller = node.node.broker, node.node.controller
        assert broker is not None
        assert controller is not None
        host, port = node.node.addresses.further[0]
        credentials = pegel.Plain("alice", PASSWORD)
        async with pegel.AsyncClient(f"{host}:{port}", tls=AUTHORITY, credentials=credentials) as c:
            kind = ConfigResourceType.BROKER
            await c.admin.alter_config(kind, "1", {"my.plugin.password": PLUGIN})
            await c.admin.set_user("bob", PASSWORD)
            await c.admin.replace_broker_secret()
            for name in ("1", ""):
                told.append(repr(await c.admin.describe_config(kind, name)))
            told.append(repr(await c.admin.describe_users()))
            told.append(repr(controller.controller.history.after(0)))
            # Tracebacks of errors.
            monkeypatch.setitem(registry._handlers, ApiKey.ALTER_USER_SCRAM_CREDENTIALS, fail)
            with pytest.raises(pegel.PegelError):
                await c.admin.set_user("carol", PASSWORD, timeout=1)
        wrong = pegel.Plain("alice", f"{PASSWORD}-")
        async with pegel.AsyncClient(f"{host}:{port}", tls=AUTHORITY, credentials=wrong) as c:
            with pytest.raises(pegel.AuthenticationError) as refused:
                await c.admin.list_topics()
            told.append(repr(refused.value))
        told.append(repr(SaslAuthenticateRequest(auth_bytes=f"\0{PASSWORD}".encode())))
        told.extend(await asyncio.to_thread(_pages, node))
        # What tracebacks of other tools, and transcripts, would print.
        data = encode_snapshot(controller.image)
        entries = controller.feed.after(0, 1 << 30) or ()
        told.extend(
            repr(shown)
            for shown in (
                node.node.config,
                broker.image,
                controller._server._secrets,
                credentials,
                m.MetadataFetchResponse(entries=entries, snapshot=data),
                [Entry(e.index, e.term, EntryKind.COMMAND, e.data) for e in entries],
                [decode_records(e.data) for e in entries],
            )
        )
        secrets = _kept(node)
        text = "\n".join([caplog.text, *told])
        assert "a handler that is broken" in text
        assert "authentication_failed" in text
        assert {secret for secret in secrets if secret in text} == set()


def _pages(node: NodeUnderTest) -> list[str]:
    host, port = node.node.addresses.http or ("", 0)
    context = ssl.create_default_context(cafile=AUTHORITY)
    found = []
    for page in ("/", "/v1/node", "/v1/quorum", "/v1/partitions", "/metrics", "/healthz"):
        request = urllib.request.Request(
            f"https://{host}:{port}{page}", headers={"Authorization": f"Bearer {TOKEN}"}
        )
        with urllib.request.urlopen(request, context=context) as answer:
            found.append(answer.read().decode())
    assert json.loads(found[1])
    with pytest.raises(urllib.error.HTTPError) as refused:
        urllib.request.urlopen(f"https://{host}:{port}/metrics", context=context)
    return [*found, str(refused.value), refused.value.read().decode()]


def test_errors_in_files_are_reported_without_their_secrets() -> None:
    key = "MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQg"
    with pytest.raises(properties_file.PropertiesError) as pasted:
        properties_file.parse(f"ssl.keystore.key=-----BEGIN PRIVATE KEY-----\n{key}\n")
    assert key not in str(pasted.value)
    jaas = (
        f'org.apache.kafka.common.security.plain.PlainLoginModule required password="{PASSWORD}";'
    )
    with pytest.raises(NodeConfigError) as refused:
        node_config(
            {
                "node.id": "1",
                "data.dir": "/x",
                "controllers": "1@h:1",
                "sasl.jaas.config": jaas,
                "listener.name.plaintext.plain.sasl.jaas.config": jaas,
            }
        )
    assert "the cluster stores its users" in str(refused.value)
    assert PASSWORD not in str(refused.value)


def test_files_with_the_password_of_a_listener_are_private() -> None:
    name = "listener.name.out.ssl.key.password"
    assert secrets_in({name: "x", "log.dirs": "/x"}) == {name}
