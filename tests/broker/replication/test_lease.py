"""Until when, and for which partitions, a broker accepts writes; the test passes in the time."""

from __future__ import annotations

from uuid import UUID

from pegel_broker.replication.partition.lease import Lease
from pegel_broker.replication.partition.partition import Partition
from pegel_controller.metadata import PartitionState

TOPIC_ID = UUID(int=1)


def leading(number: int = 0, epoch: int = 3) -> Partition:
    partition = Partition("t", number, 1, lambda _broker, _epoch: True)
    partition.update(0.0, PartitionState((1, 2), (1, 2), leader=1, leader_epoch=epoch), 0, 0)
    return partition


def test_a_leader_accepts_writes_until_its_lease_expires() -> None:
    lease = Lease()
    assert not lease.holds(0.0)
    lease.renew(10.0)
    lease.renew(9.0)  # a late response does not shorten the lease
    assert [lease.holds(now) for now in (0.0, 9.5, 10.0)] == [True, True, False]


def test_a_leader_that_resigned_may_write_again_and_a_stopped_one_may_not() -> None:
    lease = Lease()
    lease.renew(10.0)
    lease.resign()
    assert not lease.holds(0.0)
    lease.renew(10.0)
    assert lease.holds(0.0)
    lease.retire()
    lease.renew(20.0)
    assert not lease.holds(0.0)


def test_an_expired_lease_is_reported_and_a_revoked_one_is_not() -> None:
    lease = Lease()
    assert lease.lapsed_for(5.0) == 0.0
    lease.renew(10.0)
    assert [lease.lapsed_for(now) for now in (9.0, 13.0)] == [0.0, 3.0]
    lease.resign()
    assert lease.lapsed_for(13.0) == 0.0


def test_a_handover_is_reported_until_another_broker_leads() -> None:
    lease, one, two = Lease(), leading(0), leading(1)
    lease.renew(10.0)
    lease.hand_over(TOPIC_ID, one, 2)  # requested in an earlier epoch
    assert not one.state.resigned
    lease.hand_over(TOPIC_ID, one, 3)
    lease.hand_over(TOPIC_ID, two, 3)
    assert one.state.resigned
    assert lease.handed_over() == ((TOPIC_ID, 0, 3), (TOPIC_ID, 1, 3))
    one.update(1.0, PartitionState((1, 2), (1, 2), leader=1, leader_epoch=4), 0, 0)
    assert not one.state.resigned
    assert lease.handed_over() == ((TOPIC_ID, 1, 3),)
    two.on_dropped()
    assert lease.handed_over() == ()
