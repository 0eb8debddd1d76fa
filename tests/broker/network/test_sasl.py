"""Authentication: every mechanism, every error, and requests before it."""

from __future__ import annotations

import asyncio
import logging
import struct
from dataclasses import replace

import pytest
from scramp import ScramClient

import pegel
from dev.support.node import NodeUnderTest, RawClient, fetch_request, running_node
from pegel.cluster.network.connection import Connection
from pegel.errors import AuthenticationError
from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import REQUESTS
from pegel.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pegel.protocol.messages.fetch import FetchResponse
from pegel.protocol.messages.metadata import MetadataRequest
from pegel.protocol.messages.sasl_authenticate import (
    SaslAuthenticateRequest,
)
from pegel.protocol.messages.write_txn_markers import (
    WritableTxnMarker,
    WritableTxnMarkerTopic,
    WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
)
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.network import RealNetwork
from pegel.security import scram_exchange
from pegel.security.scram import (
    MAX_SALT_BYTES,
    MIN_ITERATIONS,
    Mechanism,
    derive_keys,
    salt_password,
)
from pegel.text.parsing.addresses import write_address
from pegel_broker.config.principal import BROKER_USER
from pegel_broker.security.sasl.sasl import (
    BROKER_MECHANISM,
    MAX_TOKEN_BYTES,
    BrokerCredentials,
    Users,
    new_conversation,
)
from pegel_controller.metadata.image import MetadataImage, ScramCredential
from pegel_controller.metadata.records import SecretRenewal
from tests.broker.network.sasl_requests import (
    MECHANISMS,
    SETTINGS,
    exchange,
    is_served,
    log_in,
    shake,
)

PLAIN_TOKEN = b"\0alice\0a secret"


@pytest.mark.parametrize("mechanism", MECHANISMS)
async def test_an_authenticated_user_is_served(mechanism: str) -> None:
    async with running_node(**SETTINGS) as node:
        client = await node.connect()
        spoken = await client.ask(ApiVersionsRequest(), 0, ApiVersionsResponse)
        assert {ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE} <= {
            a.api_key for a in spoken.api_keys
        }
        answer = await log_in(client, mechanism)
        assert (answer.error_code, answer.session_lifetime_ms) == (0, 0)
        assert await is_served(client)
        other = await node.connect()
        assert (await log_in(other, mechanism, "bob", "another:one")).error_code == 0
        sasl_server = node.node.listener.sasl_server  # type: ignore[union-attr]
        assert sasl_server is not None
        assert (sasl_server.counters.successful, sasl_server.counters.failed) == (2, 0)


@pytest.mark.parametrize("mechanism", list(Mechanism))
@pytest.mark.parametrize("salt", [b"s", b"salt", b"s" * MAX_SALT_BYTES])
def test_a_salt_can_be_as_short_as_in_kafka(mechanism: Mechanism, salt: bytes) -> None:
    keys = derive_keys(mechanism, salt_password(mechanism, "a secret", salt, MIN_ITERATIONS))
    kept = ScramCredential(mechanism, MIN_ITERATIONS, salt, keys.stored, keys.server)
    image = replace(MetadataImage(), credentials={"alice": {mechanism: kept}})
    broker = new_conversation(Users(lambda: image), mechanism.sasl_name)
    client = scram_exchange.ScramClient(mechanism, "alice", "a secret", "nonce")
    challenge = broker.step(client.first().encode()).decode()
    client.verify(broker.step(client.final(challenge).encode()).decode())
    assert broker.user == "alice"


@pytest.mark.parametrize("mechanism", MECHANISMS)
@pytest.mark.parametrize(
    ("user", "password"),
    [("alice", "wr0ng"), ("nobody", "a secret"), (BROKER_USER, "a secret"), ("alice", "A secret")],
)
async def test_a_failed_authentication_gets_an_error_and_is_disconnected(
    mechanism: str, user: str, password: str, caplog: pytest.LogCaptureFixture
) -> None:
    async with running_node(**SETTINGS) as node:
        client = await node.connect()
        caplog.set_level(logging.WARNING)
        answer = await log_in(client, mechanism, user, password)
        assert answer.error_code == ErrorCode.SASL_AUTHENTICATION_FAILED
        assert answer.error_message
        if mechanism == "PLAIN":  # Materialize searches for this text
            assert "Authentication failed: Invalid username or password" in answer.error_message
        assert await client.is_closed()
        sasl_server = node.node.listener.sasl_server  # type: ignore[union-attr]
        assert sasl_server is not None
        assert (sasl_server.counters.successful, sasl_server.counters.failed) == (0, 1)
        lines = [r for r in caplog.messages if r.startswith("authentication_failed")]
        assert len(lines) == 1
        assert f"user={user!r}" in lines[0]
        assert f"mechanism={mechanism!r}" in lines[0]
        assert password not in caplog.text


