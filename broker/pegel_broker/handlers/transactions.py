"""ListTransactions, DescribeTransactions, DescribeProducers (KIP-664).

The first two are answered by the transaction coordinators, the last by any replica, based on its
own log.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_producers import (
    DescribeProducersRequest,
    DescribeProducersResponse,
    PartitionResponse,
    ProducerState,
    TopicResponse,
)
from pegel.protocol.messages.describe_transactions import (
    DescribeTransactionsRequest,
    DescribeTransactionsResponse,
    MarkerReceipt,
    TopicData,
    TransactionState,
)
from pegel.protocol.messages.list_transactions import (
    ListTransactionsRequest,
    ListTransactionsResponse,
)
from pegel.protocol.messages.list_transactions import TransactionState as ListedTransaction
from pegel.protocol.schema import Message
from pegel.runtime import World
from pegel.runtime.steps import Steps
from pegel_broker.coordinator.regex import Pattern, PatternError
from pegel_broker.coordinator.runtime.kinds import TRANSACTIONS
from pegel_broker.coordinator.transaction.level import transactions_offered
from pegel_broker.coordinator.transaction.metadata import TransactionMetadata
from pegel_broker.coordinator.transaction.records import by_topic
from pegel_broker.coordinator.transaction.shard import TransactionShard
from pegel_broker.coordinator.transaction.states import BY_NAME, NAMES
from pegel_broker.handlers.context import Broker, Request
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.turns import stepwise

# After this many, other tasks get a turn: a partition may have a hundred thousand.
TOLD_PER_TURN = 1_000


@handles(ApiKey.LIST_TRANSACTIONS)
async def list_transactions(request: Request) -> ListTransactionsResponse:
    """The transactions that this broker coordinates."""
    message = request.message
    assert isinstance(message, ListTransactionsRequest)
    coordinators = request.broker.coordinators
    runtime = coordinators.transactions
    states = {partition: runtime.check(partition) for partition in runtime.partitions()}
    if ErrorCode.COORDINATOR_LOAD_IN_PROGRESS in states.values():
        return ListTransactionsResponse(error_code=ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    shards = {number: runtime.machine(number) for number, error in states.items() if not error}
    try:
        found = await _listed(request, shards.values())
    except PatternError:
        return ListTransactionsResponse(error_code=ErrorCode.INVALID_REGULAR_EXPRESSION)
    unknown = [name for name in dict.fromkeys(message.state_filters) if name not in BY_NAME]
    response = ListTransactionsResponse(unknown_state_filters=unknown, transaction_states=found)
    if message.wants_left_out:
        omitted = coordinators.left_out(runtime, shards)
        response.left_out, response.leaderless, response.failed = omitted
        response.names_left_out = True
    return response


async def _listed(request: Request, shards: Iterable[TransactionShard]) -> list[ListedTransaction]:
    """Raises PatternError."""
    assert isinstance(request.message, ListTransactionsRequest)
    is_wanted = _filter(request.message, request.broker.world)
    found: list[ListedTransaction] = []
    # Take all tables before the first pause: a shard that is unloaded gets an empty one.
    for table in [shard.known for shard in shards]:
        for number, name in enumerate(list(table), 1):
            if number % TOLD_PER_TURN == 0:
                await asyncio.sleep(0)
            known = table.get(name)
            if known is not None and is_wanted(name, known):
                found.append(
                    ListedTransaction(
                        transactional_id=name,
                        producer_id=known.producer_id,
                        transaction_state=NAMES[known.state],
                    )
                )
    return found


def _filter(
    message: ListTransactionsRequest, world: World
) -> Callable[[str, TransactionMetadata], bool]:
    """Raises PatternError."""
    states, producer_ids = set(message.state_filters), set(message.producer_id_filters)
    text = message.transactional_id_pattern
    pattern = Pattern(text, world.thread_time) if text else None
    now_ms = world.clock.wall_ms()
    began_before = now_ms - message.duration_filter if message.duration_filter >= 0 else None

    def is_wanted(transactional_id: str, known: TransactionMetadata) -> bool:
        return (
            (not states or NAMES[known.state] in states)
            and (not producer_ids or known.producer_id in producer_ids)
            and (began_before is None or known.started_ms < began_before)
            and (pattern is None or pattern.matches(transactional_id))
        )

    return is_wanted


@handles(ApiKey.DESCRIBE_TRANSACTIONS)
def describe_transactions(request: Request) -> DescribeTransactionsResponse:
    message = request.message
    assert isinstance(message, DescribeTransactionsRequest)
    return DescribeTransactionsResponse(
        transaction_states=[
            _described(request.broker, transactional_id)
            for transactional_id in message.transactional_ids
        ],
        receipts=_receipts(request, message.receipts),
    )


def _receipts(request: Request, wanted: list[MarkerReceipt]) -> list[MarkerReceipt]:
    """Search all shards, because a producer id that is used up has no transactional id."""
    if not wanted or not request.is_for_brokers:
        return []
    runtime = request.broker.coordinators.transactions
    keys = [bytes(one.key) for one in wanted]
    return [
        MarkerReceipt(key=key, receipt=receipt)
        for partition in runtime.partitions()
        if not runtime.check(partition)
        for key, receipt in runtime.machine(partition).receipts.find(keys).items()
    ]


def _described(broker: Broker, transactional_id: str) -> TransactionState:
    """If the transaction is being ended, lists the partitions whose marker is still missing."""
    coordinators = broker.coordinators
    runtime = coordinators.transactions
    partition = coordinators.partition_of(TRANSACTIONS, transactional_id)
    error = ErrorCode.INVALID_REQUEST if not transactional_id else runtime.check(partition)
    if transactional_id and not transactions_offered(broker.image):
        error = ErrorCode.TRANSACTIONAL_ID_NOT_FOUND
    if error:
        return TransactionState(error_code=error, transactional_id=transactional_id)
    shard = runtime.machine(partition)
    if transactional_id not in shard.known:
        return TransactionState(
            error_code=ErrorCode.TRANSACTIONAL_ID_NOT_FOUND, transactional_id=transactional_id
        )
    known = shard.known[transactional_id]
    return TransactionState(
        transactional_id=transactional_id,
        transaction_state=NAMES[known.state],
        transaction_timeout_ms=known.timeout_ms,
        transaction_start_time_ms=known.started_ms,
        producer_id=known.producer_id,
        producer_epoch=known.producer_epoch,
        topics=[
            TopicData(topic=topic, partitions=partitions)
            for topic, partitions in by_topic(shard.unmarked(transactional_id)).items()
        ],
    )


@handles(ApiKey.DESCRIBE_PRODUCERS)
@stepwise
def describe_producers(request: Request) -> Steps[Message]:
    """Works on any replica of this broker: tools compare the leader with its followers."""
    message = request.message
    assert isinstance(message, DescribeProducersRequest)
    wanted: dict[str, dict[int, None]] = {}
    for topic in message.topics:
        wanted.setdefault(topic.name, {}).update(dict.fromkeys(topic.partition_indexes))
    topics = [TopicResponse(name=name) for name in wanted]
    for found in topics:
        for partition in wanted[found.name]:
            found.partitions.append((yield from _producers(request.broker, found.name, partition)))
            yield 1
    return DescribeProducersResponse(topics=topics)


def _producers(broker: Broker, topic: str, partition: int) -> Steps[PartitionResponse]:
    replica = broker.replicas.replica(topic, partition)
    if replica is None or replica.log.offline is not None:
        error = ErrorCode.KAFKA_STORAGE_ERROR
        if replica is None:
            error = broker.replicas.missing_replica_error(topic, partition)
        return PartitionResponse(
            partition_index=partition, error_code=error, error_message=error.message
        )
    states, producers = [], replica.log.producers.store.freeze()
    for producer_id, producer in producers.items():
        last = producer.batches[-1].last_sequence if producer.batches else -1
        states.append(
            ProducerState(
                producer_id=producer_id,
                producer_epoch=producer.epoch,
                last_sequence=last,
                last_timestamp=producer.last_timestamp,
                coordinator_epoch=producer.coordinator_epoch,
                current_txn_start_offset=producer.transaction_first_offset,
            )
        )
        yield 1
    return PartitionResponse(partition_index=partition, active_producers=states)
