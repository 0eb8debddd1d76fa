"""Every call ends within its timeout, even if no broker responds, and says why."""

from __future__ import annotations

import asyncio
import random
import socket
from collections.abc import Callable, Coroutine, Iterator
from typing import Any

import pytest

from dev.support.fake_broker import FakeBroker, FakeCluster, Fault
from pegel.client import AsyncClient
from pegel.cluster.cluster import Cluster
from pegel.cluster.network.connection import Connection
from pegel.cluster.network.pool import ConnectionPool, Endpoint
from pegel.config import ClientOptions
from pegel.errors import ConnectionFailedError, RequestTimeoutError, TopicNotFoundError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages.metadata import MetadataRequest, MetadataResponse
from pegel.protocol.messages.offset_commit import OffsetCommitRequest, OffsetCommitResponse
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.network import RealNetwork
from pegel.types import TopicPartition
from tests.client.cluster.network.ungreeted import connect_without_greeting

# Far longer than the timeouts below: a call that waits for one of these fails by ``_PATIENCE``.
_OPTIONS = ClientOptions(request_timeout=120.0, topic_grace=120.0)
_PATIENCE = 30.0

Call = Callable[[AsyncClient, float], Coroutine[Any, Any, object]]


async def _commit(client: AsyncClient, timeout: float) -> None:
    consumer = client.consumer(partitions=[("t", 0)], group="g")
    await consumer.commit({("t", 0): 1}, timeout=timeout)


CALLS: dict[str, Call] = {
    "send": lambda c, t: c.send("t", b"v", timeout=t),
    "send_many": lambda c, t: c.send_many("t", [b"v"], timeout=t),
    "next_batch": lambda c, t: c.consumer("t").next_batch(timeout=t),
    "wait_for_assignment": lambda c, t: c.consumer("t", group="g").wait_for_assignment(timeout=t),
    "committed": lambda c, t: c.consumer(partitions=[("t", 0)], group="g").committed(timeout=t),
    "commit": _commit,
    "create_topic": lambda c, t: c.create_topic("t", timeout=t),
    "delete_topic": lambda c, t: c.delete_topic("t", timeout=t),
}
# Calls that request metadata first, with the caller's timeout.
CALLS_FOR_A_TOPIC = [name for name in CALLS if name != "create_topic"]


@pytest.fixture
def closed_port() -> Iterator[str]:
    """An address where nothing listens."""
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{held.getsockname()[1]}"


@pytest.mark.parametrize("call", CALLS)
async def test_a_call_times_out_without_a_broker(call: str, closed_port: str) -> None:
    async with AsyncClient(closed_port, options=_OPTIONS) as client:
        async with asyncio.timeout(_PATIENCE):
            with pytest.raises(ConnectionFailedError, match="cannot connect to"):
                await CALLS[call](client, 1.0)  # time to connect, on a busy machine


@pytest.mark.parametrize(
    "call",
    [
        CALLS["committed"],
        CALLS["commit"],
        lambda c, t: c.admin.delete_group("g", timeout=t),
        lambda c, t: c.admin.delete_records({TopicPartition("t", 0): 1}, timeout=t),
        lambda c, t: c.admin.describe_groups(["g"], timeout=t),
        lambda c, t: c.admin.list_groups(timeout=t),
    ],
)
async def test_a_call_times_out_while_the_broker_it_needs_is_unreachable(call: Call) -> None:
    async with FakeCluster(2) as fake:
        fake.add_topic("t")
        other = f"127.0.0.1:{fake.brokers[2].port}"
        options = ClientOptions(request_timeout=120.0, connect_timeout=120.0)
        async with AsyncClient(other, options=options) as client:
            await client.admin.list_topics()
            fake.brokers[1].hung = True
            async with asyncio.timeout(_PATIENCE):
                with pytest.raises(RequestTimeoutError):
                    await call(client, 0.5)


async def test_a_call_times_out_if_brokers_do_not_respond() -> None:
    for name in ("send", "send_many", "wait_for_assignment", "committed"):
        async with FakeCluster() as fake:
            fake.script(ApiKey.METADATA, *[Fault.SILENCE] * 20)
            async with AsyncClient(fake.bootstrap, options=_OPTIONS) as client:
                async with asyncio.timeout(_PATIENCE):
                    with pytest.raises(ConnectionFailedError, match=r"answered within 0\.2 s"):
                        await CALLS[name](client, 0.2)


async def test_a_batch_that_takes_longer_than_the_timeout_is_no_error() -> None:
    """Even if it is the very first response that takes longer."""
    async with FakeCluster() as fake:
        fake.add_topic("t")
        fake.script(ApiKey.METADATA, Fault.SILENCE)
        async with AsyncClient(fake.bootstrap, options=_OPTIONS) as client:
            consumer = client.consumer("t", offset_reset="earliest")
            assert await consumer.next_batch(timeout=0) is None
            assert await consumer.next_batch(timeout=0.05) is None
            await consumer.close()


