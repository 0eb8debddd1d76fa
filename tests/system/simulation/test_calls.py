"""``make calls`` counts the function calls of each small request."""

from __future__ import annotations

from collections import Counter

import pytest

from dev.measure.calls.bench import count_calls
from dev.measure.calls.counter import Call, calls_by_function
from dev.measure.calls.scenarios import REQUESTS
from pegel.protocol.partitioning import partition_for

pytestmark = pytest.mark.ci


@pytest.mark.parametrize("secure", [False, pytest.param(True, marks=pytest.mark.long)])
def test_each_request_is_counted(secure: bool) -> None:
    counted = {name: calls.total() for name, calls in count_calls(REQUESTS, secure=secure).items()}
    assert counted.keys() == REQUESTS.keys()
    assert all(counted.values())


def test_only_calls_of_pegel_are_counted() -> None:
    with calls_by_function() as calls:
        Counter("not for Pegel")
        partition_for("group", 50)
    module = partition_for.__module__
    assert calls[Call("disk threads", module, "partition_for")] == 1
    assert {call.module for call in calls} == {module}
