"""ListTransactions, DescribeTransactions, DescribeProducers (KIP-664).

The first two are answered by the transaction coordinators, the last by any replica, based on its
own log.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence, Set
from struct import Struct
from typing import cast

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
from pegel.protocol.pre_encoded import StreamedRows
from pegel.protocol.schema import Message
from pegel.runtime import World
from pegel.runtime.scheduling.steps import Steps
from pegel_broker.coordinator.regex import Pattern, PatternError
from pegel_broker.coordinator.runtime.kinds import TRANSACTIONS
from pegel_broker.coordinator.transaction.level import transactions_offered
from pegel_broker.coordinator.transaction.metadata import TransactionMetadata
from pegel_broker.coordinator.transaction.records import by_topic
from pegel_broker.coordinator.transaction.shard import TransactionShard
from pegel_broker.coordinator.transaction.states import BY_NAME, IDLE, NAMES
from pegel_broker.coordinator.transaction.table import TransactionTable
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_broker.handlers.turns import stepwise
from pegel_broker.log.producers.producer_state import ProducerTable

# Flink filters by all producer ids that its topics know. A set of a million would take 65 MB.
PRODUCER_IDS_AT_ONCE = 16_000
# A partition with more producers has them encoded only as the client reads the response. A day of
# a Flink job leaves tens of thousands in each partition, and every subtask asks for all of them.
LISTED_PRODUCERS_MAX = 20
# A ``ProducerState`` without tagged fields. It has the fields of a ``ProducerSummary``. The
# generated codec needs an object for each producer, and takes about eight times as long.
_PRODUCER_ROW = Struct(">qiiqiqx")


@handles(ListTransactionsRequest)
@stepwise
def list_transactions(request: Request[ListTransactionsRequest]) -> Steps[Message]:
    """The transactions that this broker coordinates."""
    message = request.message
    coordinators = request.broker.coordinators
    runtime = coordinators.transactions
    states = {partition: runtime.check(partition) for partition in runtime.partitions()}
    if ErrorCode.COORDINATOR_LOAD_IN_PROGRESS in states.values():
        return ListTransactionsResponse(error_code=ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    shards = {number: runtime.machine(number) for number, error in states.items() if not error}
    try:
        found = yield from _listed(request, shards.values())
    except PatternError:
        return ListTransactionsResponse(error_code=ErrorCode.INVALID_REGULAR_EXPRESSION)
    unknown = [name for name in dict.fromkeys(message.state_filters) if name not in BY_NAME]
    response = ListTransactionsResponse(unknown_state_filters=unknown, transaction_states=found)
    if message.wants_left_out:
        omitted = coordinators.left_out(runtime, shards)
        response.left_out, response.leaderless, response.failed = omitted
        response.names_left_out = True
    return response


def _listed(
    request: Request[ListTransactionsRequest], shards: Iterable[TransactionShard]
) -> Steps[list[ListedTransaction]]:
    """Raises PatternError."""
    message = request.message
    is_wanted = _filter(message, request.broker.world)
    states = {BY_NAME.get(name) for name in message.state_filters}
    only_open = bool(states) and states.isdisjoint(IDLE)
    # Take all tables before the first pause: a shard that is unloaded gets an empty one.
    tables = [shard.known for shard in shards]
    found: dict[str, ListedTransaction] = {}
    for producer_ids in _in_slices(message.producer_id_filters):
        yield len(producer_ids)
        for table in tables:
            for name in _candidates(table, producer_ids, only_open=only_open):
                yield 1
                known = table.get(name)
                if known is not None and is_wanted(name, known, producer_ids):
                    found[name] = ListedTransaction(
                        transactional_id=name,
                        producer_id=known.producer_id,
                        transaction_state=NAMES[known.state],
                    )
    return list(found.values())


def _in_slices(producer_ids: Sequence[int]) -> Iterator[Set[int]]:
    """Yield the filter's producer ids in sets of bounded size; one empty set if it has none."""
    for begin in range(0, max(1, len(producer_ids)), PRODUCER_IDS_AT_ONCE):
        yield set(producer_ids[begin : begin + PRODUCER_IDS_AT_ONCE])