@pytest.mark.parametrize("call", CALLS_FOR_A_TOPIC)
async def test_a_short_timeout_takes_precedence_over_the_wait_for_new_topics(call: str) -> None:
    async with (
        FakeCluster() as fake,
        AsyncClient(fake.bootstrap, options=_OPTIONS) as client,
        asyncio.timeout(_PATIENCE),
    ):
        with pytest.raises(TopicNotFoundError, match=r"topic 't'|t: "):
            await CALLS[call](client, 1.0)  # time to connect, on a busy machine


@pytest.mark.parametrize("call", ["next_batch", "committed"])
async def test_an_earlier_error_is_reported_if_the_last_request_gets_no_response(
    call: str,
) -> None:
    async with FakeCluster() as fake:
        fake.script(ApiKey.METADATA, FakeBroker.answer, *[Fault.SILENCE] * 20)
        async with AsyncClient(fake.bootstrap, options=_OPTIONS) as client:
            with pytest.raises(TopicNotFoundError, match=r"topic 't'"):
                await CALLS[call](client, 1.0)  # time to connect, on a busy machine


async def test_each_caller_of_an_unknown_topic_has_its_own_timeout() -> None:
    async with (
        FakeCluster() as fake,
        AsyncClient(fake.bootstrap, options=_OPTIONS) as client,
    ):
        patient = asyncio.create_task(client.send("t", b"1"))
        await asyncio.sleep(0)
        with pytest.raises(TopicNotFoundError):
            await client.send("t", b"2", timeout=1.0)  # time to connect, on a busy machine
        fake.add_topic("t")
        assert (await patient).offset == 0


@pytest.mark.parametrize("call", CALLS)
async def test_missing_credentials_are_reported_at_once(call: str) -> None:
    """A broker that requires authentication answers ApiVersions, and disconnects at the next
    request."""
    async with FakeCluster() as fake:
        for api in (ApiKey.METADATA, ApiKey.CREATE_TOPICS, ApiKey.DELETE_TOPICS):
            fake.script(api, *[Fault.DROP] * 100)
        async with AsyncClient(fake.bootstrap, options=_OPTIONS) as client:
            async with asyncio.timeout(_PATIENCE):
                with pytest.raises(ConnectionFailedError, match="if it requires authentication"):
                    await CALLS[call](client, 100.0)


async def test_a_client_that_was_admitted_before_waits_for_disconnecting_brokers() -> None:
    async with FakeCluster() as fake:
        fake.add_topic("t")
        async with AsyncClient(fake.bootstrap, options=_OPTIONS) as client:
            await client.send("t", b"v")
            fake.add_topic("u")
            fake.script(ApiKey.METADATA, *[Fault.DROP] * 10)
            assert (await client.send("u", b"v", timeout=20.0)).offset == 0


@pytest.mark.parametrize("topic", [b"t", None, 5])
async def test_a_topic_that_is_not_a_string_is_rejected_and_not_remembered(topic: Any) -> None:
    async with FakeCluster() as fake:
        fake.add_topic("t")
        async with AsyncClient(fake.bootstrap, options=_OPTIONS) as client:
            calls: list[Callable[[], Coroutine[Any, Any, object]]] = [
                lambda: client.send(topic, b"v"),
                lambda: client.send_many(topic, [b"v"]),
                lambda: client.consumer(topic).start(),
                lambda: client.consumer(partitions=[(topic, 0)]).start(),
                lambda: client.consumer(topic, group="g").start(),
            ]
            for call in calls:
                with pytest.raises(
                    TypeError, match=r"a topic's name must be text|\(topic, number\)"
                ):
                    await call()
            assert (await client.send("t", b"v")).offset == 0


@pytest.mark.parametrize("partition", ["0", 1.0, b"0", True])
async def test_a_partition_that_is_not_a_number_is_rejected_and_not_remembered(
    partition: Any,
) -> None:
    async with FakeCluster() as fake:
        fake.add_topic("t", 2)
        async with AsyncClient(fake.bootstrap, options=_OPTIONS) as client:
            for call in (
                lambda: client.send("t", b"v", partition=partition),
                lambda: client.send_many("t", [b"v"], partition=partition),
            ):
                with pytest.raises(TypeError, match="a partition must be an int, not"):
                    await call()
            with pytest.raises(TypeError, match="a partition must be a pair"):
                client.consumer(partitions=[("t", partition)])
            assert (await client.send("t", b"v", partition=1)).offset == 0


async def test_names_that_are_not_strings_are_rejected_by_the_call() -> None:
    async with FakeCluster() as fake, AsyncClient(fake.bootstrap) as client:
        for name in ("group", "instance_id", "rack"):
            settings: dict[str, Any] = {"group": "g", name: b"bytes"}
            with pytest.raises(TypeError, match=f"{name} must be text, not bytes"):
                client.consumer("t", **settings)
    with pytest.raises(TypeError, match="client_id must be text, not bytes"):
        ClientOptions(client_id=b"bytes")  # type: ignore[arg-type]


