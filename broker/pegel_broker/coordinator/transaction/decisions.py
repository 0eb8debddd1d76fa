"""Decides whether a producer may use a transactional id, with the same errors as Kafka. Pure."""

from __future__ import annotations

from typing import NamedTuple

from pegel.protocol.errors import ErrorCode
from pegel_broker.coordinator.transaction.metadata import (
    EPOCH_PER_TRANSACTION,
    LAST_EPOCH,
    NO_EPOCH,
    NO_ID,
    TransactionMetadata,
    is_used_up,
)
from pegel_broker.coordinator.transaction.states import State


class ProducerIdResult(NamedTuple):
    """The result of InitProducerId or EndTxn: an error, or the producer's next id and epoch."""

    error: ErrorCode
    producer_id: int = NO_ID
    producer_epoch: int = NO_EPOCH


class ProducerIdAndEpoch(NamedTuple):
    """The producer id and epoch in a request."""

    producer_id: int
    producer_epoch: int


def check_producer(known: TransactionMetadata | None, producer: ProducerIdAndEpoch) -> ErrorCode:
    """Return an error unless the request is from the current producer of this transactional id."""
    if known is None or known.producer_id != producer.producer_id:
        return ErrorCode.INVALID_PRODUCER_ID_MAPPING
    if known.producer_epoch != producer.producer_epoch:
        return ErrorCode.PRODUCER_FENCED
    return ErrorCode.NONE


def may_go_on(known: TransactionMetadata, expected: ProducerIdAndEpoch) -> bool:
    """Whether the request could come from the latest producer of this transactional id.

    If a transaction is open, the producer's epoch is checked here. Otherwise it is checked in a
    later step. Kafka always leaves the check to that later step. In Kafka, a producer that was
    fenced long ago can therefore abort its successor's transaction.
    """
    if expected.producer_id == known.producer_id:
        return known.state is not State.ONGOING or expected.producer_epoch == known.producer_epoch
    # The producer's epochs were used up, so it was given a new id. The producer might not have
    # received the response with that id.
    return expected.producer_id == known.previous_id and is_used_up(expected.producer_epoch)


def next_identity(known: TransactionMetadata, version: int) -> ProducerIdResult:
    if version < EPOCH_PER_TRANSACTION:
        return ProducerIdResult(ErrorCode.NONE)
    return ProducerIdResult(ErrorCode.NONE, known.producer_id, known.producer_epoch)


def old_end_decision(
    known: TransactionMetadata, producer: ProducerIdAndEpoch, *, commit: bool
) -> ErrorCode | None:
    """Decide how to handle an EndTxn request in transaction versions below 2.

    Returns None if the transaction has to be ended now. Returns ``ErrorCode.NONE`` if the
    transaction has already ended with the requested outcome. Any other result is the error for the
    producer.
    """
    if error := check_producer(known, producer):
        return error
    if known.state is State.ONGOING:
        return None
    ended = State.COMPLETE_COMMIT if commit else State.COMPLETE_ABORT
    return ErrorCode.NONE if known.state is ended else ErrorCode.INVALID_TXN_STATE


def end_decision(
    known: TransactionMetadata, producer: ProducerIdAndEpoch, *, commit: bool
) -> ErrorCode | None:
    """Decide how to handle an EndTxn request from transaction version 2 on (KIP-890).

    Each transaction has its own epoch. The results mean the same as in ``old_end_decision``.

    A request with the previous epoch is a retry by a producer that did not get the response. If no
    transaction is open, a request with the current epoch is for the *next* transaction. That is
    possible because a producer may abort a transaction before the coordinator has heard of it.
    """
    overflowed = (
        known.previous_id == producer.producer_id
        and producer.producer_epoch == LAST_EPOCH - 1
        and known.producer_epoch == 0
    )
    if known.producer_id != producer.producer_id and not overflowed:
        return ErrorCode.INVALID_PRODUCER_ID_MAPPING
    again = known.state not in (State.ONGOING, State.EMPTY) and (
        overflowed or known.producer_epoch == producer.producer_epoch + 1
    )
    if not again and known.producer_epoch != producer.producer_epoch:
        return ErrorCode.PRODUCER_FENCED
    if known.state is State.ONGOING:
        return None
    if again:
        ended = State.COMPLETE_COMMIT if commit else State.COMPLETE_ABORT
        return ErrorCode.NONE if known.state is ended else ErrorCode.INVALID_TXN_STATE
    return ErrorCode.INVALID_TXN_STATE if commit else None
