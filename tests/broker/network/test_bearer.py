"""Clients that authenticate with tokens: from a file, a function or an identity provider."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

import pegel
from dev.support.identity import AUDIENCE, SigningKey, identity_server, key_set
from dev.support.node import NodeUnderTest, RawClient, running_node
from dev.support.world import real_world
from pegel.protocol.messages.api_versions import ApiVersionsRequest
from pegel.protocol.messages.metadata import MetadataRequest
from pegel.protocol.messages.sasl_authenticate import (
    SaslAuthenticateRequest,
    SaslAuthenticateResponse,
)
from pegel.protocol.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse
from pegel_broker.config.node_config import NodeConfig, NodeConfigError
from pegel_broker.config.server_properties import node_config
from pegel_broker.security.sasl.tokens import TokenRules
from pegel_broker.security.token_issuers import Issuers
from tests.broker.monitoring.http.page_requests import status
from tests.broker.network.sasl_requests import is_served

KEY = SigningKey()
SETTINGS = {
    "sasl_enabled_mechanisms": "OAUTHBEARER",
    "sasl_oauthbearer_expected_audience": AUDIENCE,
    "sasl_oauthbearer_jwks_endpoint_url": "file:///the%20keys",
    "files": {"/the keys": key_set(KEY).decode()},
}


def address(node: NodeUnderTest) -> str:
    host, port = node.node.addresses.client or ("", 0)
    return f"{host}:{port}"


async def log_in(client: RawClient, token: str) -> SaslAuthenticateResponse:
    shaken = await client.ask(
        SaslHandshakeRequest(mechanism="OAUTHBEARER"), 1, SaslHandshakeResponse
    )
    assert shaken.error_code == 0
    message = f"n,,\1auth=Bearer {token}\1\1".encode()
    return await client.ask(
        SaslAuthenticateRequest(auth_bytes=message), 2, SaslAuthenticateResponse
    )


async def test_our_client_authenticates_with_a_token_and_shows_why_one_is_rejected() -> None:
    async def soon() -> str:
        return KEY.token()

    async with running_node(**SETTINGS) as node:
        for source in (KEY.token, soon, KEY.token("bob")):
            credentials = pegel.OAuthBearer(source)
            async with pegel.AsyncClient(address(node), credentials=credentials) as client:
                assert await client.admin.list_topics() == []
        for wrong, why in (
            (lambda: KEY.token(aud="x"), "it is not for pegel; ask the cluster's administrator"),
            (lambda: KEY.token(lifetime=-100), r"expired 1\d\d s ago"),
            (SigningKey().token, "does not match a key of its issuer"),
            (lambda: 1 / 0, "the function that returns it failed: ZeroDivisionError"),
            (lambda: None, "must be a string"),
        ):
            credentials = pegel.OAuthBearer(wrong)  # type: ignore[arg-type]
            async with pegel.AsyncClient(address(node), credentials=credentials) as client:
                with pytest.raises(pegel.AuthenticationError, match=why):
                    await client.admin.list_topics()
        password = pegel.Scram512("alice", "secret")
        async with pegel.AsyncClient(address(node), credentials=password) as client:
            with pytest.raises(pegel.AuthenticationError, match=r"use pegel\.OAuthBearer"):
                await client.admin.list_topics()


async def test_a_session_expires_with_its_token_unless_it_is_renewed() -> None:
    async with running_node(**SETTINGS, sasl_oauthbearer_clock_skew_seconds=0) as node:
        listener = node.node.listener
        assert listener is not None
        assert listener.sasl_server is not None
        now = 0.0
        listener.sasl_server.now = lambda: now
        listener.shared = replace(listener.shared, now=lambda: now)
        client, other = await node.connect(), await node.connect()
        for connection in (client, other):
            answer = await log_in(connection, KEY.token(lifetime=1_000))
            assert 0 < answer.session_lifetime_ms <= 1_000_000
        answer = await log_in(client, KEY.token(lifetime=50_000))
        assert 1_000_000 < answer.session_lifetime_ms <= 50_000_000
        now += 1_000  # the first tokens have expired
        assert await is_served(client)
        await other.send(ApiVersionsRequest(), 0)
        await other.send(MetadataRequest(topics=[]), 1)
        await other.frame()
        assert await other.is_closed()
        stranger = await node.connect()
        await log_in(stranger, KEY.token())
        assert (await log_in(stranger, KEY.token("bob"))).error_message == (
            "A connection cannot change its user: open a new connection for this login"
        )


async def test_an_identity_provider_supplies_keys_and_tokens() -> None:
    with identity_server() as identity:
        async with running_node(
            **{**SETTINGS, "sasl_oauthbearer_jwks_endpoint_url": identity.keys_url},
            http_authentication="bearer",
        ) as node:
            grant = pegel.ClientCredentials(identity.token_url, "billing", "s3cret", "kafka")
            credentials = pegel.OAuthBearer(grant)
            for _ in range(3):
                async with pegel.AsyncClient(address(node), credentials=credentials) as client:
                    assert await client.admin.list_topics() == []
            assert sorted(identity.asked) == ["/keys", "/token"]
            assert await status(node, "/metrics") == 401
            assert await status(node, "/metrics", f"Bearer {KEY.token()}") == 401
            assert await status(node, "/metrics", f"Bearer {grant()}") == 200
            identity.is_away = True
            async with pegel.AsyncClient(address(node), credentials=credentials) as client:
                assert await client.admin.list_topics() == []


async def test_token_settings(tmp_path: Path) -> None:
    (tmp_path / "keys").write_bytes(key_set(KEY))
    settings = {
        "sasl.oauthbearer.jwks.endpoint.url": f"file://{tmp_path}/keys",
        "sasl.oauthbearer.expected.issuer": "me",
        "sasl.oauthbearer.expected.audience": "a,b",
        "sasl.oauthbearer.allow.unverified.audience": "true",
        "sasl.oauthbearer.sub.claim.name": "azp",
        "sasl.oauthbearer.scope.claim.name": "scp",
        "sasl.oauthbearer.clock.skew.seconds": "7",
        "sasl.oauthbearer.jwks.endpoint.refresh.ms": "4000",
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms": "200",
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": "3000",
        "sasl.enabled.mechanisms": "OAUTHBEARER",
    }
    config = NodeConfig(1, str(tmp_path), {1: ("127.0.0.1", 9093)}, settings=settings)
    made = Issuers(config, real_world(0)).at()
    assert made is not None
    assert made.rules == TokenRules(("a", "b"), "me", "azp", "scp", 7, any_audience=True)
    assert (made.refresh, made.retry, made.retry_max) == (4.0, 0.2, 3.0)
    proven = await made.prove(KEY.token(iss="me", aud="b", azp="billing", scp=["x"]))
    assert proven.user == "billing"


def test_a_listener_can_have_its_own_identity_provider(tmp_path: Path) -> None:
    handler = "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"
    own = "listener.name.outside.oauthbearer.sasl"
    config = node_config(
        {
            "node.id": "1",
            "data.dir": str(tmp_path),
            "controllers": "1@127.0.0.1:9093",
            "listeners": "SASL_PLAINTEXT://127.0.0.1:1,OUTSIDE://127.0.0.1:2,STAFF://127.0.0.1:3",
            "listener.security.protocol.map": "OUTSIDE:SASL_PLAINTEXT,STAFF:SASL_PLAINTEXT",
            "inter.broker.listener.name": "SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "OAUTHBEARER",
            "sasl.oauthbearer.jwks.endpoint.url": "file:///common",
            f"{own}.oauthbearer.jwks.endpoint.url": "file:///theirs",
            f"{own}.server.callback.handler.class": handler,
        }
    )
    issuers = Issuers(config, real_world(0))
    common, outside, staff = (
        issuers.at(name) for name in (config.listener_name, "OUTSIDE", "STAFF")
    )
    assert common is staff is not outside
    assert outside is not None
    assert issuers.all() == [common, outside]


@pytest.mark.parametrize(
    ("settings", "why"),
    [
        ({"sasl.enabled.mechanisms": "OAUTHBEARER"}, "accepts only signed tokens: set sasl.oauth"),
        ({"url": "http://identity.example/keys"}, "write https://"),
        ({"url": "https://me:secret@identity.example"}, "would be shown in logs"),
        ({"url": "identity.example"}, "is not the URL of a web server"),
        ({"url": "file://keys"}, "is not the URL of a web server"),
    ],
)
def test_impossible_settings_are_rejected(
    settings: dict[str, str], why: str, tmp_path: Path
) -> None:
    url = settings.pop("url", "")
    given = settings | ({"sasl.oauthbearer.jwks.endpoint.url": url} if url else {})
    with pytest.raises(NodeConfigError, match=why) as raised:
        NodeConfig(1, str(tmp_path), {1: ("127.0.0.1", 9093)}, settings=given)
    assert "secret" not in str(raised.value)