async def test_after_a_timeout_a_broker_gets_a_new_connection() -> None:
    """The network may have lost the old one, and resend its data much later."""
    async with FakeCluster(1) as fake:
        at = Endpoint(1, "127.0.0.1", fake.brokers[1].port)
        pool = ConnectionPool(RealNetwork(), RealClock(), random.Random(1), ClientOptions())
        fake.script(ApiKey.METADATA, Fault.SILENCE)
        first = await pool.get(at)
        with pytest.raises(RequestTimeoutError):
            await pool.ask(at, MetadataRequest(), MetadataResponse, timeout=0.05)
        assert await pool.ask(at, MetadataRequest(), MetadataResponse, timeout=_PATIENCE)
        assert pool.ready(at) not in {None, first}
        assert not first.closed, "the answer may still come"
        await pool.close()
        assert first.closed


async def test_also_after_a_timeout_of_the_caller_it_gets_a_new_connection() -> None:
    """Otherwise, a broker that has moved to another address would not be reached for minutes."""
    async with FakeCluster(1) as fake:
        fake.add_topic("t")
        async with AsyncClient(fake.bootstrap) as client:
            place, pool = TopicPartition("t", 0), client._cluster.pool
            await client.admin.list_offsets({place: -1})
            at = Endpoint(1, "127.0.0.1", fake.brokers[1].port)
            first = pool.ready(at)
            assert first is not None
            fake.script(ApiKey.LIST_OFFSETS, Fault.SILENCE)
            with pytest.raises(RequestTimeoutError):
                await client.admin.list_offsets({place: -1}, timeout=0.1)
            assert pool.ready(at) is not first


async def test_what_goes_to_the_next_broker_does_not_arrive_at_the_last_one_later(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with FakeCluster(2) as fake:
        fake.script(ApiKey.OFFSET_COMMIT, Fault.SILENCE)
        cluster = Cluster(
            tuple(("127.0.0.1", broker.port) for broker in fake.brokers.values()),
            network=RealNetwork(),
            clock=RealClock(),
            rng=random.Random(1),
            options=ClientOptions(),
        )
        withdrawn: list[Connection] = []
        monkeypatch.setattr(Connection, "withdraw", lambda it: withdrawn.append(it))  # noqa: PLW0108
        await cluster.ask_any(
            OffsetCommitRequest(), OffsetCommitResponse, timeout=_PATIENCE, attempt_timeout=0.2
        )
        assert withdrawn
        await cluster.close()


@pytest.mark.parametrize("cancelled", [False, True])
async def test_an_abandoned_commit_does_not_arrive_after_the_next(cancelled: bool) -> None:
    """It would rewind the group's offsets."""
    async with FakeCluster(1) as fake:
        at = Endpoint(1, "127.0.0.1", fake.brokers[1].port)
        pool = ConnectionPool(RealNetwork(), RealClock(), random.Random(1), ClientOptions())
        fake.script(ApiKey.OFFSET_COMMIT, Fault.SILENCE)
        fake.script(ApiKey.METADATA, Fault.SILENCE)
        first = await pool.get(at)
        commit = pool.ask(at, OffsetCommitRequest(), OffsetCommitResponse, timeout=0.05)
        with pytest.MonkeyPatch.context() as patch:
            withdrawn: list[Connection] = []
            withdraw = Connection.withdraw
            patch.setattr(
                Connection, "withdraw", lambda self: (withdrawn.append(self), withdraw(self))
            )
            if cancelled:
                task = asyncio.create_task(commit)
                await asyncio.sleep(0)
                task.cancel()
                await asyncio.wait([task])
                assert pool.ready(at) is first, "where the next one comes after it"
                with pytest.raises(RequestTimeoutError):
                    await pool.ask(at, MetadataRequest(), MetadataResponse, timeout=0.05)
            else:
                with pytest.raises(RequestTimeoutError):
                    await commit
            assert pool.ready(at) is None
            assert withdrawn == [first]
            assert first.closed
        await pool.close()


async def test_abandoned_requests_are_not_resent_by_the_kernel() -> None:
    """After a normal close, the kernel would deliver lost data minutes later."""
    ended: asyncio.Future[Exception | None] = asyncio.get_running_loop().create_future()

    class Peer(asyncio.Protocol):
        def connection_lost(self, exc: Exception | None) -> None:
            ended.set_result(exc)

    listener = await RealNetwork().listen(Peer, "127.0.0.1", 0)
    connection = await connect_without_greeting(*listener.address)
    pending = connection.send(MetadataRequest())
    connection.withdraw()
    async with asyncio.timeout(_PATIENCE):
        assert isinstance(await ended, ConnectionResetError)
        with pytest.raises(ConnectionFailedError):
            await pending
    listener.close()
