"""Shared state of real nodes under faults: values are linearizable, and a lock has one owner."""

from __future__ import annotations

import asyncio

import pytest

from dev.campaigns.addons.locks.run import play
from dev.support.linearizability import Operation
from dev.support.shared_values import judge
from pegel.testing import LocalCluster


@pytest.mark.nightly
@pytest.mark.process
def test_values_are_linearizable_while_nodes_fail() -> None:
    with LocalCluster(brokers=3) as cluster:
        programs, faults = asyncio.run(play(cluster, 15, seed=1))
    assert faults
    assert not programs.mistakes
    assert programs.tokens
    verdict = judge(programs.history)
    assert verdict.linearizable, (faults, verdict.stuck)


def test_the_judge_notices_what_is_wrong() -> None:
    def operation(asked: object, output: object, called: int) -> Operation:
        return Operation("a", "key", asked, output, called, called + 1)

    good = [
        operation(b"1", None, 0),
        operation((b"1", b"2"), True, 2),
        operation((b"1", b"3"), False, 4),
        operation(None, b"2", 6),
    ]
    lost = Operation("b", "key", b"4", called=1)
    assert judge([*good, lost]).linearizable
    assert judge([*good, lost, operation(None, b"4", 8)]).linearizable
    for wrong in (None, b"1", b"3"):
        assert not judge([*good, lost, operation(None, wrong, 8)]).linearizable
    assert not judge([*good, operation((b"2", b"5"), False, 8)]).linearizable
    assert judge([*good, lost, operation((b"4", b"5"), True, 8)]).linearizable
    assert not judge([*good, operation((b"1", b"5"), True, 8)]).linearizable
