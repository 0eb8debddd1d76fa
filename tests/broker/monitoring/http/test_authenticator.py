"""Who may see a node's pages: users of the cluster, tokens from a file, and certificates."""

from __future__ import annotations

import base64
import ssl
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

import pegel
from dev.support.certificates import ALICE, AUTHORITY, NODE, STRANGER
from dev.support.node import free_port, running_node
from pegel_broker.config.node_config import NodeConfig, NodeConfigError
from pegel_broker.node.errors import NodeError
from pegel_controller.config.broker_keys import STANDARD_AUTHORIZER
from pegel_controller.rpc.credential_messages import AlterCredentialsRequest, CredentialChange
from pegel_deploy.monitor.processes import status_of
from tests.broker.monitoring.http.page_requests import status


def basic(text: str) -> str:
    return "Basic " + base64.b64encode(text.encode()).decode()


async def test_users_of_the_cluster_can_log_in_and_probes_need_not() -> None:
    async with running_node(
        users="alice:secret",
        pages=True,
        connection_failed_authentication_delay_ms=0,
    ) as node:
        assert await status(node, "/readyz") == await status(node, "/healthz") == 200
        for path in ("/", "/metrics", "/v1/groups"):
            assert await status(node, path) == 401
            assert await status(node, path, basic("alice:wrong")) == 401
            assert await status(node, path, basic("__broker:x")) == 401
            assert await status(node, path, basic("alice:secret")) == 200
        visits = node.node.components().authenticator
        assert visits is not None
        assert (visits.successful, visits.failed) == (3, 6)
        gone = tuple(CredentialChange("alice", mechanism) for mechanism in (1, 2))
        assert node.node.channel is not None
        await node.node.channel.call("alter_credentials", AlterCredentialsRequest(gone), 10.0)
        assert await status(node, "/", basic("alice:secret")) == 401, "at once"


async def test_certificates_and_tokens() -> None:
    async with running_node(
        certificate=NODE,
        http_authentication="bearer,certificate",
        http_tokens_file="/tokens",
        files={"/tokens": "prometheus:t0ken\n"},
    ) as node:

        def context(certificate: str | None = None) -> ssl.SSLContext:
            made = ssl.create_default_context(cafile=AUTHORITY)
            if certificate is not None:
                made.load_cert_chain(certificate)
            return made

        assert await status(node, "/readyz", context=context()) == 200
        assert await status(node, "/metrics", context=context()) == 401
        assert await status(node, "/metrics", context=context(ALICE)) == 200
        assert await status(node, "/metrics", "Bearer t0ken", context=context()) == 200
        assert await status(node, "/metrics", "Bearer other", context=context()) == 401
        with pytest.raises(OSError):  # noqa: PT011 (by an authority that nobody here knows)
            await status(node, "/metrics", context=context(STRANGER))


async def test_a_missing_token_file_stops_the_node() -> None:
    with pytest.raises(NodeError, match=r"http\.tokens\.file: /none cannot be read"):
        async with running_node(http_authentication="bearer", http_tokens_file="/none"):
            pass


@pytest.mark.parametrize(
    ("settings", "why"),
    [
        ({"http.authentication": "password"}, "choose one of basic, bearer, certificate"),
        ({"http.authentication": "bearer"}, "needs tokens to accept"),
        ({"http.tokens.file": "/t", "http.authentication": "basic"}, "does not include bearer"),
        ({"http.tokens.file": "/t", "http.authentication": "none"}, "remove one of them"),
        ({"http.authentication": "none,basic"}, "cannot be combined"),
        ({"http.authentication": "basic,certificate"}, "needs encrypted pages"),
        (
            {"http.authentication": "certificate", "ssl.keystore.location": "/c"},
            r"ssl\.truststore\.location",
        ),
    ],
)
def test_settings_that_admit_nobody_or_everybody_are_rejected(
    settings: dict[str, str], why: str, tmp_path: Path
) -> None:
    with pytest.raises(NodeConfigError, match=why):
        NodeConfig(1, str(tmp_path), {1: ("127.0.0.1", 9093)}, settings=settings)


async def test_with_acls_visitors_need_rights() -> None:
    async with running_node(
        users="admin:s\nalice:s",
        http_authentication="basic",
        super_users="User:admin",
        authorizer_class_name=STANDARD_AUTHORIZER,
    ) as node:
        assert await status(node, "/metrics", basic("admin:s")) == 200
        assert await status(node, "/metrics", basic("alice:s")) == 403
        assert await status(node, "/readyz") == 200
        host, port = node.node.addresses.client or ("", 0)
        credentials = pegel.Scram512("admin", "s")
        async with pegel.AsyncClient(f"{host}:{port}", credentials=credentials) as client:
            await client.admin.allow("alice", "describe", cluster=True)
        assert await status(node, "/metrics", basic("alice:s")) == 200


@pytest.mark.process
@pytest.mark.ci
def test_a_dedicated_controller_learns_of_the_logins_from_the_metadata(tmp_path: Path) -> None:
    (tmp_path / "users").write_text("admin:secret\n")
    controller, client, pages = (f"127.0.0.1:{free_port()}" for _ in range(3))
    url = f"http://{pages}/v1/quorum"
    with ExitStack() as stack:

        def start(node_id: int, *words: str) -> None:
            command = [sys.executable, "-m", "pegel", "server", "--json", f"--node-id={node_id}"]
            command += [f"--data-dir={tmp_path}/{node_id}", f"--controllers=1@{controller}", *words]
            node = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
            stack.callback(node.kill)
            assert node.stdout.readline()

        start(1, "--roles=controller", f"--http={pages}")
        assert status_of(url) == 200
        users = f"--set=sasl.bootstrap.users.file={tmp_path}/users"
        start(2, "--roles=broker", f"--listen=SASL_PLAINTEXT://{client}", users)
        assert (status_of(url), status_of(url, basic("admin:secret"))) == (401, 200)
