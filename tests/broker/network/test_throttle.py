"""A connection's pause for a quota, on a clock that the test controls."""

import asyncio
from itertools import count
from unittest.mock import Mock

from pegel_broker.network.throttle import Throttle


def test_the_whole_pause_is_recorded_if_the_process_stalls_as_the_pause_begins(monkeypatch):
    clock = Mock(side_effect=count())  # a second passes between any two readings
    loop = Mock()
    monkeypatch.setattr(asyncio, "get_running_loop", lambda: loop)
    throttle = Throttle(clock)

    throttle.pause(5, on_over=Mock())
    seconds, callback, *arguments = loop.call_later.call_args.args
    clock.side_effect = [clock() + seconds]
    callback(*arguments)

    assert throttle.ended_at - throttle.began_at >= 5
