"""Load with authentication: the blocking sockets of the raw driver, and the settings of other
clients."""

from __future__ import annotations

import asyncio

import pytest

from dev.support.node import running_node
from pegel.errors import ConnectionFailedError
from pegel.security.tls import Tls
from pegel_bench.load import access
from pegel_bench.load.blocking_client import BlockingClient

USER = {"user": "alice", "password": "secret"}


@pytest.fixture(autouse=True)
def _forget(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(access._VARIABLE, "")
    monkeypatch.delenv(access._VARIABLE)


async def test_plain_sockets_authenticate() -> None:
    async with running_node(users="alice:secret") as node:
        host, port = node.node.addresses.client or ("", 0)

        def ask(**chosen: str) -> int:
            access.log_in_all(USER | chosen)
            client = BlockingClient(f"{host}:{port}")
            try:
                return client.broker_count()
            finally:
                client.close()

        for mechanism in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"):
            assert await asyncio.to_thread(ask, mechanism=mechanism) == 1
        with pytest.raises(ConnectionFailedError, match="refused user 'alice'"):
            await asyncio.to_thread(ask, password="wrong")


def test_librdkafka_gets_the_same_credentials() -> None:
    assert access.of_librdkafka() == {"security.protocol": "PLAINTEXT"}
    assert access.access() == {"tls": None, "credentials": None}
    access.log_in_all(USER)
    assert access.of_librdkafka() == {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": "alice",
        "sasl.password": "secret",
    }


def test_librdkafka_gets_a_key_store_as_text_and_a_file_by_its_name(monkeypatch):
    store = "-----BEGIN CERTIFICATE-----\n"
    tls = Tls(ca="ca.pem", certificate=store, check_names=False)
    monkeypatch.setattr(access, "tls_settings", lambda: tls)
    assert access.of_librdkafka() == {
        "security.protocol": "SSL",
        "ssl.ca.location": "ca.pem",
        "ssl.certificate.pem": store,
        "ssl.key.pem": store,
        "ssl.endpoint.identification.algorithm": "none",
    }
