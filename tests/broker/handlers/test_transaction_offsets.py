"""TxnOffsetCommit, and OffsetFetch while the transaction is open; the test plays the
coordinator."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from dev.support.node import NodeUnderTest, RawClient, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopic,
    OffsetFetchRequestTopics,
    OffsetFetchResponse,
)
from pegel.protocol.messages.txn_offset_commit import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitRequestPartition,
    TxnOffsetCommitRequestTopic,
    TxnOffsetCommitResponse,
)
from pegel.protocol.messages.write_txn_markers import (
    WritableTxnMarker,
    WritableTxnMarkerTopic,
    WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
)
from pegel_broker.coordinator.transaction import level
from pegel_broker.coordinator.transaction_verification import (
    TransactionalProducer,
    TransactionVerification,
)
from pegel_broker.handlers import group_offsets
from pegel_broker.replication.partition.replica import LocalReplica
from tests.broker.coordinator.group.harness import GROUP, Coordinator
from tests.broker.handlers.classic_group_requests import find

PRODUCER = 4711


class Word:
    """Responses of the transaction coordinator, and the requests that it got."""

    def __init__(self) -> None:
        self.error = ErrorCode.NONE
        self.claims: list[TransactionalProducer] = []

    async def enter(
        self, replica: LocalReplica, claim: TransactionalProducer, now_ms: int
    ) -> ErrorCode:
        self.claims.append(claim)
        verification = replica.log.producers.begin_verification(
            claim.producer_id, claim.producer_epoch, -1, now_ms, has_own_epoch=claim.joins
        )
        if verification is not None and not self.error:
            verification.grant(claim.producer_epoch)
        return self.error


@pytest.fixture
def word(monkeypatch: pytest.MonkeyPatch) -> Word:
    word = Word()
    monkeypatch.setattr(level, "OFFERED", True)
    monkeypatch.setattr(TransactionVerification, "enter", lambda _self, *asked: word.enter(*asked))
    return word


@asynccontextmanager
async def node_with_coordinator() -> AsyncIterator[tuple[NodeUnderTest, RawClient]]:
    async with running_node(**{"offsets.topic.num.partitions": 1}) as node:
        await node.create("t")
        client = await node.connect()
        await find(client, "g")
        yield node, client


async def commit(client: RawClient, offset: int, version: int = 5, **more: Any) -> int:
    partition = TxnOffsetCommitRequestPartition(partition_index=0, committed_offset=offset)
    topic = more.pop("topic", "t")
    request = TxnOffsetCommitRequest(
        transactional_id="id",
        group_id=more.pop("group", "g"),
        producer_id=PRODUCER,
        producer_epoch=3,
        topics=[TxnOffsetCommitRequestTopic(name=topic, partitions=[partition])],
        **more,
    )
    response = await client.ask(request, version, TxnOffsetCommitResponse)
    return response.topics[0].partitions[0].error_code


async def end(client: RawClient, *, committed: bool) -> None:
    marker = WritableTxnMarker(
        producer_id=PRODUCER,
        producer_epoch=3,
        transaction_result=committed,
        coordinator_epoch=0,
        topics=[WritableTxnMarkerTopic(name="__consumer_offsets", partition_indexes=[0])],
    )
    answer = await client.ask(WriteTxnMarkersRequest(markers=[marker]), 1, WriteTxnMarkersResponse)
    assert answer.markers[0].topics[0].partitions[0].error_code == 0


async def fetched(
    client: RawClient, version: int = 8, *, stable: bool = False, all_there_are: bool = False
) -> tuple[int, int] | None:
    """The group's offset and the error; None if there is none."""
    if version < 8:
        named = (
            None if all_there_are else [OffsetFetchRequestTopic(name="t", partition_indexes=[0])]
        )
        request = OffsetFetchRequest(group_id="g", topics=named, require_stable=stable)
    else:
        topics = [OffsetFetchRequestTopics(name="t", partition_indexes=[0])]
        group = OffsetFetchRequestGroup(group_id="g", topics=None if all_there_are else topics)
        request = OffsetFetchRequest(groups=[group], require_stable=stable)
    answer = await client.ask(request, version, OffsetFetchResponse)
    found = answer.topics if version < 8 else answer.groups[0].topics
    if not found:
        return None
    (partition,) = found[0].partitions
    return partition.committed_offset, partition.error_code


