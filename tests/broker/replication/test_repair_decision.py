"""The steps of a repair in the situations that only races lead to."""

import pytest

from pegel.protocol.messages.check_replica import Verdict
from pegel_broker.replication.repair.decision import Situation, Step, decide
from pegel_controller.metadata import PartitionState


@pytest.mark.parametrize(
    ("verdicts", "has_room", "step"),
    [
        pytest.param({}, True, Step.SERVE, id="it has become the last copy"),
        pytest.param({2: Verdict.DAMAGED}, True, Step.SERVE, id="the leader is damaged too"),
        pytest.param({2: Verdict.INTACT}, False, Step.SERVE, id="writes need it"),
        pytest.param({2: Verdict.CHECKING, 3: Verdict.INTACT}, True, Step.WITHDRAW, id="no proof"),
        pytest.param({2: Verdict.INTACT}, True, Step.COPY, id="proof"),
    ],
)
def test_a_withdrawn_replica(verdicts: dict[int, Verdict], has_room: bool, step: Step) -> None:
    isr, leader = tuple(verdicts), min(verdicts, default=-1)
    state = PartitionState((1, 2, 3), isr, leader, leader_epoch=1, partition_epoch=1)
    now = Situation(1, state, 2, {1, 2, 3}, verdicts, is_withdrawn=True, has_room=has_room)
    assert decide(now)[0] is step