@pytest.mark.parametrize("mechanism", ["SCRAM-SHA-256", "SCRAM-SHA-512"])
async def test_responses_do_not_reveal_which_users_exist(mechanism: str) -> None:
    """SCRAM: an unknown user gets a salt too, the same one each time."""

    async def first_answer(node: NodeUnderTest, user: str) -> tuple[str, ...]:
        client = await node.connect()
        await shake(client, mechanism)
        scram = ScramClient([mechanism], user, "x")
        answer = await exchange(client, scram.get_client_first().encode())
        assert answer.error_code == 0
        return tuple(bytes(answer.auth_bytes).decode().split(",")[1:])

    async with running_node(**SETTINGS) as node:
        unknown = await first_answer(node, "nobody")
        assert unknown == await first_answer(node, "nobody")
        assert unknown != await first_answer(node, "somebody")
        known = await first_answer(node, "alice")
        assert len(known[0]) == len(unknown[0])
        assert known[1] == unknown[1] == "i=4096"
        # PLAIN: the same hash, the same number of times.
        sasl_server = node.node.listener.sasl_server  # type: ignore[union-attr]
        assert sasl_server is not None
        alice, nobody = sasl_server.users.any_of("alice"), sasl_server.users.any_of("nobody")
        assert (alice.mechanism, alice.iterations) == (nobody.mechanism, nobody.iterations)
        for part in ("salt", "stored_key", "server_key"):
            assert len(getattr(alice, part)) == len(getattr(nobody, part))


async def test_an_unsupported_mechanism_is_rejected_with_a_list_of_the_others() -> None:
    async with running_node(**SETTINGS, sasl_enabled_mechanisms="PLAIN,SCRAM-SHA-256") as node:
        for mechanism in ("GSSAPI", "", "SCRAM-SHA-512", "x" * 10_000):
            client = await node.connect()
            answer = await shake(client, mechanism)
            assert answer.error_code == ErrorCode.UNSUPPORTED_SASL_MECHANISM
            assert answer.mechanisms == ["PLAIN", "SCRAM-SHA-256"]
            assert await client.is_closed()


@pytest.mark.parametrize("mechanism", MECHANISMS)
async def test_a_version_0_handshake_is_followed_by_tokens_without_headers(mechanism: str) -> None:
    async with running_node(**SETTINGS) as node:

        async def token(client: RawClient, data: bytes) -> bytes:
            await client.write(struct.pack(">i", len(data)) + data)
            return bytes(await client.frame())

        client = await node.connect()
        assert (await shake(client, mechanism, version=0)).error_code == 0
        if mechanism == "PLAIN":
            assert await token(client, PLAIN_TOKEN) == b""
        else:
            scram = ScramClient([mechanism], "alice", "a secret")
            first = await token(client, scram.get_client_first().encode())
            scram.set_server_first(first.decode())
            scram.set_server_final(
                (await token(client, scram.get_client_final().encode())).decode()
            )
        assert await is_served(client)

        wrong = await node.connect()
        await shake(wrong, "PLAIN", version=0)
        await wrong.write(struct.pack(">i", 8) + b"\0alice\0x")
        assert await wrong.is_closed()


async def test_no_other_api_is_served_before_authentication() -> None:
    """Every API of this broker, with a valid body and with an empty one."""
    async with running_node(**SETTINGS) as node:
        await _forbidden(node)


async def _forbidden(node: NodeUnderTest) -> None:
    allowed = {ApiKey.API_VERSIONS, ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE}
    for key in set(APIS) - allowed:
        client = await node.connect()
        await client.send(REQUESTS[key](), APIS[key].max_version)
        assert await client.is_closed(), key
    metadata, cut_off = struct.pack(">hhih", 3, 9, 1, -1), struct.pack(">hh", 17, 1)
    for body in (b"", b"\0", metadata, cut_off, b"\xff" * 99):
        client = await node.connect()
        await client.write(struct.pack(">i", len(body)) + body)
        assert await client.is_closed(), body