@pytest.mark.parametrize("version", range(6))
async def test_offsets_are_returned_once_their_transaction_is_committed(
    word: Word, version: int
) -> None:
    async with node_with_coordinator() as (_, client):
        assert await commit(client, 5, version) == 0
        assert word.claims == [TransactionalProducer("id", PRODUCER, 3, joins=version >= 5)]
        assert await fetched(client) == (-1, 0)
        assert await fetched(client, all_there_are=True) is None
        await end(client, committed=False)
        assert await fetched(client, stable=True) == (-1, 0)
        assert await commit(client, 6, version) == 0
        await end(client, committed=True)
        assert await fetched(client, stable=True) == (6, 0)


@pytest.mark.parametrize("version", [7, 8, 9])
async def test_a_fetch_of_stable_offsets_is_retried_while_a_transaction_is_open(
    word: Word, version: int
) -> None:
    async with node_with_coordinator() as (_, client):
        await commit(client, 5)
        await end(client, committed=True)
        await commit(client, 9)
        unstable = (-1, ErrorCode.UNSTABLE_OFFSET_COMMIT)
        assert await fetched(client, version, stable=True) == unstable
        assert await fetched(client, version, stable=True, all_there_are=True) == unstable
        assert await fetched(client, version) == (5, 0)
        await end(client, committed=True)
        assert await fetched(client, version, stable=True) == (9, 0)


@pytest.mark.parametrize(
    ("said", "version", "told"),
    [
        (ErrorCode.PRODUCER_FENCED, 5, ErrorCode.INVALID_PRODUCER_EPOCH),
        (ErrorCode.TRANSACTION_ABORTABLE, 4, ErrorCode.TRANSACTION_ABORTABLE),
        (ErrorCode.TRANSACTION_ABORTABLE, 3, ErrorCode.INVALID_TXN_STATE),
        (ErrorCode.NOT_COORDINATOR, 5, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS),
        (ErrorCode.NETWORK_EXCEPTION, 1, ErrorCode.COORDINATOR_NOT_AVAILABLE),
        (ErrorCode.CONCURRENT_TRANSACTIONS, 5, ErrorCode.CONCURRENT_TRANSACTIONS),
        (ErrorCode.CONCURRENT_TRANSACTIONS, 4, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS),
    ],
)
async def test_coordinator_errors_are_translated_for_the_client(
    word: Word, said: ErrorCode, version: int, told: ErrorCode
) -> None:
    async with node_with_coordinator() as (_, client):
        word.error = said
        assert await commit(client, 5, version) == told
        assert await fetched(client, stable=True) == (-1, 0)


async def test_invalid_commits_are_rejected(word: Word, monkeypatch: pytest.MonkeyPatch) -> None:
    async with node_with_coordinator() as (_, client):
        assert await commit(client, 5, topic="none") == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        assert await commit(client, 5, group="") == ErrorCode.INVALID_GROUP_ID
        assert word.claims == []
        assert await commit(client, 5, generation_id=2) == ErrorCode.ILLEGAL_GENERATION
        monkeypatch.setattr(level, "OFFERED", False)
        refused = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
        assert await commit(client, 5) == refused


class NothingLost:
    """An ``OffsetCheck`` for partitions that have had no unclean election."""

    def must_wait(self, *_, is_tool):
        return False

    def with_epoch(self, shard, group_id, topic, partition, offset):
        return offset


def test_an_offset_is_unstable_while_a_transaction_may_replace_it() -> None:
    c = Coordinator()
    c.commit_offset(3)
    c.commit_in_transaction(7)
    for require_stable, told in ((False, (3, 0)), (True, (-1, ErrorCode.UNSTABLE_OFFSET_COMMIT))):
        _, rows = group_offsets._offsets(NothingLost(), c.shard, GROUP, None, require_stable)
        ((_, [(_, offset, error)]),) = rows
        assert (offset.offset, error) == told
