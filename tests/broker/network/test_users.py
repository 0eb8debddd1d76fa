"""The users of a cluster: the initial ones, changes, and limits of requests."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from dev.support.memory_disk import MemoryDisk
from dev.support.node import running_node
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.alter_user_scram_credentials import (
    AlterUserScramCredentialsRequest,
    AlterUserScramCredentialsResponse,
    AlterUserScramCredentialsResult,
    ScramCredentialDeletion,
    ScramCredentialUpsertion,
)
from pegel.security.scram import MAX_SALT_BYTES
from pegel_broker.config.node_config import NodeConfigError
from pegel_broker.network.authentication import MAX_FIRST_USERS, parse_first_users, read_users
from pegel_controller.control.credentials import MAX_CHANGES
from pegel_controller.rpc.credential_messages import AlterCredentialsRequest, CredentialChange
from tests.broker.network.sasl_requests import MECHANISMS, SETTINGS, is_served, log_in


async def test_a_deleted_user_is_disconnected_and_kept_out() -> None:
    async with running_node(**SETTINGS) as node:
        client = await node.connect()
        await log_in(client, "PLAIN")
        deleted = tuple(CredentialChange("alice", mechanism) for mechanism in (1, 2))
        assert node.node.channel is not None
        await node.node.channel.call("alter_credentials", AlterCredentialsRequest(deleted), 10.0)
        assert await client.is_closed()
        for mechanism in MECHANISMS:
            late = await node.connect()
            answer = await log_in(late, mechanism)
            assert answer.error_code == ErrorCode.SASL_AUTHENTICATION_FAILED


@pytest.mark.parametrize("mechanism", MECHANISMS)
async def test_a_new_password_closes_the_connections_of_that_user_alone(mechanism: str) -> None:
    async def set_password(user: str) -> None:
        changes = tuple(
            CredentialChange(user, m, 4096, b"salt", bytes(size), bytes(size))
            for m, size in ((1, 32), (2, 64))
        )
        await node.node.channel.call("alter_credentials", AlterCredentialsRequest(changes), 10.0)
        await until(lambda: user in node.node.broker.image.credentials, "the broker has the user")

    async with running_node(**SETTINGS) as node:
        client = await node.connect()
        await log_in(client, mechanism)
        await set_password("somebody else")
        assert await is_served(client)
        await set_password("alice")
        assert await client.is_closed()


async def test_a_user_who_deletes_herself_gets_the_response_and_is_disconnected() -> None:
    async with running_node(**SETTINGS) as node:
        client = await node.connect()
        await log_in(client, "PLAIN")
        deletions = [ScramCredentialDeletion(name="alice", mechanism=m) for m in (1, 2)]
        request = AlterUserScramCredentialsRequest(deletions=deletions)
        answer = await client.ask(request, 0, AlterUserScramCredentialsResponse)
        assert [result.error_code for result in answer.results] == [ErrorCode.NONE]
        assert await client.is_closed()


@pytest.mark.parametrize(
    ("enabled", "dropped", "is_refused"),
    [
        ("SCRAM-SHA-256,SCRAM-SHA-512", (1,), False),
        ("SCRAM-SHA-256,SCRAM-SHA-512", (2,), False),
        ("SCRAM-SHA-256,SCRAM-SHA-512", (1, 2), True),
        ("SCRAM-SHA-512", (1,), False),
        ("SCRAM-SHA-512", (2,), True),
        ("SCRAM-SHA-512,PLAIN", (2,), False),
    ],
)
async def test_the_last_administrator_keeps_a_way_to_log_in(enabled, dropped, is_refused) -> None:
    async with running_node(**SETTINGS, sasl_enabled_mechanisms=enabled) as node:
        others = set(node.node.broker.image.credentials) - {"alice"}
        deleted = tuple(CredentialChange(user, m) for user in others for m in (1, 2))
        await node.node.channel.call("alter_credentials", AlterCredentialsRequest(deleted), 10.0)
        await until(lambda: len(node.node.broker.image.credentials) == 1, "only alice is left")
        client = await node.connect()
        await log_in(client, "SCRAM-SHA-512")
        deletions = [ScramCredentialDeletion(name="alice", mechanism=m) for m in dropped]
        request = AlterUserScramCredentialsRequest(deletions=deletions)
        (result,) = (await client.ask(request, 0, AlterUserScramCredentialsResponse)).results
        assert result.error_code == (ErrorCode.POLICY_VIOLATION if is_refused else 0)


async def test_limits_on_user_changes_are_checked_before_the_controller() -> None:
    """One request with 9,900 users, or one with a salt of 50 MB, would depose the controller."""
    async with running_node(**SETTINGS) as node:
        client = await node.connect()
        await log_in(client, "PLAIN")
        assert node.node.channel is not None
        call = node.node.channel.call
        sent: list[AlterCredentialsRequest] = []

        async def watched(method: str, request: object, *more: float, **options: bool) -> object:
            if isinstance(request, AlterCredentialsRequest):  # heartbeats use this method, too
                sent.append(request)
            return await call(method, request, *more, **options)

        node.node.channel.call = watched  # type: ignore[method-assign, assignment]

        async def alter(count: int, salt: bytes) -> list[AlterUserScramCredentialsResult]:
            wanted = [
                ScramCredentialUpsertion(
                    name=f"u{i}", mechanism=1, iterations=4096, salt=salt, salted_password=b"p" * 32
                )
                for i in range(count)
            ]
            request = AlterUserScramCredentialsRequest(upsertions=wanted)
            return (await client.ask(request, 0, AlterUserScramCredentialsResponse)).results

        refused = await alter(MAX_CHANGES + 1, b"s" * 32)
        assert {r.error_code for r in refused} == {ErrorCode.INVALID_REQUEST}
        assert len(refused) == MAX_CHANGES + 1
        assert "More than 100 changes" in (refused[0].error_message or "")
        assert not sent
        (refused_salt,) = await alter(1, b"s" * 1_000_000)
        assert refused_salt.error_code == ErrorCode.UNACCEPTABLE_CREDENTIAL
        assert "Salt is too long" in (refused_salt.error_message or "")
        assert len(sent[0].changes[0].salt) == MAX_SALT_BYTES + 1
        assert not any(r.error_code for r in await alter(MAX_CHANGES, b"s" * MAX_SALT_BYTES))


async def test_a_file_of_users_applies_only_to_a_new_cluster() -> None:
    async with running_node(**SETTINGS) as node:
        broker = node.node.broker
        assert broker is not None
        assert set(broker.image.credentials) == {"alice", "bob"}
        assert len(broker.image.inter_broker_secret) == 32
        assert "secret" not in repr(broker.image.credentials)


def test_a_file_of_users_has_a_size_limit() -> None:
    lines = [f"u{i}:hidden" for i in range(MAX_FIRST_USERS)]
    assert len(parse_first_users("\n".join(lines), "file")) == MAX_FIRST_USERS
    with pytest.raises(ValueError, match="line 1001: more than 1000 users") as raised:
        parse_first_users("\n".join([*lines, "u:hidden"]), "file")
    assert "hidden" not in str(raised.value)


@pytest.mark.parametrize(
    ("users", "why"),
    [
        ("", "contains no users"),
        ("alice", "line 1: not user:password"),
        ("alice:", "line 1: not user:password"),
        ("a:hidden\n\na:hidden", "line 3: this user occurs twice"),
        ("# first\na:b\n__broker:hidden", "users, line 3: user '__broker': Names that begin"),
        ("a:\u200bsh-hidden", "line 1: the password has an invisible character"),
        ("\u200bsh:hidden", "line 1: the name has an invisible character"),
        ("a:hidden\x00", "line 1: the password has an invisible character"),
    ],
)
async def test_an_invalid_file_of_users_stops_the_node(users: str, why: str) -> None:
    async def body() -> None:
        async with running_node(users=users):
            pass

    from pegel_broker.node.errors import NodeError

    task = asyncio.ensure_future(body())
    with pytest.raises((NodeError, TimeoutError)) as raised:
        await task
    assert why in str(raised.value)
    assert "hidden" not in str(raised.value)


def test_names_and_passwords_with_surrounding_spaces_are_rejected() -> None:
    for line, what in (("a:secret ", "password"), ("a: secret", "password"), ("a :secret", "name")):
        with pytest.raises(ValueError, match=f"line 2: the {what} begins or ends with a space"):
            parse_first_users(f"b:with in it\n{line}\n", "file")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_files_of_users_saved_by_different_editors(encoding: str) -> None:
    world = SimpleNamespace(disk=MemoryDisk())
    world.disk.write_file("/users", "jürgen:größe\r\n\r\nb:c".encode(encoding))
    found = read_users(world, "/users")  # type: ignore[arg-type]
    assert [(user.line, user.name, user.secret) for user in found] == [
        (1, "jürgen", "größe"),
        (3, "b", "c"),
    ]
    world.disk.write_file("/users", "jürgen:größe".encode("cp1252"))
    with pytest.raises(NodeConfigError, match="is not UTF-8 text"):
        read_users(world, "/users")  # type: ignore[arg-type]
