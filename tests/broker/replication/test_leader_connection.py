"""A follower doubts its connection when a response is late, and goes on waiting."""

import asyncio
from types import SimpleNamespace

import pytest

from dev.support.replicas import Replicas
from pegel.protocol.messages.fetch import FetchResponse
from pegel.runtime.clock import RealClock
from pegel_broker.replication.follower.leader_connection import LeaderConnection

RESPONSE = FetchResponse()


class Follower:
    def __init__(self):
        world = SimpleNamespace(clock=RealClock(), random=None)
        self.leader = LeaderConnection(1, world, SimpleNamespace(node_id=2), lambda _pushed: None)
        self.leader._connection = SimpleNamespace(partial_bytes=0)

    async def times_late(self, answered_after, held_for):
        loop, late = asyncio.get_running_loop(), []
        answer = loop.create_future()
        loop.call_later(answered_after, answer.set_result, RESPONSE)
        assert await self.leader.wait_for(answer, held_for, lambda: late.append(True)) is RESPONSE
        return len(late)


async def test_the_deadline_of_an_answered_fetch_does_not_make_a_later_one_late():
    follower = Follower()
    for _ in range(6):
        assert await follower.times_late(0.9, held_for=1) == 0
    assert await follower.times_late(4, held_for=1) == 1


async def test_a_short_wait_after_a_long_one_has_its_own_deadline():
    follower = Follower()
    assert await follower.times_late(0, held_for=100) == 0
    assert await follower.times_late(3, held_for=0) == 1


async def test_the_connection_is_doubted_again_and_again_until_the_response_is_complete():
    assert await Follower().times_late(31, held_for=0) == 15


async def test_a_response_is_not_late_while_its_bytes_keep_arriving():
    follower, loop = Follower(), asyncio.get_running_loop()
    for second in range(1, 30):
        loop.call_later(second, setattr, follower.leader._connection, "partial_bytes", second)
    assert await follower.times_late(29.5, held_for=0) == 0
    assert await follower.times_late(5, held_for=0) == 1


async def test_a_follower_replaces_a_connection_that_has_gone_silent():
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        await replicas.produce(1, b"before")
        transports, leader = asyncio.get_running_loop()._transports, replicas.members[1].address
        (link,) = (one for one in transports.values() if one.get_extra_info("peername") == leader)
        link.pause_reading()
        assert not (await replicas.produce(1, b"after")).error
        assert replicas.partition.isr == (1, 2)


@pytest.mark.parametrize(("is_closed", "noted"), [(False, 2), (True, 1)])
async def test_only_the_first_two_parts_of_a_response_are_timed(is_closed, noted):
    leader, parts = Follower().leader, [asyncio.Future() for _ in range(4)]
    leader._connection = SimpleNamespace(
        in_flight=0, closed=is_closed, next_bytes=iter(parts).__next__
    )
    leader.watch_next_response()
    for part in parts[:3]:
        part.set_result(None)
        await asyncio.sleep(0)
    assert len(leader.arrivals) == noted
