"""Which batches and markers of transactions a log accepts (KIP-890, KIP-1228)."""

from __future__ import annotations

import random

import pytest

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import BatchHeader
from pegel.protocol.record_batch.control import EndMarker
from pegel_broker.log.errors import LogError
from pegel_broker.log.producers.producer_state import ProducerTable
from pegel_broker.log.producers.verification import VerificationState

TRANSACTIONAL, MARKER = 0x10, 0x30


def header(sequence: int, *, epoch: int = 5, attributes: int = TRANSACTIONAL) -> BatchHeader:
    return BatchHeader(0, 100, 0, 2, 0, attributes, 0, 0, 1000, 7, epoch, sequence, 1)


class Partition:
    """The producer table, and the next offset."""

    def __init__(self) -> None:
        self.table = ProducerTable()
        self.end = 0

    def ask(self, sequence: int, epoch: int = 5, *, own: bool = True) -> VerificationState:
        verification = self.table.begin_verification(7, epoch, sequence, 1000, has_own_epoch=own)
        assert verification is not None
        return verification

    def admit(self, sequence: int, epoch: int = 5, *, own: bool = True) -> None:
        self.ask(sequence, epoch, own=own).grant(epoch)

    def write(self, sequence: int, epoch: int = 5) -> None:
        one = header(sequence, epoch=epoch)
        assert self.table.check(one) is None
        self.table.update(one, self.end)
        self.end += 1

    def mark(self, epoch: int, *, coordinator: int = 3, version: int = 2) -> None:
        marker = EndMarker(7, epoch, True, coordinator)
        self.table.check_marker(marker, version)
        if version < 2:
            self.table.revoke_verification(7)
        self.table.end_transaction(header(-1, epoch=epoch, attributes=MARKER), marker, self.end)
        self.end += 1

    def refuses(self, sequence: int, epoch: int = 5) -> ErrorCode:
        with pytest.raises(LogError) as caught:
            self.table.check(header(sequence, epoch=epoch))
        return caught.value.code

    def refuses_marker(self, epoch: int, coordinator: int = 3) -> ErrorCode:
        with pytest.raises(LogError) as caught:
            self.mark(epoch, coordinator=coordinator)
        return caught.value.code


def test_the_first_batch_of_a_transaction_needs_verification() -> None:
    p = Partition()
    assert p.refuses(0) is ErrorCode.INVALID_TXN_STATE
    verification = p.ask(0)
    assert p.refuses(0) is ErrorCode.INVALID_TXN_STATE
    verification.grant(4)  # the response to an earlier request
    assert p.refuses(0) is ErrorCode.INVALID_TXN_STATE
    verification.grant(5)
    p.write(0)
    # The transaction is open: no verification is necessary.
    assert p.table.begin_verification(7, 5, 1, 1000, has_own_epoch=True) is None
    p.write(1)


def test_a_late_verification_of_a_completed_transaction_is_ignored() -> None:
    p = Partition()
    late = p.ask(0, own=False)
    p.mark(5, version=1)
    late.grant(5)
    assert p.refuses(0) is ErrorCode.INVALID_TXN_STATE
    p.admit(0, own=False)
    p.write(0)


def test_a_verification_is_not_valid_for_the_next_transaction_of_the_same_epoch() -> None:
    """The first batch was rejected, so the verification was not used."""
    p = Partition()
    p.admit(5)
    assert p.refuses(5) is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    p.mark(5, version=0)
    assert p.refuses(0) is ErrorCode.INVALID_TXN_STATE
    p.admit(0)
    p.write(0)


def test_a_verification_of_the_next_transaction_outlives_the_marker_of_this_one() -> None:
    p = Partition()
    p.admit(0)
    p.write(0)
    following = p.ask(0, epoch=6)
    p.mark(6)
    following.grant(6)
    p.write(0, epoch=6)


def test_a_wrong_epoch_does_not_affect_the_current_producer() -> None:
    p = Partition()
    p.ask(0, epoch=7)  # rejected by the coordinator
    p.admit(0)
    assert p.refuses(0, epoch=7) is ErrorCode.INVALID_TXN_STATE
    p.write(0)
    p.ask(0, epoch=7)
    p.write(1)
    p.mark(6)
    p.admit(0, epoch=6)
    p.ask(0, epoch=9)
    p.write(0, epoch=6)


def test_no_batch_overtakes_one_that_could_not_be_verified() -> None:
    p = Partition()
    p.ask(0, own=False)
    p.admit(1, own=False)
    assert p.refuses(1) is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    p.write(0)
    p.write(1)