async def test_requests_pipelined_behind_a_failed_authentication_are_not_served() -> None:
    async with running_node(**SETTINGS) as node:
        client = await node.connect()
        await shake(client, "PLAIN")
        await client.send(SaslAuthenticateRequest(auth_bytes=b"\0alice\0wrong"), 2)
        await client.send(MetadataRequest(topics=[]), 9)
        assert await client.is_closed()


async def test_tokens_out_of_order_are_rejected() -> None:
    async with running_node(**SETTINGS) as node:
        early = await node.connect()
        answer = await exchange(early, PLAIN_TOKEN)
        assert answer.error_code == ErrorCode.ILLEGAL_SASL_STATE
        assert await early.is_closed()

        twice = await node.connect()
        await shake(twice, "PLAIN")
        assert (await shake(twice, "PLAIN")).error_code == ErrorCode.ILLEGAL_SASL_STATE
        assert await twice.is_closed()

        late = await node.connect()
        await log_in(late, "PLAIN")
        assert (await shake(late, "PLAIN")).error_code == ErrorCode.ILLEGAL_SASL_STATE
        answer = await exchange(late, PLAIN_TOKEN)
        assert answer.error_code == ErrorCode.ILLEGAL_SASL_STATE
        assert await is_served(late)


HOSTILE_TOKENS = [
    b"", b"\0", b"\0\0", b"\0\0\0", b"\xff\xfe", b"mallory\0alice\0a secret", b"alice", b"n,,",
    b"n,,n=alice", b"n,,n==,r=x", b"y,,n=alice,r=abc", b"p=tls-unique,,n=alice,r=abc",
    b"n,,m=1,n=alice,r=abc", b"x" * (MAX_TOKEN_BYTES + 1), b"n,,n=" + b"a" * 4000,
    "n,,n=\u0000,r=abc".encode(), b"n,,n=alice,r=" + b"\0" * 10, b",,,,,,", b"=" * 100,
]  # fmt: skip


@pytest.mark.parametrize("mechanism", [*MECHANISMS, BROKER_MECHANISM])
async def test_invalid_tokens_are_rejected_at_once(mechanism: str) -> None:
    async with running_node(**SETTINGS) as node:
        for token in HOSTILE_TOKENS:
            client = await node.connect()
            await shake(client, mechanism)
            answer = await exchange(client, token)
            if answer.error_code == 0:  # the first token could be valid, but not the second
                answer = await exchange(client, b"c=biws,r=wrong,p=" + b"A" * 43 + b"=")
            assert answer.error_code == ErrorCode.SASL_AUTHENTICATION_FAILED, token
            assert await client.is_closed()


async def test_a_session_expires_and_can_be_renewed_on_its_connection() -> None:
    """KIP-368, with a clock that the test controls."""
    async with running_node(**SETTINGS, connections_max_reauth_ms=60_000) as node:
        listener = node.node.listener
        assert listener is not None
        sasl_server = listener.sasl_server
        assert sasl_server is not None
        now = 1000.0
        sasl_server.now = lambda: now
        listener.shared = replace(listener.shared, now=lambda: now)
        client, other = await node.connect(), await node.connect()
        for c in (client, other):
            answer = await log_in(c, "SCRAM-SHA-256")
            assert answer.session_lifetime_ms == 60_000
        now += 59
        assert await is_served(client)
        assert (await log_in(client, "SCRAM-SHA-256")).error_code == 0
        now += 2
        assert await is_served(client)
        await other.send(MetadataRequest(topics=[]), 9)
        assert await other.is_closed()
        now += 60
        assert (await log_in(client, "SCRAM-SHA-256")).error_code == 0  # late, but accepted
        assert await is_served(client)
        assert (await log_in(client, "SCRAM-SHA-256", "bob", "another:one")).error_code == 58
        assert await client.is_closed()


