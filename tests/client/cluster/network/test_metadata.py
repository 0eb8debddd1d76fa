"""The client's metadata, and how it is kept up to date."""

from __future__ import annotations

import asyncio
import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from dev.support.fake_apis import on_metadata
from dev.support.fake_broker import FakeBroker, FakeCluster, Fault, stale_metadata
from pegel.cluster import metadata
from pegel.cluster.cluster import Cluster
from pegel.cluster.list_offsets import LATEST, list_offsets
from pegel.cluster.metadata_cache import ClusterView
from pegel.cluster.network.pool import Endpoint
from pegel.config import ClientOptions, parse_bootstrap
from pegel.errors import (
    AuthorizationError,
    BrokerError,
    ClosedError,
    ConnectionFailedError,
    InvalidTopicError,
    RequestTimeoutError,
    TopicNotFoundError,
)
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.metadata import (
    MetadataRequest,
    MetadataResponse,
    MetadataResponseBroker,
    MetadataResponsePartition,
    MetadataResponseTopic,
)
from pegel.protocol.schema import Message
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.network import RealNetwork
from pegel.types import TopicPartition


@asynccontextmanager
async def connected(
    brokers: int = 1, **options: float
) -> AsyncIterator[tuple[FakeCluster, Cluster]]:
    async with FakeCluster(brokers) as fake:
        fake.add_topic("t", partitions=brokers)
        cluster = _cluster(fake.bootstrap, **options)
        try:
            yield fake, cluster
        finally:
            await cluster.close()


def _cluster(bootstrap: str, **options: float) -> Cluster:
    settings: dict[str, float] = {"topic_grace": 0.05, "request_timeout": 2.0, **options}
    return Cluster(
        parse_bootstrap(bootstrap),
        network=RealNetwork(),
        clock=RealClock(),
        rng=random.Random(5),
        options=ClientOptions(**settings),  # type: ignore[arg-type]
    )


class _Clock(RealClock):
    now = 0.0

    def monotonic(self) -> float:
        return self.now


def _response(leader: int, epoch: int, topic_id: int = 1) -> MetadataResponse:
    import uuid

    partition = MetadataResponsePartition(partition_index=0, leader_id=leader, leader_epoch=epoch)
    topic = MetadataResponseTopic(
        name="t", topic_id=uuid.UUID(int=topic_id), partitions=[partition]
    )
    brokers = [MetadataResponseBroker(node_id=n, host="h", port=n) for n in (1, 2)]
    return MetadataResponse(brokers=brokers, topics=[topic])


def test_leader_epochs_never_decrease_except_for_a_recreated_topic() -> None:
    view = ClusterView()
    view.apply(_response(1, 5))
    view.apply(_response(2, 4))
    assert view.leader("t", 0) == Endpoint(1, "h", 1)
    view.apply(_response(2, 6))
    assert view.leader("t", 0) == Endpoint(2, "h", 2)
    view.apply(_response(1, 0, topic_id=2))
    assert view.leader("t", 0) == Endpoint(1, "h", 1)
    assert len(view.names_by_id) == 1


def test_leader_hints_are_used_only_if_they_are_newer() -> None:
    view = ClusterView()
    view.apply(_response(1, 5))
    assert not view.apply_leader("t", 0, 2, 5, ())
    assert not view.apply_leader("t", 0, 3, 6, ())  # the address of broker 3 is unknown
    assert view.apply_leader("t", 0, 3, 6, [Endpoint(3, "h", 3)])
    assert view.leader("t", 0) == Endpoint(3, "h", 3)
    assert not view.apply_leader("nope", 0, 2, 9, ())


@pytest.mark.parametrize(
    ("replicas", "reason"),
    [
        ([2], "no leader"),
        ([4], "its only replica is on broker 4, which is down"),
        ([3, 4, 5], "its replicas are on brokers 3, 4 and 5, which are down"),
        ([1, 4], "of its replicas on brokers 1 and 4 those on 4 are down"),
    ],
)
def test_the_reason_for_a_missing_leader_is_reported(replicas: list[int], reason: str) -> None:
    view = ClusterView()
    response = _response(1, 5)
    view.apply(response)
    assert view.no_leader("t", 0) is None
    response.topics[0].partitions[0].leader_id = -1
    response.topics[0].partitions[0].replica_nodes = replicas
    view.apply(response)
    assert reason in (view.no_leader("t", 0) or "")


async def test_outdated_metadata_from_a_lagging_broker_is_ignored() -> None:
    async with connected(brokers=2) as (fake, cluster):
        fake.move("t", 0, 2)
        await cluster.metadata.topic("t")
        fake.script(ApiKey.METADATA, stale_metadata)
        await cluster.metadata.refresh()
        leader = cluster.metadata.view.leader("t", 0)
        assert leader is not None
        assert leader.node_id == 2


async def test_waiting_for_metadata_causes_no_busy_loop() -> None:
    """A refresh without the topic has just completed, and the next one needs an iteration of the
    event loop to start."""
    async with connected() as (_, cluster):
        metadata = cluster.metadata
        metadata.request_refresh()
        task = metadata._refreshing
        assert task is not None
        while not task.done():
            await asyncio.sleep(0)
        assert metadata._refreshing is task, "the loop has yet to tell"
        metadata.want(["t"])
        await metadata.refresh()
        assert "t" in metadata.view.topics


