"""Random histories of consumer groups with the protocol of KIP-848.

A partition never has more than one reader, whatever is lost, and everybody gets their target
assignment in the end.
"""

from __future__ import annotations

from random import Random
from typing import Any

import pytest

from dev.support.tiers import quick_first
from pegel.protocol.errors import ErrorCode
from tests.broker.coordinator.group.consumers import Cluster, Consumer, check_owners, settle
from tests.broker.coordinator.group.harness import GROUP, Call

STEPS = 120


class History:
    """``lost``: requests whose response has not arrived, and may never."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.cluster = Cluster(seed=seed)
        self.cluster.set_topics(a=5, b=3)
        self.consumers: list[Consumer] = []
        self.number = 0

    def step(self) -> None:
        choices = [self.beat] * 12 + [
            self.join,
            self.join,
            self.leave,
            self.crash,
            self.wait,
            self.change_topics,
            self.subscribe,
            self.fail_over,
            self.lose_response,
            self.refuse,
        ]
        self.random.choice(choices)()
        check_owners(self.consumers)

    def one(self) -> Consumer | None:
        return self.random.choice(self.consumers) if self.consumers else None

    def topics(self) -> Any:
        return self.random.choice([("a",), ("b",), ("a", "b"), "[ab]", "b.*"])

    def join(self) -> None:
        if len(self.consumers) < 6:
            self.number += 1
            self.consumers.append(Consumer(self.cluster, f"m{self.number}", self.topics()))

    def beat(self) -> None:
        consumer = self.one()
        if consumer is not None:
            consumer.beat()
        self.cluster.advance(self.random.random())

    def leave(self) -> None:
        consumer = self.one()
        if consumer is not None:
            consumer.leave()
            self.consumers.remove(consumer)

    def crash(self) -> None:
        """The member sends nothing more, and stops reading before its session times out."""
        consumer = self.one()
        if consumer is not None:
            self.consumers.remove(consumer)

    def wait(self) -> None:
        for _ in range(5):
            self.cluster.advance(10)
            for consumer in self.consumers:
                consumer.beat()

    def change_topics(self) -> None:
        self.cluster.set_topics(a=self.random.randint(5, 8), b=3, **{"c" * self.number: 1})

    def subscribe(self) -> None:
        consumer = self.one()
        if consumer is not None and not isinstance(consumer.subscription, str):
            consumer.subscribe(*self.random.choice([("a",), ("b",), ("a", "b")]))

    def fail_over(self) -> None:
        self.cluster = self.cluster.fail_over()
        for consumer in self.consumers:
            consumer.cluster = self.cluster

    def lose_response(self) -> None:
        consumer = self.one()
        if consumer is not None:
            self.cluster.answer(**consumer.request())
            consumer.unsure = True

    def refuse(self) -> None:
        """The log rejects the write that follows from a heartbeat."""
        consumer = self.one()
        if consumer is None:
            return
        self.cluster.hold = True
        call: Call = self.cluster.ask(**consumer.request())
        self.cluster.refuse()
        self.cluster.hold = False
        error = consumer.take(call.answer)
        assert error in (
            ErrorCode.NONE,
            ErrorCode.COORDINATOR_NOT_AVAILABLE,
            ErrorCode.UNKNOWN_MEMBER_ID,
            ErrorCode.FENCED_MEMBER_EPOCH,
            ErrorCode.GROUP_ID_NOT_FOUND,
        )


@pytest.mark.parametrize("seed", quick_first(range(200), quick=6, ci=11))
def test_a_partition_has_one_reader_at_most(seed: int) -> None:
    history = History(seed)
    for _ in range(STEPS):
        history.step()
    history.wait()
    settle(history.cluster, history.consumers, 30)
    group = history.cluster.shard.groups.get(GROUP)
    for consumer in history.consumers:
        target = group.target_of(consumer.member_id)
        assert consumer.reading == {(t, p) for t, numbers in target.items() for p in numbers}
    wanted = (
        {
            (topic, partition)
            for member in group.members.values()
            for topic in history.cluster.topics.ids(group.topics_of(member))
            for partition in range(len(history.cluster.topics.with_id(topic).partitions))
        }
        if history.consumers
        else set()
    )
    assert {p for consumer in history.consumers for p in consumer.reading} == wanted
    if group is not None:
        again = history.cluster.fail_over().shard.groups[GROUP]
        for name in ("members", "target", "epoch", "assignment_epoch", "owners", "resolved"):
            assert getattr(again, name) == getattr(group, name), name
