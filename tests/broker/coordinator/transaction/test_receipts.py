"""A coordinator stores the receipts of a commit before it completes the transaction."""

from __future__ import annotations

import pytest

from pegel.protocol.errors import ErrorCode
from pegel_broker.coordinator.transaction.decisions import ProducerIdAndEpoch
from pegel_broker.coordinator.transaction.options import TransactionOptions
from pegel_broker.coordinator.transaction.receipt_table import (
    LASTING_MAX,
    RECEIPTS_PER_WRITE,
    SURPLUS_MS,
)
from pegel_broker.coordinator.transaction.states import State
from tests.broker.coordinator.transaction.harness import Coordinator

SHORT_LIVED = TransactionOptions(id_expiration_ms=10_000, id_expiration_check_interval_ms=1_000)


def _mark(coordinator: Coordinator, receipts: dict[bytes, bytes]) -> None:
    """Commit a transaction, and hold back the writes that follow its markers."""
    coordinator.hold, coordinator.hold_markers = False, True
    coordinator.end(coordinator.begin("a0"))
    name, known = coordinator.unsent.pop()
    coordinator.hold = True
    producer = ProducerIdAndEpoch(known.producer_id, known.producer_epoch)
    coordinator.perform(
        coordinator.shard.on_marked(coordinator.moment, name, producer, known.partitions, receipts)
    )


@pytest.mark.parametrize("count", [1, RECEIPTS_PER_WRITE, 2 * RECEIPTS_PER_WRITE + 1])
def test_receipts_survive_refused_writes_and_a_new_coordinator(count: int) -> None:
    coordinator = Coordinator()
    receipts = {b"%d" % number: b"for %d" % number for number in range(count)}
    _mark(coordinator, receipts)
    assert coordinator.shard.receipts.find([b"0"]) == {b"0": b"for 0"}
    while coordinator.shard.known["t"].state is State.PREPARE_COMMIT:
        coordinator.refuse()
        coordinator.advance(1.0)
        (write,) = coordinator.held
        assert len(write.records) <= RECEIPTS_PER_WRITE + 1
        coordinator.commit()
    coordinator.move()
    assert coordinator.shard.receipts.find(receipts) == receipts


def test_a_transaction_ends_even_if_its_receipts_do_not_fit_into_a_batch() -> None:
    coordinator = Coordinator()
    _mark(coordinator, {b"key": b"large"})
    coordinator.refuse(ErrorCode.MESSAGE_TOO_LARGE)
    coordinator.advance(1.0)
    assert [len(write.records) for write in coordinator.held] == [1]


def test_receipts_expire_unless_they_are_being_replaced() -> None:
    coordinator = Coordinator(SHORT_LIVED)
    _mark(coordinator, {b"idle": b"old", b"busy": b"old"})
    coordinator.commit()
    coordinator.advance(9.0)
    _mark(coordinator, {b"busy": b"new"})
    coordinator.advance(1.5)
    coordinator.commit()
    receipts = coordinator.shard.receipts
    assert receipts.find([b"idle", b"busy"]) == {b"busy": b"new"}
    coordinator.hold = False
    coordinator.advance(11.0)
    assert not receipts


def test_only_the_newest_receipts_last_longer_than_an_hour() -> None:
    coordinator = Coordinator(TransactionOptions(id_expiration_check_interval_ms=SURPLUS_MS // 4))
    keys = [b"%d" % number for number in range(LASTING_MAX + 60)]
    for committed in (keys, keys[:1]):
        _mark(coordinator, dict.fromkeys(committed, b"receipt"))
        coordinator.hold = False
        coordinator.commit()
    coordinator.advance(0.9 * SURPLUS_MS / 1000)
    assert len(coordinator.shard.receipts) == len(keys)
    coordinator.advance(SURPLUS_MS / 1000)
    assert list(coordinator.shard.receipts.find(keys)) == [keys[0], *keys[61:]]
