"""Small requests take no more calls of Python functions than they did.

Their cost is the length of their path, and unlike a time, a count is the same on every machine.
``python -m dev.measure.calls REQUEST`` lists the calls. If a path has become shorter, lower its
numbers here; if it has to grow, raise them, and say why in the commit.
"""

from __future__ import annotations

from collections import Counter

import pytest

from dev.measure.calls.bench import count_calls
from dev.measure.calls.counter import Call, calls_by_function
from dev.measure.calls.scenarios import REQUESTS
from pegel.protocol.partitioning import partition_for

pytestmark = pytest.mark.ci

# Of all three brokers, and for "send" of the client: plain, and with TLS and ACLs.
CALLS = {
    "write": (580, 666),
    "fetch": (77, 98),
    "commit": (658, 746),
    "write-read-commit": (1351, 1546),
    "classic-heartbeat": (72, 91),
    "consumer-heartbeat": (106, 127),
    "transaction": (3422, 3840),
    "share-acknowledgement": (929, 1044),
    "send": (103, 115),
}
# The numbers are those of Python 3.11. The standard library of other versions differs a little.
SLACK = 1.1


@pytest.mark.parametrize("secure", [False, pytest.param(True, marks=pytest.mark.long)])
def test_no_path_has_grown(secure: bool) -> None:
    counted = {name: calls.total() for name, calls in count_calls(REQUESTS, secure=secure).items()}
    assert counted.keys() == CALLS.keys()
    assert all(counted.values())
    grown = {
        name: f"from {CALLS[name][secure]} to {total} calls"
        for name, total in counted.items()
        if total > SLACK * CALLS[name][secure]
    }
    assert not grown


def test_only_calls_of_pegel_are_counted() -> None:
    with calls_by_function() as calls:
        Counter("not for Pegel")
        partition_for("group", 50)
    module = partition_for.__module__
    assert calls[Call("disk threads", module, "partition_for")] == 1
    assert {call.module for call in calls} == {module}
