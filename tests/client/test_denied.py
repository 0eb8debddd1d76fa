"""Errors of access name the missing right, and the command that grants it."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import pytest

from dev.support.node import running_node
from pegel import AsyncClient, AuthorizationError, ErrorCode, Plain, TopicPartition
from pegel.errors import broker_error


@pytest.mark.parametrize(
    ("code", "needs", "name", "said", "command"),
    [
        ("TOPIC", "read", "orders", 'lacks the right "read" (', "<user> read orders"),
        ("GROUP", "read", "my group", 'lacks the right "read" (', "<user> read --group 'my group'"),
        ("CLUSTER", "alter", "", 'right "alter" on the cluster (', "<user> alter --cluster"),
        ("TRANSACTIONAL_ID", "write", "", '"write" (', "<user> write --transaction ID"),
    ],
)
def test_what_the_caller_knows(code: str, needs: str, name: str, said: str, command: str) -> None:
    error = broker_error(ErrorCode[f"{code}_AUTHORIZATION_FAILED"], "it", needs=needs, name=name)
    assert isinstance(error, AuthorizationError)
    assert said in str(error)
    assert str(error).endswith(
        f"; an administrator can allow it with `pegel rights allow {command}`"
    )


def test_what_the_broker_says() -> None:
    text = "User:CN=alice lacks the right: DescribeConfigs on Cluster kafka-cluster"
    error = str(broker_error(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "quotas", text))
    assert error.endswith("`pegel rights allow CN=alice describe-configs --cluster`")
    text = "User:alice lacks the right: Describe on Topic orders"
    error = str(broker_error(ErrorCode.TOPIC_AUTHORIZATION_FAILED, "it", text, needs="read"))
    assert error.endswith("`pegel rights allow alice read orders`")


def test_a_right_on_any_name() -> None:
    text = "The client lacks the right: Write on TransactionalId "
    code = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    assert "`pegel rights allow <user> write --transaction ID`" in str(
        broker_error(code, "it", text)
    )


def test_what_is_not_about_rights() -> None:
    text = "transactions are available once all brokers run a release that supports them"
    code = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    error = broker_error(code, "it", text, needs="write", name="billing")
    assert str(error) == f"it: {text} ({code.name})"
    text = "The client lacks the right: Write on each TransactionalId in the range"
    assert str(broker_error(code, "it", text)) == f"it: {text} ({code.name})"


def test_apache_kafka() -> None:
    text = "Request Request(processor=0, connectionId=…) is not authorized."
    error = str(broker_error(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "it", text, needs="alter"))
    assert "Request" not in error
    assert error.endswith("`pegel rights allow <user> alter --cluster`")


def test_neither_knows() -> None:
    error = broker_error(ErrorCode.TOPIC_AUTHORIZATION_FAILED, "it")
    assert str(error) == "it: Topic authorization failed (TOPIC_AUTHORIZATION_FAILED)"


async def test_errors_name_the_user_of_the_client_that_was_used() -> None:
    async def denied(call: Awaitable[object], command: str) -> None:
        with pytest.raises(AuthorizationError) as error:
            await call
        assert f"`pegel rights allow {command}`" in str(error.value)

    async def read(client: AsyncClient) -> None:
        async with client.consumer("jobs", group="g") as consumer:
            await anext(consumer)

    async def work(client: AsyncClient) -> None:
        async with client.queue("jobs", group="g") as queue:
            await anext(queue)

    async with running_node(
        users="admin:a\nalice:a\nbob:b",
        authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        super_users="User:admin",
    ) as node:
        assert node.node.addresses.client is not None
        bootstrap = "{}:{}".format(*node.node.addresses.client)
        async with (
            AsyncClient(bootstrap, credentials=Plain("admin", "a")) as admin,
            AsyncClient(bootstrap, credentials=Plain("alice", "a")) as alice,
            AsyncClient(bootstrap, credentials=Plain("bob", "b")) as bob,
        ):
            await admin.create_topic("jobs")
            for name, client in (("alice", alice), ("bob", bob), ("alice", alice)):
                await denied(client.send("jobs", b""), f"{name} write jobs")
                await denied(read(client), f"{name} read jobs")
                await denied(work(client), f"{name} read jobs")
            for name in ("alice", "bob"):
                await admin.admin.allow(name, "write", topic="another")
                await admin.admin.allow(name, "describe", topic="jobs")
                await admin.admin.allow(name, "describe", group="g")
            start = {TopicPartition("jobs", 0): 0}
            calls: list[tuple[str, Callable[[AsyncClient], Awaitable[object]]]] = [
                ("write jobs", lambda client: client.send("jobs", b"")),
                ("read --group g", read),
                ("read --group g", work),
                ("read --group g", lambda client: client.admin.alter_group_offsets("g", start)),
                ("delete --group g", lambda client: client.admin.delete_group("g")),
                ("delete jobs", lambda client: client.admin.delete_records(start)),
                ("delete jobs", lambda client: client.delete_topic("jobs")),
            ]
            for right, call in calls:
                for name, client in (("alice", alice), ("bob", bob), ("alice", alice)):
                    await denied(call(client), f"{name} {right}")