@pytest.mark.ci
def test_a_client_outlives_its_sessions(caplog: pytest.LogCaptureFixture) -> None:
    """KIP-368: connections are replaced before their session expires, without any errors."""

    async def main() -> None:
        async with running_node(**SETTINGS, connections_max_reauth_ms=700) as node:
            assert node.node.addresses.client is not None
            assert node.node.listener is not None
            assert node.node.listener.sasl_server is not None
            logins = node.node.listener.sasl_server.counters
            address = write_address(*node.node.addresses.client)
            alice = pegel.Plain("alice", "a secret")
            async with pegel.AsyncClient(address, credentials=alice) as client:
                await client.create_topic("t", replication=1)
                async with client.consumer("t", offset_reset="earliest") as consumer:
                    while logins.successful < 12:  # it has three connections
                        await client.send("t", b"x")
                        assert await consumer.next_batch(timeout=60.0) is not None
                        await asyncio.sleep(0.01)

    asyncio.run(main())
    assert "after its session ended" not in caplog.text


async def test_sessions_of_brokers_do_not_expire() -> None:
    """That would interrupt replication."""
    async with running_node(**SETTINGS, connections_max_reauth_ms=60_000) as node:
        assert node.node.broker is not None
        assert node.node.addresses.client is not None
        listener = node.node.listener
        assert listener is not None
        sasl_server = listener.sasl_server
        assert sasl_server is not None
        now = 1000.0
        sasl_server.now = lambda: now
        listener.shared = replace(listener.shared, now=lambda: now)
        network, clock, address = RealNetwork(), RealClock(), node.node.addresses.client
        credentials = BrokerCredentials.of(node.node.broker.image)
        assert credentials is not None
        connection = await Connection.open(network, clock, *address, credentials=credentials)
        assert connection.session_lifetime == 0
        now += 10_000
        assert await connection.request(MetadataRequest(topics=[]))
        connection.close()


async def test_only_brokers_can_fetch_as_followers() -> None:
    async with running_node(**SETTINGS) as node:
        broker = node.node.broker
        assert broker is not None
        request = fetch_request("t", 0, max_wait_ms=0)
        request.replica_id = 2
        user = await node.connect()
        await log_in(user, "SCRAM-SHA-512")
        refused = await user.ask(request, 12, FetchResponse)
        assert refused.error_code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        peer = await node.connect()
        own = BrokerCredentials.of(broker.image)
        assert own is not None
        assert (await log_in(peer, BROKER_MECHANISM, own.user, own.password)).error_code == 0
        assert (await peer.ask(request, 12, FetchResponse)).error_code == 0
        # With another mechanism, the brokers' user name is not accepted.
        thief = await node.connect()
        stolen = await log_in(thief, "SCRAM-SHA-256", own.user, own.password)
        assert stolen.error_code == ErrorCode.SASL_AUTHENTICATION_FAILED


async def test_users_can_abort_a_hanging_transaction_but_not_commit_one() -> None:
    async with running_node(**SETTINGS) as node:
        user = await node.connect()
        await log_in(user, "SCRAM-SHA-512")
        topics = [WritableTxnMarkerTopic(name="none", partition_indexes=[0])]
        response = await user.ask(
            WriteTxnMarkersRequest(
                markers=[
                    WritableTxnMarker(producer_id=7, transaction_result=commits, topics=topics)
                    for commits in (False, True)
                ]
            ),
            1,
            WriteTxnMarkersResponse,
        )
        assert [m.topics[0].partitions[0].error_code for m in response.markers] == [
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
            ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
        ]


async def test_a_listener_without_authentication_says_so() -> None:
    async with running_node() as node:
        client = await node.connect()
        assert (await shake(client, "PLAIN")).error_code == ErrorCode.ILLEGAL_SASL_STATE
        answer = await exchange(client, PLAIN_TOKEN)
        assert answer.error_code == ErrorCode.ILLEGAL_SASL_STATE
        assert await is_served(client)


async def test_a_broker_continues_if_its_peer_requires_no_authentication_but_a_client_does_not():
    """This happens while authentication is being enabled, broker by broker."""
    async with running_node() as node:
        from pegel import Scram256

        assert node.node.addresses.client is not None
        network, clock, address = RealNetwork(), RealClock(), node.node.addresses.client
        credentials = BrokerCredentials(BROKER_USER, "00" * 32)
        connection = await Connection.open(network, clock, *address, credentials=credentials)
        assert await connection.request(MetadataRequest(topics=[]))
        connection.close()
        with pytest.raises(AuthenticationError, match="does not use authentication"):
            await Connection.open(network, clock, *address, credentials=Scram256("a", "b"))


