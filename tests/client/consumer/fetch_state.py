"""The state of a consumer that is reading one partition."""

from __future__ import annotations

from pegel.consumer.subscription import Subscription
from pegel.types import TopicPartition

T0 = TopicPartition("t", 0)


def state_at(offset):
    subscription = Subscription(1024)
    subscription.add([T0], None)
    subscription.states[T0].seek(offset)
    return subscription.states[T0]
