"""What ``Transactions`` decides, without brokers: whatever comes back, in whatever order."""

from __future__ import annotations

import random

import pytest

from dev.support.tiers import quick_first
from pegel.errors import PegelError, ProducerFencedError
from pegel.producer.idempotence import ProducerIdentity
from pegel.producer.transactions import (
    CommitOffsets,
    End,
    Initialize,
    Join,
    JoinGroup,
    Phase,
    Transactions,
    Wait,
)
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.add_partitions_to_txn import (
    AddPartitionsToTxnPartitionResult,
    AddPartitionsToTxnResponse,
    AddPartitionsToTxnTopicResult,
)
from pegel.protocol.messages.end_txn import EndTxnResponse
from pegel.protocol.messages.init_producer_id import InitProducerIdResponse

LOST = PegelError("a record was lost")


def ready(level: int = 0) -> Transactions:
    core = Transactions("x", 60_000)
    assert isinstance(core.next_step(), Initialize)
    core.on_identity(InitProducerIdResponse(producer_id=7, producer_epoch=3))
    core.begin(level)
    return core


def joined(*partitions: tuple[str, int], code: int = 0) -> AddPartitionsToTxnResponse:
    return AddPartitionsToTxnResponse(
        results_by_topic_v3_and_below=[
            AddPartitionsToTxnTopicResult(
                name=topic,
                results_by_partition=[
                    AddPartitionsToTxnPartitionResult(
                        partition_index=index, partition_error_code=code
                    )
                ],
            )
            for topic, index in partitions
        ]
    )


def test_below_level_2_partitions_join_before_records_leave() -> None:
    core = ready()
    assert not core.admits(("t", 0))
    step = core.next_step()
    assert isinstance(step, Join)
    assert not core.admits(("t", 1))  # came while the question was on its way
    core.on_joined(step, joined(("t", 0)))
    assert core.admits(("t", 0))
    assert not core.admits(("t", 1))
    assert isinstance(core.next_step(), Join)


def test_from_level_2_on_they_join_by_being_written_to_and_each_end_brings_an_epoch() -> None:
    core = ready(2)
    assert core.admits(("t", 0))
    core.commit("g")
    assert isinstance(core.next_step(), CommitOffsets)
    core.on_offsets_committed()
    assert isinstance(core.next_step(), Wait)  # for what is unanswered
    core.on_settled()
    step = core.next_step()
    assert isinstance(step, End)
    assert step.request.committed
    core.on_ended(EndTxnResponse(producer_id=7, producer_epoch=4))
    assert (core.phase, core.identity) == (Phase.READY, ProducerIdentity(7, 4))


@pytest.mark.parametrize("seed", quick_first(range(200), quick=6))
def test_nothing_is_committed_that_lost_a_record(seed: int) -> None:
    """Whatever is refused, the end that is asked for fits what happened."""
    rng = random.Random(seed)
    core = ready(level=rng.choice([0, 2]))
    codes = [0] * 6 + [
        ErrorCode.TRANSACTION_ABORTABLE,
        ErrorCode.INVALID_PRODUCER_ID_MAPPING,
        ErrorCode.PRODUCER_FENCED,
        ErrorCode.UNKNOWN_SERVER_ERROR,
    ]
    lost = ended = False
    for _ in range(60):
        if core.phase is Phase.OPEN:
            what = rng.randrange(6)
            if what < 3:
                core.admits(("t", rng.randrange(3)))
            elif what == 3:
                core.commit(rng.choice([None, "g"]))
            elif what == 4:
                core.abort()
        if core.phase in {Phase.OPEN, Phase.COMMITTING} and rng.random() < 0.05:
            core.fail(LOST, in_doubt=rng.random() < 0.5)
            lost = True
        if core.phase in {Phase.COMMITTING, Phase.ABORTING} and not core.wants_partitions:
            core.on_settled()
        step, code = core.next_step(), rng.choice(codes)
        match step:
            case Wait():
                if core.phase is Phase.COMMITTING and core.failure is not None:
                    core.turn_back()
            case Join(partitions=partitions):
                core.on_joined(step, joined(*partitions, code=code))
            case JoinGroup():
                core.on_group_joined(code)
            case CommitOffsets():
                if code:
                    core.fail(LOST)
                else:
                    core.on_offsets_committed()
            case End(request=request):
                assert request.committed is (core.phase is Phase.COMMITTING)
                assert not (request.committed and lost)
                core.on_ended(EndTxnResponse(error_code=code))
        if core.phase in {Phase.READY, Phase.NAMELESS, Phase.OVER}:
            ended = True
            break
        lost |= core.failure is not None
    assert ended or core.phase is Phase.OPEN


def test_doubt_costs_an_epoch_and_fencing_the_producer() -> None:
    core = ready()
    core.admits(("t", 0))
    step = core.next_step()
    assert isinstance(step, Join)
    core.on_joined(step, joined(("t", 0)))
    core.fail(LOST, in_doubt=True)
    core.abort()
    core.on_settled()
    core.on_ended(EndTxnResponse())
    again = core.next_step()
    assert isinstance(again, Initialize)
    assert (again.request.producer_id, again.request.producer_epoch) == (7, 3)
    with pytest.raises(ProducerFencedError):
        core.on_identity(InitProducerIdResponse(error_code=ErrorCode.PRODUCER_FENCED))
    with pytest.raises(ProducerFencedError):
        core.begin(0)
