"""Flink takes a new producer id for each checkpoint. Looking must not cost all of them."""

from __future__ import annotations

import asyncio
import tracemalloc

import pytest

from dev.support.calls import counting_calls
from dev.support.logs import admit
from dev.support.node import TIMEOUT, NodeUnderTest, RawClient, unhurried_node
from pegel.protocol.codec import max_request_elements
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_producers import (
    DescribeProducersRequest,
    DescribeProducersResponse,
    ProducerState,
    TopicRequest,
)
from pegel.protocol.messages.find_coordinator import FindCoordinatorRequest, FindCoordinatorResponse
from pegel.protocol.messages.list_transactions import (
    ListTransactionsRequest,
    ListTransactionsResponse,
)
from pegel.protocol.record_batch import encode_batch
from pegel_broker.coordinator.transaction.metadata import TransactionMetadata
from pegel_broker.coordinator.transaction.states import State
from pegel_broker.coordinator.transaction.table import TransactionTable
from pegel_broker.handlers import transactions as handlers
from pegel_broker.log import PartitionLog
from pegel_broker.log.producers.producer import ProducedBatch

OPEN = 5_000_000  # the producer id of the only open transaction


def _log(node: NodeUnderTest, partition: int) -> PartitionLog:
    return node.node.broker.replicas.replica("t", partition).log


def _add_past_producers(log: PartitionLog, count: int) -> None:
    store = log.producers.store
    for producer_id in range(count):
        producer = store.to_change(producer_id, 3)
        producer.batches += [ProducedBatch(n, n, n, n, 50) for n in range(producer_id % 3)]
        producer.last_timestamp, producer.coordinator_epoch = 60, 4
    store.adopt(store.freeze().packed())


def _begin_transaction(log: PartitionLog, now_ms: int) -> None:
    admit(log, OPEN)
    producer = {"producer_id": OPEN, "producer_epoch": 0, "base_sequence": 0}
    batch = encode_batch([b"x"], timestamps=1, transactional=True, **producer)
    log.append_as_leader(batch, 0, now_ms)


def _describe(partitions: int, *, only_open: bool = False) -> DescribeProducersRequest:
    topic = TopicRequest(name="t", partition_indexes=list(range(partitions)))
    return DescribeProducersRequest(topics=[topic], only_open=only_open)


@pytest.mark.parametrize("count", [3, 4_500])
async def test_all_producers_are_described_or_only_those_in_a_transaction(count: int) -> None:
    async with unhurried_node() as node:
        await node.create("t", 2)
        for partition in range(2):
            _add_past_producers(_log(node, partition), count)
            _begin_transaction(_log(node, partition), 777)
        client = await node.connect()
        for only_open in (False, True):
            answer = await client.ask(
                _describe(2, only_open=only_open), 0, DescribeProducersResponse
            )
            expected = [(n, 3, n % 3 - 1, 60, 4, -1) for n in range(0 if only_open else count)]
            expected.append((OPEN, 0, 0, 777 if only_open else 1, -1, 0))
            assert [
                [tuple(getattr(one, f.name) for f in ProducerState.fields) for one in states]
                for states in (p.active_producers for p in answer.topics[0].partitions)
            ] == [expected] * 2


async def test_a_long_list_of_producers_is_not_made_before_the_client_reads_it() -> None:
    async with unhurried_node() as node:
        await node.create("t", 100)
        _add_past_producers(_log(node, 0), 20_000)
        for partition in range(100):
            _log(node, partition).producers.store = _log(node, 0).producers.store
        client = await node.connect()
        tracemalloc.start()
        try:
            await client.send(_describe(100), 0)
            size = int.from_bytes(await client._reader.readexactly(4))
            _, peak = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
        client.close()
    assert peak < size / 10


