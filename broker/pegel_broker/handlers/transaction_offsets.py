"""TxnOffsetCommit: commits a group's offsets as part of a transaction (KIP-98, KIP-447).

The offsets become valid when the producer's transaction is committed. From version 3 on, the
request identifies a group member, so that one that lost its partitions cannot commit for them. From
version 5 on, it also adds the group to the transaction (KIP-890); before that, AddOffsetsToTxn must
come first. Version 6 has topic ids instead of names (KIP-1319).
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.txn_offset_commit import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitResponse,
    TxnOffsetCommitResponsePartition,
    TxnOffsetCommitResponseTopic,
)
from pegel.runtime.scheduling.steps import Steps
from pegel_broker.coordinator.group.shard import OffsetToCommit
from pegel_broker.coordinator.runtime.kinds import GROUPS
from pegel_broker.coordinator.transaction.level import transactions_offered
from pegel_broker.coordinator.transaction_verification import TransactionalProducer
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.group_membership import ask_group
from pegel_broker.handlers.group_offsets import PartitionKey, known_offsets
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Answer, Request
from pegel_broker.handlers.response_fields import partition_errors
from pegel_broker.handlers.turns import stepwise

# Producers before Kafka 2.0 may crash on COORDINATOR_LOAD_IN_PROGRESS.
_KNOWS_LOADING = 2
_KNOWS_ABORTABLE = 4
_JOINS = 5
_BY_ID = 6
# Errors of the transaction coordinator that are temporary. If clients got them unchanged, they
# would look for a new group coordinator; they get an error that makes them retry instead.
_ASK_AGAIN = {
    ErrorCode.NETWORK_EXCEPTION,
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.NOT_COORDINATOR,
}


@handles(TxnOffsetCommitRequest)
@stepwise
def txn_offset_commit(request: Request[TxnOffsetCommitRequest]) -> Steps[Answer]:
    offsets, unknown = yield from known_offsets(request, by_id=request.version >= _BY_ID)
    return _commit(request, offsets, unknown) if offsets else _answer(request.message, unknown)


async def _commit(
    request: Request[TxnOffsetCommitRequest],
    offsets: Sequence[OffsetToCommit],
    unknown: Mapping[PartitionKey, ErrorCode],
) -> TxnOffsetCommitResponse:
    message, broker = request.message, request.broker
    errors: Sequence[ErrorCode]
    error = await _enter(broker, message, request.version)
    error = error or broker.coordinators.offset_check.admit(
        message.group_id, offsets, is_transactional=True
    )
    if not error:
        found = ask_group(
            broker,
            message.group_id,
            lambda s, _now, h: s.commit_in_transaction(message, offsets, request.version, h),
        )
        if isinstance(found, ErrorCode):
            error = found
        else:
            errors = await found
    if error:
        errors = [_known_to(request.version, error)] * len(offsets)
    by_partition = {(o.topic, o.partition): e for o, e in zip(offsets, errors, strict=True)}
    return _answer(message, {**unknown, **by_partition})


async def _enter(broker: Broker, message: TxnOffsetCommitRequest, version: int) -> ErrorCode:
    """Add the group's partition to the transaction; this may require asking its coordinator."""
    if not transactions_offered(broker.image):
        return ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    if not message.group_id:
        return ErrorCode.INVALID_GROUP_ID
    partition = broker.coordinators.group_partition(message.group_id)
    error = broker.coordinators.groups.check(partition)
    replica = broker.replicas.replica(GROUPS.topic, partition)
    if error or replica is None:
        return error or ErrorCode.NOT_COORDINATOR
    producer = TransactionalProducer(
        message.transactional_id,
        message.producer_id,
        message.producer_epoch,
        joins=version >= _JOINS,
    )
    error = await broker.verification.enter(replica, producer, broker.world.clock.wall_ms())
    return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS if error in _ASK_AGAIN else error


def _known_to(version: int, error: ErrorCode) -> ErrorCode:
    """Convert the error to one that clients with this version know."""
    if error is ErrorCode.PRODUCER_FENCED:
        return ErrorCode.INVALID_PRODUCER_EPOCH
    if error is ErrorCode.TRANSACTION_ABORTABLE and version < _KNOWS_ABORTABLE:
        return ErrorCode.INVALID_TXN_STATE
    if error is ErrorCode.CONCURRENT_TRANSACTIONS and version < _JOINS:
        error = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    if error is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS and version < _KNOWS_LOADING:
        return ErrorCode.COORDINATOR_NOT_AVAILABLE
    return error


def _answer(
    message: TxnOffsetCommitRequest, errors: Mapping[PartitionKey, ErrorCode]
) -> TxnOffsetCommitResponse:
    return TxnOffsetCommitResponse(
        topics=partition_errors(
            message.topics, errors, TxnOffsetCommitResponseTopic, TxnOffsetCommitResponsePartition
        )
    )
