"""What a file no longer contains stops working, but a file being written revokes nothing."""

import asyncio
import errno
import ssl
from pathlib import Path

import pytest

import pegel
from dev.support.certificates import ALICE, AUTHORITY, NODE, OTHER_AUTHORITY, STRANGER
from dev.support.identity import AUDIENCE, ISSUER, SigningKey, key_set
from dev.support.node import running_node
from dev.support.waiting import until
from dev.support.world import real_world
from pegel.metrics import users_file
from pegel.runtime.version import NUMBER
from pegel.security import revocation
from pegel.security.tls import page_contexts
from pegel_broker.security import node_secrets, tls, token_issuers
from pegel_controller.rpc.framing import RpcError
from pegel_controller.rpc.hello import ROLE_BROKER, HelloRequest, open_rpc
from pegel_controller.rpc.proof import NodeSecrets
from tests.broker.monitoring.http.page_requests import status
from tests.controller.node.secret_owner import Owner

KEPT, REVOKED = "the secret that stays", "the secret that has leaked"
OURS, THEIRS = Path(AUTHORITY).read_text(), Path(OTHER_AUTHORITY).read_text()


@pytest.fixture(autouse=True)
def _quick(monkeypatch):
    monkeypatch.setattr(revocation, "SETTLE_SECONDS", 0.01)
    monkeypatch.setattr(token_issuers, "_FILE_INTERVAL", 0.01)
    for module in node_secrets, tls, users_file:
        monkeypatch.setattr(module, "REFRESH_INTERVAL", 0.01)


def replace(node, path, text):
    if text is None:
        node.disk.remove(path)
    else:
        node.disk.write_file(path, text.encode())


async def until_not(works):
    async with asyncio.timeout(120):
        while await works():
            await asyncio.sleep(0.01)


@pytest.mark.parametrize("text", [None, "", "# nobody\n", f"a:{KEPT}\n", f"a:{KEPT}\na typo\n"])
async def test_a_token(text):
    files = {"/tokens": f"a:{KEPT}\nb:{REVOKED}\n"}
    async with running_node(pages=True, http_tokens_file="/tokens", files=files) as node:

        async def works(token=REVOKED):
            return await status(node, "/metrics", f"Bearer {token}") == 200

        assert await works()
        replace(node, "/tokens", text)
        await until_not(works)
        assert await works(KEPT) == (KEPT in (text or ""))
        assert await status(node, "/metrics") == 401


@pytest.mark.parametrize("text", [None, "", "# nobody\n", f"{KEPT}\n", f"{KEPT}\na typo\n"])
async def test_a_node_secret(text):
    files = {"/secret": f"{KEPT}\n{REVOKED}\n"}
    async with running_node(node_secret_file="/secret", files=files) as node:

        async def join(secret):
            secrets = secret and NodeSecrets((secret.encode(),), True, lambda: b"n" * 32)
            network, at = real_world(1).network, node.node.addresses.controller
            try:
                return (
                    await open_rpc(
                        network,
                        Owner(),
                        at,
                        HelloRequest(9, ROLE_BROKER, version=NUMBER),
                        secrets,
                    )
                )[0]
            except RpcError:
                return None

        connection = await join(REVOKED)
        replace(node, "/secret", text)
        await until(lambda: connection.closed, "the connection is closed")
        assert (await join(REVOKED), await join(None)) == (None, None)
        assert (await join(KEPT) is not None) == (KEPT in (text or ""))
        replace(node, "/secret", "a secret that is added later\n")
        await until(lambda: join("a secret that is added later"))


def test_bytes_that_are_not_utf_8_hide_no_other_line():
    assert "kept" in revocation.remaining_lines(lambda _: b"# f\xfcr alle\nkept\n", "/secret")


@pytest.mark.parametrize(
    "text", [None, "", '{"keys": []}', key_set(SigningKey("new")).decode()], ids=range(4)
)
async def test_a_signing_key(text):
    key = SigningKey()
    async with running_node(
        pages=True,
        sasl_enabled_mechanisms="OAUTHBEARER",
        sasl_oauthbearer_expected_audience=AUDIENCE,
        sasl_oauthbearer_expected_issuer=ISSUER,
        sasl_oauthbearer_jwks_endpoint_url="file:///keys",
        files={"/keys": key_set(key).decode()},
    ) as node:

        async def works():
            return await status(node, "/metrics", f"Bearer {key.token()}") == 200

        assert await works()
        replace(node, "/keys", text)
        await until_not(works)


@pytest.mark.parametrize(
    "files",
    [
        {"/trust": None},
        {"/trust": ""},
        {"/trust": OURS},
        {"/trust": OURS + THEIRS.replace("MI", "xx", 1)},
        {"/trust": OURS, "/certificate.pem": "half a certif"},
    ],
    ids=["gone", "empty", "removed", "damaged", "broken key store"],
)
async def test_a_certificate_authority(files, monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", OTHER_AUTHORITY)  # the system's CAs are no fallback
    async with running_node(
        certificate=NODE,
        ssl_client_auth="required",
        ssl_truststore_location="/trust",
        files={"/trust": OURS + THEIRS},
    ) as node:
        host, port = node.node.addresses.client

        async def connect(certificate):
            context = ssl.create_default_context(cafile=AUTHORITY)
            context.load_cert_chain(certificate)
            return await asyncio.open_connection(host, port, ssl=context)

        async def works(certificate):
            own = pegel.Tls(ca=AUTHORITY, certificate=certificate)
            async with pegel.AsyncClient(f"{host}:{port}", tls=own) as client:
                try:
                    return await client.admin.list_topics() == []
                except pegel.EncryptionError:
                    return False

        (revoked, one), (bystander, other) = await connect(STRANGER), await connect(ALICE)
        assert await works(STRANGER)
        for path, text in files.items():
            replace(node, path, text)
        await until(lambda: revoked.at_eof() or revoked.exception(), "the connection is closed")
        assert not await works(STRANGER)
        assert await works(ALICE) == bool(files["/trust"])
        assert bystander.at_eof() != bool(files["/trust"])
        one.close()
        other.close()


def test_an_invalid_certificate_of_an_exporter_keeps_no_authority_trusted(tmp_path):
    (file := tmp_path / "ca.pem").write_text(OURS)
    (certificate := tmp_path / "own.pem").write_text(Path(NODE).read_text())
    contexts = page_contexts(str(certificate), str(file))
    assert contexts().get_ca_certs()
    certificate.write_text(OURS)  # it has no key
    file.write_text("")
    assert not contexts().get_ca_certs()


def test_the_authority_of_an_exporter_or_a_registry(tmp_path):
    (file := tmp_path / "ca.pem").write_text(OURS)
    contexts = page_contexts(NODE, str(file))
    assert contexts().get_ca_certs()
    file.write_text("")
    assert (contexts().get_ca_certs(), contexts().verify_mode) == ([], ssl.CERT_NONE)


@pytest.mark.parametrize(
    "readings", [[b"", b"a:t\n"], [OSError(errno.EMFILE, "too many open files")] * 3], ids=str
)
async def test_a_passing_failure_revokes_nothing(readings):
    now, results = 0.0, iter([b"a:t\n", *readings])

    def read(_path):
        if isinstance(result := next(results), OSError):
            raise result
        return result

    listed = users_file.ListedUsers("/tokens", read, lambda: now, "token")
    now = 100.0
    assert await listed.of_token(b"t") == "a"
    assert next(results, None) is None
