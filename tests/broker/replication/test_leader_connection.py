"""A follower abandons a fetch only when its leader has been silent for the whole timeout."""

import asyncio
from types import SimpleNamespace

from pegel.protocol.messages.fetch import FetchResponse
from pegel.runtime.clock import RealClock
from pegel_broker.replication.follower.leader_connection import LeaderConnection

RESPONSE = FetchResponse()


def connected():
    leader = LeaderConnection(1, SimpleNamespace(clock=RealClock()), None, None)
    leader._connection = SimpleNamespace(partial_bytes=0)
    return leader


def answer_after(seconds):
    loop = asyncio.get_running_loop()
    answer = loop.create_future()
    loop.call_later(seconds, lambda: answer.done() or answer.set_result(RESPONSE))
    return answer


async def test_the_deadline_of_an_answered_fetch_does_not_end_a_later_one():
    leader = connected()
    for _ in range(6):
        assert await leader.wait_for(answer_after(0.9), 1) is RESPONSE
    assert await leader.wait_for(answer_after(30), 1) is None


async def test_a_short_wait_after_a_long_one_has_its_own_deadline():
    leader = connected()
    assert await leader.wait_for(answer_after(0), 100) is RESPONSE
    assert await leader.wait_for(answer_after(30), 0) is None


async def test_a_response_may_take_long_while_its_bytes_keep_arriving():
    leader, loop = connected(), asyncio.get_running_loop()
    for second in range(1, 6):
        loop.call_later(second, setattr, leader._connection, "partial_bytes", second)
    assert await leader.wait_for(answer_after(5.5), 0) is RESPONSE
    assert await leader.wait_for(answer_after(60), 0) is None