def _candidates(table: TransactionTable, producer_ids: Set[int], *, only_open: bool) -> list[str]:
    """Return the ids that may match, without looking at the ids of a whole week if possible."""
    if only_open:
        return table.unfinished()
    return table.of_producers(producer_ids) if producer_ids else list(table)


def _filter(
    message: ListTransactionsRequest, world: World
) -> Callable[[str, TransactionMetadata, Set[int]], bool]:
    """Raises PatternError."""
    states = set(message.state_filters)
    text = message.transactional_id_pattern
    pattern = Pattern(text, world.thread_time) if text else None
    now_ms = world.clock.wall_ms()
    began_before = now_ms - message.duration_filter if message.duration_filter >= 0 else None

    def is_wanted(
        transactional_id: str, known: TransactionMetadata, producer_ids: Set[int]
    ) -> bool:
        return (
            (not states or NAMES[known.state] in states)
            and (not producer_ids or known.producer_id in producer_ids)
            and (began_before is None or known.started_ms < began_before)
            and (pattern is None or pattern.matches(transactional_id))
        )

    return is_wanted


@handles(DescribeTransactionsRequest)
def describe_transactions(
    request: Request[DescribeTransactionsRequest],
) -> DescribeTransactionsResponse:
    message = request.message
    return DescribeTransactionsResponse(
        transaction_states=[
            _described(request.broker, transactional_id)
            for transactional_id in message.transactional_ids
        ],
        receipts=_receipts(request, message.receipts),
    )


def _receipts(request: Request[Message], wanted: list[MarkerReceipt]) -> list[MarkerReceipt]:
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


@handles(DescribeProducersRequest)
@stepwise
def describe_producers(request: Request[DescribeProducersRequest]) -> Steps[Message]:
    """Works on any replica of this broker: tools compare the leader with its followers."""
    message = request.message
    wanted: dict[str, dict[int, None]] = {}
    for topic in message.topics:
        wanted.setdefault(topic.name, {}).update(dict.fromkeys(topic.partition_indexes))
    topics = [TopicResponse(name=name) for name in wanted]
    describe = _in_transaction if message.only_open else _all_producers
    for found in topics:
        for partition in wanted[found.name]:
            steps = _producers(request.broker, found.name, partition, describe)
            found.partitions.append((yield from steps))
    return DescribeProducersResponse(topics=topics)


def _producers(
    broker: Broker,
    topic: str,
    partition: int,
    describe: Callable[[ProducerTable], list[ProducerState]],
) -> Steps[PartitionResponse]:
    replica = broker.replicas.replica(topic, partition)
    if replica is None or replica.log.offline is not None:
        error = ErrorCode.KAFKA_STORAGE_ERROR
        if replica is None:
            error = broker.replicas.missing_replica_error(topic, partition)
        yield 1
        return PartitionResponse(
            partition_index=partition, error_code=error, error_message=error.message
        )
    states = describe(replica.log.producers)
    yield 1 + len(states)
    return PartitionResponse(partition_index=partition, active_producers=states)


def _in_transaction(producers: ProducerTable) -> list[ProducerState]:
    return [
        ProducerState(
            producer_id=producer_id,
            producer_epoch=producer.epoch,
            last_sequence=producer.last_sequence,
            last_timestamp=producer.transaction_written_ms,
            coordinator_epoch=producer.coordinator_epoch,
            current_txn_start_offset=producer.transaction_first_offset,
        )
        for producer_id, producer in producers.in_transaction()
    ]


def _all_producers(producers: ProducerTable) -> list[ProducerState]:
    summaries = producers.store.freeze().summaries
    if len(producers) > LISTED_PRODUCERS_MAX:
        return cast("list[ProducerState]", StreamedRows(len(producers), _PRODUCER_ROW, summaries))
    return [
        ProducerState(
            producer_id=producer_id,
            producer_epoch=epoch,
            last_sequence=sequence,
            last_timestamp=timestamp,
            coordinator_epoch=coordinator,
            current_txn_start_offset=first,
        )
        for producer_id, epoch, sequence, timestamp, coordinator, first in sorted(summaries())
    ]