def test_with_an_epoch_for_each_transaction_sequences_start_at_0() -> None:
    new, old = Partition(), Partition()
    new.admit(3)
    assert new.refuses(3) is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    old.admit(3, own=False)
    old.write(3)  # its records may have been deleted, and it continues


def test_epochs_and_sequences_after_a_marker_depend_on_the_transaction_version() -> None:
    new, old = Partition(), Partition()
    new.admit(0)
    new.write(0)
    new.mark(6)
    assert new.refuses(1) is ErrorCode.INVALID_PRODUCER_EPOCH
    with pytest.raises(LogError):
        new.ask(1)
    new.admit(0, epoch=6)
    new.write(0, epoch=6)
    old.admit(0, own=False)
    old.write(0)
    old.mark(5, version=1)
    old.admit(1, own=False)
    old.write(1)


@pytest.mark.parametrize(("epoch", "sequence"), [(5, 1), (6, 0), (9, 0)])
def test_a_producer_in_a_transaction_cannot_write_outside_of_it(epoch: int, sequence: int) -> None:
    p = Partition()
    p.admit(0)
    p.write(0)
    with pytest.raises(LogError) as caught:
        p.table.check(header(sequence, epoch=epoch, attributes=0))
    assert caught.value.code is ErrorCode.INVALID_TXN_STATE


@pytest.mark.parametrize("version", [1, 2])
def test_a_coordinator_can_always_end_its_transactions(version: int) -> None:
    """Otherwise read_committed consumers would wait for ever."""
    for seed in range(300):
        rng = random.Random(seed)
        p, epoch = Partition(), 5
        for _ in range(30):
            claimed, sequence = epoch + rng.choice([-1, 0, 0, 0, 1, 3]), rng.choice([0, 0, 1, 2])
            kind = rng.choice([0, TRANSACTIONAL, TRANSACTIONAL, MARKER])
            if kind == MARKER:
                if version == 2:
                    epoch += 1
                if p.table.unstable:
                    p.mark(epoch, version=version)
                    p.table.unstable.on_committed(p.end)
                assert p.table.unstable.first_offset is None, seed
                continue
            one = header(sequence, epoch=claimed, attributes=kind)
            try:
                if kind == TRANSACTIONAL:
                    verification = p.table.begin_verification(
                        7, claimed, sequence, 0, has_own_epoch=version == 2
                    )
                    if verification is not None and claimed == epoch:  # as the coordinator knows it
                        verification.grant(epoch)
                if p.table.check(one) is None:
                    p.table.update(one, p.end)
                    p.end += 1
            except LogError:
                pass


def test_nothing_overtakes_the_first_batch_during_its_verification() -> None:
    """Not even a non-transactional batch: both share one sequence."""
    p = Partition()
    p.ask(1, own=False)
    p.table.check(header(1, attributes=0))
    with pytest.raises(LogError) as caught:
        p.table.check(header(2, attributes=0))
    assert caught.value.code is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER


def test_a_late_marker_does_not_end_the_next_transaction() -> None:
    p = Partition()
    p.admit(0)
    p.write(0)
    p.mark(6)
    p.mark(6)  # sent again because its response was lost
    p.admit(0, epoch=6)
    p.write(0, epoch=6)
    assert p.refuses_marker(6) is ErrorCode.INVALID_PRODUCER_EPOCH
    assert p.refuses_marker(5) is ErrorCode.INVALID_PRODUCER_EPOCH
    p.mark(7)
    last = Partition()  # no epoch follows the last one
    last.admit(0, epoch=2**15 - 1)
    last.write(0, epoch=2**15 - 1)
    last.mark(2**15 - 1)


def test_markers_of_an_old_coordinator_are_rejected() -> None:
    p = Partition()
    p.mark(5, coordinator=3)
    assert p.refuses_marker(6, coordinator=2) is ErrorCode.TRANSACTION_COORDINATOR_FENCED
    p.mark(6, coordinator=4)


def test_writes_by_a_coordinator_for_a_producer_have_no_sequences() -> None:
    p = Partition()
    p.admit(-1)
    commit = header(-1)
    p.table.check_coordinators(commit)
    p.table.update(commit, 0)
    p.table.check_coordinators(commit)
    p.mark(6)
    for epoch, code in ((5, ErrorCode.INVALID_PRODUCER_EPOCH), (6, ErrorCode.INVALID_TXN_STATE)):
        with pytest.raises(LogError) as caught:
            p.table.check_coordinators(header(-1, epoch=epoch))
        assert caught.value.code is code


def test_a_producer_that_never_writes_after_verification_is_forgotten() -> None:
    p = Partition()
    verification = p.ask(0)
    p.table.expire_verifications(999)
    assert p.ask(0) is verification
    p.table.expire_verifications(1000)
    assert p.ask(0) is not verification
