"""The coordinator's guarantees, one at a time; the transcripts have whole scenarios."""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode
from pegel_broker.coordinator.transaction.decisions import ProducerIdAndEpoch
from pegel_broker.coordinator.transaction.states import State
from tests.broker.coordinator.transaction.harness import Coordinator, partitions


def state(coordinator: Coordinator) -> State:
    return coordinator.shard.known["t"].state


def test_a_decided_commit_cannot_be_aborted() -> None:
    coordinator = Coordinator(level=0, hold_markers=True)
    producer = coordinator.begin("a0", version=0)
    assert coordinator.end(producer, version=0).answer.error == ErrorCode.NONE
    coordinator.hold = True
    aborting = coordinator.end(producer, commit=False, version=0)
    assert aborting.answer is None  # it has to wait for the transaction that is being completed
    assert coordinator.held == []
    coordinator.advance(5.0)
    assert aborting.answer.error == ErrorCode.CONCURRENT_TRANSACTIONS
    assert state(coordinator) is State.PREPARE_COMMIT


def test_only_the_current_producer_waits_for_its_transaction_to_complete() -> None:
    """Unless each transaction has its own epoch: then everybody does, as in Apache Kafka."""
    coordinator = Coordinator(hold_markers=True)
    producer = coordinator.begin("a0")
    coordinator.end(producer)
    stranger = producer._replace(producer_id=producer.producer_id + 1)
    refused = coordinator.end(stranger, version=0)
    assert refused.answer.error == ErrorCode.INVALID_PRODUCER_ID_MAPPING
    assert coordinator.end(stranger, version=2).answer is None
    assert coordinator.add(producer, "a1").answer is None


def test_a_new_coordinator_completes_a_decided_transaction() -> None:
    coordinator = Coordinator(hold_markers=True)
    coordinator.end(coordinator.begin("a0"))
    coordinator.move()
    coordinator.mark()
    assert state(coordinator) is State.COMPLETE_COMMIT


def test_a_transaction_is_complete_once_all_partitions_have_their_marker() -> None:
    coordinator = Coordinator(hold_markers=True)
    coordinator.end(coordinator.begin("a0", "a1"))
    ((name, known),) = coordinator.unsent
    coordinator.mark_some(name, known, partitions(["a0"]))
    assert state(coordinator) is State.PREPARE_COMMIT
    coordinator.mark_some(name, known, partitions(["a1"]))
    assert state(coordinator) is State.COMPLETE_COMMIT


def test_a_fenced_producer_cannot_write_in_a_transaction() -> None:
    coordinator = Coordinator()
    before, _now = coordinator.producer(), coordinator.producer()
    assert coordinator.add(before, "a0").answer == ErrorCode.PRODUCER_FENCED


def test_a_producer_is_fenced_when_its_transaction_times_out() -> None:
    coordinator = Coordinator(level=0)
    producer = coordinator.begin("a0", version=0)
    coordinator.advance(61.0)
    known = coordinator.shard.known["t"]
    assert known.state is State.COMPLETE_ABORT
    assert ProducerIdAndEpoch(known.producer_id, known.producer_epoch) != producer
    assert coordinator.add(producer, "a0", version=0).answer == ErrorCode.PRODUCER_FENCED


def test_losing_the_lease_briefly_blocks_no_transactional_id() -> None:
    """The write fails as if another broker were the coordinator, but this one continues."""
    coordinator = Coordinator()
    producer = coordinator.begin("a0")
    coordinator.hold = True
    joining, ending = coordinator.add(producer, "a1"), coordinator.end(producer)
    coordinator.refuse(ErrorCode.NOT_COORDINATOR)
    assert joining.answer == ErrorCode.NOT_COORDINATOR
    assert ending.answer.error == ErrorCode.NOT_COORDINATOR
    coordinator.hold = False
    assert coordinator.end(producer).answer.error == ErrorCode.NONE
    assert state(coordinator) is State.COMPLETE_COMMIT


def test_losing_the_lease_briefly_leaves_no_transaction_open() -> None:
    coordinator = Coordinator()
    coordinator.begin("a0")
    coordinator.hold = True
    coordinator.advance(61.0)
    coordinator.refuse(ErrorCode.NOT_COORDINATOR)
    coordinator.hold = False
    coordinator.advance(1.0)
    assert state(coordinator) is State.COMPLETE_ABORT


def waiting_for_markers() -> tuple[Coordinator, ProducerIdAndEpoch]:
    """Return a coordinator that holds all writes after a commit, and the producer's next epoch."""
    coordinator = Coordinator(hold_markers=True)
    answer = coordinator.end(coordinator.begin("a0")).answer
    coordinator.hold = True
    return coordinator, ProducerIdAndEpoch(answer.producer_id, answer.producer_epoch)


def test_the_next_transaction_begins_in_the_write_that_completes_the_previous_one() -> None:
    coordinator, producer = waiting_for_markers()
    calls = [coordinator.add(producer, "a1"), coordinator.add(producer, "b0")]
    assert coordinator.held == []
    coordinator.mark()
    assert [call.answer for call in calls] == [None, None]
    coordinator.commit()
    assert [call.answer for call in calls] == [ErrorCode.NONE] * 2
    coordinator.move()
    assert coordinator.shard.known["t"].partitions == partitions(["a1", "b0"])
    coordinator.hold = False
    coordinator.advance(61.0)
    assert state(coordinator) is State.PREPARE_ABORT


def test_a_refused_shared_write_still_lets_the_previous_transaction_complete() -> None:
    coordinator, producer = waiting_for_markers()
    adding = coordinator.add(producer, "a1")
    coordinator.mark()
    coordinator.refuse()
    assert adding.answer == ErrorCode.COORDINATOR_NOT_AVAILABLE
    coordinator.advance(1.0)
    coordinator.commit()
    assert state(coordinator) is State.COMPLETE_COMMIT


def test_a_former_epoch_begins_no_transaction_in_the_shared_write() -> None:
    coordinator, producer = waiting_for_markers()
    late = coordinator.add(producer._replace(producer_epoch=producer.producer_epoch - 1), "a1")
    coordinator.mark()
    coordinator.commit()
    assert (late.answer, state(coordinator)) == (ErrorCode.PRODUCER_FENCED, State.COMPLETE_COMMIT)
