"""The requests of transactional producers. ``Leaders`` takes the place of the partitions."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from typing import Any

import pytest

from dev.support.node import RawClient, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.add_offsets_to_txn import (
    AddOffsetsToTxnRequest,
    AddOffsetsToTxnResponse,
)
from pegel.protocol.messages.add_partitions_to_txn import (
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse,
    AddPartitionsToTxnTopic,
    AddPartitionsToTxnTransaction,
)
from pegel.protocol.messages.create_partitions import (
    CreatePartitionsRequest,
    CreatePartitionsResponse,
    CreatePartitionsTopic,
)
from pegel.protocol.messages.describe_transactions import (
    DescribeTransactionsRequest,
    DescribeTransactionsResponse,
)
from pegel.protocol.messages.end_txn import EndTxnRequest, EndTxnResponse
from pegel.protocol.messages.find_coordinator import (
    FindCoordinatorRequest,
    FindCoordinatorResponse,
)
from pegel.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from pegel.protocol.messages.list_transactions import (
    ListTransactionsRequest,
    ListTransactionsResponse,
)
from pegel.protocol.messages.write_txn_markers import (
    WritableTxnMarkerPartitionResult,
    WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult,
    WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
)
from pegel.protocol.partitioning import partition_for
from pegel.protocol.schema import Message
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.transaction import level
from pegel_controller.control import topics as control
from tests.broker.network.sasl_requests import log_in


class Leaders:
    """Responds to markers instead of the partitions, the first time with an error."""

    def __init__(self) -> None:
        self.markers: list[tuple[int, int, bool, str, list[int]]] = []
        self.error = ErrorCode.NOT_LEADER_OR_FOLLOWER

    async def ask(self, _node: int, message: Message, *_: Any, **__: Any) -> Message:
        assert isinstance(message, WriteTxnMarkersRequest)
        error, self.error = self.error, ErrorCode.NONE
        results = []
        for marker in message.markers:
            topics = []
            for topic in marker.topics:
                told = (marker.producer_id, marker.producer_epoch, marker.transaction_result)
                if not error:
                    self.markers.append((*told, topic.name, topic.partition_indexes))
                topics.append(
                    WritableTxnMarkerTopicResult(
                        name=topic.name,
                        partitions=[
                            WritableTxnMarkerPartitionResult(partition_index=p, error_code=error)
                            for p in topic.partition_indexes
                        ],
                    )
                )
            results.append(WritableTxnMarkerResult(producer_id=marker.producer_id, topics=topics))
        return WriteTxnMarkersResponse(markers=results)


@pytest.fixture
def leaders(monkeypatch: pytest.MonkeyPatch) -> Iterator[Leaders]:
    """Allows the responses."""
    leaders = Leaders()
    monkeypatch.setattr(level, "OFFERED", True)
    monkeypatch.setattr(InterBrokerClient, "ask", leaders.ask)
    return leaders


async def begin(client: RawClient, name: str = "t", **more: Any) -> InitProducerIdResponse:
    """Retries like a client until there is a coordinator."""
    again = {
        ErrorCode.COORDINATOR_NOT_AVAILABLE,
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode.NOT_COORDINATOR,
    }
    found = FindCoordinatorRequest(key_type=1, coordinator_keys=[name])
    while (await client.ask(found, 6, FindCoordinatorResponse)).coordinators[0].error_code:
        pass
    request = InitProducerIdRequest(
        transactional_id=name, transaction_timeout_ms=more.pop("timeout", 60_000), **more
    )
    while (answer := await client.ask(request, 5, InitProducerIdResponse)).error_code in again:
        pass
    return answer


def topics(*partitions: int, name: str = "a") -> list[AddPartitionsToTxnTopic]:
    return [AddPartitionsToTxnTopic(name=name, partitions=list(partitions))]


async def test_the_life_of_a_transaction(leaders: Leaders) -> None:
    async with running_node() as node:
        client = await node.connect()
        await node.create("a", 3)
        producer = await begin(client)
        assert (producer.error_code, producer.producer_epoch) == (0, 0)
        who = {"producer_id": producer.producer_id, "producer_epoch": 0}
        one = AddPartitionsToTxnTransaction(transactional_id="t", topics=topics(0, 2), **who)
        added = await client.ask(
            AddPartitionsToTxnRequest(transactions=[one]), 5, AddPartitionsToTxnResponse
        )
        (told,) = added.results_by_transaction[0].topic_results
        assert [(p.partition_index, p.partition_error_code) for p in told.results_by_partition] == [
            (0, 0),
            (2, 0),
        ]
        one = AddPartitionsToTxnTransaction(
            transactional_id="t", topics=topics(1, 2), verify_only=True, **who
        )
        verified = await client.ask(
            AddPartitionsToTxnRequest(transactions=[one]), 5, AddPartitionsToTxnResponse
        )
        (told,) = verified.results_by_transaction[0].topic_results
        assert [p.partition_error_code for p in told.results_by_partition] == [
            ErrorCode.TRANSACTION_ABORTABLE,
            0,
        ]
        group = AddOffsetsToTxnRequest(transactional_id="t", group_id="g", **who)
        assert not (await client.ask(group, 4, AddOffsetsToTxnResponse)).error_code
        described = await client.ask(
            DescribeTransactionsRequest(transactional_ids=["t", "u", ""]),
            0,
            DescribeTransactionsResponse,
        )
        t, u, nobody = described.transaction_states
        assert (t.transaction_state, t.transaction_timeout_ms) == ("Ongoing", 60_000)
        assert [topic.topic for topic in t.topics] == ["__consumer_offsets", "a"]
        assert u.error_code == ErrorCode.TRANSACTIONAL_ID_NOT_FOUND
        assert nobody.error_code == ErrorCode.INVALID_REQUEST
        end = EndTxnRequest(transactional_id="t", committed=True, **who)
        ended = await client.ask(end, 5, EndTxnResponse)
        assert (ended.error_code, ended.producer_epoch) == (0, 1)
        while (again := await client.ask(end, 5, EndTxnResponse)).error_code:
            assert again.error_code == ErrorCode.CONCURRENT_TRANSACTIONS
        assert again == ended
        assert (producer.producer_id, 1, True, "a", [0, 2]) in leaders.markers


async def test_old_clients_add_partitions_explicitly_and_keep_their_epoch(leaders: Leaders) -> None:
    async with running_node() as node:
        client = await node.connect()
        await node.create("a", 1)
        producer = await begin(client)
        add = AddPartitionsToTxnRequest(
            v3_and_below_transactional_id="t",
            v3_and_below_producer_id=producer.producer_id,
            v3_and_below_producer_epoch=0,
            v3_and_below_topics=topics(0, 7),
        )
        answer = await client.ask(add, 3, AddPartitionsToTxnResponse)
        (told,) = answer.results_by_topic_v3_and_below
        assert [p.partition_error_code for p in told.results_by_partition] == [
            ErrorCode.OPERATION_NOT_ATTEMPTED,
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ]
        add.v3_and_below_topics = topics(0)
        answer = await client.ask(add, 3, AddPartitionsToTxnResponse)
        assert (
            not answer.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
        )
        end = EndTxnRequest(transactional_id="t", producer_id=producer.producer_id, committed=False)
        ended = await client.ask(end, 4, EndTxnResponse)
        assert (ended.error_code, ended.producer_epoch) == (0, -1)
        successor = await begin(client)
        assert successor.producer_epoch == 1
        for version, error in (1, ErrorCode.INVALID_PRODUCER_EPOCH), (2, ErrorCode.PRODUCER_FENCED):
            assert (await client.ask(end, version, EndTxnResponse)).error_code == error
        assert leaders.markers == [(producer.producer_id, 0, False, "a", [0])]


async def test_transactions_are_listed_by_state_and_producer(leaders: Leaders) -> None:
    async with running_node() as node:
        client = await node.connect()
        ids = {name: (await begin(client, name)).producer_id for name in ("a-1", "a-2", "b-1")}

        async def listed(**filters: Any) -> set[str]:
            request = ListTransactionsRequest(**filters)
            answer = await client.ask(request, 2, ListTransactionsResponse)
            assert not answer.error_code
            return {state.transactional_id for state in answer.transaction_states}

        assert await listed() == set(ids)
        assert await listed(producer_id_filters=[ids["a-2"], 7]) == {"a-2"}
        assert await listed(state_filters=["Empty", "Dead"]) == set(ids)
        assert await listed(state_filters=["Ongoing"]) == set()
        assert await listed(transactional_id_pattern="a-.") == {"a-1", "a-2"}
        wrong = ListTransactionsRequest(transactional_id_pattern="(")
        answer = await client.ask(wrong, 2, ListTransactionsResponse)
        assert answer.error_code == ErrorCode.INVALID_REGULAR_EXPRESSION
        unknown = ListTransactionsRequest(state_filters=["x"])
        answer = await client.ask(unknown, 1, ListTransactionsResponse)
        assert answer.unknown_state_filters == ["x"]


@pytest.mark.parametrize(
    ("more", "error"),
    [
        ({"timeout": 900_001}, ErrorCode.INVALID_TRANSACTION_TIMEOUT),
        ({"timeout": 0}, ErrorCode.INVALID_TRANSACTION_TIMEOUT),
        ({"producer_id": 3}, ErrorCode.INVALID_REQUEST),
        ({"name": ""}, ErrorCode.INVALID_REQUEST),
        ({"name": "ü" * 20_000}, ErrorCode.INVALID_REQUEST),
    ],
)
async def test_invalid_requests_of_producers_are_rejected(
    more: dict[str, Any], error: ErrorCode, leaders: Leaders
) -> None:
    async with running_node() as node:
        client = await node.connect()
        assert (await begin(client, **more)).error_code == error


async def test_with_authentication_only_brokers_can_send_batched_requests(leaders: Leaders) -> None:
    async with running_node(users="alice:secret") as node:
        client = await node.connect()
        await log_in(client, "PLAIN", "alice", "secret")
        one = AddPartitionsToTxnTransaction(transactional_id="t", verify_only=True)
        answer = await client.ask(
            AddPartitionsToTxnRequest(transactions=[one]), 5, AddPartitionsToTxnResponse
        )
        assert answer.error_code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        assert not (await begin(client)).error_code


async def test_a_transaction_completes_though_its_id_now_maps_to_another_partition(
    leaders: Leaders, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Earlier releases allowed more partitions of ``__transaction_state``."""
    monkeypatch.setattr(control, "_HOLDS", {})

    async with running_node(transaction_state_log_num_partitions=1) as node:
        client = await node.connect()
        await node.create("a")
        producer = await begin(client, "b", timeout=1)
        assert partition_for("b", 1) != partition_for("b", 5)
        joining = AddPartitionsToTxnRequest(
            v3_and_below_transactional_id="b",
            v3_and_below_producer_id=producer.producer_id,
            v3_and_below_producer_epoch=0,
            v3_and_below_topics=topics(0),
        )
        await client.ask(joining, 3, AddPartitionsToTxnResponse)
        wanted = CreatePartitionsTopic(name="__transaction_state", count=5, assignments=None)
        grown = CreatePartitionsRequest(topics=[wanted], timeout_ms=10_000)
        answer = await client.ask(grown, 3, CreatePartitionsResponse)
        assert not answer.results[0].error_code
        async with asyncio.timeout(120):
            while True:
                told = await client.ask(ListTransactionsRequest(), 0, ListTransactionsResponse)
                if told.transaction_states[0].transaction_state == "CompleteAbort":
                    break
