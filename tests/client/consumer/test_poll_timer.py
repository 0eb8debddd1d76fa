"""When a member counts as stuck."""

from __future__ import annotations

from dev.support.broker_session import HandClock
from pegel.consumer.members.classic_heartbeats import PollTimer
from pegel.consumer.reading.cursor import Reader
from pegel.consumer.reading.progress import Progress
from pegel.consumer.subscription import Subscription
from pegel.protocol.record_batch import decode_batch, encode_batch
from pegel.types import ConsumerBatch, TopicPartition


def _reading(subscription: Subscription, progress: Progress) -> Reader:
    """A loop that takes single records of a batch."""
    subscription.add([TopicPartition("t", 0)], None)
    batch = ConsumerBatch("t", 0, decode_batch(encode_batch([b"x"] * 5, timestamps=0)))
    reader = Reader()
    progress.hand(batch, reader)
    progress.open(batch)
    return reader


def test_a_reader_that_takes_single_records_is_not_overdue_until_it_stops() -> None:
    clock, subscription = HandClock(), Subscription(1)
    progress = Progress(subscription)
    attendance = PollTimer(10.0, clock, progress)
    for _ in _reading(subscription, progress).records:
        clock.now += 9.0
        assert not attendance.is_overdue()
        if progress.taken == 4:
            break
    clock.now += 9.0
    assert not attendance.is_overdue()
    clock.now += 9.0
    assert attendance.is_overdue()


def test_a_rebalance_gives_a_stuck_reader_no_more_time() -> None:
    clock, subscription = HandClock(), Subscription(1)
    progress = Progress(subscription)
    attendance = PollTimer(10.0, clock, progress)
    next(_reading(subscription, progress).records)
    assert not attendance.is_overdue()
    clock.now += 9.0
    progress.interrupt()  # it has to come back before its partitions can be revoked
    assert not attendance.is_overdue()
    clock.now += 9.0
    assert attendance.is_overdue()
