"""Markers are sent to the partitions' leaders, and wait where there is none."""

from __future__ import annotations

import pytest

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.write_txn_markers import (
    WritableTxnMarkerPartitionResult,
    WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult,
    WriteTxnMarkersResponse,
)
from pegel.types import TopicPartition
from pegel_broker.coordinator.transaction import marker_queue as module
from pegel_broker.coordinator.transaction.marker_queue import (
    DELETED,
    NO_LEADER,
    EndedTransaction,
    MarkerQueue,
    done,
    request_of,
)
from pegel_broker.coordinator.transaction.metadata import TransactionMetadata
from pegel_broker.coordinator.transaction.states import State
from tests.broker.coordinator.transaction.harness import partitions

A0, A1, B0, C0 = sorted(partitions(["a0", "a1", "b0", "c0"]))


def ending(number: int, *, epoch: int = 3) -> EndedTransaction:
    known = TransactionMetadata(number, 1, State.PREPARE_COMMIT, version=2)
    return EndedTransaction(f"t{number}", known, 0, epoch)


def test_markers_are_grouped_by_leader() -> None:
    leaders = {A0: 1, A1: 2, B0: 1, C0: DELETED}
    outbox = MarkerQueue(leaders.__getitem__, lambda _: True)
    outbox.add(ending(7), [A0, A1, C0])
    outbox.add(ending(8), [A0, B0])
    assert outbox.sort() == {ending(7): {C0}}
    assert list(outbox.brokers()) == [1, 2]
    assert outbox.take(1) == {ending(7): {A0}, ending(8): {A0, B0}}
    assert outbox.take(2) == {ending(7): {A1}}
    assert len(outbox) == 0


def test_a_marker_waits_until_its_partition_has_a_leader() -> None:
    leaders = {A0: NO_LEADER}
    outbox = MarkerQueue(leaders.__getitem__, lambda _: True)
    outbox.add(ending(7), [A0])
    assert outbox.sort() == {}
    assert outbox.is_unsorted
    assert list(outbox.brokers()) == []
    leaders[A0] = 3
    outbox.sort()
    assert outbox.take(3) == {ending(7): {A0}}


def test_markers_are_dropped_when_the_coordinator_moves() -> None:
    current = 3
    outbox = MarkerQueue(lambda _: 1, lambda e: e.coordinator_epoch == current)
    outbox.add(ending(7), [A0])
    outbox.sort()
    outbox.add(ending(8), [A0])
    current = 4
    outbox.add(ending(9, epoch=4), [A0])
    outbox.sort()
    assert outbox.take(1) == {ending(9, epoch=4): {A0}}
    assert len(outbox) == 0


def test_the_markers_in_a_request_are_limited() -> None:
    outbox = MarkerQueue(lambda _: 1, lambda _: True)
    count = module.MAX_MARKERS + 1
    for number in range(count):
        outbox.add(ending(number), [A0])
    outbox.sort()
    assert len(outbox.take(1)) == module.MAX_MARKERS
    assert list(outbox.take(1)) == [ending(count - 1)]


def test_a_wide_transaction_is_divided_among_requests(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "MAX_MARKERS", 3)
    outbox = MarkerQueue(lambda _: 1, lambda _: True)
    outbox.add(ending(7), [A0, A1, B0, C0])
    outbox.add(ending(8), [A0, A1, B0])
    outbox.sort()
    assert outbox.take(1) == {ending(7): {A0, A1, B0}}
    assert outbox.take(1) == {ending(7): {C0}, ending(8): {A0, A1}}
    assert outbox.take(1) == {ending(8): {B0}}
    assert list(outbox.brokers()) == []


def test_markers_that_were_not_written_remain_pending() -> None:
    markers = {ending(7): frozenset({A0, A1, B0}), ending(8): frozenset({A0})}
    (marker, _) = request_of(markers).markers
    assert (marker.producer_id, marker.producer_epoch, marker.coordinator_epoch) == (7, 1, 3)
    assert marker.transaction_result
    assert [(t.name, t.partition_indexes) for t in marker.topics] == [("a", [0, 1]), ("b", [0])]

    def told(partition: TopicPartition, error: ErrorCode) -> WritableTxnMarkerTopicResult:
        result = WritableTxnMarkerPartitionResult(
            partition_index=partition.partition, error_code=error
        )
        return WritableTxnMarkerTopicResult(name=partition.topic, partitions=[result])

    answer = WriteTxnMarkersResponse(
        markers=[
            WritableTxnMarkerResult(
                producer_id=7,
                topics=[
                    told(A0, ErrorCode.NONE),
                    told(A1, ErrorCode.NOT_LEADER_OR_FOLLOWER),
                    told(B0, ErrorCode.INVALID_PRODUCER_EPOCH),  # a later transaction is there
                ],
            )
        ]
    )
    assert done(markers, answer) == {ending(7): {A0, B0}, ending(8): set()}
