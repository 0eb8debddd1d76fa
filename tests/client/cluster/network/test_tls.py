"""Clients of brokers with TLS: they connect, or say at once what is wrong and what to do."""

from __future__ import annotations

import asyncio
import json
import shutil
import ssl
from pathlib import Path

import pytest

import pegel
from dev.support.certificates import (
    ALICE,
    AUTHORITY,
    ELSEWHERE,
    EXPIRED,
    NODE,
    OTHER_AUTHORITY,
    STRANGER,
)
from dev.support.fake_broker import FakeCluster
from pegel.runtime.networks.network import RealNetwork
from pegel.runtime.tls.certificates import present, trust
from pegel.runtime.tls.encryption import EncryptedNetwork
from tests.tools.cli.harness import pegel as command

Chosen = bool | str | pegel.Tls | None


def _cluster(certificate: str = NODE, *, clients: str | None = None) -> FakeCluster:
    text = Path(certificate).read_text()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    present(context, text, text)
    if clients is not None:
        trust(context, Path(clients).read_text())
        context.verify_mode = ssl.CERT_REQUIRED
    return FakeCluster(network=EncryptedNetwork(RealNetwork(), to_accept=lambda: context))


async def _send(cluster: FakeCluster, tls: Chosen) -> None:
    cluster.add_topic("t")
    async with cluster, pegel.AsyncClient(cluster.bootstrap, tls=tls) as client:
        await client.send("t", b"a value", timeout=30.0)
    assert cluster.topics["t"].partitions[0].values() == [b"a value"]


async def test_records_are_produced_over_tls() -> None:
    await _send(_cluster(), AUTHORITY)
    who = pegel.Tls(ca=Path(AUTHORITY).read_text(), certificate=ALICE)
    await _send(_cluster(clients=AUTHORITY), who)
    await _send(_cluster(STRANGER), pegel.Tls(ca=STRANGER))  # itself, not a CA


@pytest.mark.parametrize(
    ("cluster", "tls", "words"),
    [
        (_cluster(), True, "not signed by a trusted CA; give the file of its CA"),
        (_cluster(), OTHER_AUTHORITY, "not signed by"),
        (_cluster(ELSEWHERE), AUTHORITY, r"other names \(.*127.0.0.1.*connect to a name"),
        (_cluster(EXPIRED), AUTHORITY, "has expired; the broker needs a new one"),
        (_cluster(clients=AUTHORITY), AUTHORITY, "requires a certificate .* give one"),
        (
            _cluster(clients=AUTHORITY),
            pegel.Tls(ca=AUTHORITY, certificate=STRANGER),
            "does not accept the certificate of this side; get one",
        ),
        (_cluster(), None, "only accepts TLS here; use tls=True, or --tls"),
    ],
)
async def test_tls_errors_are_explained_at_once(
    cluster: FakeCluster, tls: Chosen, words: str
) -> None:
    with pytest.raises(pegel.EncryptionError, match=words) as refused:
        await _send(cluster, tls)
    assert not refused.value.retriable


async def test_a_port_without_tls_is_named_as_the_likely_reason() -> None:
    async with FakeCluster() as cluster, pegel.AsyncClient(cluster.bootstrap, tls=True) as c:
        with pytest.raises(pegel.PegelError, match="leave out tls"):
            await c.admin.list_topics(timeout=0.3)


async def test_a_tls_alert_in_response_to_plaintext_means_tls() -> None:
    """Apache Kafka sends one."""

    class Alerting(asyncio.Protocol):
        def connection_made(self, transport: asyncio.BaseTransport) -> None:
            assert isinstance(transport, asyncio.Transport)
            transport.write(b"\x15\x03\x03\x00\x02\x02\x50")

    listener = await RealNetwork().listen(Alerting, "127.0.0.1", 0)
    async with pegel.AsyncClient(f"127.0.0.1:{listener.address[1]}") as client:
        with pytest.raises(pegel.EncryptionError, match="use tls=True"):
            await client.admin.list_topics()
    listener.close()


@pytest.mark.process
async def test_commands_take_tls_settings_from_options_and_the_environment() -> None:
    async with _cluster(clients=AUTHORITY) as cluster:
        cluster.add_topic("orders")
        who = ("--tls-ca", AUTHORITY, "--tls-certificate", ALICE)
        code, out, _ = await command(cluster, "topics", "list", *who)
        assert (code, "orders" in out) == (0, True)
        code, _, err = await command(cluster, "topics", "list", "--tls")
        assert (code, "not signed by a trusted CA" in err) == (1, True)
        code, _, err = await command(cluster, "topics", "list", "--tls-certificate", AUTHORITY)
        assert (code, "there is no private key" in err) == (2, True)


@pytest.mark.process
async def test_certificates_are_described_whatever_their_issuer_and_expiry() -> None:
    async with _cluster(clients=AUTHORITY) as cluster:
        who = ("--tls-ca", AUTHORITY, "--tls-certificate", ALICE)
        code, out, _ = await command(cluster, "certificates", *who)
        assert (code, "2120-01-01" in out, "localhost, 127.0.0.1" in out) == (0, True, True)
    async with _cluster(EXPIRED) as cluster:
        code, out, _ = await command(cluster, "certificates", "--tls", "--json")
        (shown,) = json.loads(out)["certificates"]
        assert (code, shown["subject"], shown["days_left"] < 0) == (1, "expired", True)
        assert "without TLS" not in (await command(cluster, "certificates"))[1]
    async with FakeCluster() as cluster:
        code, out, _ = await command(cluster, "certificates")
        assert (code, "closed the connection" in out) == (1, True)
        assert "these brokers answer without TLS" in out


def test_unusable_files_are_reported_when_the_client_is_created(tmp_path: Path) -> None:
    for tls, words in [
        ("nowhere.pem", "nowhere.pem cannot be read: No such file"),
        (pegel.Tls(certificate=AUTHORITY), "authority.pem: there is no private key"),
        (pegel.Tls(ca=str(tmp_path / "x")), "x cannot be read"),
    ]:
        with pytest.raises(ValueError, match=words):
            pegel.AsyncClient(tls=tls)
    with pytest.raises(ValueError, match="without its certificate"):
        pegel.Tls(key=ALICE)
    with pytest.raises(TypeError, match="tls must be True"):
        pegel.AsyncClient(tls=5)  # type: ignore[arg-type]
    assert "PRIVATE" not in repr(pegel.Tls(certificate=Path(ALICE).read_text(), key_password="x"))


async def test_new_ca_certificates_apply_to_the_next_connection(tmp_path: Path) -> None:
    file = tmp_path / "ca.pem"
    shutil.copy(OTHER_AUTHORITY, file)

    async with _cluster() as cluster, pegel.AsyncClient(cluster.bootstrap, tls=str(file)) as c:
        with pytest.raises(pegel.EncryptionError):
            await c.admin.list_topics()
        shutil.copy(AUTHORITY, file)
        assert await c.admin.list_topics() == []
        file.write_text("half a fi")
        cluster.brokers[1].stop()
        await cluster.brokers[1].start()
        assert await c.admin.list_topics() == []
