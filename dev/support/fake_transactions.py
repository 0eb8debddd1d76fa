"""A transaction coordinator for ``fake_broker``: ends transactions at once, in all partitions."""

from __future__ import annotations

from dev.support.fake_state import ClusterState, FakeTransaction
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import add_offsets_to_txn as join_group
from pegel.protocol.messages import add_partitions_to_txn as join
from pegel.protocol.messages import describe_transactions as describe
from pegel.protocol.messages import end_txn as end
from pegel.protocol.messages import init_producer_id as init
from pegel.protocol.messages import txn_offset_commit as offsets
from pegel.protocol.record_batch import read_header
from pegel.protocol.schema import Buffer, Message
from pegel.types import TopicPartition

# From this version on, Produce adds a partition to the transaction.
JOINS = 12
_FENCED = ErrorCode.PRODUCER_FENCED


def refusal(cluster: ClusterState, name: str, producer_id: int, epoch: int) -> ErrorCode:
    """Why this producer is rejected; ``NONE`` if it is not."""
    known = cluster.transactions.get(name)
    if known is None or known.producer_id != producer_id:
        return ErrorCode.INVALID_PRODUCER_ID_MAPPING
    return ErrorCode.NONE if epoch == known.epoch else _FENCED


def on_written(
    cluster: ClusterState, name: str, partition: tuple[str, int], records: Buffer, version: int
) -> ErrorCode:
    """Whether a partition accepts these records of the transaction."""
    header = read_header(records)
    assert header.is_transactional
    refused = refusal(cluster, name, header.producer_id, header.producer_epoch)
    if refused:
        return ErrorCode.INVALID_PRODUCER_EPOCH if refused is _FENCED else refused
    known = cluster.transactions[name]
    if version >= JOINS:
        known.partitions.add(partition)
    return ErrorCode.NONE if partition in known.partitions else ErrorCode.INVALID_TXN_STATE


def on_init_producer_id(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    assert isinstance(message, init.InitProducerIdRequest)
    if error:
        return init.InitProducerIdResponse(error_code=error)
    name = message.transactional_id
    known = None if name is None else cluster.transactions.get(name)
    if known is None:
        cluster.next_producer_id += 1
        if name is not None:
            cluster.transactions[name] = FakeTransaction(cluster.next_producer_id)
        return init.InitProducerIdResponse(producer_id=cluster.next_producer_id, producer_epoch=0)
    if message.producer_id >= 0 and message.producer_epoch != known.epoch:
        return init.InitProducerIdResponse(error_code=_FENCED)
    known.finish(cluster, committed=False)
    known.epoch += 1
    return init.InitProducerIdResponse(producer_id=known.producer_id, producer_epoch=known.epoch)


def on_join(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    assert isinstance(message, join.AddPartitionsToTxnRequest)
    assert version <= 3, "later ones are for brokers"
    name = message.v3_and_below_transactional_id
    code = error or refusal(
        cluster, name, message.v3_and_below_producer_id, message.v3_and_below_producer_epoch
    )
    topics = message.v3_and_below_topics
    if not code:
        known = cluster.transactions[name]
        known.partitions |= {(t.name, p) for t in topics for p in t.partitions}
    return join.AddPartitionsToTxnResponse(
        results_by_topic_v3_and_below=[
            join.AddPartitionsToTxnTopicResult(
                name=t.name,
                results_by_partition=[
                    join.AddPartitionsToTxnPartitionResult(
                        partition_index=p, partition_error_code=code
                    )
                    for p in t.partitions
                ],
            )
            for t in topics
        ]
    )


def on_join_group(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    assert isinstance(message, join_group.AddOffsetsToTxnRequest)
    name = message.transactional_id
    code = error or refusal(cluster, name, message.producer_id, message.producer_epoch)
    if not code:
        cluster.transactions[name].groups.add(message.group_id)
    return join_group.AddOffsetsToTxnResponse(error_code=code)


def on_offsets(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    assert isinstance(message, offsets.TxnOffsetCommitRequest)
    name, group = message.transactional_id, cluster.group(message.group_id)
    code = error or refusal(cluster, name, message.producer_id, message.producer_epoch)
    if not code and message.member_id:
        if message.member_id not in group.members:
            code = ErrorCode.UNKNOWN_MEMBER_ID
        elif message.generation_id != group.generation:
            code = ErrorCode.ILLEGAL_GENERATION
    if not code:
        known = cluster.transactions[name]
        if version >= 5:
            known.groups.add(message.group_id)
        if message.group_id not in known.groups:
            code = ErrorCode.INVALID_TXN_STATE
    if not code:
        for t in message.topics:
            for p in t.partitions:
                tp = TopicPartition(t.name, p.partition_index)
                known.offsets[message.group_id, tp] = p.committed_offset
    return offsets.TxnOffsetCommitResponse(
        topics=[
            offsets.TxnOffsetCommitResponseTopic(
                name=t.name,
                partitions=[
                    offsets.TxnOffsetCommitResponsePartition(
                        partition_index=p.partition_index, error_code=code
                    )
                    for p in t.partitions
                ],
            )
            for t in message.topics
        ]
    )


def on_end(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    assert isinstance(message, end.EndTxnRequest)
    name = message.transactional_id
    known = cluster.transactions.get(name)
    renews = version >= 5
    again = (  # its first response was lost
        known is not None
        and renews
        and message.producer_epoch == known.epoch - 1
        and known.ended[-1:] == [message.committed]
    )
    if error or known is None or again:
        return end.EndTxnResponse(
            error_code=error,
            producer_id=-1 if known is None or error else known.producer_id,
            producer_epoch=-1 if known is None or error else known.epoch,
        )
    code = refusal(cluster, name, message.producer_id, message.producer_epoch)
    if code:
        return end.EndTxnResponse(error_code=code)
    nothing = not known.is_open and known.ended[-1:] != [message.committed]
    if nothing and (message.committed or not renews):
        return end.EndTxnResponse(error_code=ErrorCode.INVALID_TXN_STATE)
    known.finish(cluster, committed=message.committed)
    if not renews:
        return end.EndTxnResponse()
    known.epoch += 1
    return end.EndTxnResponse(producer_id=known.producer_id, producer_epoch=known.epoch)


def on_describe(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    assert isinstance(message, describe.DescribeTransactionsRequest)
    states = []
    for name in message.transactional_ids:
        known = cluster.transactions.get(name)
        if error or known is None:
            code = error or ErrorCode.TRANSACTIONAL_ID_NOT_FOUND
            states.append(describe.TransactionState(transactional_id=name, error_code=code))
            continue
        states.append(
            describe.TransactionState(
                transactional_id=name,
                transaction_state="Ongoing" if known.is_open else "CompleteCommit",
                transaction_start_time_ms=1_700_000_000_000,  # of the latest one, open or not
                producer_id=known.producer_id,
                producer_epoch=known.epoch,
            )
        )
    return describe.DescribeTransactionsResponse(transaction_states=states)
