"""A producer may write in a transaction only if its coordinator has confirmed that."""

from types import SimpleNamespace
from unittest.mock import ANY, AsyncMock, Mock, call

import pytest

from pegel.errors import PegelError
from pegel.protocol.codec import MAX_REQUEST_ELEMENTS, encode_request, read_request_header
from pegel.protocol.compiler import struct_codec
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.add_partitions_to_txn import (
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse,
)
from pegel_broker.coordinator.runtime.kinds import TRANSACTIONS
from pegel_broker.coordinator.transaction_verification import (
    TIMEOUT,
    TransactionalProducer,
    TransactionVerification,
    _PendingVerification,
    _request,
    split_into_requests,
)


def confirming(partition: int) -> AddPartitionsToTxnResponse:
    result = SimpleNamespace(partition_index=partition, partition_error_code=0)
    topic = SimpleNamespace(name="t", results_by_partition=[result])
    return AddPartitionsToTxnResponse(
        results_by_transaction=[SimpleNamespace(transactional_id="id", topic_results=[topic])]
    )


@pytest.mark.parametrize(
    ("response", "has_orphan", "error"),
    [
        (confirming(0), False, ErrorCode.NONE),
        (confirming(0), True, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS),
        (confirming(1), False, ErrorCode.NETWORK_EXCEPTION),
        (
            AddPartitionsToTxnResponse(error_code=ErrorCode.NOT_COORDINATOR),
            False,
            ErrorCode.NOT_COORDINATOR,
        ),
        (PegelError("down"), False, ErrorCode.NETWORK_EXCEPTION),
        (KeyError("a bug"), False, ErrorCode.UNKNOWN_SERVER_ERROR),
    ],
)
async def test_only_a_confirmation_of_this_partition_lets_the_producer_in(
    response, has_orphan, error
):
    replica, coordinators, peers = (
        Mock(key=("t", 0)),
        Mock(),
        Mock(ask=AsyncMock(side_effect=[response])),
    )
    coordinators.locate = lambda *key: {(TRANSACTIONS, "id"): (ErrorCode.NONE, 2)}[key]
    coordinators.orphans.is_unchecked = lambda *key: {(replica, 7): False}[key]
    coordinators.orphans.end_older = lambda *key: {(replica, 7, 3): has_orphan}[key]
    begin = replica.log.producers.begin_verification
    begin.return_value.is_for = lambda epoch: epoch != 3

    producer = TransactionalProducer("id", 7, 3, joins=True)
    assert await TransactionVerification(coordinators, peers).enter(replica, producer, 99) is error
    begin.assert_called_once_with(7, 3, -1, 99, has_own_epoch=True)
    peers.ask.assert_awaited_once_with(2, ANY, TIMEOUT, min_version=4)
    assert begin.return_value.grant.mock_calls == ([] if error else [call(3)])


def test_no_request_is_too_large_for_the_coordinator():
    """Thousands of subtasks begin a transaction at the same checkpoint."""
    questions = [
        _PendingVerification(TransactionalProducer(f"id-{n}", n, 0, joins=True), ("t", 0), print)
        for n in range(7_000)
    ]
    portions = split_into_requests(questions)
    assert [one for portion in portions for one in portion] == questions
    for portion in portions:
        frame = memoryview(b"".join(encode_request(_request(portion), 4, 1, None)))[4:]
        decode = struct_codec(AddPartitionsToTxnRequest, 4).decode
        request, _ = decode(frame, read_request_header(frame).body_offset, MAX_REQUEST_ELEMENTS)
        assert len(request.transactions) == len(portion)