async def test_simultaneous_callers_share_a_refresh() -> None:
    async with connected() as (fake, cluster):
        await asyncio.gather(*(cluster.metadata.topic("t") for _ in range(20)))
        assert len(fake.requests(MetadataRequest)) == 1
        for _ in range(10):
            cluster.metadata.request_refresh()
        await cluster.metadata.refresh()
        assert len(fake.requests(MetadataRequest)) <= 3


async def test_old_metadata_is_refreshed() -> None:
    async with connected(metadata_max_age=0.02) as (fake, cluster):
        await cluster.metadata.topic("t")
        while len(fake.requests(MetadataRequest)) < 4:
            await asyncio.sleep(0.005)


async def test_refreshes_become_rarer_the_longer_a_broker_is_silent() -> None:
    """Not ten times a second for each producer while a hung broker has no successor."""
    async with connected() as (_, cluster):
        asked: list[float] = []

        def refresh() -> None:
            cluster.metadata.last_start = clock.now
            asked.append(clock.now)

        clock = _Clock()
        cluster.clock, cluster.metadata.request_refresh = clock, refresh  # type: ignore[method-assign]
        for tick in range(1, 301):
            clock.now = tick / 10
            cluster.doubt(silent=clock.now)
        assert len([at for at in asked if at <= 3.0]) >= 25  # a failover takes about as long
        assert len([at for at in asked if at > 20.0]) <= 20


async def test_if_a_broker_does_not_respond_another_is_asked() -> None:
    async with connected(brokers=2) as (fake, cluster):
        fake.script(ApiKey.METADATA, Fault.SILENCE)
        assert (await cluster.metadata.topic("t", timeout=1.5)).name == "t"


async def test_any_broker_can_be_asked_even_after_all_have_moved() -> None:
    async with connected(brokers=3) as (fake, cluster):
        await cluster.metadata.topic("t")
        fake.brokers[1].stop()
        await cluster.metadata.refresh()
        fake.brokers[2].stop()
        await cluster.metadata.refresh()
        await fake.brokers[1].start()
        fake.brokers[3].stop()
        await cluster.metadata.topic("t")
        with pytest.raises(TopicNotFoundError):
            await cluster.metadata.topic("nope")


async def test_invalid_topic_names() -> None:
    async with connected() as (fake, cluster):
        with pytest.raises(TopicNotFoundError):
            await cluster.metadata.topic("nope")
        fake.script(ApiKey.METADATA, ErrorCode.INVALID_TOPIC_EXCEPTION)
        with pytest.raises(InvalidTopicError):
            await cluster.metadata.topic("no/slash")
        assert cluster.metadata._wanted == {}


async def test_a_recently_created_topic_is_awaited() -> None:
    async with connected(topic_grace=1.0) as (fake, cluster):
        waiting = asyncio.create_task(cluster.metadata.topic("soon"))
        while not fake.requests(MetadataRequest):
            await asyncio.sleep(0)
        fake.add_topic("soon")
        assert (await waiting).name == "soon"


async def test_one_callers_timeout_does_not_end_the_wait_of_others() -> None:
    async with connected(topic_grace=60.0, request_timeout=60.0) as (fake, cluster):
        waiting = asyncio.create_task(cluster.metadata.topic("new"))
        with pytest.raises(TopicNotFoundError):
            await cluster.metadata.topic("new", timeout=1.0)  # time to connect, on a busy machine
        fake.add_topic("new")
        assert (await waiting).name == "new"


async def test_a_deleted_topic_is_not_auto_created_by_requests_for_others() -> None:
    """A client that used the topic, or created it, continues to request its metadata."""
    async with connected(topic_grace=1.0) as (fake, cluster):

        def created() -> set[str | None]:
            asked = [r for r in fake.requests(MetadataRequest) if isinstance(r, MetadataRequest)]
            topics = [r.topics or [] for r in asked if r.allow_auto_topic_creation]
            return {topic.name for some in topics for topic in some}

        metadata = cluster.metadata
        waiting = asyncio.create_task(metadata.topic("mine", create=True))
        while not created():
            await asyncio.sleep(0)
        fake.add_topic("mine")
        await waiting
        del fake.topics["mine"]
        await metadata.refresh()
        fake.log.clear()
        await metadata.refresh()
        assert not created()
        with pytest.raises(TopicNotFoundError):
            await metadata.topic("new", create=True)
        assert created() == {"new"}


@pytest.mark.parametrize("lacks", ["create", "write"])
async def test_who_may_not_create_a_missing_topic_is_told_so(lacks: str) -> None:
    """The brokers' error is the same for both rights."""

    def answer(broker: FakeBroker, message: Message, version: int) -> Message:
        assert isinstance(message, MetadataRequest)
        is_denied = message.allow_auto_topic_creation or lacks == "write"
        code = ErrorCode.TOPIC_AUTHORIZATION_FAILED if is_denied else ErrorCode.NONE
        return on_metadata(broker.cluster, broker.node_id, message, version, code)

    async with connected(topic_grace=60.0, request_timeout=60.0) as (fake, cluster):
        fake.script(ApiKey.METADATA, *[answer] * 10)
        with pytest.raises(AuthorizationError, match=f"pegel rights allow <user> {lacks} new"):
            await cluster.metadata.topic("new", create=True, needs="write")


