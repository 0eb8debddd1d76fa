"""A timeout begins another attempt to connect, and ends no earlier one."""

from __future__ import annotations

import asyncio
from contextlib import closing

import pytest

from dev.simulation.cluster.stage import Stage
from pegel_controller.rpc.dialing import GIVE_UP_AFTER, NoAnswerError, dial

FOR_EVER = 1e6


class Call:
    """Host a dials host b. ``handshakes``: the seconds that each one takes, the last repeated."""

    def __init__(self, stage, *handshakes):
        self.stage, self.handshakes = stage, handshakes
        self.reached, self.discarded = 0, []
        caller, self.peer = stage.new_machine("a"), stage.new_machine("b")
        self.loop = caller.new_loop()
        self.network = caller.new_world(self.loop).network
        loop = self.peer.new_loop()
        stage.complete(loop, self.peer.new_world(loop).network.listen(asyncio.Protocol, "b", 1), 1)
        self.began = stage.now

    async def attempt(self, network):
        await network.connect(asyncio.Protocol, "b", 1)
        number, self.reached = self.reached, self.reached + 1
        await asyncio.sleep(self.handshakes[min(number, len(self.handshakes) - 1)])
        return number

    def result(self, answer_after=None):
        """Return the number of the handshake that has won, and the seconds until then."""

        async def work():
            late = answer_after and asyncio.create_task(asyncio.sleep(answer_after))
            won = await dial(self.network, self.attempt, self.discarded.append, unless=late)
            return won, pytest.approx(self.stage.now - self.began, abs=0.01)

        return self.stage.complete(self.loop, work(), 2 * GIVE_UP_AFTER)


@pytest.fixture
def stage():
    with closing(Stage(1)) as made:
        yield made
        made.advance(0.1)
        assert not made.problems()
        assert not made._machines[0].loop.tasks(), "an attempt goes on"


def test_a_handshake_of_a_second_is_the_only_one(stage):
    call = Call(stage, 1.0)
    assert call.result() == (0, 1.0)
    assert call.reached == 1


def test_a_slow_handshake_succeeds_as_soon_as_it_can(stage):
    call = Call(stage, 4.0)
    assert call.result() == (0, 4.0)
    assert call.reached == 3


def test_a_handshake_that_hangs_is_overtaken(stage):
    assert Call(stage, FOR_EVER, 0.0).result() == (1, 1.5)


@pytest.mark.parametrize("cut_for", [0.1, 1.1, 3.1, 7.1])
def test_a_repaired_link_is_found_within_half_a_second(stage, cut_for):
    call = Call(stage, 0.0)
    stage.network.cut("a", "b")
    stage.scheduler.after(cut_for, lambda _: stage.network.mend("a", "b"))
    assert call.result() == (0, cut_for + 0.4)


def test_a_late_response_that_comes_first_ends_the_attempts(stage):
    assert Call(stage, 4.0).result(answer_after=2.0) == (None, 2.0)


def test_a_connection_that_loses_by_a_moment_is_closed(stage):
    call = Call(stage, 1.0)
    stage.scheduler.after(0.9, lambda _: call.loop.pause())
    stage.scheduler.after(1.2, lambda _: call.loop.resume())
    assert call.result(answer_after=1.1) == (None, 1.2)
    assert call.discarded == [0]


def test_a_refusal_ends_a_handshake_that_hangs(stage):
    call = Call(stage, FOR_EVER)
    stage.scheduler.after(1.0, lambda _: call.peer.end_process())
    with pytest.raises(ConnectionRefusedError):
        call.result()


@pytest.mark.parametrize("is_cut", [False, True])
def test_the_error_tells_a_silent_process_from_a_silent_host(stage, is_cut):
    call = Call(stage, FOR_EVER)
    if is_cut:
        stage.network.cut("a", "b")
    with pytest.raises(NoAnswerError) as caught:
        call.result()
    assert caught.value.is_reached is not is_cut