async def _load_coordinators(client: RawClient) -> None:
    """The first search for a coordinator creates ``__transaction_state``."""
    find = FindCoordinatorRequest(key="t", key_type=1)
    everything = ListTransactionsRequest(wants_left_out=True)
    async with asyncio.timeout(TIMEOUT):
        while True:
            found = await client.ask(find, 3, FindCoordinatorResponse)
            listed = await client.ask(everything, 1, ListTransactionsResponse)
            if not (found.error_code or listed.error_code or listed.left_out):
                return


def _add_past_ids(node: NodeUnderTest, numbers: range) -> TransactionTable:
    runtime = node.node.broker.coordinators.transactions
    table = runtime.machine(next(p for p in runtime.partitions() if not runtime.check(p))).known
    for number in numbers:
        table[f"job-{number}"] = TransactionMetadata(1_000_000 + number, 0, State.COMPLETE_COMMIT)
    table["running"] = TransactionMetadata(OPEN, 0, State.ONGOING)
    return table


@pytest.mark.interpreted
@pytest.mark.parametrize(
    ("filters", "expected"),
    [
        ({"state_filters": ["Ongoing", "PrepareCommit"]}, ["running"]),
        ({"producer_id_filters": [OPEN, 1_000_005, 4_000_000]}, ["job-5", "running"]),
        ({"producer_id_filters": [OPEN, 1_000_005], "state_filters": ["Ongoing"]}, ["running"]),
    ],
)
async def test_a_filtered_list_does_not_look_at_past_transactions(filters, expected) -> None:
    async with unhurried_node(**{"transaction.state.log.num.partitions": 1}) as node:
        client = await node.connect()
        await _load_coordinators(client)
        table = _add_past_ids(node, range(20_000))
        request = ListTransactionsRequest(**filters)
        await client.ask(request, 1, ListTransactionsResponse)  # compiles the codecs
        with counting_calls() as counted:
            answer = await client.ask(request, 1, ListTransactionsResponse)
    assert [one.transactional_id for one in answer.transaction_states] == expected
    assert counted.calls < len(table) / 4


async def test_a_filter_may_have_a_million_producer_ids() -> None:
    most = 16 * (max_request_elements(ListTransactionsRequest.api_key) - 1)
    assert most > 1_000_000 > handlers.PRODUCER_IDS_AT_ONCE
    async with unhurried_node(**{"transaction.state.log.num.partitions": 1}) as node:
        client = await node.connect()
        await _load_coordinators(client)
        _add_past_ids(node, range(100))

        async def listed(count: int, state: str) -> tuple[int, list[str]]:
            ids = [OPEN, *range(1_000_099, 1_000_099 + count - 2), OPEN]
            request = ListTransactionsRequest(producer_id_filters=ids, state_filters=[state])
            answer = await client.ask(request, 1, ListTransactionsResponse)
            return answer.error_code, [one.transactional_id for one in answer.transaction_states]

        assert await listed(most + 1, "Ongoing") == (ErrorCode.INVALID_REQUEST, [])
        assert await listed(most, "Ongoing") == (0, ["running"])
        assert await listed(20_000, "CompleteCommit") == (0, ["job-99"])


async def test_a_long_filter_counts_as_waiting_until_it_is_answered(monkeypatch) -> None:
    """Otherwise the requests of all subtasks would be in memory at once."""
    counted: list[int] = []
    async with unhurried_node() as node:
        client = await node.connect()
        await _load_coordinators(client)
        (connection,) = (
            one for one in node.node.listener._connections if one.sender.client.name == "raw"
        )

        def candidates(*_: object, **__: object) -> list[str]:
            counted.append(connection.shared.receiving._queued_bytes)
            return []

        monkeypatch.setattr(handlers, "_candidates", candidates)
        request = ListTransactionsRequest(producer_id_filters=range(50_000))
        await client.ask(request, 1, ListTransactionsResponse)
        assert min(counted) > 8 * 50_000
        assert connection.shared.receiving._queued_bytes == 0