async def test_no_broker_responds() -> None:
    async with connected() as (fake, cluster):
        fake.brokers[1].hung = True
        with pytest.raises(ConnectionFailedError, match=str(fake.brokers[1].port)):
            await cluster.metadata.refresh(timeout=0.05)
        await cluster.close()
        with pytest.raises(ClosedError):
            await cluster.metadata.refresh()


@pytest.mark.parametrize(
    ("text", "addresses"),
    [
        ("localhost", (("localhost", 9092),)),
        ("a:1, b:2,", (("a", 1), ("b", 2))),
        ("[::1]:9000,[::2]", (("::1", 9000), ("::2", 9092))),
    ],
)
def test_bootstrap_addresses(text: str, addresses: tuple[tuple[str, int], ...]) -> None:
    assert parse_bootstrap(text) == addresses


@pytest.mark.parametrize("text", ["", ",", "a:b", ":9092", "a:0", "a:70000"])
def test_invalid_bootstrap_addresses(text: str) -> None:
    with pytest.raises(ValueError, match="localhost:9092"):
        parse_bootstrap(text)


async def test_an_error_shows_the_whole_timeout_and_not_the_rest_of_it() -> None:
    """Not "No broker answered within 0.135 s", the time left after an error and its retries."""
    async with connected() as (fake, cluster):
        fake.script(ApiKey.METADATA, ErrorCode.LEADER_NOT_AVAILABLE, Fault.SILENCE)
        with pytest.raises(ConnectionFailedError, match=r"within 0\.4 s"):
            await cluster.metadata.topic("t", timeout=0.4)


async def test_an_error_says_only_once_that_no_broker_answered() -> None:
    async with connected() as (fake, cluster):
        fake.script(ApiKey.METADATA, *[Fault.DROP] * 1_000)
        with pytest.raises(ConnectionFailedError, match="no broker answers; tried"):
            await cluster.metadata.refresh()
        text = str(cluster.metadata.no_answer(1))
        assert text.startswith("no broker answered within 1 s; tried ")
        assert text.count("no broker") == text.count("last error") == 1


async def test_an_error_from_a_broker_is_reported_rather_than_a_final_timeout() -> None:
    async with connected() as (fake, cluster):
        fake.script(ApiKey.LIST_OFFSETS, *[ErrorCode.KAFKA_STORAGE_ERROR] * 1_000)
        wanted = {TopicPartition("t", 0): LATEST}
        with pytest.raises(BrokerError, match="KAFKA_STORAGE_ERROR"):
            await list_offsets(cluster, wanted, timeout=0.3)
        fake.brokers[1].hung = True
        with pytest.raises(RequestTimeoutError, match=r"did not answer in 0\.3 s"):
            await list_offsets(cluster, wanted, timeout=0.3)


@pytest.mark.uvloop
async def test_a_refresh_that_is_due_can_be_requested_again() -> None:
    """With uvloop, handles that are due do not know their time."""
    async with FakeCluster() as fake:
        cluster = _cluster(fake.bootstrap)
        for _ in range(2):
            cluster.metadata.refresh_within(0.0)
        await cluster.close()


@pytest.mark.parametrize(
    ("seconds", "timeout"),
    [([0.001, 2.0], 5.0), ([2.0], 5.0), ([1.25, 1.25], 10.0), ([3.0, 3.0], 15.0)],
)
async def test_only_a_link_that_stays_slow_gives_a_hung_broker_more_time(
    seconds, timeout, monkeypatch
) -> None:
    async with connected() as (_, cluster):
        clock, delays, timeouts, ask = _Clock(), [*seconds, 0.0], [], metadata.ask

        async def slow_ask(*arguments, timeout):
            timeouts.append(timeout)
            clock.now += delays.pop(0)
            return await ask(*arguments, timeout=timeout)

        monkeypatch.setattr(metadata, "ask", slow_ask)
        monkeypatch.setattr(cluster.metadata, "_clock", clock)
        monkeypatch.setattr(cluster.metadata, "ask_hedged", lambda one: one(endpoint))
        endpoint = cluster.metadata.endpoints()[0]
        while delays:
            await cluster.metadata.fetch(None, timeout=60)
        assert timeouts[-1] == timeout


async def test_a_refresh_ends_if_another_caller_gives_up_a_topic_meanwhile() -> None:
    async with connected() as (_, cluster):
        earlier = cluster.metadata._start()
        cluster.metadata.want(["missing", "t"])
        refresh = asyncio.ensure_future(cluster.metadata.refresh())
        await asyncio.sleep(0)
        assert not earlier.done()
        del cluster.metadata._wanted["missing"]
        await refresh
        assert "t" in cluster.metadata.view.topics
