"""The end of a turn sends, writes and syncs, in this order."""

import asyncio
from functools import partial

from pegel.runtime.scheduling.turn_end import running_turn_end


async def test_what_a_write_completes_is_sent_before_the_sync():
    turn_end, done = running_turn_end(), []

    def write():
        done.append("write")
        turn_end.send(partial(done.append, "response"))

    turn_end.sync(partial(done.append, "sync"))
    turn_end.write(write)
    running_turn_end().send(partial(done.append, "push"))
    await asyncio.sleep(0)
    assert done == ["push", "write", "response", "sync"]


async def test_a_call_that_asks_for_itself_lets_the_loop_turn():
    turn_end, calls = running_turn_end(), []

    def again():
        calls.append(len(calls))
        if len(calls) < 3:
            turn_end.write(again)

    turn_end.write(again)
    for turns in range(1, 4):
        await asyncio.sleep(0)
        assert len(calls) == turns


async def test_a_call_that_fails_does_not_stop_the_others():
    turn_end, done, errors = running_turn_end(), [], []
    asyncio.get_running_loop().set_exception_handler(lambda _loop, found: errors.append(found))
    turn_end.send(partial(int, "no number"))
    turn_end.send(partial(done.append, "sent"))
    turn_end.send_now()
    assert done == ["sent"]
    assert [type(error["exception"]) for error in errors] == [ValueError]
