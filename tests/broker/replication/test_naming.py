"""A replica fetcher that names its partitions in several requests, one of which fails."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from types import SimpleNamespace
from typing import cast
from uuid import UUID

import pytest

from pegel.cluster.network.connection import Connection
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import (
    FetchableTopicResponse,
    FetchRequest,
    FetchResponse,
    PartitionData,
)
from pegel.runtime import World
from pegel.runtime.clock import RealClock
from pegel_broker.log.stats import ReplicationStats
from pegel_broker.replication.follower import copying, fetcher_session
from pegel_broker.replication.follower.fetcher import ReplicaFetcher
from pegel_broker.replication.options import ReplicationOptions
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.partition import Follower
from pegel_broker.replication.partition.pending_replicas import PendingReplicas
from pegel_broker.replication.partition.replica import LocalReplica

COUNT, NAMED_MAX = 12, 4


class Leader:
    """A connection whose requests the test answers itself."""

    def __init__(self) -> None:
        self.closed = False
        self.versions = {}
        self.requests: asyncio.Queue[tuple[Callable[[FetchResponse], None], FetchRequest]] = (
            asyncio.Queue()
        )

    def send_to(
        self, on_answer: Callable[[FetchResponse], None], request: FetchRequest, _version: int
    ) -> None:
        self.requests.put_nowait((on_answer, request))

    def close(self) -> None:
        self.closed = True


def replica(number: int) -> LocalReplica:
    log = SimpleNamespace(
        log_end_offset=0,
        log_start_offset=0,
        saved_start_offset=0,
        stored_offset=0,
        is_stored=True,
        hurry_sync=lambda: None,
        set_urgency=lambda _urgency: None,
        offline=None,
        deleted=False,
        truncation=None,
        checkpoints=SimpleNamespace(
            directory=SimpleNamespace(room=SimpleNamespace(refuses_all=False))
        ),
    )
    log.state = log.durability = log
    state = object.__new__(Follower)
    object.__setattr__(state, "epoch", 1)
    core = SimpleNamespace(partition=0, state=state, high_watermark=0)
    return cast(
        LocalReplica,
        SimpleNamespace(topic_id=UUID(int=number), core=core, log=log, key=(f"t{number}", 0)),
    )


def following(leader: Leader) -> ReplicaFetcher:
    fetcher = ReplicaFetcher(
        1,
        cast(World, SimpleNamespace(clock=RealClock(), network=None, random=None)),
        ReplicationOptions(fetch_max_bytes=1, fetch_wait_max_ms=500, fetch_response_max_bytes=1),
        MetadataCache(2, lambda: 1, {}),
        PendingReplicas(),
        ReplicationStats(),
    )

    async def connect() -> None:
        fetcher._leader._connection = cast(Connection, leader)

    fetcher._leader.open = connect  # type: ignore[method-assign]
    return fetcher


def failed(number: int) -> FetchResponse:
    partition = PartitionData(partition_index=0, error_code=ErrorCode.KAFKA_STORAGE_ERROR)
    topic = FetchableTopicResponse(topic_id=UUID(int=number), partitions=[partition])
    return FetchResponse(session_id=77, responses=[topic])


@pytest.mark.interpreted
async def test_an_error_of_one_partition_does_not_restart_the_session(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(fetcher_session, "NAMED_MAX", NAMED_MAX)
    monkeypatch.setattr(copying, "PARTITION_BACK_OFF", 0.0)  # expires while a request waits

    leader = Leader()
    fetcher = following(leader)
    for number in range(1, COUNT + 1):
        fetcher.add(replica(number))
    named = []
    async with asyncio.timeout(120):
        for attempt in range(3):
            answer, request = await leader.requests.get()
            named += [topic.topic_id.int for topic in request.topics]
            for _ in range(20):  # the backoff of the failed partition, and its interrupt
                await asyncio.sleep(0)
            fetcher._interrupt_if_unsent()
            assert not leader.closed
            assert request.max_wait_ms == 0
            answer(failed(1) if attempt == 0 else FetchResponse(session_id=77))
        assert sorted(named) == list(range(1, COUNT + 1))
        for forgotten in ([], [1]):
            answer, request = await leader.requests.get()
            assert request.max_wait_ms == 500
            assert [t.topic_id.int for t in request.forgotten_topics_data] == forgotten
            if not forgotten:
                answer(failed(1))
        # The fetch may wait at the leader while another partition is added: the next request
        # ends that.
        hurried, hurry = await leader.requests.get()
        assert (hurry.max_wait_ms, [t.topic_id.int for t in hurry.topics]) == (0, [1])
        assert hurry.session_epoch == request.session_epoch + 1
        for each in (answer, hurried):
            each(FetchResponse(session_id=77))
        _, request = await leader.requests.get()
        assert (request.max_wait_ms, request.topics) == (500, [])
        assert request.session_epoch == hurry.session_epoch + 1
        assert not leader.closed, "all would have to be named anew"
    await fetcher.close()


@pytest.mark.interpreted
async def test_a_follower_that_can_fetch_nothing_now_does_not_ask(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A leader answers a request for no partitions at once, so both would be busy with that."""
    monkeypatch.setattr(copying, "PARTITION_BACK_OFF", 1000.0)

    leader = Leader()
    fetcher = following(leader)
    fetcher.add(replica(1))
    async with asyncio.timeout(120):
        answer, _ = await leader.requests.get()
        answer(failed(1))
        for _ in range(50):
            await asyncio.sleep(0)
        assert leader.requests.empty()
        fetcher.add(replica(2))
        _, request = await leader.requests.get()
        assert [topic.topic_id.int for topic in request.topics] == [2]
    await fetcher.close()