async def test_an_unanswered_authentication_times_out_and_leaves_nothing_behind() -> None:
    async with running_node(**SETTINGS) as node:
        from pegel import Plain, RequestTimeoutError

        listener = node.node.listener
        assert listener is not None
        assert listener.sasl_server is not None
        assert node.node.addresses.client is not None
        forever = asyncio.Event()

        async def hang(check: object) -> bool:
            return await forever.wait()

        listener.sasl_server.fits = hang  # type: ignore[method-assign]
        host, port = node.node.addresses.client
        network, clock = RealNetwork(), RealClock()
        credentials = Plain("alice", "a secret")
        with pytest.raises(RequestTimeoutError, match=f"{host}:{port} did not answer"):
            await Connection.open(network, clock, host, port, credentials=credentials, timeout=0.1)
        opening = asyncio.create_task(
            Connection.open(network, clock, host, port, credentials=credentials)
        )
        while listener.connections < 1:
            await asyncio.sleep(0)
        opening.cancel()
        await asyncio.gather(opening, return_exceptions=True)
        async with asyncio.timeout(120):
            while listener.connections:
                await asyncio.sleep(0.001)


async def test_clients_whose_credentials_became_invalid_are_disconnected() -> None:
    async with running_node(**SETTINGS) as node:
        host, port = node.node.addresses.client or ("", 0)
        bob, other = await node.connect(), await node.connect()
        assert (await log_in(bob, "PLAIN", "bob", "another:one")).error_code == 0
        assert (await log_in(other, "SCRAM-SHA-512")).error_code == 0
        admin = pegel.Scram512("alice", "a secret")
        async with pegel.AsyncClient(f"{host}:{port}", credentials=admin) as client:
            await client.admin.set_user("bob", "changed")
            assert await bob.is_closed()
            bob = await node.connect()
            assert (await log_in(bob, "PLAIN", "bob", "changed")).error_code == 0
            await client.admin.delete_user("bob")
            assert await bob.is_closed()
            assert await is_served(other)


async def test_an_old_secret_of_the_brokers_is_rejected() -> None:
    async with running_node(**SETTINGS) as node:
        broker = node.node.broker
        assert broker is not None
        assert node.node.addresses.client is not None
        network, clock, address = RealNetwork(), RealClock(), node.node.addresses.client

        async def connect(credentials: BrokerCredentials | None) -> Connection:
            return await Connection.open(network, clock, *address, credentials=credentials)

        old = BrokerCredentials.of(broker.image)
        nobody = Users(lambda: broker.image).any_of("nobody")
        open_before = await connect(old)
        admin = pegel.Scram512("alice", "a secret")
        async with pegel.AsyncClient(f"{address[0]}:{address[1]}", credentials=admin) as client:
            await client.admin.replace_broker_secret()
        while not open_before.closed:
            await asyncio.sleep(0)
        with pytest.raises(pegel.AuthenticationError):
            await connect(old)
        new = BrokerCredentials.of(broker.image)
        assert new != old
        (await connect(new)).close()
        # Otherwise it would reveal who is not a user.
        assert Users(lambda: broker.image).any_of("nobody") == nobody


def test_two_secrets_are_valid_until_the_old_one_expires() -> None:
    now = 0.0
    image = MetadataImage(
        inter_broker_secret=b"new", secret_renewal=SecretRenewal(b"old", 5, b"old")
    )
    before = replace(image, inter_broker_secret=b"old", secret_renewal=SecretRenewal(b"new", 5))
    users = Users(lambda: image, lambda: now)
    for known in (image, before):
        credentials = BrokerCredentials.of(known)
        assert credentials is not None
        kept = users.broker(credentials.user)
        assert kept is not None
        assert users.still_counts(credentials.mechanism, credentials.user, kept.stored_key)
    now = 5.0
    assert users.broker(credentials.user) is None
    assert not users.still_counts(credentials.mechanism, credentials.user, kept.stored_key)


async def test_many_failures_are_logged_as_one_line(caplog: pytest.LogCaptureFixture) -> None:
    async with running_node(**{**SETTINGS, "connection_failed_authentication_delay_ms": 0}) as node:
        for _ in range(20):
            client = await node.connect()
            await shake(client, "PLAIN")
            await exchange(client, b"nonsense")
            client.close()
        sasl_server = node.node.listener.sasl_server  # type: ignore[union-attr]
        assert sasl_server is not None
        assert sasl_server.counters.failed == 20
        assert len([r for r in caplog.messages if r.startswith("authentication_failed")]) == 1
