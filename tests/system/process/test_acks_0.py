"""A producer with acks=0 gets no responses, and still has to notice that a leader has moved."""

from contextlib import suppress

import pytest

import pegel
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.ci]


def test_the_producer_follows_a_leader_that_hands_over_and_stays_alive():
    with (
        LocalCluster(brokers=3) as cluster,
        pegel.Client(cluster.bootstrap) as other,
        pegel.Client(cluster.bootstrap) as client,
        client.producer(acks=0) as producer,
    ):
        other.create_topic("t", partitions=1, replication=3)

        def partition():
            return other.admin.describe_topic("t", offsets=True).partitions[0]

        def has_written():
            producer.send("t", b"x")
            return (partition().end_offset or 0) > before

        before = 0
        wait_until(has_written, "a record arrives")
        preferred = cluster.leader_of("t", 0)
        cluster.kill(preferred)
        cluster.leader_of("t", 0)
        before = (partition().end_offset or 0) + 1
        wait_until(has_written, "the other leader gets a record")
        cluster.restart(preferred)

        def has_moved():
            with suppress(pegel.PegelError):  # The broker may not be in sync yet.
                other.admin.elect_leaders()
            return partition().leader == preferred

        wait_until(has_moved, "the leader has moved")
        # Records that were on their way to the old leader must not count.
        before = (partition().end_offset or 0) + 10
        wait_until(has_written, "records arrive again", 120, pause=0.001)
